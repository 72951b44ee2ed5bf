/**
 * Recognises transactions that serve to free space although they also write. A full store must accept them, or it could never be drained:
 * receiving a message moves it to another key until it is acknowledged, and leaving a group deletes a member and records who left.
 *
 * The leader checks this before proposing a command. Since state-machine version 2 it is also checked on apply, so it is replicated
 * behaviour: changing the classification requires a new version (see ../state-machine-version.ts).
 */
import { EMPTY } from "../../bytes/bytes.ts";
import type { Operation, TxnRequest } from "../command.ts";
import type { VersionStore } from "../version-store-port.ts";
import { type Plan, planTxn } from "./transaction.ts";
import { VERSION_OVERHEAD_BYTES, versionBytes } from "./version.ts";

/** How much larger the data may become: enough for a message's deadline, its consumer and its group, whose names are limited. */
const MARGIN_BYTES = 4_096;
/** Maximum size of a value that a recipe may change. */
const MARKER_BYTES_MAX = 1_024;
/** Prefix of recipe keys. */
const RECIPES = "/quorate/";
/** Length of the number that an append adds to a key. */
const NUMBER_CHARS = 20;

/**
 * Whether a transaction moves data instead of adding any: each branch writes only together with a deletion, and in the current state it
 * would delete about as much as it writes. Recipes may also update their small values, such as the state of a queue or the status of an
 * instance that is about to leave.
 */
export function isSpaceFreeing(request: TxnRequest, store: VersionStore): boolean {
  return isMove(request) && !addsData(planTxn(request, store), store);
}

/** Ignores the state, so that other transactions are refused regardless of their comparisons, as in etcd. */
function isMove({ success, failure }: TxnRequest): boolean {
  return movesOnly(success) && movesOnly(failure);
}

function movesOnly(operations: readonly Operation[]): boolean {
  if (operations.some((operation) => operation.op === "txn" && !isMove(operation))) return false;
  if (operations.some(({ op }) => op === "delete")) return true;
  return operations.every((operation) => {
    if (operation.op !== "put") return operation.op !== "append";
    return operation.key.startsWith(RECIPES) && operation.value.length <= MARKER_BYTES_MAX;
  });
}

function addsData(plan: Plan, store: VersionStore): boolean {
  const operations = selectedIn(plan);
  let bytes = 0;
  let creates = false;
  for (const operation of operations) {
    if (operation.op === "put") {
      const old = store.get(operation.key);
      const value = operation.ignoreValue ? (old?.value ?? EMPTY) : operation.value;
      bytes += operation.key.length + value.length + VERSION_OVERHEAD_BYTES - (old === undefined ? 0 : versionBytes(old));
      creates ||= old === undefined;
    } else if (operation.op === "append") {
      bytes += operation.prefix.length + NUMBER_CHARS + operation.suffix.length + operation.value.length + VERSION_OVERHEAD_BYTES;
      creates = true;
    }
  }
  if (!creates && bytes <= MARKER_BYTES_MAX) return false;
  for (const operation of operations) {
    if (operation.op !== "delete") continue;
    for (const kv of operation.end === EMPTY ? [store.get(operation.key)] : store.scan(operation)) {
      if (kv === undefined) continue;
      bytes -= versionBytes(kv);
      if (bytes <= MARGIN_BYTES) return false;
    }
  }
  return true;
}

/** The operations that would be executed, including those of nested transactions. */
function selectedIn({ operations, nested }: Plan): Operation[] {
  return [...operations, ...nested.flatMap(selectedIn)];
}
