import { expect, test } from "vitest";
import { parsePlainTxn } from "./plain-txn.ts";
import { txnIn } from "./wire.ts";

const get = { op: "get", key: "a" };
const put = { op: "put", key: "a", value: "1" };

test.each(["a", "", "..", "é\0", "😀"])("parsePlainTxn() agrees with the schema for the text %j", (text) => {
  for (const operation of [
    { ...get, key: text },
    { ...put, key: text, value: text },
  ]) {
    const json = { success: [operation] };
    expect(parsePlainTxn(json)).toStrictEqual(txnIn.parse(json));
  }
});

test.each([
  null,
  { failure: [get] },
  { success: [null] },
  { success: [{ ...get, key: "\ud800" }] },
  { success: [{ ...put, value: "\ud800" }] },
  { success: [get, put] },
  { success: [put], compare: [{ key: "a" }] },
  { success: [{ ...get, revision: 1 }] },
  { success: [{ ...get, key: { base64: "/w==" } }] },
  { success: [{ ...get, op: "delete" }] },
  { success: [{ ...put, ttl: "1s" }] },
  { success: [{ ...put, value: { json: 1 } }] },
  { success: [{ op: "put", key: "a", lease: "1" }] },
])("parsePlainTxn() leaves %j to the schema", (json) => {
  expect(parsePlainTxn(json)).toBeUndefined();
});
