/** The console of an app starts on its jobs instead of the overview, unless that would hide a problem. */
import type { TargetState } from "../../../client/tiny.ts";
import type { Incident } from "../../../diagnosis/incident.ts";
import { NAMESPACE } from "../../base.ts";
import { currentRoute, redirectTo } from "../../router.tsx";
import { readFullReport } from "../cluster/full-report.ts";
import { reportProblems } from "../cluster/problems.ts";
import { listJobTargets } from "../recipes/jobs.ts";

/** Does nothing if the address names a page. With `?or=keys`, a healthy store without jobs starts on its keys. */
export async function chooseStartPage(): Promise<void> {
  const { page, query } = currentRoute();
  const orKeys = query.get("or") === "keys";
  if (page !== "" || (NAMESPACE === undefined && !orKeys)) return;
  // The overview shows why these cannot be read.
  const [report, jobs] = await Promise.all([readFullReport(), listJobTargets()]).catch(() => []);
  if (report === undefined || jobs === undefined) return;
  const hasNavigated = currentRoute().page !== "";
  if (hasNavigated || hasProblemBesides(jobs, report)) return;
  if (jobs.length > 0) redirectTo("jobs");
  else if (orKeys) redirectTo("keys");
}

/** Whether the overview shows a problem that the page of these jobs does not. */
function hasProblemBesides(jobs: readonly TargetState[], report: Incident): boolean {
  const hasFailingInstances = (report.failing?.count ?? 0) > 0;
  if (report.state !== "ok" || report.space !== undefined || hasFailingInstances) return true;
  return reportProblems(report).some(({ page, of }) => page !== "queues" || !jobs.some(({ queue }) => queue === of));
}
