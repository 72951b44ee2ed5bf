/**
 * Conditions of queues: while a queue has a condition that is not met, no messages are delivered. Every client that adds, takes or waits
 * for messages checks the condition, and opens it by a compare-and-swap, so that no single crash leaves it closed. (etcd users know this as
 * a queue with a condition node.)
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errBadField, isQuorateError, isReason } from "../../errors.ts";
import type { KeyValue, TxnRequest, TxnResult } from "../../store/command.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { prefixOf, segmentOf } from "../names.ts";
import { PART, STATE, conditionKey, queueKey } from "./queue-keys.ts";
import { commit, readKeys } from "../retry.ts";
import { deleteOp, foundAt, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";

/**
 * Condition for delivering the messages of a queue. `size` opens it when that many messages are visible, `has` when a message with that
 * `itemName` is added later, and `members` when the group has that many members. `manual`: it is opened by setting `open`.
 */
export type Gate = {
  open: boolean;
  /** `latch`: it stays open once it has opened. `cycle`: it closes when the queue is empty. */
  mode: "latch" | "cycle";
} & (
  | { kind: "manual" }
  /** Opens when this many messages are visible. */
  | { kind: "size"; size: number }
  /** Opens when a message with this name has been added. */
  | { kind: "has"; item: string }
  /** Opens when a group has this many members. */
  | { kind: "members"; group: string; size: number }
);

/** `open` changes as messages come and go. `startsOpen` records that the condition was declared as open. */
type StoredGate = Gate & { readonly startsOpen?: true };

/**
 * Sets the condition of a queue. Names of earlier messages no longer count. If the queue has this condition already, nothing changes: remove
 * it first to start over.
 * @throws QuorateError `badField`
 */
export async function setGate(context: RecipeContext, name: string, gate: Gate): Promise<Gate> {
  if (!["manual", "size", "has", "members"].includes(gate.kind)) throw errBadField("kind", `kind: ${gate.kind as string} is no condition`);
  if ((gate.kind === "size" || gate.kind === "members") && !(Number.isSafeInteger(gate.size) && gate.size >= 1))
    throw errBadField("size", "size: must be above 0");
  if (gate.kind === "has") segmentOf(gate.item, "item");
  const key = conditionKey(name);
  const wanted: StoredGate = gate.open && gate.kind !== "manual" ? { ...gate, startsOpen: true } : gate;
  const writes = [putOp(key, utf8Encode(JSON.stringify(wanted))), deleteOp(keysUnder(queueKey(name, PART.names))), ...recordOps(context)];
  let [kv] = (await readKeys(context, readOf(oneKey(key)))).kvs;
  while (kv === undefined || declarationOf(gateIn(kv.value)) !== declarationOf(wanted)) {
    const result = await commit(context, txnOf([modifiedAt(key, kv?.modRevision ?? 0)], writes, [rangeOp(oneKey(key))]));
    if (result.succeeded) break;
    [kv] = foundAt(result, 0);
  }
  return gateAsSet(context, name, gate);
}

/** Returns a condition that was set, with its current state unless it has been replaced since. */
export async function gateAsSet(context: RecipeContext, name: string, gate: Gate): Promise<Gate> {
  const now = await readGate(context, name).catch((error: unknown) => {
    if (!isQuorateError(error)) throw error;
    return null; // it is set, even if this caller cannot evaluate it
  });
  return now !== null && declarationOf({ ...now, open: false }) === declarationOf({ ...gate, open: false }) ? now : gate;
}

/**
 * Returns what a transaction needs to add a message with a name. The key of the name is written only if the current condition asks for that
 * name, because a later condition does not count it. A queue therefore has at most one such key.
 */
export async function naming(context: RecipeContext, name: string, item: string, options: CallOptions): Promise<TxnRequest> {
  const key = conditionKey(name);
  const [kv] = (await readKeys(context, readOf(oneKey(key)), options)).kvs;
  const gate = kv && gateIn(kv.value);
  const isAwaited = gate?.kind === "has" && gate.item === item;
  return txnOf([modifiedAt(key, kv?.modRevision ?? 0)], isAwaited ? [putOp(queueKey(name, PART.names + segmentOf(item)), EMPTY)] : []);
}

/** The settings of a condition without its state, in a form that can be compared. */
function declarationOf(gate: StoredGate): string {
  const open = gate.kind === "manual" ? gate.open : gate.startsOpen;
  return JSON.stringify({ ...gate, open }, ["kind", "mode", "size", "item", "group", "open"]);
}

/** Reads the condition of a queue; null if there is none. One that is met is opened first. */
export async function readGate(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<Gate | null> {
  const read = async (): Promise<KeyValue | undefined> => (await readKeys(context, readOf(oneKey(conditionKey(name))), options)).kvs[0];
  const kv = await read();
  if (kv === undefined) return null;
  await isOpenNow(context, name, kv, options);
  const { startsOpen: _, ...gate }: StoredGate = gateIn((await read())?.value ?? kv.value);
  return gate;
}

/** Removes the condition of a queue. */
export async function removeGate(context: RecipeContext, name: string): Promise<void> {
  const all = [deleteOp(oneKey(conditionKey(name))), deleteOp(keysUnder(queueKey(name, PART.names))), ...recordOps(context)];
  await commit(context, txnOf([], all));
}

/** Parses a condition. An invalid, hand-written one stays closed until it is removed. */
export function gateIn(value: Bytes): Gate {
  try {
    const gate = JSON.parse(utf8Decode(value)) as Gate | null;
    if (gate !== null && typeof gate === "object" && typeof gate.kind === "string")
      return { ...gate, open: gate.open, mode: gate.mode ?? "latch" };
  } catch {
    // not JSON
  }
  return { kind: "manual", open: false, mode: "latch" };
}

/** Whether messages may be taken. Opens or closes the condition if necessary. @param kv of the condition, as it was read */
export async function isOpenNow(context: RecipeContext, name: string, kv: KeyValue, options: CallOptions = {}): Promise<boolean> {
  const gate = gateIn(kv.value);
  const isDue = await holds(context, name, gate, kv.modRevision, options);
  if (isDue === gate.open) return gate.open;
  const value = utf8Encode(JSON.stringify({ ...gate, open: isDue }));
  // Closing discards the record of a named message, so it must fail if one has just arrived.
  const stillEmpty = gate.kind === "has" && !isDue ? [isAt("create", keysUnder(queueKey(name, STATE.visible)), 0)] : [];
  const request = txnOf([modifiedAt(kv.key, kv.modRevision), ...stillEmpty], [putOp(kv.key, value)], [rangeOp(oneKey(kv.key))]);
  let result: TxnResult;
  try {
    result = await commit(context, request, options);
  } catch (error) {
    // A read-only client leaves the update to producers and consumers.
    if (isReason(error, "permissionDenied")) return isDue;
    throw error;
  }
  if (result.succeeded) return isDue;
  const [now] = foundAt(result, 0);
  return now === undefined || gateIn(now.value).open;
}

/** Whether the condition should be open. @param changedAt revision at which it was last set, opened or closed */
async function holds(context: RecipeContext, name: string, gate: Gate, changedAt: number, options: CallOptions): Promise<boolean> {
  const count = async (prefix: Bytes): Promise<number> => {
    const request = readOf(keysUnder(prefix), { countOnly: true });
    return (await readKeys(context, request, options)).count;
  };
  const hasMessages = async (): Promise<boolean> => {
    const first = readOf(keysUnder(queueKey(name, STATE.visible)), { limit: 1, keysOnly: true, skipCount: true });
    return (await readKeys(context, first, options)).kvs.length > 0;
  };
  if (gate.open) return gate.mode === "latch" || hasMessages();
  switch (gate.kind) {
    case "manual":
      return false;
    case "size":
      return (await count(queueKey(name, STATE.visible))) >= gate.size;
    case "has": {
      const named = readOf(oneKey(queueKey(name, PART.names + segmentOf(gate.item, "item"))), { keysOnly: true });
      // A message from before the condition closed belongs to an earlier cycle.
      return (await readKeys(context, named, options)).kvs.some(({ modRevision }) => modRevision > changedAt);
    }
    case "members":
      // In a cycle, an empty queue would open and close without end, because each change wakes its consumers.
      return (await membersOf(context, gate.group, options)) >= gate.size && (gate.mode === "latch" || hasMessages());
  }
}

/** The key `.left`, beside those of the members, records who left last (registry.ts) and is not counted. */
async function membersOf(context: RecipeContext, group: string, options: CallOptions): Promise<number> {
  const prefix = prefixOf("groups", group);
  const marker = (prefix + ".left") as Bytes;
  const request = txnOf([], [rangeOp(keysUnder(prefix), { countOnly: true }), rangeOp(oneKey(marker), { keysOnly: true })]);
  const result = await commit(context, request, options);
  const [all] = result.responses;
  return (all?.op === "range" ? all.count : 0) - foundAt(result, 1).length;
}
