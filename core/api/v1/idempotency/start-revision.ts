/**
 * Records the start revision of a request with an `Idempotency-Key`, for operations whose steps depend on the current state. A retry starts
 * from the same state, so it issues the same commands, which the store deduplicates: see core/store/sessions.ts.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { deleteOp, isAt, oneKey, txnOf } from "../../../recipes/requests.ts";
import type { Operation, TxnResult, CommandSession } from "../../../store/command.ts";
import type { MemberStore } from "../../../local-store/member-store.ts";

export interface RequestStart {
  /** The store's revision at the first delivery. */
  readonly revision: number;
  /** The number passed by the first delivery. */
  readonly number: number;
}

/** The session for one of a request's commands. The first uses the request's own session, which no other request may use. */
export function stepOf(once: CommandSession, at: number): CommandSession {
  return at === 0 ? once : { ...once, client: `${once.client}.${at}` };
}

/**
 * Records a request's start, or returns what its first delivery recorded.
 * @param key any key that the caller may read and write; it is not changed
 * @param number an integer to record, such as the revision that a relative time resolved to
 * @throws QuorateError `keyReused`, `permissionDenied`
 */
export async function recordStart(store: MemberStore, session: CommandSession, key: Bytes, number = 0): Promise<RequestStart> {
  // The session table stores only results, so each bit is encoded as the `succeeded` flag of an empty transaction.
  const bits = Array.from(number.toString(2), (bit): Operation => {
    return { op: "txn", ...txnOf(bit === "1" ? [] : [isAt("version", oneKey(key), -1)], []) };
  });
  const neverDone = [deleteOp(oneKey(key))]; // a transaction without a write would not be proposed
  const { responses, revision } = await store.txn(txnOf([], bits, neverDone), { session });
  const recorded = responses.map((one) => ((one as TxnResult).succeeded ? "1" : "0"));
  return { revision, number: Number.parseInt(recorded.join(""), 2) };
}

/** Checks whether a command was executed, and otherwise ensures that it never will be. @returns its revision */
export async function revisionOfStep(store: MemberStore, session: CommandSession, key: Bytes): Promise<number | undefined> {
  const { responses, revision } = await store.txn(txnOf([], [], [deleteOp(oneKey(key))]), { session });
  return responses.length === 0 ? undefined : revision;
}
