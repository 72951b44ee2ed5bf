import { expect, test } from "vitest";
import { LocalMember } from "../../../../test/helpers/local-member.ts";
import { ascii } from "../../../bytes/bytes.ts";
import { ReadTurns } from "../../read-turns.ts";
import { KvService } from "./kv-service.ts";
import { PUT_REQUEST, REQUEST_OP, TXN_REQUEST, type TxnRequestMessage } from "../codec/messages.ts";

const putsOf = (keys: readonly string[]): TxnRequestMessage => ({
  ...TXN_REQUEST.defaults,
  success: keys.map((key) => ({ ...REQUEST_OP.defaults, requestPut: { ...PUT_REQUEST.defaults, key: ascii(key) } })),
});

/** @returns the revision of the store in each rest that a transaction with so many nested puts takes */
async function restsOf(puts: number): Promise<number[]> {
  const member = new LocalMember();
  const rests: number[] = [];
  const host = { pause: () => Promise.resolve(), every: () => () => {} };
  const turns = new ReadTurns({ ...host, after: (_, call) => (rests.push(member.store.revision), call()), monotonicMs: () => 0 });
  const service = new KvService(member, { maxTxnOps: 5_000, maxRequestBytes: Infinity }, { ...host, turns });
  const requestTxn = putsOf(Array.from({ length: puts }, (_, n) => `k${n}`));
  await service.txn({ ...TXN_REQUEST.defaults, success: [{ ...REQUEST_OP.defaults, requestTxn }] }, 0);
  return rests;
}

test("others work between the steps of a transaction with thousands of operations, and only then", async () => {
  expect([await restsOf(1_999), await restsOf(2_000)]).toEqual([[], [1, 1, 2]]);
});
