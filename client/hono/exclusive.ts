/** Lets one request at a time through, across all instances of a program. */
import type { Context, MiddlewareHandler } from "hono";
import { type Client, type Duration, type Hold, queueForLock, releaseLock, resumeLock } from "../tiny.ts";
import { withGrant } from "../operations/prefix-grant.ts";
import { checkCommitted, trackTxns } from "../operations/uncommitted.ts";
import { awaitCleanUp, cleanUp } from "../../core/recipes/clean-up.ts";
import { milliseconds, withUnit } from "../../core/recipes/durations.ts";
import { cacheKey } from "../cached/cache-key.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { nameFrom } from "../digest.ts";
import { releaseAfterBody } from "./held-stream.ts";
import {
  type ClientSource,
  type ReachOptions,
  REACH_OPTIONS,
  checkReachOptions,
  clientFor,
  storeTimeoutMs,
  callStore,
  httpError,
  keepingHeaders,
} from "./call-store.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Options of the `exclusive` middleware. */
export interface ExclusiveOptions extends ReachOptions {
  /** How long a request waits for the lock before it fails with 423. Default 10 s. */
  wait?: Duration | undefined;
  /** Time until the lock of a crashed instance expires, from 2 s to 1 h. Default 15 s. */
  ttl?: Duration | undefined;
}

/** A lock that middleware has asked for. */
interface RequestLock {
  readonly name: string;
  readonly client: ClientSource;
  /** The same for clients of one store. */
  readonly storeKey: string;
  /** undefined if the store was unavailable. */
  readonly hold: Hold | undefined;
}

/** Several patterns can match one request, which must not wait for its own lock. The latest comes first. */
const locksByRequest = /* @__PURE__ */ new WeakMap<Context, readonly RequestLock[]>();

/**
 * Creates middleware that runs the handler under a lock. The lock is renewed until the handler finishes, including a streamed body. If it
 * is lost anyway, the request fails with 500 at once, and `c.var.hold.signal` fires so that the handler can stop. In the handler's first
 * second, only the release notices that the lock was taken away. The signal also fires if the client of a stream disconnects, before the
 * next request gets the lock. A request that already holds the lock passes.
 * @param name the name of the lock, or a function that returns it for a request. An empty or overlong name is hashed
 */
export function exclusive(
  client: ClientSource,
  name: string | ((c: Context) => string | Promise<string>),
  options?: ExclusiveOptions & { onError?: "deny" | undefined },
  // Hono infers `c.var` from the last type. The first keeps the result assignable where `hold` is declared as optional.
): MiddlewareHandler<{ Variables: { hold?: Hold } }> & MiddlewareHandler<{ Variables: { hold: Hold } }>;
/** With `onError: "allow"`, the handler runs without `c.var.hold` while the store is unavailable. */
export function exclusive(
  client: ClientSource,
  name: string | ((c: Context) => string | Promise<string>),
  options?: ExclusiveOptions,
): MiddlewareHandler<{ Variables: { hold?: Hold } }>;
/** Implements both forms, which differ only in the type of `c.var.hold`. */
export function exclusive(
  client: ClientSource,
  name: string | ((c: Context) => string | Promise<string>),
  options: ExclusiveOptions = {},
): MiddlewareHandler<{ Variables: { hold?: Hold } }> {
  refuseUnknown("exclusive", options, [...REACH_OPTIONS, "wait", "ttl"]);
  checkReachOptions(options);
  const waitMs = milliseconds(options.wait ?? "10s", "wait");
  return keepingHeaders(async (c, next) => {
    const q = await clientFor(client, c);
    const lock = { name: typeof name === "string" ? name : await nameFrom(await name(c)), client, storeKey: storeKeyOf(q) };
    const locks = locksByRequest.get(c) ?? [];
    const own = locks.find((one) => one.name === lock.name && (one.client === client || one.storeKey === lock.storeKey));
    if (own?.hold) c.set("hold", own.hold);
    if (own && (own.hold || options.onError === "allow")) return next();
    const hold = await acquire(q, lock.name, waitMs, options, c.req.raw.signal).catch((error: unknown) => {
      throw typeof name === "string" ? error : withGrant(error, () => "locks:*:acquire"); // the next request may name any other lock
    });
    locksByRequest.set(c, [{ ...lock, hold }, ...locks]);
    if (hold === undefined) return next();
    c.set("hold", hold);
    let releasing: Promise<void> | undefined;
    // Not left to `waitUntil`: for a short handler, only the release shows whether it has kept the lock.
    const release = (): Promise<void> => (releasing ??= awaitCleanUp(q, hold.release(), storeTimeoutMs(options)));
    try {
      hold.deferWatch();
      trackTxns(hold);
      await unlessLost(hold, next);
      await releaseAfterBody(c, q, hold, release);
      // A handler that is still streaming, or has reentered the lock, may yet commit.
      if (hold.isReleased && c.res.status < 400) checkCommitted(hold, `the handler of ${c.req.method} ${c.req.path}`);
    } catch (error) {
      await release();
      throw hold.signal.aborted && error === hold.signal.reason ? errLost(error) : error;
    }
  });
}

function storeKeyOf({ store }: Client): string {
  const { origin = [store], givenFetch } = store as Partial<HttpStore>;
  return cacheKey([...origin, givenFetch]);
}

/**
 * Waits for the lock. A store that hangs looks like one that waits, so the first request only joins the queue, and a second one waits.
 * @returns as `callStore` @throws HTTPException with status 423 on timeout
 */
async function acquire(q: Client, lock: string, waitMs: number, options: ExclusiveOptions, signal: AbortSignal): Promise<Hold | undefined> {
  const join = (over: AbortSignal) => queueForLock(q, lock, { wait: 0, ttl: options.ttl, signal: over });
  const first = await callStore(q, options, join, { signal, cleansUp: true });
  if (first === undefined || "fence" in first) return first;
  const resume = (over: AbortSignal) => resumeLock(q, lock, first.lease, { wait: withUnit(waitMs), signal: over });
  let found: Hold | typeof first | undefined = first;
  try {
    if (waitMs > 0) found = await callStore(q, options, resume, { signal, waitMs });
    if (found === undefined || "fence" in found) return found;
    throw httpError(423, "another request is in progress");
  } finally {
    if (found === undefined || !("fence" in found)) await cleanUp(q, releaseLock(q, lock, first.lease), storeTimeoutMs(options));
  }
}

/** Runs the work of a holder. @throws HTTPException as soon as the hold is lost, since another request may have begun */
async function unlessLost(hold: Hold, work: () => Promise<void>): Promise<void> {
  const { session, signal } = hold;
  try {
    signal.throwIfAborted();
    await unlessAborted(work(), signal);
    session.check(); // the session may have expired while the process was suspended
  } catch (error) {
    if (!signal.aborted && !session.signal.aborted) throw error;
    throw errLost(error);
  }
}

const errLost = (cause: unknown): Error => httpError(500, "this request lost its lock, and may have been carried out in part", { cause });
