/**
 * Where a request with an `Idempotency-Key` has begun, for acts whose steps depend on the state that they find. A repetition begins at the same
 * state, so each of its steps is the same command, which the store does not carry out again: see core/store/sessions.ts.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { deleteOp, isAt, oneKey, txnOf } from "../../../recipes/requests.ts";
import type { Operation, TxnResult, CommandSession } from "../../../store/command.ts";
import type { MemberStore } from "../../member-store.ts";

export interface Beginning {
  /** Revision of the store at the first time. */
  readonly revision: number;
  /** What was given at the first time. */
  readonly number: number;
}

/** Returns the session of one of the commands of a request. The first one has that of the request, which no other request may use. */
export function stepOf(once: CommandSession, at: number): CommandSession {
  return at === 0 ? once : { ...once, client: `${once.client}.${at}` };
}

/**
 * Notes where a request begins, or returns what was noted at the first time.
 * @param key one that the caller may read and write. It stays as it is
 * @param number a whole number to keep, such as the revision that a relative time has meant
 * @throws QuorateError `keyReused`, `permissionDenied`
 */
export async function beginningOf(store: MemberStore, session: CommandSession, key: Bytes, number = 0): Promise<Beginning> {
  // The store keeps results and no texts, so each bit is the result of an empty transaction: whether its condition was met.
  const bits = Array.from(number.toString(2), (bit): Operation => {
    return { op: "txn", ...txnOf(bit === "1" ? [] : [isAt("version", oneKey(key), -1)], []) };
  });
  const neverDone = [deleteOp(oneKey(key))]; // without a write, it would be no command
  const { responses, revision } = await store.txn(txnOf([], bits, neverDone), { session });
  const kept = responses.map((one) => ((one as TxnResult).succeeded ? "1" : "0"));
  return { revision, number: Number.parseInt(kept.join(""), 2) };
}

/** Whether a command was already carried out. If not, it never will be. @returns its revision */
export async function revisionOfStep(store: MemberStore, session: CommandSession, key: Bytes): Promise<number | undefined> {
  const { responses, revision } = await store.txn(txnOf([], [], [deleteOp(oneKey(key))]), { session });
  return responses.length === 0 ? undefined : revision;
}
