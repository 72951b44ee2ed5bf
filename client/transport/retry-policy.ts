/** Decides whether a call is sent again. These functions have no effects. All times are on the monotonic clock. */
import { type QuorateError, isQuorateError, isReason } from "../../core/errors.ts";
import { REQUEST_ID_PREFIX } from "../../core/recipes/request-id.ts";
import type { Call } from "../wire/wire.ts";
import type { KnownStore } from "./known-stores.ts";
import { TOKEN_SOURCE } from "./token-source.ts";

/** How the client retries a request that fails. */
export interface RetryOptions {
  /**
   * Maximum number of requests for a call. By default, a call is retried for one timeout per endpoint (at least two, or three at one address
   * of a cluster). If the store has never responded, or asks for fewer requests, there are only two per endpoint, and at least six.
   */
  attempts?: number;
  /** Timeout of each attempt, in milliseconds. Default 5 s. */
  attemptMs?: number;
}

/** The default of `attemptMs`. */
export const ATTEMPT_MS = 5_000;
/** Timeout of a clean-up while the store is known to be down. A program that stops should not wait for it. */
const OUTAGE_CLEAN_UP_MS = 1_000;
/** Shortest timeout of an attempt whose call has spent most of its time in the queue. */
const LAST_ATTEMPT_MS = 1_000;
/** What a member responds while it starts or stops, or during an election. */
const RESTART_REASONS: ReadonlySet<string> = new Set(["noLeader", "stopped", "unavailable"]);

/** What limits the attempts of one call. */
export interface CallLimits {
  /** NaN if the user's option comes from an unset variable. */
  readonly attempts: number;
  /** Whether every attempt counts, and time does not, as when the user has chosen their number. */
  readonly isExact: boolean;
  /** See `Queueing.isCleanUp`. */
  readonly isCleanUp: boolean;
  readonly attemptMs: number;
  /** Whether it has spent a part of its timeout in the queue. */
  readonly isShortened: boolean;
  /** When the call times out. */
  readonly untilMs: number;
  /** When its wait ends. */
  readonly waitUntilMs: number;
}

/** An attempt that has ended with a transient error. */
export interface Failure {
  readonly error: QuorateError;
  readonly nowMs: number;
  /** See `KnownStore`. */
  readonly hasAnswered: boolean;
  /** Whether one address stands for several members. */
  readonly isBalanced: boolean;
  /** When this attempt, or else the latest earlier one, has timed out; -Infinity if none has. */
  readonly timedOutMs: number;
}

/** Whether the Durable Object of a hosted store has too much work. A retry would add to it. */
export const isOverloaded = (error: unknown): boolean => isQuorateError(error) && error.details["overloaded"] === true;

/** The timeout of a whole call, without its wait. */
export const callTimeoutMs = (attemptMs: number, endpointCount: number): number => attemptMs * Math.max(2, endpointCount);

/**
 * The limits of a call that begins now.
 * @param stalledMs how long it was queued while the store served no call. In an outage, this counts towards its timeout
 */
export function limitsOf(
  call: Pick<Call<unknown>, "waitMs" | "isCleanUp">,
  retry: RetryOptions | undefined,
  known: KnownStore,
  nowMs: number,
  stalledMs = 0,
): CallLimits {
  const { waitMs = 0, isCleanUp = false } = call;
  const { count } = known.endpoints;
  const attemptMs = retry?.attemptMs ?? ATTEMPT_MS;
  const attempts = retry?.attempts ?? Math.max(6, 2 * count);
  const waitUntilMs = nowMs + waitMs;
  const isExact = Boolean(retry?.attempts);
  const isShortened = stalledMs > 0 && !isExact && known.status.failure !== undefined;
  const untilMs = waitUntilMs + callTimeoutMs(attemptMs, count) - (isShortened ? stalledMs : 0);
  const limits = { attempts, isExact, isCleanUp, isShortened, attemptMs, untilMs, waitUntilMs };
  if (!isCleanUp || !known.status.isDown) return limits;
  return { ...limits, attempts: Math.min(attempts, count), isExact: true, attemptMs: Math.min(attemptMs, OUTAGE_CLEAN_UP_MS) };
}

/** The timeout of an attempt that begins now, without its wait. */
export function attemptTimeoutMs({ attemptMs, isShortened, untilMs }: CallLimits, nowMs: number): number {
  if (!isShortened) return attemptMs;
  return Math.min(attemptMs, Math.max(LAST_ATTEMPT_MS, Math.ceil(untilMs - nowMs)));
}

/** Whether a call may be sent again after an unknown outcome. `undetermined`: the store has not said yet whether it recognizes repeats. */
export type RepeatSafety = "safe" | "unsafe" | "undetermined";

/** A repeat is safe if the call is idempotent, or if the store recognizes its request ID, also at another member or after a restart. */
export function repeatSafety({ repeatable, headers }: Pick<Call<unknown>, "repeatable" | "headers">, known: KnownStore): RepeatSafety {
  if (repeatable) return "safe";
  if (headers?.["idempotency-key"] === undefined) return "unsafe";
  const isCluster = known.endpoints.count > 1 || known.hasFailover;
  if (isCluster || known.isHosted || known.recognizesRepeats) return "safe";
  return known.hasFailover === undefined ? "undetermined" : "unsafe";
}

/** A member that restarts does not respond, whereas a wrong path gets a status. */
const isWrongAddress = ({ error, hasAnswered }: Failure): boolean => !hasAnswered && error.details["httpStatus"] !== undefined;

/** Whether a failure uses up one of the attempts. Those of a restart are immediate, and would use up all before the store is back. */
export function countsAsAttempt(failure: Failure, limits: CallLimits): boolean {
  const { error, nowMs, hasAnswered } = failure;
  const { url } = error.details;
  const hasNoResponse = url !== undefined && url !== TOKEN_SOURCE;
  const mayBeRestart = hasNoResponse || RESTART_REASONS.has(error.reason);
  if (limits.isExact || !mayBeRestart || isWrongAddress(failure)) return true;
  if (limits.isCleanUp) return !(hasAnswered && isReason(error, "noLeader"));
  return !hasAnswered && nowMs >= limits.waitUntilMs;
}

/** Whether the last failure of a call also ends the wait that it belongs to: see polls.ts. */
export function endsWait(failure: Failure, limits: CallLimits): boolean {
  const isShed = isOverloaded(failure.error) || isReason(failure.error, "tooManyRequests");
  return limits.isExact || isShed || isWrongAddress(failure);
}

/** When a call stops sending. A load balancer can pick a cut-off member repeatedly, so the call gets up to one more timeout there. */
function deadlineMs({ error, isBalanced, timedOutMs }: Failure, { untilMs, attemptMs }: CallLimits): number {
  if (!isBalanced) return untilMs;
  const latestMs = untilMs + attemptMs;
  if (!isReason(error, "noLeader")) return latestMs;
  // Refusals are quick, so one timeout after the last silent attempt is enough to reach every member.
  return Math.min(latestMs, Math.max(untilMs, timedOutMs + attemptMs));
}

/** Whether the limits allow another attempt. @param attemptsUsed including this failure, if it counts */
export function shouldRetry(failure: Failure, limits: CallLimits, attemptsUsed: number): boolean {
  const { error, nowMs, isBalanced } = failure;
  if (isOverloaded(error)) return false;
  const isSilent = isReason(error, "timeout") && nowMs >= limits.waitUntilMs + limits.attemptMs - 1; // timers can be a millisecond early
  if (limits.isCleanUp && isSilent && !isBalanced) return false;
  const isInTime = limits.isExact || nowMs < deadlineMs(failure, limits);
  return isInTime && attemptsUsed < limits.attempts;
}

/**
 * Whether a refusal shows that the earlier attempts of a call had no effect either. Most do not: credentials, for example, are checked
 * before the store looks for the record of a request.
 * @param key the idempotency key. The store records the refusals of a request ID; without a key, only an invalid request is certain
 */
export function coversEarlierAttempts({ reason }: QuorateError, key: string | undefined): boolean {
  if (key === undefined) return reason === "badField" || reason === "requestTooLarge";
  return key.startsWith(REQUEST_ID_PREFIX) && /^(conflict|held|limited|noSpace|preconditionFailed|queueFull)$/.test(reason);
}
