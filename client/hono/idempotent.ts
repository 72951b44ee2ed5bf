/**
 * Runs a request with an `Idempotency-Key` once, and replays the stored response to retries.
 *
 * Before the handler runs, the request claims its key in the store. The response then replaces the claim. If the instance dies in between,
 * the claim expires.
 */
import type { Context, MiddlewareHandler } from "hono";
import type { StatusCode } from "hono/utils/http-status";
import type { Duration } from "../tiny.ts";
import { SERVICE_HEADER } from "../registry/service-header.ts";
import { type Bytes, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { errBadField } from "../../core/errors.ts";
import { cleanUp } from "../../core/recipes/clean-up.ts";
import { milliseconds, timeoutOption } from "../../core/recipes/durations.ts";
import { mayHaveSucceeded } from "../../core/recipes/retry.ts";
import { withPrefixGrant } from "../operations/prefix-grant.ts";
import { digest } from "../digest.ts";
import { type Fingerprint, IdempotencyRecord, type Stored, type StoredResponse } from "./idempotency-record.ts";
import {
  type ClientSource,
  type ReachOptions,
  REACH_OPTIONS,
  atMost,
  checkReachOptions,
  clientFor,
  storeTimeoutMs,
  callStore,
  httpError,
  keepingHeaders,
} from "./call-store.ts";
import { lifetimesOf } from "./record-leases.ts";
import { recordResponse } from "./recorded-response.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Options of the `idempotent` middleware. */
export interface IdempotentOptions extends ReachOptions {
  /**
   * Returns who sends the request, such as a user ID, which must stay the same when a token or cookie changes. Each owner has separate keys.
   * If it returns nobody, a request with a key is refused with the status 401.
   */
  owner: (c: Context) => string | undefined | Promise<string | undefined>;
  /** Minimum retention of stored responses. Default 1 day. */
  retention?: Duration | undefined;
  /**
   * How long, at least, a key stays blocked after the instance that ran its request has died. Then the request can run again. Default 30 s,
   * which frees the key within 2 minutes.
   */
  ttl?: Duration | undefined;
  /** Whether requests without an `Idempotency-Key` are refused with the status 400. Default: they run as if there were no middleware. */
  required?: boolean | undefined;
  /** Whether to store a response. Otherwise a retry runs the handler again. Default: all except 503 and errors with `Retry-After`. */
  shouldStore?: ((response: Response) => boolean | Promise<boolean>) | undefined;
  /** Prefix of the keys in the store. Default: `idempotent/`. */
  prefix?: string | undefined;
}

/**
 * How long a response waits to be saved if neither `waitUntil` nor `timeout` is given. This outlasts an election or a restart of the store,
 * because a request whose response is lost in a frozen function would run again.
 */
const SAVE_MS = 10_000;

/** Stored instead of a 503, which would invite retries long after the outage. */
const UNKNOWN_OUTCOME: StoredResponse = {
  status: 500,
  headers: [["content-type", "text/plain"]],
  body: /* @__PURE__ */ btoa("the first request with this Idempotency-Key met an outage, and may or may not have been carried out\n"),
};

const OPTIONS = [...REACH_OPTIONS, "retention", "ttl", "required", "owner", "shouldStore", "prefix"] as const;

const OWNER_MISSING =
  "idempotent needs the option owner to tell a retry from another user's request: pass owner: (c) => c.var.user.id, " +
  'or owner: () => "everyone" if the route has no users';

/** An IP address or `localhost`, as a URL spells it. */
const MACHINE_ADDRESS = /^(\[.*|[\d.]+|localhost)$/;

/** What a missing user, or a missing `await`, leaves in a template. */
const MISSING_IN_TEXT = /^(null)?$|\bundefined\b|\[object /;

/** Methods that change nothing. A client may add a key to all of its requests, and a CORS preflight never has one. */
const SAFE_METHOD = /^(GET|HEAD|OPTIONS)$/;

/** What is stored for a request. The mount that is closest to the handler decides. */
interface Recording {
  /** The headers that were set before the handler, which a replay must not restore. */
  earlier: ReadonlySet<string>;
  shouldStore: NonNullable<IdempotentOptions["shouldStore"]>;
}

/** Several patterns can match one request, which must not meet its own claim. By key; undefined if the store was unavailable. */
const claimsByRequest = /* @__PURE__ */ new WeakMap<Context, Map<string, Recording | undefined>>();

/**
 * Creates middleware that runs each request with an `Idempotency-Key` header once, and replays the stored response to retries. It responds
 * with 409 while the first request is in progress, with 422 if the key was used for a different request, and with 410 if the response
 * cannot be replayed. A replay has the header `Idempotent-Replayed: true`, and those that earlier middleware has set for the retry. GET, HEAD
 * and OPTIONS requests pass untouched.
 *
 * A retry must name the same host, in `Quorate-Service`, `X-Forwarded-Host` or `Host`; ports and IP addresses are not compared. If the
 * handler fails with an unknown outcome and that becomes a 503 without `Retry-After`, retries get a 500 that says so. During an outage, the
 * response waits up to 10 seconds to be saved, or for `timeout` if that is set or the client has `waitUntil`.
 * @throws QuorateError `badField` without `owner`
 */
export function idempotent(client: ClientSource, options: IdempotentOptions): MiddlewareHandler {
  refuseUnknown("idempotent", options, OPTIONS);
  if (typeof options?.owner !== "function") throw errBadField("owner", OWNER_MISSING);
  checkReachOptions(options);
  const { retention = "1d", ttl = "30s", required = false, owner, shouldStore = isFinal, prefix = "idempotent/" } = options;
  const lifetimes = lifetimesOf(prefix, milliseconds(ttl, "ttl"), milliseconds(retention, "retention"));
  return keepingHeaders(async (c, next) => {
    if (SAFE_METHOD.test(c.req.method)) return next();
    const idempotencyKey = c.req.header("idempotency-key");
    if (!idempotencyKey) {
      if (required) throw httpError(400, "this request needs the header Idempotency-Key");
      return next();
    }
    const key = prefix + (await digest([await ownerOf(c, owner), idempotencyKey]));
    const claims = claimsByRequest.get(c) ?? new Map<string, Recording | undefined>();
    const outer = claims.get(key);
    if (outer) Object.assign(outer, { earlier: headersSoFar(c), shouldStore: options.shouldStore ?? outer.shouldStore });
    if (outer || (claims.has(key) && options.onError === "allow")) return next();
    const q = await clientFor(client, c);
    const { pathname, search } = new URL(c.req.url);
    const fingerprint = { request: await digest([c.req.method, pathname + search], await bodyOf(c)), host: siteOf(c) };
    const record = new IdempotencyRecord(q, key, lifetimes, fingerprint);
    const claim = (signal: AbortSignal): Promise<Stored> =>
      record.claim(signal).catch(async (error: unknown) => {
        await cleanUp(q, record.release()); // the claim may have been written anyway, and would block the user's retry
        throw withPrefixGrant(error, prefix);
      });
    const first = await callStore(q, options, claim, { cleansUp: true });
    const recording = { earlier: headersSoFar(c), shouldStore };
    claimsByRequest.set(c, claims.set(key, first && recording));
    if (first === undefined) return next();
    if (!record.isOwn(first)) return replay(c, responseFor(first, fingerprint));
    q.host.background(record.keepAlive());
    const saveMs = q.host.carriesOn ? storeTimeoutMs(options) : timeoutOption(options, SAVE_MS);
    try {
      await next();
      const isUnknown = recording.shouldStore === isFinal && hasUnknownOutcome(c);
      if (isUnknown) return void (await atMost(q, saveMs, record.save(UNKNOWN_OUTCOME)));
      if (!(await recording.shouldStore(c.res))) return void (await atMost(q, storeTimeoutMs(options), record.release()));
    } catch (error) {
      record.abandon();
      throw error;
    }
    const head = { status: c.res.status, headers: [...c.res.headers].filter((header) => !recording.earlier.has(String(header))) };
    await recordResponse(c, q, (body) => atMost(q, saveMs, record.save({ ...head, body })));
  });
}

/** Not from `c.res`: once that has been read, its headers override those of the handler's response. */
const headersSoFar = (c: Context): ReadonlySet<string> => new Set([...c.newResponse(null, 200).headers].map(String));

/** @throws HTTPException if there is none. Headers cannot stand in for an owner, because a retry may have a new token */
async function ownerOf(c: Context, owner: IdempotentOptions["owner"]): Promise<unknown> {
  const id = await owner(c);
  if (namesUser(JSON.parse(JSON.stringify([id])))) return id;
  throw httpError(401, "an Idempotency-Key needs a user, but the option owner returned none. Mount the sign-in before idempotent");
}

/** Whether every part of an owner has a value. JavaScript callers also return lists and objects. @param json as it goes into the key */
function namesUser(json: unknown): boolean {
  if (typeof json === "string") return !MISSING_IN_TEXT.test(json);
  const parts = typeof json === "object" ? Object.values(json ?? {}) : [];
  return typeof json === "number" || (parts.length > 0 && parts.every(namesUser));
}

/** The service or host name that the caller has asked for. An address or a port only selects an instance, and a retry may reach another one. */
function siteOf({ req }: Context): string | undefined {
  const service = req.header(SERVICE_HEADER);
  if (service !== undefined) return `service ${service}`; // no host has this name, so the header cannot stand in for one
  const host = req.header("x-forwarded-host")?.split(",")[0] ?? new URL(req.url).host;
  const name = host.trim().toLowerCase().replace(/:\d+$/, "");
  return MACHINE_ADDRESS.test(name) ? undefined : name;
}

/** The body of a request, which the handler can still read. A form lacks its boundary, because clients choose a new one each time. */
async function bodyOf({ req }: Context): Promise<Uint8Array<ArrayBuffer>> {
  const body = new Uint8Array(await (req.raw.bodyUsed ? req : req.raw.clone()).arrayBuffer());
  // Hono re-encodes any form that it has parsed as multipart, with a boundary.
  if (!/^multipart\//i.test(req.header("content-type") ?? "") && req.bodyCache.formData === undefined) return body;
  const text = fromUint8Array(body);
  return toUint8Array(text.replaceAll(/^--[^\r]+/.exec(text)?.[0] ?? "", "") as Bytes);
}

/** Returns the stored response for a retry. @throws HTTPException if there is none, or it belongs to another request */
function responseFor(stored: Stored, { request, host }: Fingerprint): StoredResponse {
  if (stored.host !== undefined && host !== undefined && stored.host !== host) {
    throw httpError(422, "this Idempotency-Key was used at another host. A proxy must pass the caller's host in Host or X-Forwarded-Host");
  }
  if (stored.request !== request) throw httpError(422, "this Idempotency-Key was used for a different request");
  if (stored.response === undefined) {
    throw httpError(409, "the first request with this Idempotency-Key is still in progress, or has ended without a known outcome");
  }
  return stored.response;
}

/** @throws HTTPException if the body was not stored */
function replay(c: Context, { status, headers, body }: StoredResponse): Response {
  if (body === null) throw httpError(410, "this request was processed, but its response was incomplete or too large to store");
  const bytes = body === "" ? null : toUint8Array(atob(body) as Bytes); // some statuses allow no body, not even an empty one
  for (const [name, value] of headers) c.header(name, value, { append: name === "set-cookie" });
  c.header("idempotent-replayed", "true");
  return c.newResponse(bytes, status as StatusCode);
}

/** On a success or a redirect, such as 202, `Retry-After` says when to fetch the result. */
function isFinal({ status, headers }: Response): boolean {
  return status < 400 || (status !== 503 && !headers.has("retry-after"));
}

/** Whether a 503 is due to a write that may have been applied. Running the handler again could repeat it, unless the app asks for that. */
function hasUnknownOutcome({ res, error }: Context): boolean {
  const isOutage = res.status === 503 && !res.headers.has("retry-after");
  return isOutage && mayHaveSucceeded(error);
}
