/**
 * Before state-machine version 9, a subject is a key that expires once its burst has refilled. If a new rule refills more slowly, that key
 * needs a longer lease.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyValue, LeaseId, Operation } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { keysUnder, modifiedAt, putOp, readOf, txnOf } from "../requests.ts";
import { commit, readKeys } from "../retry.ts";
import { type SharedLease, isShorterLease, withSharedLease } from "../session/shared-lease.ts";

const PAGE_KEYS = 500;
/** Each key takes two operations, and a transaction has at most 128 by default. */
const TXN_KEYS = 50;

/** Moves the subjects under a prefix to the `needed` lease if theirs is shorter. Skips those that change in the meantime. */
export async function extendSubjects(context: RecipeContext, prefix: Bytes, needed: SharedLease, options: CallOptions): Promise<void> {
  const move = (kvs: readonly KeyValue[]): Promise<unknown> =>
    withSharedLease(context, needed, (lease) => commit(context, txnOf([], buildMoves(kvs, lease)), options), options);
  for (let range = keysUnder(prefix); ;) {
    const { kvs, more } = await readKeys(context, readOf(range, { limit: PAGE_KEYS, skipCount: true }), options);
    const expiring = kvs.filter(({ lease }) => isShorterLease(lease, needed));
    const moves: Promise<unknown>[] = [];
    while (expiring.length > 0) moves.push(move(expiring.splice(0, TXN_KEYS)));
    await Promise.all(moves);
    if (!more) return;
    range = { ...range, key: `${kvs.at(-1)!.key}\0` as Bytes };
  }
}

/** Each key has its own comparison, so that a busy subject does not delay the others. */
function buildMoves(kvs: readonly KeyValue[], lease: LeaseId): Operation[] {
  return kvs.map(({ key, value, modRevision }) => ({ op: "txn", ...txnOf([modifiedAt(key, modRevision)], [putOp(key, value, lease)]) }));
}
