/** The number of background jobs that have stopped or keep failing, and of dead letters. */
import type { JobKind, JobProblem } from "../../core/api/v1/jobs/job-problems.ts";
import type { Labels, Page } from "./page.ts";

const KINDS: readonly JobKind[] = ["target", "schedule", "subscription", "check"];

export interface StoreJobProblems {
  /** undefined for the default store. */
  readonly namespace: string | undefined;
  readonly problems: readonly JobProblem[];
}

export function addJobProblems(page: Page, stores: () => AsyncIterable<StoreJobProblems>): void {
  const help = "Push targets, schedules, subscriptions and health checks that have stopped or keep failing.";
  page.labelled("gauge", "quorate_job_problems", help, ["kind", "namespace"], async () => {
    const samples: [Labels, number][] = [];
    for await (const { namespace, problems } of stores()) {
      for (const kind of KINDS) {
        const count = problems.filter(({ job }) => job === kind).length;
        // There can be thousands of namespaces, so healthy ones have no series.
        if (namespace === undefined) samples.push([{ kind }, count]);
        else if (count > 0) samples.push([{ kind, namespace }, count]);
      }
    }
    return samples;
  });
}

/** The number of dead letters in all queues of a store. */
export interface StoreDeadLetters extends Pick<StoreJobProblems, "namespace"> {
  readonly count: number;
}

/** Queues are no label, because the page needs no credentials and their number has no limit. */
export function addDeadLetters(page: Page, stores: () => AsyncIterable<StoreDeadLetters>): void {
  page.labelled("gauge", "quorate_dead_letters", "Dead letters in all queues of a store.", ["namespace"], async () => {
    const samples: [Labels, number][] = [];
    for await (const { namespace, count } of stores()) {
      if (namespace === undefined) samples.push([{}, count]);
      else if (count > 0) samples.push([{ namespace }, count]);
    }
    return samples;
  });
}
