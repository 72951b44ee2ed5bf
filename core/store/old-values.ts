/**
 * Estimates how many bytes of current values a command reads synchronously, to return or rewrite them. A request of a few kilobytes can
 * refer to hundreds of megabytes, which would block every member.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { errTooManyOldBytes } from "../errors.ts";
import type { CommandBody, DeleteRequest, Operation, PutRequest, TxnRequest } from "./command.ts";
import { MANY_KEYS } from "./deletions.ts";
import { FEW_BYTES, ReadBudget } from "./mvcc/read-budget.ts";
import type { VersionStore } from "./version-store-port.ts";

/** For the puts of one transaction together. A single put is always allowed. */
export const OLD_BYTES_MAX = 16 * 1024 * 1024;
/** Reading and then rewriting or sending this many bytes costs as much as scanning one key. */
const BYTES_PER_COST = 32;

type Write = ({ readonly op: "put" } & PutRequest) | ({ readonly op: "delete" } & DeleteRequest);

/** Adds up a number for each write, in the branches in which the sum is larger. */
function sumOf({ success, failure }: TxnRequest, ofWrite: (write: Write) => number): number {
  const ofOne = (one: Operation): number =>
    one.op === "txn" ? sumOf(one, ofWrite) : one.op === "put" || one.op === "delete" ? ofWrite(one) : 0;
  return Math.max(
    success.reduce((sum, one) => sum + ofOne(one), 0),
    failure.reduce((sum, one) => sum + ofOne(one), 0),
  );
}

const readsOld = ({ prevKv, ignoreValue }: PutRequest): boolean => prevKv || ignoreValue;
const ofKey = (key: Bytes, store: VersionStore): number => store.valueBytes!({ key, end: EMPTY });
const ofPut = (put: PutRequest, store: VersionStore): number => (readsOld(put) ? ofKey(put.key, store) : 0);

/** Whether a transaction may read values that it replaces or deletes. */
export const readsOldValues = (request: TxnRequest): boolean =>
  sumOf(request, (write) => Number(write.op === "put" ? readsOld(write) : write.prevKv)) > 0;

/** The cost of the values that a command reads, in keys scanned. 0 if they are small, or in a database, whose host schedules requests. */
export function oldValuesCost(command: CommandBody, store: VersionStore): number {
  if (store.valueBytes === undefined) return 0;
  // Larger deletions count as heavy anyway.
  let budget: ReadBudget | undefined;
  const ofDelete = (request: DeleteRequest): number =>
    request.prevKv ? store.valueBytes!(request, (budget ??= new ReadBudget(0, MANY_KEYS))) : 0;
  let bytes = 0;
  if (command.kind === "put") bytes = ofPut(command, store);
  else if (command.kind === "delete") bytes = ofDelete(command);
  else if (command.kind === "txn") bytes = sumOf(command, (write) => (write.op === "put" ? ofPut(write, store) : ofDelete(write)));
  else if (command.kind === "v2") bytes = ofKey(command.path, store);
  return bytes <= FEW_BYTES ? 0 : Math.ceil(bytes / BYTES_PER_COST);
}

/** Limits the values that puts read. Deletions need no limit, because they read lazily. @throws QuorateError requestTooLarge */
export function checkOldValues(request: TxnRequest, store: VersionStore): void {
  if (store.valueBytes === undefined || sumOf(request, (write) => Number(write.op === "put" && readsOld(write))) <= 1) return;
  const bytes = sumOf(request, (write) => (write.op === "put" ? ofPut(write, store) : 0));
  if (bytes > OLD_BYTES_MAX) throw errTooManyOldBytes(bytes, OLD_BYTES_MAX);
}
