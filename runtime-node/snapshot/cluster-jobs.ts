/** What becomes of the jobs and tokens of all stores when a whole cluster is restored. */
import { DEFAULT_NAMESPACE } from "../../core/store/default-namespace.ts";
import { RECIPE_KEYS, describeJobs, planRestoredJobs, restoreCommandOf } from "../../core/leader/restored-jobs.ts";
import type { Command, CommandBody } from "../../core/store/command.ts";
import { restoredKey } from "../../core/tokens/restored-key.ts";
import type { SavedState } from "./saved-state.ts";

export interface ClusterJobs {
  /** The first commands of the new cluster. */
  readonly commands: Command[];
  /** For the operator, at most one for each store. */
  readonly notices: string[];
}

/**
 * Pauses all jobs, because nothing shows whether the original still runs: a copy may even have the same addresses, such as localhost.
 * @param label identifies the restore, and is the same on all members
 */
export function planClusterJobs(saved: SavedState, label: string): ClusterJobs {
  const plan: ClusterJobs = { commands: [], notices: [] };
  for (const { name, generation, keys } of [
    { name: DEFAULT_NAMESPACE, generation: 0, keys: saved.newest(RECIPE_KEYS.key) },
    ...saved.newestOfNamespaces(RECIPE_KEYS.key),
  ]) {
    const store = saved.namespaces.get(name) ?? saved;
    const jobs = planRestoredJobs(keys, { revision: store.header.revision, isCopy: true });
    const notice = describeJobs(name, jobs);
    if (notice !== undefined) plan.notices.push(notice);
    const { time, auth, ...writes } = restoreCommandOf(jobs, store.auth);
    const commands: Extract<CommandBody, { kind: "txn" | "auth" }>[] = jobs.writes.length === 0 ? [] : [writes];
    const { tokenKey } = store.auth;
    if (tokenKey !== null) commands.push({ kind: "auth", change: { op: "tokenKey", key: restoredKey(tokenKey, label), first: false } });
    for (const command of commands) {
      const body = store === saved ? command : ({ kind: "namespace", name, command, ...(generation > 0 && { generation }) } as const);
      plan.commands.push({ ...body, time, ...(auth && { auth }) });
    }
  }
  return plan;
}
