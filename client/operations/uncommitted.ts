/** Finds the transactions that the handler of a message, or a locked function, has built and neither sent nor discarded. */
import { QuorateError } from "../../core/errors.ts";

/** A transaction that has not been sent. */
export interface OpenTxn {
  hasWrites(): boolean;
}

/** By the message or hold that guards them. */
const openTxns = /* @__PURE__ */ new WeakMap<object, Set<OpenTxn>>();

/** Begins to collect the transactions that depend on a message or hold. */
export function trackTxns(guard: object): void {
  openTxns.set(guard, new Set());
}

/** Abandons the transactions of a message or hold, and collects no more. */
export function abandonTxns(guard: object): void {
  openTxns.delete(guard);
}

/** Adds a transaction, if those of its guard are collected. @returns a function that removes it */
export function addTxn(guard: object, txn: OpenTxn): () => void {
  const open = openTxns.get(guard)?.add(txn);
  return () => open?.delete(txn);
}

/** Ends the collection. @param who names the function that has just returned @throws QuorateError `uncommitted` */
export function checkCommitted(guard: object, who: string): void {
  const open = [...(openTxns.get(guard) ?? [])];
  openTxns.delete(guard);
  if (!open.some((txn) => txn.hasWrites())) return;
  const message = `${who} ended with writes that were never committed: call commit(), or discard() to abandon them`;
  throw new QuorateError("failedPrecondition", "uncommitted", message);
}
