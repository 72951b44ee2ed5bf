import { expect, test } from "vitest";
import { rangeOf } from "../../../test/contract/version-store-port.ts";
import type { Bytes } from "../../bytes/bytes.ts";
import type { Compare, Operation, TxnRequest } from "../command.ts";
import { MemoryVersionStore } from "./memory-version-store.ts";
import { checkEffort, isHeavy } from "./txn-effort.ts";

test("the keys that a transaction looks at are limited, unless it looks at each only once", () => {
  const store = new MemoryVersionStore();
  for (let at = 0; at < 60_000; at++) store.put(`k${at}` as Bytes, "" as Bytes, "0");
  store.commit(null, 0);
  const all: Operation = { op: "range", ...rangeOf("k", "l") };
  const compare: Compare = { key: "k" as Bytes, end: "l" as Bytes, target: "version", operator: "greater", value: 0 };
  const refused = (request: Partial<TxnRequest>, isExecuted = true): string => {
    try {
      checkEffort({ compare: [], success: [], failure: [], ...request }, isExecuted, store);
      return "none";
    } catch (error) {
      return (error as { reason: string }).reason;
    }
  };
  const many = <T>(count: number, one: T): T[] => Array.from({ length: count }, () => one);
  const heavy = (request: Partial<TxnRequest>): boolean => isHeavy({ compare: [], success: [], failure: [], ...request }, true, store);
  expect([heavy({ compare: [compare] }), heavy({ success: [all] }), heavy({ success: [{ ...all, limit: 100 }] })]).toEqual([
    true,
    true,
    false,
  ]);
  expect([heavy({ compare: [{ ...compare, operator: "equal" }] }), heavy({ compare: [{ ...compare, end: "k10" as Bytes }] })]).toEqual([
    false,
    false,
  ]);
  expect(refused({ success: many(8, all) })).toBe("none");
  expect(refused({ success: many(9, all) })).toBe("tooManyKeys");
  expect(refused({ success: many(9, all) }, false)).toBe("none");
  expect(refused({ success: many(8, all), failure: many(8, all) })).toBe("none");
  expect(refused({ compare: many(1, compare), success: many(8, all) })).toBe("tooManyKeys");
  expect(refused({ compare: many(9, compare) }, false)).toBe("tooManyKeys");
  expect(refused({ success: [{ op: "txn", compare: many(9, compare), success: [], failure: [] }] })).toBe("tooManyKeys");
  expect(refused({ success: many(128, { ...all, limit: 100 }) })).toBe("none");
  expect(refused({ success: many(128, { ...all, countOnly: true }) })).toBe("none");
  expect(refused({ success: many(128, { ...all, end: "" as Bytes }) })).toBe("none");
  for (let at = 0; at < 60_000; at++) store.delete(`k${at}` as Bytes);
  store.commit(null, 0);
  expect(refused({ success: many(9, all) })).toBe("none");
  expect(refused({ success: many(9, { ...all, revision: 2 }) })).toBe("tooManyKeys");
});
