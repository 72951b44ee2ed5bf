/**
 * Retries. All calls of recipes are safe to repeat, so an unknown outcome is resolved by calling again, and a call that failed for lack of
 * a leader may succeed a moment later.
 */
import { QuorateError, errNoResponse, isQuorateError, isReason } from "../errors.ts";
import type { RangeRequest, RangeResult, TxnRequest, TxnResult } from "../store/command.ts";
import type { AsOf, CallOptions, Host, ReadOptions, RecipeContext } from "./client-port.ts";

/**
 * Reasons after which the outcome is unknown. `stopped` does not say how far the server got, and neither does `unavailable` of a Worker whose
 * Durable Object does not respond.
 */
const UNKNOWN: ReadonlySet<string> = new Set(["leaderChanged", "timeout", "connectionLost", "stopped", "unavailable"]);
/** Reasons after which a retry may succeed. The ones that are not in `UNKNOWN` had no effect. */
const TRANSIENT: ReadonlySet<string> = new Set([...UNKNOWN, "unreachable", "noLeader", "behind", "tooManyRequests"]);

const FIRST_BACKOFF_MS = 50;
const BACKOFF_MS_MAX = 2_000;
/** Default for how long to retry. */
const TIMEOUT_MS = 5_000;

export interface RecipeRetryOptions extends CallOptions {
  /** Deadline for retries, on the host's monotonic clock. Default: 5 s from now. Infinity: until the store responds. */
  until?: number | undefined;
  /**
   * Whether to retry after this error. Default: after transient errors. It is called only if the client performs the individual reads and
   * writes of an operation itself, as it does with etcd. If a Quorate server performs the whole operation, as for `takeFromLimit`, the
   * `retry` option of `connect` applies instead.
   */
  shouldRetry?: (error: unknown) => boolean;
}

/**
 * For errors of a store that retries by itself: how many requests it has sent for the call, and the maximum. Recipes add no retries to
 * these, except for writes with an unknown outcome, which the store cannot know to be idempotent.
 */
export const requestsFor = {
  get: (error: object): RequestCount | undefined => (error as { readonly [REQUEST_COUNT]?: RequestCount })[REQUEST_COUNT],
  set: (error: object, value: RequestCount): void => void Reflect.defineProperty(error, REQUEST_COUNT, { value, configurable: true }),
};

interface RequestCount {
  readonly sent: number;
  readonly max: number;
  /** Whether a wait must not continue with another request. */
  readonly endsWait?: boolean;
}

/** A registered symbol, because the store may be from the package `quorate` and the recipe from `quorate-client`. */
const REQUEST_COUNT = /* @__PURE__ */ Symbol.for("quorate.requestCount");

/** Whether an error is transient, so that a retry may succeed. */
export function isTransient(error: unknown): boolean {
  return isQuorateError(error) && TRANSIENT.has(error.reason) && !isOutOfSubrequests(error);
}

/** Whether a call has failed because the store is unavailable, also if that has ended its wait. An app would respond with status 503. */
export function isUnavailable(error: unknown): boolean {
  return isTransient(error) || (isQuorateError(error) && error.details["answered"] === false) || isReason(error, "issuerAway");
}

/** Whether a Worker has refused to send a request, as it will all later ones of its invocation. That says nothing about the store. */
export function isOutOfSubrequests(error: unknown): boolean {
  return isReason(error, "tooManyRequests") && error.details["limit"] === "subrequests";
}

/** Adds the store's address and the cause of its silence to the error of a timeout. */
export function errUnanswered({ connection }: Host, error: QuorateError = errNoResponse()): QuorateError {
  if (connection === undefined) return error;
  const { url, failure } = connection;
  const isSilent = failure === undefined || failure.reason === "timeout";
  const cause = isSilent ? `${url} does not respond` : failure.details["url"] ? failure.message : `${url}: ${failure.message}`;
  return new QuorateError(error.code, error.reason, `${error.message}: ${cause}`, error.details, { cause: failure });
}

/** Whether a write failed with an unknown outcome. An error with any reason can have one, after an earlier attempt or step. */
export function isUnknown(error: unknown): error is QuorateError {
  return isQuorateError(error) && (UNKNOWN.has(error.reason) || error.details["outcome"] === "unknown");
}

/**
 * Whether a request can still be reported as a success after this error, so that its writes must not be undone. `requestRepeated` is also
 * what a retried write gets if its own first attempt was applied, and `sessionLost` can interrupt a write that is in progress.
 */
export function mayHaveSucceeded(error: unknown): boolean {
  return (
    isUnknown(error) || (isQuorateError(error) && ["requestRepeated", "sessionLost", "internal", "storageFailed"].includes(error.reason))
  );
}

/** Marks an error that follows an attempt or step that may have changed something. It returns a copy, because calls can share an error. */
export function withUnknownOutcome<E>(error: E): E | QuorateError {
  if (!isQuorateError(error)) return error;
  const { code, reason, message, details } = error;
  return isUnknown(error) ? error : new QuorateError(code, reason, message, { ...details, outcome: "unknown" }, { cause: error });
}

/** Runs a step that follows a write, so that its errors do not claim that nothing was changed. */
export async function afterWrite<T>(step: () => Promise<T> | T): Promise<T> {
  try {
    return await step();
  } catch (error) {
    throw withUnknownOutcome(error);
  }
}

/** Whether a watch failed because its history has been compacted. Read the current state, and watch from there. */
export function isCompacted(error: unknown): boolean {
  return isReason(error, "compacted");
}

/** Whether a watch failed because the store does not have the revision that its reader knows, and so has lost its data. */
export function hasLostRevision(error: unknown, known: number): boolean {
  if (!isReason(error, "compacted")) return false;
  return error.details["lostRevision"] !== undefined || Number(error.details["compactRevision"]) < known;
}

/**
 * Calls `attempt`, and retries transient errors with exponential backoff.
 * @param attempt gets true if an earlier attempt had an unknown outcome, and so may have succeeded
 * @throws the last error, or instead of a transient one the last with an unknown outcome; the signal's reason
 */
export async function withRetries<T>(
  { host }: RecipeContext,
  attempt: (isAgain: boolean) => Promise<T>,
  options: RecipeRetryOptions = {},
): Promise<T> {
  const { signal, until = host.monotonicMs() + TIMEOUT_MS, shouldRetry = isTransient } = options;
  let requests = 0;
  /** A later refusal does not show that this attempt had no effect. */
  let unknown: QuorateError | undefined;
  for (let backoffMs = FIRST_BACKOFF_MS; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
    signal?.throwIfAborted();
    try {
      return await attempt(unknown !== undefined);
    } catch (error) {
      const next = jittered(host, backoffMs);
      if (!shouldRetry(error)) {
        // `aborted`, as in `held` and `conflict`, comes from an attempt that has read the state and knows of the earlier ones.
        const isUnchanged = unknown === undefined || error === signal?.reason || (isQuorateError(error) && error.code === "aborted");
        throw isUnchanged ? error : withUnknownOutcome(error);
      }
      if (isUnknown(error)) unknown = error;
      if (host.monotonicMs() + next > until) throw unknown ?? error;
      const { sent, max } = requestsFor.get(error as object) ?? { sent: 0, max: Infinity };
      requests += sent;
      if (requests >= max && until !== Infinity) throw unknown ?? error;
      await host.sleep(next, signal);
    }
  }
}

/** Runs an idempotent transaction, with retries. */
export function commit(context: RecipeContext, request: TxnRequest, options?: RecipeRetryOptions & ReadOptions): Promise<TxnResult & AsOf> {
  return withRetries(context, () => context.store.txn(request, options), options);
}

/** Reads keys, with retries. */
export function readKeys(
  context: RecipeContext,
  request: RangeRequest,
  options?: RecipeRetryOptions & ReadOptions,
): Promise<RangeResult & AsOf> {
  return withRetries(context, () => context.store.range(request, options), options);
}

/** Varies a delay by ±50 %, so that clients that failed together do not retry together. */
export function jittered(host: Host, ms: number): number {
  return ms * (0.5 + host.randomBytes(1)[0]! / 256);
}
