/** Tells beforehand how many keys a command deletes. Every member deletes them without a break, and later writes wait for that. */
import { type Bytes, EMPTY, prefixEnd } from "../bytes/bytes.ts";
import type { CommandBody, KeyRange, Operation, TxnRequest } from "./command.ts";
import type { TransactionContext } from "./mvcc/transaction.ts";
import { directoryKey } from "./v2-tree/v2-path.ts";

/** Deleting a key takes as long as looking at so many. */
const DELETION_LOOKS = 3;
/** The same for those of a lease, up to this effort in all. They may be scattered, and are then sorted and found one by one. */
const LEASED_LOOKS = 40;
const LEASED_LOOKS_MAX = 90_000;
/** Other deletions of so many keys may find that each has a lease, if the store has as many. */
export const MANY_KEYS = 256;

const below = (key: Bytes): KeyRange => ({ key, end: prefixEnd(key) });

/** Looking at how many keys takes as long as the deletions of a command. */
export function deletionEffort(command: CommandBody, context: TransactionContext): number {
  const keys = deletionsOf(command, context);
  const ofOthers = keys < MANY_KEYS ? 0 : DELETION_LOOKS * context.leases.size;
  const withLeases = Math.min(LEASED_LOOKS * keys, LEASED_LOOKS_MAX, command.kind === "leaseRevoke" ? Infinity : ofOthers);
  return Math.max(DELETION_LOOKS * keys, withLeases);
}

/** At most how many keys a command deletes by their range or their lease. 0 in a database, where counting takes as long as deleting. */
export function deletionsOf(command: CommandBody, { store, leases }: TransactionContext): number {
  if (store.prepareDeletion === undefined) return 0;
  const inRange = (range: KeyRange): number => (range.end === EMPTY ? 0 : store.count(range));
  const inBranch = (operations: readonly Operation[]): number =>
    operations.reduce((keys, one) => keys + (one.op === "delete" ? inRange(one) : one.op === "txn" ? inTxn(one) : 0), 0);
  const inTxn = ({ success, failure }: TxnRequest): number => Math.max(inBranch(success), inBranch(failure));
  if (command.kind === "delete") return inRange(command);
  if (command.kind === "txn") return inTxn(command);
  if (command.kind === "v2") return command.method === "delete" && command.recursive ? inRange(below(directoryKey(command.path))) : 0;
  if (command.kind !== "leaseRevoke") return 0;
  // A directory of v2 expires with all that is in it.
  const path = leases.get(command.id)?.v2?.path;
  return Math.max(leases.keyCount(command.id), path === undefined ? 0 : inRange(below(directoryKey(path))));
}
