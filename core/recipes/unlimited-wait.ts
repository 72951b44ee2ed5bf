/**
 * The rule for a call that waits without a timeout. It outlasts any outage once the store has responded to it. Before that, it fails if the
 * address seems to be wrong, or if too many such calls have begun during the outage.
 */
import { isQuorateError } from "../errors.ts";
import type { CallOptions, Connection, Host, RecipeContext } from "./client-port.ts";
import { isTransient, withRetries } from "./retry.ts";

/** Lets a store start together with its app. The request that is in progress by then ends the call after about a minute. */
const FIRST_CONTACT_MS = 50_000;
/** How many waits that begin during an outage may outlast it, for each store in a process. */
const WAITS_MAX = 100;
/** An outage may continue for this long after a failure despite responses, because a member without a leader still serves some reads. */
const RECENT_FAILURE_MS = 10_000;

const waitsByConnection = /* @__PURE__ */ new WeakMap<Connection, { count: number }>();

/** Options of `firstResponse`. */
export interface FirstResponseOptions extends CallOptions {
  /** Default: after transient errors. */
  readonly shouldRetry?: (error: unknown) => boolean;
  /** Whether the call starts long-lived work, which does not count towards the limit of waits. */
  readonly isLongLived?: boolean;
}

/** Whether a call should fail because the store has never responded. @param startedMs on the monotonic clock */
export function seemsWrongAddress(host: Host, startedMs: number): boolean {
  const { connection } = host;
  const hasOnlyFailed = connection?.hasAnswered === false && connection.failure !== undefined;
  return hasOnlyFailed && host.monotonicMs() - startedMs >= FIRST_CONTACT_MS;
}

/**
 * Repeats the first request of a wait until the store responds.
 * @param request gets false if it must not wait at the store, so that it fails as soon as an ordinary call does
 * @throws its last error; the signal's reason
 */
export async function firstResponse<T>(
  context: RecipeContext,
  request: (mayWait: boolean) => Promise<T>,
  { signal, shouldRetry = isTransient, isLongLived = false }: FirstResponseOptions,
): Promise<T> {
  const { host } = context;
  const startedMs = host.monotonicMs();
  const waits = isLongLived ? undefined : waitsInOutage(host);
  if (waits && waits.count >= WAITS_MAX) return request(false);
  const continues = (error: unknown): boolean => shouldRetry(error) && !seemsWrongAddress(host, startedMs);
  if (waits) waits.count++;
  try {
    return await withRetries(context, () => request(true), { signal, until: Infinity, shouldRetry: continues });
  } finally {
    if (waits) waits.count--;
  }
}

/**
 * Applies the rule to a call that waits with a watch, which would reconnect forever.
 * @param read is sent only if the store is not known to be available
 * @throws QuorateError if the store is unavailable; the signal's reason
 */
export async function untilReachable(context: RecipeContext, read: () => Promise<unknown>, options: FirstResponseOptions): Promise<void> {
  const { host } = context;
  const isNewAddress = host.connection?.hasAnswered === false;
  if (!isNewAddress && !mayBeInOutage(host)) return;
  try {
    await firstResponse(context, read, options);
  } catch (error) {
    options.signal?.throwIfAborted();
    // A refusal is a response too. The watch reports it if it applies there.
    if (!isQuorateError(error) || isTransient(error)) throw error;
  }
}

function mayBeInOutage(host: Host): boolean {
  const { connection } = host;
  if (connection === undefined) return false;
  return connection.failure !== undefined || host.monotonicMs() - connection.failedMs < RECENT_FAILURE_MS;
}

/** The waits that have begun during the current outage; undefined if there is no outage. */
function waitsInOutage(host: Host): { count: number } | undefined {
  const { connection } = host;
  if (connection === undefined) return undefined;
  if (!mayBeInOutage(host)) {
    // A Worker drops the calls of a request that has ended, so they would be counted forever.
    waitsByConnection.delete(connection);
    return undefined;
  }
  const waits = waitsByConnection.get(connection) ?? { count: 0 };
  waitsByConnection.set(connection, waits);
  return waits;
}
