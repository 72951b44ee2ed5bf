/** The console of an app starts on its jobs instead of the overview. */
import { NAMESPACE } from "../../base.ts";
import { currentRoute, redirectTo } from "../../router.tsx";
import { listJobTargets } from "../recipes/jobs.ts";

/** Does nothing if the address names a page, or if the user cannot see any jobs. */
export async function startOnJobs(): Promise<void> {
  if (NAMESPACE === undefined || currentRoute().page !== "") return;
  const targets = await listJobTargets().catch(() => []);
  if (targets.length > 0 && currentRoute().page === "") redirectTo("jobs");
}
