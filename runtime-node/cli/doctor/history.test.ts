import { expect, test } from "vitest";
import { judgeHistory } from "./history.ts";

const pageOf = (hasBudget: number, tenantBytes: number): string => `
etcd_mvcc_db_total_size_in_use_in_bytes 3000
quorate_history_bytes 1000
quorate_history_oldest_timestamp_seconds 86400
quorate_namespace_size_in_use_bytes{namespace="shop"} ${tenantBytes}
quorate_namespace_history_bytes{namespace="shop"} ${tenantBytes}
quorate_history_budget_enabled ${hasBudget}
`;

test("recommends the budget only where it would free memory", () => {
  expect(judgeHistory(pageOf(0, 1e9))?.found).toMatch(/reaches back to 1970-01-02T.* --auto-compaction-retention=auto would free/);
  expect(judgeHistory(pageOf(1, 1e9))?.found).not.toContain("would free");
  expect(judgeHistory(pageOf(0, 1e6))?.found).not.toContain("would free");
});

test("says nothing about a server without these metrics", () => {
  expect(judgeHistory("etcd_mvcc_db_total_size_in_use_in_bytes 3000\n")).toBeUndefined();
});
