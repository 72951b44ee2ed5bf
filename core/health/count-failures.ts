/** Summarizes a namespace for the administrators of the cluster. It names nothing, because a namespace can have its own users. */
import * as z from "zod";
import { targetKeys } from "../recipes/push/target-keys.ts";
import { targetIn } from "../recipes/push/target.ts";
import { readOf } from "../recipes/requests.ts";
import { appUsersOf } from "../access/app-namespace.ts";
import { hasRevokedAppToken } from "../access/token-owners.ts";
import type { HealthServices } from "./services.ts";
import { countCriticalServices, countDeadLetters, findDeadLetters } from "./failure-scans.ts";
import { findJobProblems, onePerJob } from "./find-problems.ts";
import type { JobProblem } from "../leader/runner-problems.ts";
import { type PeerFacts, countByCause, findServiceProblems } from "./service-problems.ts";

/** The schema of `Failures`. */
export const failuresOut = z.object({
  jobs: z.int().describe("Jobs that have stopped or keep failing."),
  deadLetters: z.int(),
  criticalServices: z.int().describe("Services with a critical instance."),
  downServices: z.int().optional().describe("Services without a usable instance that are required or asked for, if there are any."),
  shortServices: z.int().optional().describe("Other required services with too few usable instances, if there are any."),
  expiredServices: z.int().optional().describe("Other services whose instances have all expired within an hour, if there are any."),
  drainedServices: z.int().optional().describe("Other services whose instances are all out of traffic, if there are any."),
  onlyDefinedJobs: z.boolean().describe("Whether all these jobs and dead letters belong to `defineJobs`."),
  revokedToken: z.boolean().describe("Whether it is an app whose token was revoked with those of the administrator who issued it."),
});
/** What has failed in a namespace. */
export type Failures = Readonly<z.infer<typeof failuresOut>>;

/** Reads the member's own store. @param ofLeader see `findJobProblems` */
export async function countFailures(services: HealthServices, peers: PeerFacts, ofLeader?: readonly JobProblem[]): Promise<Failures> {
  const { store } = services.member;
  const jobs = onePerJob(await findJobProblems(services, ofLeader));
  const { down, short } = await findServiceProblems(services, peers);
  const downServices = down.filter(({ asked }) => asked).length;
  const { expired, draining } = countByCause(down.filter(({ asked }) => !asked));
  return {
    jobs: jobs.length,
    deadLetters: await countDeadLetters(services),
    criticalServices: await countCriticalServices(services),
    ...(downServices > 0 && { downServices }),
    ...(short.length > 0 && { shortServices: short.length }),
    ...(expired > 0 && { expiredServices: expired }),
    ...(draining > 0 && { drainedServices: draining }),
    onlyDefinedJobs: [...jobs, ...(await findDeadLetters(services))].every(
      ({ queue }) => queue !== undefined && targetIn(queue, store.range(readOf(targetKeys(queue))).kvs)?.settings.protocol === "jobs",
    ),
    revokedToken: appUsersOf(store.auth).some((user) => hasRevokedAppToken(store, user)),
  };
}
