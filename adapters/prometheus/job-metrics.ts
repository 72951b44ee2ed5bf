/** The number of jobs that have stopped or keep failing, and of dead letters. */
import type { DeadLetters } from "../../core/health/failure-scans.ts";
import type { FoundProblem } from "../../core/health/find-problems.ts";
import type { JobKind } from "../../core/leader/runner-problems.ts";
import { namespaceLabel, seriesOfStores } from "./named-series.ts";
import type { Labels, Page } from "./page.ts";

const KINDS: readonly JobKind[] = ["target", "schedule", "subscription", "check"];

export interface StoreJobProblems {
  /** undefined for the default store. */
  readonly namespace: string | undefined;
  readonly problems: readonly FoundProblem[];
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
  const failingHelp = "1 for each of these jobs. The name is empty if all of its kind are affected.";
  page.labelled("gauge", "quorate_job_failing", failingHelp, ["kind", "name", "namespace"], () =>
    seriesOfStores(stores(), ({ namespace, problems }) =>
      problems.map(({ job, subject }) => [{ kind: job, name: subject ?? "", namespace: namespaceLabel(namespace) }, 1]),
    ),
  );
}

/** The queues of a store that have dead letters. */
export interface StoreDeadLetters extends Pick<StoreJobProblems, "namespace"> {
  readonly queues: readonly DeadLetters[];
}

export function addDeadLetters(page: Page, stores: () => AsyncIterable<StoreDeadLetters>): void {
  page.labelled("gauge", "quorate_dead_letters", "Dead letters in all queues of a store.", ["namespace"], async () => {
    const samples: [Labels, number][] = [];
    for await (const { namespace, queues } of stores()) {
      const count = queues.reduce((sum, queue) => sum + queue.count, 0);
      if (namespace === undefined) samples.push([{}, count]);
      else if (count > 0) samples.push([{ namespace }, count]);
    }
    return samples;
  });
  page.labelled("gauge", "quorate_queue_dead_letters", "Dead letters of each queue that has any.", ["name", "namespace"], () =>
    seriesOfStores(stores(), ({ namespace, queues }) =>
      queues.map(({ queue, count }) => [{ name: queue, namespace: namespaceLabel(namespace) }, count]),
    ),
  );
}
