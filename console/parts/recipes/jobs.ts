/** Reads jobs. The store has no record of a job: it is a queue with a push target, and a schedule or subscription of the same name. */
import type { Subscription, TargetAttempt, TargetState } from "../../../client/client.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { send } from "../../api.ts";
import type { Message } from "./messages.ts";
import { type QueueState, countRetries, getQueue, unlessUnknown } from "./queue-states.ts";
import type { Schedule } from "./schedule-table.tsx";

/** Prefix of the queues of a set of jobs without a name. */
const DEFAULT_PREFIX = "jobs.";
/** Jobs that are read at once. With more, requests would time out while they wait for one of the browser's connections. */
const PARALLEL = 4;

/** What starts a job, besides `enqueue`. */
export interface JobTrigger {
  readonly schedule: Schedule | undefined;
  readonly subscription: Subscription | undefined;
}

/** A row in the list of jobs. */
export interface JobSummary extends JobTrigger {
  readonly target: TargetState;
  readonly state: QueueState;
  /** undefined if unknown. */
  readonly retrying: number | undefined;
  readonly lastAttempt: TargetAttempt | undefined;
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

/** The push targets of jobs. Those that an SDK before 0.5 has declared have no protocol. @throws QuorateError */
export async function listJobTargets(signal?: AbortSignal): Promise<readonly TargetState[]> {
  return (await list<TargetState>("targets", signal)).filter(
    ({ protocol, queue }) => protocol === "jobs" || queue.startsWith(DEFAULT_PREFIX),
  );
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
  const targets = await listJobTargets(signal);
  if (targets.length === 0) return [];
  const triggerOf = await readTriggers(signal);
  const jobs: JobSummary[] = [];
  for (let at = 0; at < targets.length; at += PARALLEL)
    jobs.push(...(await Promise.all(targets.slice(at, at + PARALLEL).map((one) => readJob(one, triggerOf(one.queue), signal)))));
  return jobs;
}

async function readJob(target: TargetState, trigger: JobTrigger, signal: AbortSignal): Promise<JobSummary> {
  const read = <T>(path: string): Promise<T> => send<T>(getQueue(encodeURIComponent(target.queue) + path), signal);
  const state = await read<QueueState>("");
  const [retrying, attempts, delayed] = await Promise.all([
    countRetries(target.queue, state, signal),
    read<readonly TargetAttempt[]>("/target/attempts").catch(unlessUnknown),
    state.delayed === 0 ? undefined : read<readonly Message[]>("/delayed?limit=1").catch(unlessUnknown),
  ]);
  const nextMs = Math.min(trigger.schedule?.next ?? Infinity, delayed?.[0]?.dueAtMs ?? Infinity);
  return { ...trigger, target, state, retrying, lastAttempt: attempts?.[0], nextMs: nextMs === Infinity ? null : nextMs };
}
