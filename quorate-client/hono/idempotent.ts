/**
 * Runs a request with an `Idempotency-Key` once, and replays the stored response to retries.
 *
 * Before the handler runs, the request claims its key in the store. The response then replaces the claim. If the instance dies in between,
 * the claim expires.
 *
 * Without `owner`, other cookies may mean another user, or the same user after a cookie has changed. Replaying would be wrong for the first
 * and running again for the second, so such a request is rejected.
 */
import type { Context, MiddlewareHandler } from "hono";
import type { Duration } from "../../client/client.ts";
import { type Bytes, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { cleanUp } from "../../core/recipes/clean-up.ts";
import { timeoutOption } from "../../core/recipes/durations.ts";
import { mayHaveSucceeded } from "../../core/recipes/retry.ts";
import { ONE_DAY_LEASE, sharedLeaseFor } from "../../core/recipes/session/shared-lease.ts";
import { digest } from "../digest.ts";
import { credentialsIn } from "./credentials.ts";
import { type Fingerprint, IdempotencyRecord, type Stored, type StoredResponse } from "./idempotency-record.ts";
import {
  type ClientSource,
  type ReachOptions,
  REACH_OPTIONS,
  atMost,
  clientFor,
  storeTimeoutMs,
  callStore,
  httpError,
} from "./call-store.ts";
import { recordResponse } from "./recorded-response.ts";
import { parseDurationOption, warnOnce } from "../../client/warnings.ts";
import { warnUnknown } from "../../core/recipes/unknown-options.ts";

/** Options of the `idempotent` middleware. */
export interface IdempotentOptions extends ReachOptions {
  /** Minimum retention of stored responses. Default 1 day. */
  retention?: Duration | undefined;
  /** @deprecated Use `retention`. */
  keep?: Duration | undefined;
  /**
   * How long, at least, a key stays blocked after the instance that ran its request has died. Then the request can run again. Default 30 s,
   * which frees the key within 2 minutes.
   */
  ttl?: Duration | undefined;
  /** Whether requests without an `Idempotency-Key` are refused with the status 400. Default: they run as if there were no middleware. */
  required?: boolean | undefined;
  /**
   * Returns the owner of the key, such as a user ID. Only the owner gets the stored response. For requests without an owner, keys are scoped to
   * the `Authorization` header, a retry with other cookies or credentials is rejected with 422, and `Set-Cookie` is not replayed.
   */
  owner?: ((c: Context) => string | undefined | Promise<string | undefined>) | undefined;
  /** Whether to store a response. Otherwise a retry runs the handler again. Default: all except 503 and errors with `Retry-After`. */
  shouldStore?: ((response: Response) => boolean | Promise<boolean>) | undefined;
  /** @deprecated Use `shouldStore`. */
  keeps?: ((response: Response) => boolean) | undefined;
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

const OPTIONS = [...REACH_OPTIONS, "retention", "keep", "ttl", "required", "owner", "shouldStore", "keeps", "prefix"] as const;

/** What a missing user, or a missing `await`, leaves in a template. */
const MISSING_IN_TEXT = /^(null)?$|\bundefined\b|\[object /;

/**
 * Creates middleware that runs each request with an `Idempotency-Key` header once, and replays the stored response to retries. It responds
 * with 409 while the first request is in progress, with 422 if the key was used for a different request, and with 410 if the response
 * cannot be replayed.
 */
export function idempotent(client: ClientSource, options: IdempotentOptions = {}): MiddlewareHandler {
  warnUnknown({ warn: warnOnce }, "idempotent", options, OPTIONS);
  const { retention, ttl = "30s", required = false, owner, shouldStore = options.keeps ?? isFinal, prefix = "idempotent/" } = options;
  const retentionMs =
    retention === undefined ? parseDurationOption(options.keep ?? "1d", "keep") : parseDurationOption(retention, "retention");
  // `sharedLeaseFor` would keep the responses of a day for up to three.
  const responseLease = retentionMs === ONE_DAY_LEASE.keepMs ? ONE_DAY_LEASE : sharedLeaseFor(retentionMs);
  const leases = { claim: sharedLeaseFor(parseDurationOption(ttl, "ttl")), response: responseLease };
  return async (c, next) => {
    const idempotencyKey = c.req.header("idempotency-key");
    if (!idempotencyKey) {
      if (required) throw httpError(400, "this request needs the header Idempotency-Key");
      return next();
    }
    const q = await clientFor(client, c);
    const { pathname, search } = new URL(c.req.url);
    const request = await digest([c.req.method, pathname + search], await bodyOf(c));
    const { isOwned, scope, sharedScope } = await scopeOf(c, owner);
    // Anonymous visitors look alike, and must not be given the same session.
    const isReplayed = ([name]: readonly [string, string]): boolean => isOwned || name !== "set-cookie";
    const fingerprint = { request, credentials: isOwned ? undefined : await digest(credentialsIn(c.req.raw.headers)) };
    const keyIn = async (parts: readonly unknown[]): Promise<string> => prefix + (await digest([...parts, idempotencyKey]));
    if (sharedScope !== undefined) {
      const sharedKey = await keyIn(sharedScope);
      const shared = await callStore(q, options, (signal) => q.kv.get(sharedKey, { signal }));
      if (shared === undefined) return next();
      if (shared !== null && (JSON.parse(shared.value) as Stored).request === request) throw errUnknownUser();
    }
    const record = new IdempotencyRecord(q, await keyIn(scope), leases, fingerprint);
    const claim = (signal: AbortSignal): Promise<Stored> =>
      record.claim(signal).catch(async (error: unknown) => {
        await cleanUp(q, record.release()); // the claim may have been written anyway, and would block the user's retry
        throw error;
      });
    const first = await callStore(q, options, claim, { cleansUp: true });
    if (first === undefined) return next();
    if (!record.isOwn(first)) {
      const response = responseFor(c, first, fingerprint);
      return replay({ ...response, headers: response.headers.filter(isReplayed) });
    }
    q.host.background(record.keepAlive());
    const saveMs = q.host.carriesOn ? storeTimeoutMs(options) : timeoutOption(options, SAVE_MS);
    try {
      await next();
      const isUnknown = shouldStore === isFinal && hasUnknownOutcome(c);
      if (isUnknown) return void (await atMost(q, saveMs, record.save(UNKNOWN_OUTCOME)));
      if (!(await shouldStore(c.res))) return void (await atMost(q, storeTimeoutMs(options), record.release()));
    } catch (error) {
      record.abandon();
      throw error;
    }
    const head = { status: c.res.status, headers: [...c.res.headers].filter(isReplayed) };
    await recordResponse(c, q, (body) => atMost(q, saveMs, record.save({ ...head, body })));
  };
}

/** What separates the keys of one user from those of others. */
interface KeyScope {
  readonly isOwned: boolean;
  readonly scope: readonly unknown[];
  /** Where releases before 0.7 stored this request, if all users shared that place. Such a request is neither replayed nor run again. */
  readonly sharedScope?: readonly unknown[];
}

async function scopeOf(c: Context, owner: IdempotentOptions["owner"]): Promise<KeyScope> {
  if (!owner) return { isOwned: false, scope: [authorization(c)] };
  const returned = owner(c);
  const id = await returned;
  if (namesUser(JSON.parse(JSON.stringify([id]))))
    return { isOwned: true, scope: [id], ...(id !== returned && { sharedScope: [returned] }) };
  warnOnce("idempotent: owner returned no user, so users are told apart by their headers. Mount the sign-in before this middleware");
  // The extra part keeps a header from naming the ID of a user.
  return { isOwned: false, scope: [null, authorization(c)], sharedScope: [returned] };
}

/** Whether every part of an owner has a value. JavaScript callers also return lists and objects. @param json as it goes into the key */
function namesUser(json: unknown): boolean {
  if (typeof json === "string") return !MISSING_IN_TEXT.test(json);
  const parts = typeof json === "object" ? Object.values(json ?? {}) : [];
  return typeof json === "number" || (parts.length > 0 && parts.every(namesUser));
}

const errUnknownUser = (): Error =>
  httpError(410, "a request with this Idempotency-Key was carried out, but its response may belong to another user");

/** The body of a request, which the handler can still read. A form lacks its boundary, because clients choose a new one each time. */
async function bodyOf({ req }: Context): Promise<Uint8Array<ArrayBuffer>> {
  const body = new Uint8Array(await (req.raw.bodyUsed ? req : req.raw.clone()).arrayBuffer());
  // Hono re-encodes any form that it has parsed as multipart, with a boundary.
  if (!/^multipart\//i.test(req.header("content-type") ?? "") && req.bodyCache.formData === undefined) return body;
  const text = fromUint8Array(body);
  return toUint8Array(text.replaceAll(/^--[^\r]+/.exec(text)?.[0] ?? "", "") as Bytes);
}

/** Returns the stored response for a retry. @throws HTTPException if there is none, or it may belong to another request or user */
function responseFor(c: Context, stored: Stored, { request, credentials }: Fingerprint): StoredResponse {
  if (stored.credentials !== undefined && credentials !== undefined && stored.credentials !== credentials) {
    throw httpError(422, "this Idempotency-Key was used with different cookies or credentials");
  }
  if (stored.request !== request) throw httpError(422, "this Idempotency-Key was used for a different request");
  if (stored.response === undefined) {
    throw httpError(409, "the first request with this Idempotency-Key is still in progress, or has ended without a known outcome");
  }
  // A record from before 0.3 identifies its user only by the `Authorization` header, which is part of its key.
  const isLegacy = stored.credentials === undefined && credentials !== undefined;
  if (isLegacy && (authorization(c) === "" || credentialsIn(c.req.raw.headers).length > 0)) throw errUnknownUser();
  return stored.response;
}

/** @throws HTTPException if the body was not stored */
function replay({ status, headers, body }: StoredResponse): Response {
  if (body === null) throw httpError(410, "this request was processed, but its response was incomplete or too large to store");
  const bytes = body === "" ? null : toUint8Array(atob(body) as Bytes); // some statuses allow no body, not even an empty one
  const reply = new Response(bytes, { status, headers: headers.map(([name, value]): [string, string] => [name, value]) });
  reply.headers.set("idempotent-replayed", "true");
  return reply;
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

function authorization(c: Context): string {
  return c.req.header("authorization") ?? "";
}
