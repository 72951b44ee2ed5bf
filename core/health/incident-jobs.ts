/** The part of the incident report that covers push targets, schedules, subscriptions, health checks and dead letters. */
import * as z from "zod";
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { kindPrefix } from "../recipes/names.ts";
import { subscriptionKey } from "../recipes/push/subscription.ts";
import { targetKey } from "../recipes/push/target-keys.ts";
import { STATE, queueKey } from "../recipes/queues/queue-keys.ts";
import { scheduleKey } from "../recipes/queues/schedule.ts";
import { keysUnder, oneKey } from "../recipes/requests.ts";
import type { MemberFacts } from "../replica/cluster/member-facts.ts";
import { mayRead } from "../access/authorised-member.ts";
import { isAdministrator } from "../access/before-proposing.ts";
import { type Caller, nameOf } from "../access/caller.ts";
import type { HealthServices } from "./services.ts";
import { countFailures, failuresOut } from "./count-failures.ts";
import { type DeadLetters, findDeadLetters } from "./failure-scans.ts";
import { findJobProblems, onePerJob } from "./find-problems.ts";
import type { JobKind, JobProblem } from "../leader/runner-problems.ts";
import type { PeerFacts } from "./service-problems.ts";
import { type Listed, listed } from "./incident-work.ts";

export const jobOut = z.object({
  kind: z.enum(["target", "schedule", "subscription", "check"]),
  name: z.string().nullable().describe("For a target, the name of its queue. null if all jobs of this kind are affected."),
  problem: z.string(),
  queue: z.string().optional().describe("Set if the entry stands for the job of this queue, with its target, schedule and subscription."),
});

export const namespaceJobsOut = z.object({ namespace: z.string(), count: z.int() });

/** What has failed in a namespace, with its name. */
export const namespaceFailuresOut = failuresOut.extend({ namespace: z.string() });

interface JobsReport {
  readonly deadLetters?: Listed<DeadLetters>;
  readonly namespaceFailures?: readonly z.infer<typeof namespaceFailuresOut>[];
  readonly jobs: Listed<z.infer<typeof jobOut>>;
  readonly namespaceJobs?: readonly z.infer<typeof namespaceJobsOut>[];
}

/** Whoever may read this key may see the job's problem. */
const KEY_OF: Readonly<Record<JobKind, (name: string) => Bytes>> = {
  target: targetKey,
  schedule: scheduleKey,
  subscription: subscriptionKey,
  check: (instance) => (kindPrefix("services") + utf8Encode(instance)) as Bytes,
};

/**
 * Lists the problems of the jobs that the caller may read. Those of other namespaces are only counted, because they have their own users.
 * @param leader the facts of the leader, if it has responded
 */
export async function reportJobs(
  services: HealthServices,
  caller: Caller,
  leader: MemberFacts | undefined,
  peers: PeerFacts = [],
): Promise<JobsReport> {
  const { auth } = services.member.store;
  const ofLeader = (store: HealthServices): JobProblem[] | undefined =>
    leader?.jobProblems?.flatMap(({ namespace, job, ...rest }) =>
      namespace === store.namespace && isJobKind(job) ? { job, ...rest } : [],
    );
  const readable = (await findJobProblems(services, ofLeader(services))).filter(
    ({ job, subject }) => subject === null || mayRead(auth, caller, oneKey(KEY_OF[job](subject))),
  );
  const jobs = onePerJob(readable).map(({ job, subject, ...rest }) => ({ kind: job, name: subject, ...rest }));
  const dead = (await findDeadLetters(services)).filter(({ queue }) => mayRead(auth, caller, keysUnder(queueKey(queue, STATE.dead))));
  const own = { jobs: listed(jobs), ...(dead.length > 0 && { deadLetters: listed(dead) }) };
  const isAdmin = caller.scope === undefined && isAdministrator(auth, nameOf(caller));
  if (!isAdmin || services.namespaceServices === undefined) return own;
  const namespaceJobs = [];
  const namespaceFailures = [];
  for (const store of services.namespaceServices()) {
    const found = { namespace: store.namespace!, ...(await countFailures(store, peers, ofLeader(store))) };
    if (found.jobs > 0) namespaceJobs.push({ namespace: found.namespace, count: found.jobs });
    const { deadLetters, criticalServices, downServices = 0, shortServices = 0, expiredServices = 0, drainedServices = 0 } = found;
    const count = found.jobs + deadLetters + criticalServices + downServices + shortServices + expiredServices + drainedServices;
    if (count > 0 || found.revokedToken) namespaceFailures.push(found);
  }
  return { ...own, namespaceFailures, ...(namespaceJobs.length > 0 && { namespaceJobs }) };
}

/** A leader of a later release may have more kinds. */
const isJobKind = (job: string): job is JobKind => Object.hasOwn(KEY_OF, job);
