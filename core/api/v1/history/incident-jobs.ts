/** The part of the incident report that covers push targets, schedules, subscriptions and health checks. */
import * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { kindPrefix } from "../../../recipes/names.ts";
import { subscriptionKey } from "../../../recipes/push/subscription.ts";
import { targetKey } from "../../../recipes/push/target-keys.ts";
import { scheduleKey } from "../../../recipes/queues/schedule.ts";
import { oneKey } from "../../../recipes/requests.ts";
import type { MemberFacts } from "../../../replica/member-facts.ts";
import { mayRead } from "../../auth/authorised-member.ts";
import { isAdministrator } from "../../auth/before-proposing.ts";
import { type Caller, nameOf } from "../../auth/caller.ts";
import type { V1Services } from "../framework/services.ts";
import { findJobProblems } from "../jobs/find-problems.ts";
import type { JobKind, JobProblem } from "../jobs/job-problems.ts";
import { type Listed, listed } from "./incident-work.ts";

export const jobOut = z.object({
  kind: z.enum(["target", "schedule", "subscription", "check"]),
  name: z.string().nullable().describe("For a target, the name of its queue. null if all jobs of this kind are affected."),
  problem: z.string(),
});

export const namespaceJobsOut = z.object({ namespace: z.string(), count: z.int() });

interface JobsReport {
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
export async function reportJobs(services: V1Services, caller: Caller, leader: MemberFacts | undefined): Promise<JobsReport> {
  const { auth } = services.member.store;
  const problemsIn = (store: V1Services): Promise<JobProblem[]> =>
    findJobProblems(
      store,
      leader?.jobProblems?.flatMap(({ namespace, job, ...rest }) =>
        namespace === store.namespace && isJobKind(job) ? { job, ...rest } : [],
      ),
    );
  const jobs = (await problemsIn(services))
    .filter(({ job, subject }) => subject === null || mayRead(auth, caller, oneKey(KEY_OF[job](subject))))
    .map(({ job, subject, problem }) => ({ kind: job, name: subject, problem }));
  const isAdmin = caller.scope === undefined && isAdministrator(auth, nameOf(caller));
  const namespaceJobs = [];
  for (const store of isAdmin ? (services.namespaceServices?.() ?? []) : []) {
    const count = (await problemsIn(store)).length;
    if (count > 0) namespaceJobs.push({ namespace: store.namespace!, count });
  }
  return { jobs: listed(jobs), ...(namespaceJobs.length > 0 && { namespaceJobs }) };
}

/** A leader of a later release may have more kinds. */
const isJobKind = (job: string): job is JobKind => Object.hasOwn(KEY_OF, job);
