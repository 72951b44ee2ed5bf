/**
 * Recognises transactions that serve to free space although they also write. In a full store they have to work, or nothing could be taken
 * out of it: taking a message moves it to another key until it is acknowledged, and leaving a group deletes a member and notes who left.
 *
 * The leader uses this before it proposes a command. Since rules 2, the state machine uses it too, so it is part of what the log means:
 * another judgement needs new rules (see ../rules.ts).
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
/** Where recipes keep their keys. */
const RECIPES = "/quorate/";
/** Length of the number that an append adds to a key. */
const NUMBER_CHARS = 20;

/**
 * Whether a transaction moves data instead of adding any: in each branch, it writes only together with a deletion, and executed now, it
 * would delete about as much as it writes. Recipes may also change small values of theirs, such as the condition of a queue or the status
 * of an instance that is about to leave.
 */
export function isRelief(request: TxnRequest, store: VersionStore): boolean {
  return isMove(request) && !addsData(planTxn(request, store), store);
}

/** Judged without the state, so that a transaction of another kind is refused whatever its comparisons say, as in etcd. */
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
