import { expect, test } from "vitest";
import { EMPTY, ascii } from "../../bytes/bytes.ts";
import { putOp, txnOf } from "../../recipes/requests.ts";
import { REVOCATIONS_WHEN_FULL_MAX, REVOCATION_LIST } from "../revocation-list.ts";
import { StateMachine } from "../state-machine.ts";
import { dataLeasesMax, leaseUsage } from "./lease-capacity.ts";

test("every limit above 1 leaves leases for both data and coordination", () => {
  expect([0, 1, 2, 5, 50, 131_072].map(dataLeasesMax)).toEqual([0, 1, 1, 4, 45, 117_964]);
});

test.each([
  { prefix: "users/", entries: 2, leases: 3, counted: 3 },
  { prefix: "derived/", entries: 5, leases: 3, counted: 0 },
  { prefix: "", entries: REVOCATIONS_WHEN_FULL_MAX + 2, leases: REVOCATIONS_WHEN_FULL_MAX + 2, counted: 2 },
])("with $entries revocations in $prefix, $counted of $leases leases count", ({ prefix, entries, leases, counted }) => {
  const store = new StateMachine({ quotaBytes: 1e9 });
  const puts = Array.from({ length: entries }, (_, n) => putOp(ascii(REVOCATION_LIST.key + prefix + n), EMPTY));
  store.apply({ kind: "txn", ...txnOf([], puts), time: 1 }, { index: 1, term: 1 });
  for (let n = 1; n <= leases; n++) store.leaseTable.grant(`${n}`, 60, null);
  expect(leaseUsage([store]).counted).toBe(counted);
});
