/**
 * The recent answers of instances, which show how common failures are. A failure is a status from 500, or a failed connection. It is
 * entered only with the next answer of its instance, so that broken instances do not excuse each other.
 */
import type { Rate } from "./chance.ts";

/** A response with a status below 500. */
export interface Answer {
  readonly source: object;
  readonly isClientError: boolean;
  /** The failures of its instance directly before it. */
  readonly failures: number;
  /** Whether those were an outage: it refused connections, or more failures in a row than are common. */
  readonly endsOutage: boolean;
  /** When the last of those occurred, or else the answer, on the monotonic clock. */
  readonly atMs: number;
}

/** Appends an answer, and drops the oldest beyond the limit. */
export function remember(answers: Answer[], answer: Answer, limit: number): void {
  if (answers.push(answer) > limit) answers.shift();
}

/** An outage that is over does not show how well an instance works now. */
export const withoutOutages = (answers: readonly Answer[]): Answer[] => answers.filter(({ endsOutage }) => !endsOutage);

export function failureRate(answers: readonly Answer[], furtherFailures = 0): Rate {
  const count = answers.reduce((sum, { failures }) => sum + failures, furtherFailures);
  return { count, total: count + answers.length };
}

/** The calls that have not succeeded. A status from 400 to 499 is no failure, but no success either. */
export function errorRate(answers: readonly Answer[], furtherFailures = 0): Rate {
  const { count, total } = failureRate(answers, furtherFailures);
  return { count: count + answers.filter(({ isClientError }) => isClientError).length, total };
}
