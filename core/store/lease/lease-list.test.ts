import { expect, test } from "vitest";
import { idsOf, listLeases } from "./lease-list.ts";
import { MemoryLeaseTable } from "./lease-table.ts";

const IDS = Array.from({ length: 10_000 }, (_, at) => String(10_000 - at));

function tableOf(ids: readonly string[]): MemoryLeaseTable {
  const table = new MemoryLeaseTable();
  for (const id of ids) table.grant(id, 60, null);
  return table;
}

test("a short list takes one step and reports whether leases were hidden", () => {
  const table = tableOf(["3", "1", "2"]);
  expect(listLeases(table).next()).toEqual({ done: true, value: { ids: ["3", "1", "2"], isPartial: false } });
  expect(listLeases(table, (id) => id !== "1").next()).toEqual({ done: true, value: { ids: ["3", "2"], isPartial: true } });
});

test("a long list is built in steps from a consistent snapshot", () => {
  const table = tableOf(IDS);
  let looked = 0;
  const listing = listLeases(table, () => ++looked > 0);
  for (let step = 0; step < 2; step++) expect(listing.next().done).toBe(false);
  expect(looked).toBeLessThan(IDS.length / 2);
  table.remove("1");
  table.grant("20000", 60, null);
  expect(idsOf(listing)).toEqual(IDS);
});
