/** Tells beforehand how many keys a command deletes. Every member deletes them without a break, and later writes wait for that. */
import { type Bytes, EMPTY, prefixEnd } from "../bytes/bytes.ts";
import type { CommandBody, KeyRange, Operation, TxnRequest } from "./command.ts";
import type { TransactionContext } from "./mvcc/transaction.ts";
import { directoryKey } from "./v2-tree/v2-path.ts";

/** Deleting a key takes as long as looking at so many. */
export const DELETION_LOOKS = 3;
/** Fewer keys count as none. */
export const MANY_KEYS = 256;

const below = (key: Bytes): KeyRange => ({ key, end: prefixEnd(key) });

/** At most how many keys a command deletes by their range or their lease. 0 in a database, where counting takes as long as deleting. */
export function deletionsOf(command: CommandBody, { store, leases }: TransactionContext): number {
  if (store.prepareDeletion === undefined) return 0;
  const inRange = (range: KeyRange): number => (range.end === EMPTY ? 0 : store.count(range));
  const inBranch = (operations: readonly Operation[]): number =>
    operations.reduce((keys, one) => keys + (one.op === "delete" ? inRange(one) : one.op === "txn" ? inTxn(one) : 0), 0);
  const inTxn = ({ success, failure }: TxnRequest): number => Math.max(inBranch(success), inBranch(failure));
  let keys = 0;
  if (command.kind === "delete") keys = inRange(command);
  else if (command.kind === "txn") keys = inTxn(command);
  else if (command.kind === "leaseRevoke") keys = leases.keyCount(command.id);
  else if (command.kind === "v2" && command.method === "delete" && command.recursive) keys = inRange(below(directoryKey(command.path)));
  return keys < MANY_KEYS ? 0 : keys;
}
