/** Decides whether a call is sent again. These functions have no effects. All times are on the monotonic clock. */
import { type QuorateError, isQuorateError, isReason } from "../../core/errors.ts";
import { REQUEST_ID_PREFIX } from "../../core/recipes/request-id.ts";

/** What limits the attempts of one call. */
export interface CallLimits {
  /** NaN if the user's option comes from an unset variable. */
  readonly attempts: number;
  /** Whether the user has chosen that number. Then every attempt counts, and time does not. */
  readonly isExact: boolean;
  readonly attemptMs: number;
  /** When the call times out. */
  readonly untilMs: number;
  /** When its wait ends. */
  readonly waitUntilMs: number;
}

/** An attempt that has ended with a transient error. */
export interface Failure {
  readonly error: QuorateError;
  readonly nowMs: number;
  /** Whether the client has given it up, because another member responds and this one does not. */
  readonly isAbandoned: boolean;
  readonly hasFailover: boolean;
  /** Whether one address stands for several members. */
  readonly isBalanced: boolean;
}

/** Whether the Durable Object of a hosted store has too much work. A retry would add to it. */
export const isOverloaded = (error: unknown): boolean => isQuorateError(error) && error.details["overloaded"] === true;

/** Whether a failure uses up one of the attempts. */
export function countsAsAttempt({ error, nowMs, isAbandoned, hasFailover }: Failure, limits: CallLimits): boolean {
  if (limits.isExact) return true;
  // Such a refusal is immediate, so the attempts would be used up before a leader is elected or a load balancer picks another member.
  if (isReason(error, "noLeader") && hasFailover) return false;
  // A member that restarts does not respond, whereas a wrong path gets a status.
  const isDown = isAbandoned || (isReason(error, "unreachable") && !error.details["httpStatus"]);
  return !(isDown && nowMs < limits.waitUntilMs);
}

/** Whether the limits allow another attempt. @param attemptsUsed including this failure, if it counts */
export function shouldRetry({ error, nowMs, isBalanced }: Failure, limits: CallLimits, attemptsUsed: number): boolean {
  if (isOverloaded(error)) return false;
  // A load balancer can pick the same member again before that one knows that it is cut off.
  const extraMs = isBalanced && !isReason(error, "noLeader") ? limits.attemptMs : 0;
  const isInTime = limits.isExact || nowMs < limits.untilMs + extraMs;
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
