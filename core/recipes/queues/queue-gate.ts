/**
 * Conditions of queues: while a queue has a condition that is not met, no messages are delivered. Every client that adds, takes or waits
 * for messages checks the condition, and opens it by a compare-and-swap, so that no single crash leaves it closed. (etcd users know this as
 * a queue with a condition node.)
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errBadField, isQuorateError, isReason } from "../../errors.ts";
import type { KeyRange, KeyValue, Operation, TxnRequest, TxnResult } from "../../store/command.ts";
import type { CallOptions, Host, ReadOptions, RecipeContext } from "../client-port.ts";
import { isName, prefixOf, rev20, segmentOf } from "../names.ts";
import { dueTimeOf } from "./queue-due.ts";
import { PART, STATE, conditionKey, itemIn, nowDigits, parseTime, queueKey, visiblePrefix } from "./queue-keys.ts";
import { commit, readKeys } from "../retry.ts";
import { deleteOp, foundAt, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { timestampMs } from "../timestamps.ts";

/**
 * Condition for delivering the messages of a queue. `size` opens it when that many messages are visible, `has` when a message with that
 * `itemName` is added later and is due, `members` when the group has that many members, and `key` when that key exists. `manual`: it is
 * opened by setting `open`.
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
  /** Opens when this key exists. */
  | { kind: "key"; key: string }
);

/** A condition that is not met, and how far it is from opening. */
export interface QueueHold {
  /** Kind of the condition. */
  kind: Gate["kind"];
  /** Number of messages, members or keys that are there. */
  have: number;
  /** Number at which it opens. */
  need: number;
  /** What the queue waits for, in words. */
  waitsFor: string;
}

/** The host of a member. */
export interface HostWithKeyCount extends Host {
  /** Counts keys in the member's own data, whatever the caller may read. */
  readonly countKeys?: (range: KeyRange) => number;
}

/** `open` changes as messages come and go. `startsOpen` records that the condition was declared as open. */
type StoredGate = Gate & { readonly startsOpen?: true };

/**
 * Sets the condition of a queue. Names of earlier messages no longer count. If the queue has this condition already, nothing changes: remove
 * it first to start over.
 * @throws QuorateError `badField`; `permissionDenied` unless the caller may read the key or the group
 */
export async function setGate(context: RecipeContext, name: string, gate: Gate): Promise<Gate> {
  if (!["manual", "size", "has", "members", "key"].includes(gate.kind))
    throw errBadField("kind", `kind: ${gate.kind as string} is no condition`);
  if ((gate.kind === "size" || gate.kind === "members") && !(Number.isSafeInteger(gate.size) && gate.size >= 1))
    throw errBadField("size", "size: must be above 0");
  if (gate.kind === "has") segmentOf(gate.item, "item");
  if (gate.kind === "members") segmentOf(gate.group, "group");
  const watched = watchedBy(gate);
  if (gate.kind === "key" && watched === undefined) throw errBadField("key", "key: must be text, and not empty");
  const key = conditionKey(name);
  const wanted: StoredGate = gate.open && gate.kind !== "manual" ? { ...gate, startsOpen: true } : gate;
  const writes = [putOp(key, utf8Encode(JSON.stringify(wanted))), deleteOp(keysUnder(queueKey(name, PART.names))), ...recordOps(context)];
  // The store evaluates the condition with its own rights, so this read checks those of the caller.
  if (watched !== undefined) writes.push(rangeOp(watched, { countOnly: true }));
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

/** The keys outside of the queue that a condition waits for; undefined if there are none, or if it is invalid. */
export function watchedBy(gate: Gate): KeyRange | undefined {
  if (gate.kind === "key") return typeof gate.key === "string" && gate.key !== "" ? oneKey(utf8Encode(gate.key)) : undefined;
  return gate.kind === "members" && typeof gate.group === "string" && isName(gate.group)
    ? keysUnder(prefixOf("groups", gate.group))
    : undefined;
}

const nameKey = (name: string, item: string, rest = ""): Bytes => queueKey(name, PART.names + segmentOf(item, "item") + rest);

/** The records of a name whose messages were delayed until this time at the latest. */
function delayedNames(name: string, item: string, untilMs: number): KeyRange {
  const key = nameKey(name, item, `/${STATE.delayed}`);
  return { key, end: (key + ascii(nowDigits(untilMs))) as Bytes };
}

/**
 * Returns what a transaction needs to add a message with a name. The name is recorded only if the current condition asks for it, because a
 * later condition does not count it.
 * @param put the first message of the transaction
 */
export async function naming(
  context: RecipeContext,
  name: string,
  item: string,
  put: Operation,
  options: CallOptions,
): Promise<TxnRequest> {
  const key = conditionKey(name);
  const [kv] = (await readKeys(context, readOf(oneKey(key)), options)).kvs;
  const gate = kv && gateIn(kv.value);
  const isAwaited = gate?.kind === "has" && gate.item === item;
  const place = put.op === "append" ? put.prefix.slice(queueKey(name, "").length) : "";
  const record = nameKey(name, item, place.startsWith(STATE.delayed) ? `/${place}` : "");
  return txnOf([modifiedAt(key, kv?.modRevision ?? 0)], isAwaited ? [putOp(record, EMPTY)] : []);
}

/** The settings of a condition without its state, in a form that can be compared. */
function declarationOf(gate: StoredGate): string {
  const open = gate.kind === "manual" ? gate.open : gate.startsOpen;
  return JSON.stringify({ ...gate, open }, ["kind", "mode", "size", "item", "group", "key", "open"]);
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
      return { ...gate, open: Boolean(gate.open), mode: gate.mode ?? "latch" };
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
  const used = gate.kind === "has" && isDue ? [deleteOp(delayedNames(name, gate.item, context.host.clockMs()))] : [];
  const request = txnOf([modifiedAt(kv.key, kv.modRevision), ...stillEmpty], [putOp(kv.key, value), ...used], [rangeOp(oneKey(kv.key))]);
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
  const hasMessages = async (): Promise<boolean> => (await firstUnder(context, queueKey(name, STATE.visible), options)) !== undefined;
  if (gate.open) return gate.mode === "latch" || hasMessages();
  if ((await progressOf(context, name, gate, changedAt, options)) < neededBy(gate)) return false;
  // In a cycle, an empty queue would open and close without end, because each change wakes its consumers.
  return gate.mode === "latch" || watchedBy(gate) === undefined || hasMessages();
}

/** Says how a condition holds its queue back; undefined if it is open or met. Writes nothing. @param kv of the condition, if there is one */
export async function holdOf(
  context: RecipeContext,
  name: string,
  kv: KeyValue | undefined,
  options: ReadOptions,
): Promise<QueueHold | undefined> {
  const gate = kv && gateIn(kv.value);
  if (gate === undefined || gate.open) return undefined;
  const [have, need] = [await progressOf(context, name, gate, kv!.modRevision, options), neededBy(gate)];
  return have < need ? { kind: gate.kind, have, need, waitsFor: awaitedText(gate, have, need) } : undefined;
}

function awaitedText(gate: Gate, have: number, need: number): string {
  const more = (noun: string): string => `${need - have} more ${noun}${need - have === 1 ? "" : "s"}`;
  if (gate.kind === "size") return `${more("visible message")} (${have} of ${need})`;
  if (gate.kind === "members") return `${more("member")} of the group ${JSON.stringify(gate.group)} (${have} of ${need})`;
  if (gate.kind === "has") return `a message named ${JSON.stringify(gate.item)}`;
  return gate.kind === "key" ? `the key ${JSON.stringify(gate.key)} to exist` : "someone to open or remove its condition";
}

const neededBy = (gate: Gate): number =>
  (gate.kind === "size" || gate.kind === "members") && Number.isSafeInteger(gate.size) ? gate.size : 1;

/** How much of what a closed condition waits for is there. Nothing meets one that is invalid, or of an unknown kind. */
async function progressOf(context: RecipeContext, name: string, gate: Gate, changedAt: number, options: CallOptions): Promise<number> {
  const count = async (range: KeyRange): Promise<number> => (await readKeys(context, readOf(range, { countOnly: true }), options)).count;
  if (gate.kind === "size") return Number.isSafeInteger(gate.size) ? count(keysUnder(queueKey(name, STATE.visible))) : 0;
  if (gate.kind === "has")
    return Number(typeof gate.item === "string" && isName(gate.item) && (await hasNamed(context, name, gate.item, changedAt, options)));
  const watched = watchedBy(gate);
  if (watched === undefined) return 0;
  const countKeys = (context.host as HostWithKeyCount).countKeys ?? count;
  if (gate.kind === "key") return countKeys(watched);
  // The key `.left`, beside those of the members, records who left last (registry.ts).
  return (await countKeys(watched)) - (await countKeys(oneKey(`${watched.key}.left` as Bytes)));
}

/** Whether a message with this name has been added, or has become due, since the condition closed. */
async function hasNamed(context: RecipeContext, name: string, item: string, changedAt: number, options: CallOptions): Promise<boolean> {
  const { host } = context;
  const reads = [oneKey(nameKey(name, item)), delayedNames(name, item, timestampMs(host))].map((one) => rangeOp(one, { keysOnly: true }));
  const result = await commit(context, txnOf([], reads), options);
  // A message from before the condition closed belongs to an earlier cycle.
  if (foundAt(result, 0).some(({ modRevision }) => modRevision > changedAt)) return true;
  // A delayed one only counts while it waits for its first delivery: it may have been cancelled, or taken in an earlier cycle.
  for (const { key, modRevision } of foundAt(result, 1)) {
    const [place, id] = [key.slice(nameKey(name, item, "/").length), rev20(modRevision)];
    const delayed = await firstUnder(context, queueKey(name, place + id), options);
    if (delayed !== undefined && dueTimeOf(host, delayed, parseTime(place)) <= host.clockMs()) return true;
    const visible = await firstUnder(context, queueKey(name, visiblePrefix(place.split("/")[2]!) + id), options);
    if (visible !== undefined && itemIn(visible)?.deliveries === 0) return true;
  }
  return false;
}

async function firstUnder(context: RecipeContext, prefix: Bytes, options: CallOptions): Promise<Bytes | undefined> {
  return (await readKeys(context, readOf(keysUnder(prefix), { limit: 1, keysOnly: true, skipCount: true }), options)).kvs[0]?.key;
}
