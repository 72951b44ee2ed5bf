/** What becomes of the jobs of all stores when a whole cluster is restored. */
import { DEFAULT_NAMESPACE } from "../../core/api/http/choose-namespace.ts";
import { describeJobs, planRestoredJobs, restoreCommandOf } from "../../core/api/v1/jobs/restored-jobs.ts";
import type { Command } from "../../core/store/command.ts";
import type { SavedState } from "./saved-state.ts";

export interface ClusterJobs {
  /** The first commands of the new cluster. */
  readonly commands: Command[];
  /** For the operator, at most one for each store. */
  readonly notices: string[];
}

export function planClusterJobs(saved: SavedState, isCopy: boolean): ClusterJobs {
  const plan: ClusterJobs = { commands: [], notices: [] };
  for (const { name, generation, keys } of [
    { name: DEFAULT_NAMESPACE, generation: 0, keys: saved.newest() },
    ...saved.newestOfNamespaces(),
  ]) {
    const store = saved.namespaces.get(name) ?? saved;
    const jobs = planRestoredJobs(keys, { revision: store.header.revision, isCopy });
    const notice = describeJobs(name, jobs);
    if (notice !== undefined) plan.notices.push(notice);
    if (jobs.writes.length === 0) continue;
    const { time, auth, ...command } = restoreCommandOf(jobs, store.auth);
    const body = store === saved ? command : ({ kind: "namespace", name, command, ...(generation > 0 && { generation }) } as const);
    plan.commands.push({ ...body, time, ...(auth && { auth }) });
  }
  return plan;
}
