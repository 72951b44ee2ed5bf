/** What has stopped or keeps failing among the jobs of one runner, as far as this member has seen while it leads. */
import { isQuorateError } from "../errors.ts";

export type JobKind = "schedule" | "check" | "subscription" | "target";

export interface JobProblem {
  readonly job: JobKind;
  /** Name of the schedule, subscription, instance or queue; null if the whole runner is affected. */
  readonly subject: string | null;
  readonly problem: string;
}

const LABELS: Record<JobKind, string> = {
  schedule: "schedule",
  check: "health check",
  subscription: "subscription",
  target: "push target",
};
/** Failures that end sooner, as during an election, are not reported. */
const PERSISTENT_MS = 10_000;

interface ProblemServices {
  readonly monotonicMs: () => number;
  readonly onWarning?: ((message: string, details: Record<string, unknown>) => void) | undefined;
}

export class RunnerProblems {
  readonly #services: ProblemServices;
  readonly #kind: JobKind;
  readonly #reported = new Map<string | null, string>();
  /** Consecutive errors, with the last one if they are persistent. */
  readonly #failures = new Map<string | null, { readonly sinceMs: number; readonly count: number; readonly problem: string | undefined }>();

  constructor(services: ProblemServices, kind: JobKind) {
    this.#services = services;
    this.#kind = kind;
  }

  list(): JobProblem[] {
    return [...new Set([...this.#reported.keys(), ...this.#failures.keys()])].flatMap((subject) => {
      const problem = this.get(subject);
      return problem === undefined ? [] : [{ job: this.#kind, subject, problem }];
    });
  }

  get(subject: string | null): string | undefined {
    return this.#reported.get(subject) ?? this.#failures.get(subject)?.problem;
  }

  /**
   * Logs one line when a subject gets a problem and one when it recovers, however often this is called.
   * @param problem null: it works
   */
  report(subject: string, problem: string | null): void {
    const before = this.get(subject);
    if (problem === null) this.#reported.delete(subject);
    else this.#reported.set(subject, problem);
    this.#logChange(subject, before);
  }

  /**
   * Records an error, which becomes the subject's problem if errors persist.
   * @returns the number of consecutive errors
   */
  recordFailure(subject: string | null, error: unknown): number {
    const [before, nowMs] = [this.get(subject), this.#services.monotonicMs()];
    const { sinceMs = nowMs, count = 0 } = this.#failures.get(subject) ?? {};
    const problem =
      nowMs - sinceMs < PERSISTENT_MS ? undefined : `it keeps failing: ${isQuorateError(error) ? error.message : "internal error"}`;
    this.#failures.set(subject, { sinceMs, count: count + 1, problem });
    this.#logChange(subject, before);
    return count + 1;
  }

  /** Ends a series of errors. */
  recordSuccess(subject: string | null): void {
    const before = this.get(subject);
    if (this.#failures.delete(subject)) this.#logChange(subject, before);
  }

  /** Forgets a subject that was deleted. */
  forget(subject: string): void {
    this.#reported.delete(subject);
    this.#failures.delete(subject);
  }

  clear(): void {
    if (this.#reported.size > 0) this.#reported.clear();
    if (this.#failures.size > 0) this.#failures.clear();
  }

  #logChange(subject: string | null, before: string | undefined): void {
    const problem = this.get(subject);
    if ((problem === undefined) === (before === undefined)) return;
    const what = subject === null ? `the job that runs ${LABELS[this.#kind]}s` : `a ${LABELS[this.#kind]}`;
    this.#services.onWarning?.(`${what} ${problem === undefined ? "has recovered" : "has a problem"}`, {
      name: subject ?? undefined,
      problem,
    });
  }
}
