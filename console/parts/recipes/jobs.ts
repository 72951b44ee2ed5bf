/** Reads jobs. The store has no record of a job: it is a queue with a push target, and a schedule or subscription of the same name. */
import type { Subscription, TargetAttempt, TargetState } from "../../../client/tiny.ts";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { send } from "../../api.ts";
import type { Schedule } from "./schedule-table.tsx";

/** Prefix of the queues of a set of jobs without a name. */
export const DEFAULT_PREFIX = "jobs.";

/** What starts a job, besides `enqueue`. */
export interface JobTrigger {
  readonly schedule: Schedule | undefined;
  readonly subscription: Subscription | undefined;
}

interface TargetDetails {
  readonly counts: NonNullable<ReplyOf<"GET /v1/targets">[number]["counts"]>;
  readonly lastAttempt?: TargetAttempt | undefined;
}

/** A row in the list of jobs. */
export interface JobSummary extends JobTrigger, TargetDetails {
  readonly target: TargetState;
  /** The next time of its schedule or of a delayed message, in milliseconds since 1970. */
  readonly nextMs: number | null;
}

/** The name of a job as in `defineJobs`, after the name of its set if that has one. */
export const jobName = (queue: string): string => (queue.startsWith(DEFAULT_PREFIX) && queue.slice(DEFAULT_PREFIX.length)) || queue;

/** Lists what the user may read. */
async function list<T>(kind: string, signal?: AbortSignal): Promise<readonly T[]> {
  try {
    return await send<readonly T[]>({ method: "GET", path: `/v1/${kind}` }, signal);
  } catch (error) {
    if (isQuorateError(error) && error.reason === "permissionDenied") return [];
    throw error;
  }
}

/** A stored target has no protocol if its app has not synced since the protocol was introduced. */
const isJob = ({ protocol, queue }: TargetState): boolean => protocol === "jobs" || queue.startsWith(DEFAULT_PREFIX);

/** The push targets of jobs. @throws QuorateError */
export async function listJobTargets(signal?: AbortSignal): Promise<readonly TargetState[]> {
  return (await list<TargetState>("targets", signal)).filter(isJob);
}

/** @returns a function that finds the trigger of a job by its queue @throws QuorateError */
export async function readTriggers(signal: AbortSignal): Promise<(queue: string) => JobTrigger> {
  const [schedules, subscriptions] = await Promise.all([list<Schedule>("schedules", signal), list<Subscription>("subscriptions", signal)]);
  return (queue) => {
    const isOwn = (one: Schedule | Subscription): boolean => one.name === queue && one.queue === queue;
    return { schedule: schedules.find(isOwn), subscription: subscriptions.find(isOwn) };
  };
}

/** Reads all jobs that the user may read. @throws QuorateError */
export async function readJobs(signal: AbortSignal): Promise<readonly JobSummary[]> {
  const targets = (await list<TargetState & TargetDetails>("targets?details=true", signal)).filter(isJob);
  if (targets.length === 0) return [];
  const triggerOf = await readTriggers(signal);
  return targets.map(({ counts, lastAttempt, ...target }) => {
    const trigger = triggerOf(target.queue);
    const nextMs = Math.min(trigger.schedule?.next ?? Infinity, counts.nextDueAtMs ?? Infinity);
    return { ...trigger, target, counts, lastAttempt, nextMs: nextMs === Infinity ? null : nextMs };
  });
}
