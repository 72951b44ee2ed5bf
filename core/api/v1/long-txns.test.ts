import { expect, test } from "vitest";
import { limitTxns } from "./long-txns.ts";

const LIMITS = { maxRequestBytes: 1_000_000, maxTxnOps: 2 };
const gets = (count: number): object[] => Array.from({ length: count }, () => ({ op: "get", key: "a" }));

test("lists with too many operations keep one too many, at any depth, and others all", () => {
  const body = { txns: [{ success: gets(9_000) }, { failure: [{ op: "txn", success: gets(9) }] }, { success: gets(2) }, {}] };
  limitTxns(body, JSON.stringify(body).length, LIMITS);
  expect(body).toEqual({ txns: [{ success: gets(3) }, { failure: [{ op: "txn", success: gets(3) }] }, { success: gets(2) }, {}] });
});

test("operations get no more room than values", () => {
  const body = { success: gets(50_000) };
  expect(() => limitTxns(body, JSON.stringify(body).length, { ...LIMITS, maxTxnOps: 100_000 })).toThrow("too large");
});
