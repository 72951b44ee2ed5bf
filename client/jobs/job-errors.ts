/** Errors with which a handler controls the retries of its message. */
import { errBadField } from "../../core/errors.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import type { JobReport } from "../../core/recipes/push/job-protocol.ts";

/** Thrown by the handler of a job, it makes the message a dead letter without further attempts. */
export class PermanentError extends Error {
  /** Shown with the message of the error. */
  override name = "PermanentError";
  /** @internal */
  readonly quorateRetry = "never";
}

/** Thrown by the handler of a job, it postpones the next attempt of the message. The failed attempt counts. */
export class RetryAfterError extends Error {
  /** Shown with the message of the error. */
  override name = "RetryAfterError";
  /** @internal */
  readonly quorateRetry: number | Date;

  /**
   * Creates an error that asks for a later retry.
   * @param after a duration or a time. The store limits it to a day, and waits at least for the job's `backoff`.
   * @throws QuorateError `badField`
   */
  constructor(message: string, after: Duration | Date, options?: { cause?: unknown }) {
    super(message, options);
    if (after instanceof Date && Number.isNaN(after.getTime())) throw errBadField("after", "RetryAfterError got an invalid Date");
    this.quorateRetry = after instanceof Date ? after : milliseconds(after, "delay");
  }
}

/** Returns what a thrown value asks for. `instanceof` would miss the errors of a second copy of this package. */
export function requestedOutcome(thrown: unknown, nowMs: number): Pick<JobReport, "outcome" | "retryAfterMs"> {
  const { quorateRetry: retry } = Object(thrown) as Partial<PermanentError | RetryAfterError>;
  if (retry === "never") return { outcome: "dead" };
  return { outcome: "retry", retryAfterMs: retry instanceof Date ? Math.max(0, Math.ceil(retry.getTime() - nowMs)) : retry };
}
