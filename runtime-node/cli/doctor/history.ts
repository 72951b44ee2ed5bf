/** Reports how far back the history reaches and how much memory it takes, by the metrics of a member. */
import { budgetBytes } from "../../../core/replica/space/history-budget.ts";
import { humanBytes } from "../commands/cluster/snapshot-status.ts";
import type { Finding } from "./finding.ts";

/**
 * A long history may be intended, so it gets advice but no warning.
 * @param page metrics in Prometheus' text format
 * @returns undefined if they lack the history, as those of etcd do
 */
export function judgeHistory(page: string): Finding | undefined {
  const read = (name: string): number[] =>
    Array.from(page.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, "gm")), ([, value]) => Number(value));
  // The default store first, then the namespaces, which have the same order in every metric.
  const histories = [...read("quorate_history_bytes"), ...read("quorate_namespace_history_bytes")];
  const sizes = [...read("etcd_mvcc_db_total_size_in_use_in_bytes"), ...read("quorate_namespace_size_in_use_bytes")];
  if (histories.length === 0) return undefined;
  const [oldest = 0] = read("quorate_history_oldest_timestamp_seconds");
  const [hasBudget] = read("quorate_history_budget_enabled");
  const excess = sum(histories.map((bytes, at) => Math.max(0, bytes - budgetBytes((sizes[at] ?? bytes) - bytes))));

  let found = `takes ${humanBytes(sum(histories))} on each member, beside ${humanBytes(sum(sizes) - sum(histories))} of live data`;
  if (oldest > 0) found += `, and reaches back to ${new Date(oldest * 1_000).toISOString()}`;
  if (oldest > 0 && histories.length > 1) found += " in the default store";
  if (hasBudget === 0 && excess > 0)
    found += `. --auto-compaction-retention=auto would free up to ${humanBytes(excess)} of memory, and shorten restarts`;
  return { what: "history", state: "ok", found };
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
