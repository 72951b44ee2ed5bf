/**
 * Determines which keys a request reads and writes, in order to check them against the permissions of a user or the scope of a token. The
 * rules are those of etcd 3.4 (etcdserver/apply_auth.go), verified against the responses of a running etcd.
 */
import { type Bytes, EMPTY, prefixEnd } from "../../bytes/bytes.ts";
import {
  type CommandBody,
  type Compare,
  type CounterCommand,
  type KeyRange,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type TxnRequest,
} from "../command.ts";
import { ruleKeyOf } from "../counters/limit-usage.ts";
import { revokedBy } from "../txn-extras.ts";
import type { V2Command } from "../v2-tree/v2-command.ts";

/**
 * Called for each range that a request accesses. Throws to refuse the request.
 * @param by the operation that writes the range; undefined for keys that are accessed through their lease
 * @param compare the comparisons that guard the operation
 */
export type Touch = (need: "read" | "write", range: KeyRange, by?: Writing, compare?: readonly Compare[]) => void;

export type Writing = Exclude<Operation, { readonly op: "range" | "txn" }> | ({ readonly op: "v2" } & V2Command);

/** Returns the keys attached to a lease, which are deleted when the lease is revoked. */
export type KeysOf = (lease: LeaseId) => readonly Bytes[];

/** Reports all ranges that a transaction may access, in both branches. */
export function touchTxn({ compare, success, failure }: TxnRequest, touch: Touch): void {
  for (const range of compare) touch("read", range);
  for (const operation of success) touchOperation(operation, touch, compare);
  for (const operation of failure) touchOperation(operation, touch);
}

function touchOperation(operation: Operation, touch: Touch, compare?: readonly Compare[]): void {
  switch (operation.op) {
    case "range":
      return touch("read", operation);
    case "put":
      return touch("write", { key: operation.key, end: EMPTY }, operation, compare);
    case "append":
      return touch("write", { key: operation.prefix, end: prefixEnd(operation.prefix) }, operation);
    case "delete":
      if (operation.prevKv) touch("read", operation);
      return touch("write", operation, operation, compare);
    case "txn":
      return touchTxn(operation, touch);
  }
}

/** Reports all ranges that a command accesses. Commands that do not concern keys access none. */
export function touchCommand(command: CommandBody, keysOf: KeysOf, touch: Touch): void {
  switch (command.kind) {
    case "put":
      touch("write", { key: command.key, end: EMPTY }, { ...command, op: "put" });
      touchLease(command.lease, keysOf, touch);
      if (command.prevKv) touch("read", { key: command.key, end: EMPTY });
      return;
    case "append":
      return touchOperation({ ...command, op: "append" }, touch);
    case "delete":
      return touchOperation({ ...command, op: "delete" }, touch);
    case "txn":
      touchTxn(command, touch);
      for (const lease of revokedBy(command)) touchLease(lease, keysOf, touch);
      return;
    case "add":
    case "take":
      return touchCounter(command, touch);
    case "leaseRevoke":
      return touchLease(command.id, keysOf, touch);
    case "v2": {
      const key = command.path; // the path of a node is its key
      const by = { ...command, op: "v2" } as const;
      touch("write", { key, end: EMPTY }, by);
      if (command.recursive || command.dir || command.method === "post") {
        const below = (key === "/" ? key : key + "/") as Bytes;
        touch("write", { key: below, end: prefixEnd(below) }, by);
      }
      return;
    }
    default:
      return;
  }
}

/** A counter or a subject needs the access of a transaction that reads and puts its key. */
function touchCounter({ kind, key, conditions }: CounterCommand, touch: Touch): void {
  const range = { key, end: EMPTY };
  touch("write", range, { op: "put", key, value: EMPTY, lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false });
  touch("read", range);
  if (kind === "take") touch("read", { key: ruleKeyOf(key), end: EMPTY });
  if (conditions !== undefined) touchTxn(conditions, touch);
}

/** Attaching a key to a lease and revoking a lease require access to all keys of that lease. */
function touchLease(lease: LeaseId, keysOf: KeysOf, touch: Touch): void {
  for (const key of keysOf(lease)) touch("write", { key, end: EMPTY });
}
