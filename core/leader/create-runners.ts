/** Assembles the background jobs of one store, for every runtime. */
import type { LeaderServices } from "./services.ts";
import { AuthorJob } from "./author-runner.ts";
import { ExpiryJob } from "./expiry-runner.ts";
import { HealthCheckJob, type ProgressStorage } from "./health-check-runner.ts";
import type { JobProblem } from "./runner-problems.ts";
import type { LeaderJob } from "./runner.ts";
import { PushJob } from "./push-runner.ts";
import type { PushStats } from "./push-stats.ts";
import { RetirementJob } from "./retirement-runner.ts";
import { ScheduleJob } from "./schedule-runner.ts";
import { SubscriptionJob, type SubscriptionStats } from "./subscription-runner.ts";

/** Interval between calls of `tick`. */
export const JOB_TICK_MS = 200;

export interface JobsOptions {
  /** How overdue a schedule's run may be without counting as missed. */
  readonly toleranceMs?: number;
  /** Whether health checks run. Default: yes. */
  readonly hasChecks?: boolean;
  /** For runtimes that sleep. */
  readonly checkProgress?: ProgressStorage;
}

export interface Jobs {
  /** For runtimes that drive each job by its deadline. */
  readonly all: readonly LeaderJob[];
  /** Calls `tick` of each job. */
  tick(): void;
  /** Begins no more deliveries, because the member will shut down. The other jobs continue: the next leader resumes them from the store. */
  drain(): void;
  /** Whether a delivery is running, or its outcome is not stored yet. */
  hasDeliveries(): boolean;
  /** Ends the deliveries that have outlasted the drain, and returns their messages to the queues. */
  abandonDeliveries(): void;
  /** Abandons all work, when the member shuts down. */
  stop(): void;
  stats(): { readonly push: PushStats; readonly subscriptions: SubscriptionStats };
  /** What has stopped or keeps failing. Empty unless this member leads. */
  problems(): JobProblem[];
}

export function createJobs(services: LeaderServices, { toleranceMs, hasChecks = true, checkProgress }: JobsOptions = {}): Jobs {
  const [push, subscriptions] = [new PushJob(services), new SubscriptionJob(services)];
  const checks = hasChecks ? [new HealthCheckJob(services, checkProgress)] : [];
  const authors = [new AuthorJob(services, "subscription"), new AuthorJob(services, "target")];
  const records = [new ExpiryJob(services), new RetirementJob(services)];
  const all = [...authors, new ScheduleJob(services, { toleranceMs }), ...checks, ...records, subscriptions, push];
  return {
    all,
    tick: () => all.forEach((job) => job.tick()),
    drain: () => push.drain(),
    hasDeliveries: () => push.hasDeliveries,
    abandonDeliveries: () => push.abandonDeliveries(),
    stop: () => all.forEach((job) => job.stop()),
    stats: () => ({ push: push.stats, subscriptions: subscriptions.stats }),
    problems: () => all.flatMap((job) => job.problems.list()),
  };
}
