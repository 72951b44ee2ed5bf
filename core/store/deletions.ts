/** Estimates how many keys a command deletes. Every member deletes them synchronously, which delays later writes. */
import { type Bytes, EMPTY, prefixEnd } from "../bytes/bytes.ts";
import type { CommandBody, KeyRange, Operation, TxnRequest } from "./command.ts";
import type { TransactionContext } from "./mvcc/transaction.ts";
import { revokedBy } from "./txn-extras.ts";
import { directoryKey } from "./v2-tree/v2-path.ts";

/** Cost of deleting one key, in keys scanned. */
const DELETION_COST = 3;
/** Cost of deleting a leased key, and a cap on the total. Such keys may be scattered, so they are sorted and looked up one by one. */
const LEASED_COST = 40;
const LEASED_COST_MAX = 90_000;
/** From this size on, a deletion assumes that its keys are leased, as far as the store has that many leases. */
export const MANY_KEYS = 256;

const below = (key: Bytes): KeyRange => ({ key, end: prefixEnd(key) });

/** The cost of a command's deletions, in keys scanned. */
export function deletionCost(command: CommandBody, context: TransactionContext): number {
  const keys = deletionsOf(command, context);
  const ofOthers = keys < MANY_KEYS ? 0 : DELETION_COST * context.leases.size;
  const withLeases = Math.min(LEASED_COST * keys, LEASED_COST_MAX, command.kind === "leaseRevoke" ? Infinity : ofOthers);
  return Math.max(DELETION_COST * keys, withLeases);
}

/** At most how many keys a command deletes by their range or their lease. 0 in a database, where counting takes as long as deleting. */
export function deletionsOf(command: CommandBody, { store, leases }: TransactionContext): number {
  if (store.prepareDeletion === undefined) return 0;
  const inRange = (range: KeyRange): number => (range.end === EMPTY ? 0 : store.count(range));
  const inBranch = (operations: readonly Operation[]): number =>
    operations.reduce((keys, one) => keys + (one.op === "delete" ? inRange(one) : one.op === "txn" ? inTxn(one) : 0), 0);
  const inTxn = ({ success, failure }: TxnRequest): number => Math.max(inBranch(success), inBranch(failure));
  if (command.kind === "delete") return inRange(command);
  if (command.kind === "txn") return revokedBy(command).reduce((keys, id) => keys + leases.keyCount(id), inTxn(command));
  if (command.kind === "v2") return command.method === "delete" && command.recursive ? inRange(below(directoryKey(command.path))) : 0;
  if (command.kind !== "leaseRevoke") return 0;
  // A directory of v2 expires with all that is in it.
  const path = leases.get(command.id)?.v2?.path;
  return Math.max(leases.keyCount(command.id), path === undefined ? 0 : inRange(below(directoryKey(path))));
}
