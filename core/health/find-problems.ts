/**
 * Finds the jobs of a store that have stopped or keep failing. It reads the member's own store, so it also works on a follower, without
 * quorum, and after a Durable Object has slept. Checks no permission of the caller.
 */
import { isQuorateError } from "../errors.ts";
import { isName } from "../recipes/names.ts";
import { SUBSCRIPTIONS, subscriptionIn } from "../recipes/push/subscription.ts";
import { SECRETS, queueOfSecrets, targetKeys } from "../recipes/push/target-keys.ts";
import { targetIn } from "../recipes/push/target.ts";
import { stateIn } from "../recipes/queues/schedule.ts";
import { readOf } from "../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import { SCHEDULES } from "../access/schedule-author.ts";
import { scanKeys } from "../replica/read-keys.ts";
import type { HealthServices } from "./services.ts";
import { hasFailingMessage } from "./failure-scans.ts";
import type { JobKind, JobProblem } from "../leader/runner-problems.ts";
import { diagnoseTarget } from "../leader/push-problems.ts";
import { pauseProblem } from "../leader/restore-keys.ts";
import { problemOfSchedule } from "../leader/schedule-state.ts";
import { feedProblem, problemOfSubscription } from "../leader/subscription-state.ts";
import { UNDECLARED_JOB, findUndeclaredJobs } from "./undeclared-jobs.ts";

/** Declarations that are checked between two pauses. */
const PAGE_KEYS = 100;

/** The problem of one part of a job. */
export interface FoundProblem extends JobProblem {
  /** The queue whose job this is a part of. Not set for a schedule or subscription that has a name and a problem of its own. */
  readonly queue?: string | undefined;
}

/** Keeps the first problem among the parts of each job. */
export function onePerJob(problems: readonly FoundProblem[]): FoundProblem[] {
  const seen = new Set<string>();
  return problems.filter(({ queue }) => queue === undefined || (!seen.has(queue) && seen.add(queue)));
}

/**
 * Returns one problem for each part of a job that has any. Targets come first, because they cause problems of what feeds them.
 * @param ofLeader what only the leader knows, such as a write that keeps failing. Default: what this member knows
 */
export async function findJobProblems(
  services: HealthServices,
  ofLeader: readonly JobProblem[] = services.jobProblems?.() ?? [],
): Promise<FoundProblem[]> {
  const pause = pauseProblem(services.member.store);
  // Other problems date from the backup or follow from the pause.
  if (pause !== null) return [{ job: "target", subject: null, problem: pause }];
  const found = new Map<string, FoundProblem>();
  const add = (job: JobKind, subject: string | null, problem: string | null, partOf?: string): void => {
    if (job !== "check" && subject !== null && !isName(subject)) return;
    const id = `${job}/${subject ?? ""}`;
    const queue = job === "target" ? (subject ?? undefined) : partOf;
    if (problem !== null && !found.has(id)) found.set(id, { job, subject, problem, queue });
  };
  const running: string[] = [];
  const jobQueues: string[] = [];
  await forEachKey(services, SECRETS, ({ key }) => {
    const queue = queueOfSecrets(key);
    const target = queue && targetIn(queue, services.member.store.range(readOf(targetKeys(queue))).kvs);
    if (!target) return;
    add("target", target.queue, diagnoseTarget(services, target).problem);
    if (!target.paused) running.push(target.queue);
    if (target.settings.protocol === "jobs") jobQueues.push(target.queue);
  });
  for (const queue of await findUndeclaredJobs(services, jobQueues)) add("target", queue, UNDECLARED_JOB);
  await forEachKey(services, SCHEDULES, (kv) => {
    const schedule = stateIn(kv);
    // The problem of a target is only in its own entry, which not every reader of the schedule may see.
    const problem = problemOfSchedule(services, schedule, () => false);
    const { name, queue } = schedule;
    const isPart = name === queue || (!schedule.problem && found.has(`target/${queue}`));
    add("schedule", name, problem, isPart ? queue : undefined);
  });
  await forEachKey(services, SUBSCRIPTIONS, (kv) => {
    const subscription = subscriptionIn(kv);
    if (subscription === undefined) return;
    const { name, queue } = subscription;
    const problem = problemOfSubscription(services, subscription, false);
    if (problem !== null) add("subscription", name, problem, name === queue || !feedProblem(services, subscription) ? queue : undefined);
  });
  for (const { job, subject, problem } of ofLeader) add(job, subject, problem);
  // Last, so that it hides no part that has stopped.
  for (const queue of running)
    if (!found.has(`target/${queue}`) && (await hasFailingMessage(services, queue)))
      add("target", queue, "some of its messages keep failing");
  return [...found.values()];
}

async function forEachKey(services: HealthServices, range: KeyRange, visit: (kv: KeyValue) => void): Promise<void> {
  for await (const { kvs, more } of scanKeys(services, range, { limit: PAGE_KEYS })) {
    for (const kv of kvs) {
      try {
        visit(kv);
      } catch (error) {
        // Another program can write a name that no job can have. That must not hide the other jobs.
        if (!isQuorateError(error) || error.reason !== "badField") throw error;
      }
    }
    // The caller continues with another range.
    if (!more && kvs.length > 0) await services.scheduler.pause();
  }
}
