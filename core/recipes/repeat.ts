/**
 * Retries. All calls of recipes are safe to repeat, so an unknown outcome is resolved by calling again, and a call that failed for lack of
 * a leader may succeed a moment later.
 */
import { type QuorateError, isQuorateError, isReason } from "../errors.ts";
import type { RangeRequest, RangeResult, TxnRequest, TxnResult } from "../store/command.ts";
import type { AsOf, CallOptions, Host, ReadOptions, RecipeContext } from "./client-port.ts";

/**
 * Reasons after which the outcome is unknown. `stopped` does not say how far the server got, and neither does `unavailable` of a Worker whose
 * Durable Object does not respond.
 */
const UNKNOWN: ReadonlySet<string> = new Set(["leaderChanged", "timeout", "connectionLost", "stopped", "unavailable"]);
/** Reasons after which a retry may succeed. After those that are only here, nothing was done. */
const PASSING: ReadonlySet<string> = new Set([...UNKNOWN, "unreachable", "noLeader", "behind", "tooManyRequests"]);

const FIRST_PAUSE_MS = 50;
const PAUSE_MS_MAX = 2_000;
/** Default for how long to retry before the caller learns that the store does not answer. */
const PATIENCE_MS = 5_000;

/** Pause before a client asks again for what the store has refused, such as a watch without the right to read. */
export const REFUSED_MS = 5_000;

export interface RepeatOptions extends CallOptions {
  /** When to stop the retries, on the host's monotonic clock. Default: 5 s from now. Infinity: until the store answers. */
  readonly until?: number | undefined;
  /** Whether to retry after this error. Default: after errors that are temporary. */
  readonly isPassing?: (error: unknown) => boolean;
}

/**
 * For errors of a store that repeats calls by itself: how many requests it has sent for the call, and the maximum. Recipes add no retries of
 * their own to these. They only repeat writes with an unknown outcome, because the store cannot know that this is safe.
 */
export const requestsFor = {
  get: (error: object): RequestCount | undefined => (error as { readonly [REQUEST_COUNT]?: RequestCount })[REQUEST_COUNT],
  set: (error: object, value: RequestCount): void => void Reflect.defineProperty(error, REQUEST_COUNT, { value, configurable: true }),
};

interface RequestCount {
  readonly sent: number;
  readonly max: number;
}

/** A registered symbol, because the store may be from the package `quorate` and the recipe from `quorate-client`. */
const REQUEST_COUNT = /* @__PURE__ */ Symbol.for("quorate.requestCount");

/** Whether an error is temporary, so that a retry may succeed. */
export function isPassing(error: unknown): boolean {
  return isQuorateError(error) && PASSING.has(error.reason);
}

/** Whether a write failed with an unknown outcome. A server that does not know the outcome either says so in `details.outcome`. */
export function isUnknown(error: unknown): error is QuorateError {
  return isQuorateError(error) && (UNKNOWN.has(error.reason) || error.details["outcome"] === "unknown");
}

/** Whether a watch failed because its history has been compacted. Read the current state, and watch from there. */
export function isCompacted(error: unknown): boolean {
  return isReason(error, "compacted");
}

/**
 * Calls `act`, and retries with pauses that double as long as it fails with temporary errors.
 * @param act is told whether an earlier attempt may have succeeded, because its outcome is unknown
 * @throws the last error of `act`, or instead of a temporary one the last with an unknown outcome; the signal's reason
 */
export async function repeat<T>({ host }: RecipeContext, act: (isAgain: boolean) => Promise<T>, options: RepeatOptions = {}): Promise<T> {
  const { signal, until = host.monotonicMs() + PATIENCE_MS, isPassing: mayPass = isPassing } = options;
  let requests = 0;
  /** A later refusal does not show that this attempt had no effect. */
  let unknown: QuorateError | undefined;
  for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(2 * pause, PAUSE_MS_MAX)) {
    signal?.throwIfAborted();
    try {
      return await act(unknown !== undefined);
    } catch (error) {
      const next = jittered(host, pause);
      if (!mayPass(error)) throw error;
      if (isUnknown(error)) unknown = error;
      if (host.monotonicMs() + next > until) throw unknown ?? error;
      const { sent, max } = requestsFor.get(error as object) ?? { sent: 0, max: Infinity };
      requests += sent;
      if (requests >= max && until !== Infinity) throw unknown ?? error;
      await host.sleep(next, signal);
    }
  }
}

/** Carries out a transaction that is safe to repeat, and repeats it as `repeat` does. */
export function commit(context: RecipeContext, request: TxnRequest, options?: RepeatOptions & ReadOptions): Promise<TxnResult & AsOf> {
  return repeat(context, () => context.store.txn(request, options), options);
}

/** Reads keys, and repeats that as `repeat` does. */
export function readKeys(
  context: RecipeContext,
  request: RangeRequest,
  options?: RepeatOptions & ReadOptions,
): Promise<RangeResult & AsOf> {
  return repeat(context, () => context.store.range(request, options), options);
}

/** Between half and one and a half times the pause, so that clients that failed together do not retry together. */
export function jittered(host: Host, ms: number): number {
  return ms * (0.5 + host.randomBytes(1)[0]! / 256);
}
