/** Delivers messages: those that are due become visible, and visible ones are claimed by a compare with the state that was read. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errBadField, isReason } from "../../errors.ts";
import type { Compare, KeyValue, Operation, RangeRequest } from "../../store/command.ts";
import type { AsOf, CallOptions, Host, RecipeContext } from "../client-port.ts";
import { MOVED_BYTES_MAX, PROMOTE_MAX, promote } from "./queue-due.ts";
import { VISIBILITY_MS_MAX, acknowledgeAll, groupKey, receiptOf } from "./queue-flight.ts";
import { gateIn, isOpenNow } from "./queue-gate.ts";
import { nameOfSegment } from "../names.ts";
import {
  type Held,
  type Item,
  backoffEnd,
  heldValue,
  isItem,
  itemIn,
  itemText,
  queueKey,
  segmentBefore,
  timeDigits,
} from "./queue-keys.ts";
import { type QueueSettings, checkSpan } from "./queue-settings.ts";
import { commit, isCompacted, readKeys } from "../retry.ts";
import { createdAt, deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import { whenAborted } from "../when-aborted.ts";

export const VISIBILITY_MS = 30_000;
/** Maximum number of visible keys that a take reads; with `weighted`, for each priority. */
const SCAN_KEYS_MAX = 256;
const SCAN_WEIGHTED_KEYS_MAX = 32;
/** A group that waits for a retry can collect a backlog for minutes. A take reads this many times more keys to get past it. */
const BACKOFF_SCAN_FACTOR = 16;
const TAKE_MAX = 100;
/** Operations, and comparisons, in a transaction that claims messages: for each message, and in addition. */
const CLAIM_OPS = 3;
const CLAIM_OPS_BESIDE = 11;
/** See `Store.opsMax`. */
const OPS_MAX = 128;
/** Maximum number of reads in one take. A further read is needed when another message has come first since the last one. */
const SCANS_MAX = 8;
/** After losing this many messages to other consumers, a take reads the queue again instead of trying the next ones. */
const LOST_MAX = 32;

export interface Message {
  id: string;
  body: Bytes;
  /** Number of deliveries, including this one. */
  deliveries: number;
  priority: number;
  group: string | null;
  /** To acknowledge the message; null after `pop`, which has removed it. */
  receipt: string | null;
}

export interface TakeMessagesOptions extends CallOptions {
  /** Maximum number of messages, up to 100. Default 1. */
  max?: number | undefined;
  /** Visibility timeout in ms, after which an unacknowledged message is redelivered. Default 30 s, at most 12 h. */
  visibilityMs?: number | undefined;
  /** Name of the consumer. It is stored with the message, to help find out who is working on it. */
  consumer?: string | undefined;
  /** Remove the messages at once, so that none is delivered twice. A message can be lost then. */
  pop?: boolean | undefined;
  /** Receipts to acknowledge first, up to 100. If one has expired, no messages are taken. */
  acknowledge?: readonly string[] | undefined;
}

/** The messages that were taken, and when to poll again. */
export interface TakenMessages extends AsOf {
  messages: readonly Message[];
  /** When the next message is visible, by the store's clock; null: none is due. */
  nextAtMs: number | null;
}

/**
 * Takes the available messages. If the response is lost, claimed messages are redelivered after their visibility timeout.
 * @throws QuorateError `badField`; `receiptExpired` as `acknowledgeAll` does
 */
export async function takeMessages(context: RecipeContext, name: string, options: TakeMessagesOptions = {}): Promise<TakenMessages> {
  const { max = 1, signal, consumer, pop = false } = options;
  if (!Number.isInteger(max) || max < 1 || max > TAKE_MAX) throw errBadField("max", `max: must be from 1 to ${TAKE_MAX}`);
  const visibility = checkSpan(options.visibilityMs ?? VISIBILITY_MS, VISIBILITY_MS_MAX, "visibility");
  if (options.acknowledge !== undefined) await acknowledgeAll(context, name, options.acknowledge, { signal });
  const { settings } = await promote(context, name, { signal });
  const messages: Message[] = [];
  for (let scans = 1; ; scans++) {
    const wanted = { isWeighted: settings.fair === "weighted", count: max - messages.length, signal };
    let seen = await scan(context, name, wanted);
    if (seen.isBackedUp && readyIn(seen, settings, context.host).length === 0)
      seen = await scan(context, name, { ...wanted, factor: BACKOFF_SCAN_FACTOR });
    const { condition, revision } = seen;
    // Changes of a group's members do not show in the queue, so it is checked again after a second.
    const isElsewhere = condition !== null && gateIn(condition.value).kind === "members";
    const nextAtMs = isElsewhere ? Math.min(seen.nextAtMs ?? Infinity, context.host.clockMs() + 1_000) : seen.nextAtMs;
    if (condition !== null && !(await isOpenNow(context, name, condition, { signal }))) return { messages, nextAtMs, revision };
    const claiming = { as: settings, of: revision, condition, visibility, consumer, pop, signal };
    const ready = readyIn(seen, settings, context.host);
    const portion = claimsMax(context);
    let isOvertaken = false;
    try {
      for (let at = 0; at < ready.length && messages.length < max && !isOvertaken;) {
        const next = ready.slice(at, at + Math.min(max - messages.length, portion));
        isOvertaken = await claimAll(context, name, next, claiming, messages);
        at += next.length;
        isOvertaken ||= messages.length === 0 && at >= LOST_MAX;
      }
    } catch (error) {
      if (messages.length === 0) throw error;
      return { messages, nextAtMs, revision }; // return what was claimed; the error will occur again
    }
    if (!isOvertaken) return { messages, nextAtMs, revision };
    // If many others keep adding messages in front, it is better to return than to continue forever.
    if (scans === SCANS_MAX) return { messages, nextAtMs: context.host.clockMs(), revision };
  }
}

/** Maximum number of messages whose claims fit into one transaction. */
function claimsMax({ store }: RecipeContext): number {
  return Math.floor(((store.opsMax ?? OPS_MAX) - CLAIM_OPS_BESIDE) / CLAIM_OPS);
}

/** A visible message that can be claimed. */
interface Ready {
  readonly kv: KeyValue;
  readonly item: Item;
  /** undefined: it has not been read yet. */
  readonly body: Bytes | undefined;
}

/** The claimable messages, in delivery order. A group's next message waits while any consumer has the previous one. */
function readyIn({ visible, bodies, busy }: Seen, settings: QueueSettings, host: Host): Ready[] {
  const taken = new Set(busy);
  return inDeliveryOrder(visible, settings, host).flatMap((kv) => {
    const item = itemIn(kv.key);
    if (item === undefined || (item.group !== null && taken.has(item.group))) return [];
    if (item.group !== null) taken.add(item.group);
    return [{ kv, item, body: bodies.get(kv.key) }];
  });
}

/** This take may have just opened the condition itself. */
async function freshCondition(context: RecipeContext, condition: KeyValue | null): Promise<number> {
  if (condition === null) return 0;
  const { kvs } = await readKeys(context, readOf(oneKey(condition.key)));
  return gateIn(kvs[0]?.value ?? condition.value).open ? (kvs[0]?.modRevision ?? 0) : -1;
}

interface ClaimOptions extends CallOptions {
  readonly as: QueueSettings;
  /** Revision of the read that found the messages. */
  readonly of: number;
  /** The condition as it was read; null: there is none. */
  readonly condition: KeyValue | null;
  readonly visibility: number;
  readonly consumer: string | undefined;
  readonly pop: boolean;
}

/** `gone` if another client was faster; `overtaken` if another message goes first, or the first one may not be claimed now. */
type Claimed = Message[] | "gone" | "overtaken" | "tooLarge";

/**
 * Claims messages with one write, or with several smaller ones if they are large, or other clients take some of them at the same time.
 * @param claimed gets the messages
 * @returns whether another message goes first, so that the queue has to be read again
 */
async function claimAll(
  context: RecipeContext,
  name: string,
  ready: readonly Ready[],
  options: ClaimOptions,
  claimed: Message[],
): Promise<boolean> {
  let outcome: Claimed;
  try {
    outcome = await claim(context, name, ready, options);
  } catch (error) {
    // An operator may have lowered the limit, and a full store lets each transaction add only a few bytes.
    if (ready.length === 1 || !(isReason(error, "tooManyOps") || isReason(error, "noSpace"))) throw error;
    outcome = "tooLarge";
  }
  if (typeof outcome === "object") {
    claimed.push(...outcome);
    return false;
  }
  if (ready.length === 1) return outcome === "overtaken";
  const half = Math.ceil(ready.length / 2);
  for (const part of [ready.slice(0, half), ready.slice(half)]) {
    if (await claimAll(context, name, part, options, claimed)) return true;
  }
  return false;
}

/**
 * Claims messages as the first of those that are visible, all or none. Another message may have come before one of them since they were
 * read, because it was returned, became due, or has a higher priority. That one goes first, however long this client was suspended in
 * between.
 */
async function claim(context: RecipeContext, name: string, ready: readonly Ready[], options: ClaimOptions): Promise<Claimed> {
  const { as, of, condition, visibility, consumer, pop, signal } = options;
  const bodies = await bodiesOf(context, ready, { signal });
  if (bodies === undefined) return "gone";
  if (!pop && ready.length > 1 && bodies.reduce((sum, { length }) => sum + length, 0) > MOVED_BYTES_MAX) return "tooLarge";
  const deadline = timeDigits(context.host.clockMs() + visibility);
  const open = await freshCondition(context, condition);
  const compare: Compare[] = [modifiedAt(queueKey(name, "condition"), open)];
  const writes: Operation[] = [];
  const lastIn = new Map<string, Bytes>();
  const claims = ready.map(({ kv, item }, at) => {
    const priority = Number(segmentBefore(kv.key));
    const handed: Item = { ...item, deliveries: item.deliveries + 1 };
    const flight = queueKey(name, `f/${deadline}/${itemText(handed)}`);
    const group = item.group === null ? null : groupKey(name, item.group);
    compare.push(modifiedAt(kv.key, kv.modRevision), createdAt(flight, 0));
    if (group !== null) compare.push(createdAt(group, 0));
    lastIn.set(as.fair === "weighted" ? `i/${priority}/` : "i/", kv.key);
    writes.push(deleteOp(oneKey(kv.key)));
    const held: Held = { priority, consumer };
    if (!pop) writes.push(putOp(flight, heldValue(held, bodies[at]!)));
    if (!pop && group !== null) writes.push(putOp(group, ascii(item.id)));
    return { id: item.id, body: bodies[at]!, deliveries: handed.deliveries, priority, group: item.group, flight };
  });
  for (const [statePrefix, end] of lastIn)
    compare.push({ key: queueKey(name, statePrefix), end, target: "mod", operator: "less", value: of + 1 });
  const [first] = ready as readonly [Ready];
  // A claim whose response was lost must not be retried: the retry would not recognize its own claim.
  const request = txnOf(compare, writes, [rangeOp(oneKey(first.kv.key), { keysOnly: true })]);
  const result = await context.store.txn(request, { signal });
  if (!result.succeeded) return foundAt(result, 0)[0]?.modRevision === first.kv.modRevision ? "overtaken" : "gone";
  return claims.map(({ flight, ...message }) => ({ ...message, receipt: pop ? null : receiptOf(flight, result.revision) }));
}

/** The bodies of messages; undefined if one of them is no longer there. */
async function bodiesOf(context: RecipeContext, ready: readonly Ready[], options: CallOptions): Promise<Bytes[] | undefined> {
  const unread = ready.filter(({ body }) => body === undefined);
  if (unread.length === 0) return ready.map(({ body }) => body!);
  const scans = unread.map(({ kv }) => rangeOp(oneKey(kv.key)));
  const result = await commit(context, txnOf([], scans), options);
  const found = new Map<Bytes, Bytes>();
  for (const [at, { kv }] of unread.entries()) {
    const [now] = foundAt(result, at);
    if (now?.modRevision !== kv.modRevision) return undefined;
    found.set(kv.key, now.value);
  }
  return ready.map(({ kv, body }) => body ?? found.get(kv.key)!);
}

interface Seen extends AsOf {
  readonly condition: KeyValue | null;
  /** Without values. */
  readonly visible: readonly KeyValue[];
  /** Values of the first ones, by key. */
  readonly bodies: ReadonlyMap<Bytes, Bytes>;
  readonly busy: readonly string[];
  /** Whether a group waits for a retry, and more messages are visible than were read. */
  readonly isBackedUp: boolean;
  readonly nextAtMs: number | null;
}

interface ScanOptions extends CallOptions {
  readonly isWeighted: boolean;
  /** Number of messages whose bodies are probably needed. */
  readonly count: number;
  /** Multiplies the number of visible keys that are read. */
  readonly factor?: number;
}

async function scan(context: RecipeContext, name: string, { isWeighted, count, factor = 1, ...options }: ScanOptions): Promise<Seen> {
  const places = isWeighted ? Array.from({ length: 10 }, (_, priority) => `i/${priority}/`) : ["i/"];
  const limit = factor * (isWeighted ? SCAN_WEIGHTED_KEYS_MAX : SCAN_KEYS_MAX);
  const under = (statePrefix: string, more: Partial<RangeRequest>): Operation => rangeOp(keysUnder(queueKey(name, statePrefix)), more);
  const next = { limit: PROMOTE_MAX, keysOnly: true };
  const request = txnOf(
    [],
    [
      rangeOp(oneKey(queueKey(name, "condition"))),
      under("g/", {}),
      under("d/", next),
      under("f/", next),
      ...places.map((statePrefix) => under(statePrefix, { limit, keysOnly: true })),
      // With weights, the first priority is drawn later.
      ...(isWeighted ? [] : [under("i/", { limit: count })]),
    ],
  );
  const result = await commit(context, request, options);
  const times = [2, 3]
    .flatMap((at) => foundAt(result, at).filter(isItem))
    .map(({ key }) => Number(key.slice(queueKey(name, "d/").length).slice(0, 15)));
  return {
    condition: foundAt(result, 0)[0] ?? null,
    busy: foundAt(result, 1).map(({ key }) => nameOfSegment(key.slice(queueKey(name, "g/").length) as Bytes)),
    isBackedUp: foundAt(result, 1).some(backoffEnd) && places.some((_, at) => foundAt(result, 4 + at).length === limit),
    visible: places.flatMap((_, at) => foundAt(result, 4 + at)),
    bodies: new Map(foundAt(result, 4 + places.length).map(({ key, value }) => [key, value])),
    nextAtMs: times.length === 0 ? null : Math.min(...times),
    revision: result.revision,
  };
}

/** Orders messages strictly by priority, or starting with a priority drawn by weight. */
function inDeliveryOrder(visible: readonly KeyValue[], { fair }: QueueSettings, host: Host): readonly KeyValue[] {
  if (fair === "strict") return visible;
  const priorities = [...new Set(visible.map(({ key }) => segmentBefore(key)))];
  const byte = host.randomBytes(1)[0]!;
  let rank = 0;
  while (rank < priorities.length - 1 && (byte >> rank) % 2 === 1) rank++;
  const first = priorities[rank];
  return [...visible.filter(({ key }) => segmentBefore(key) === first), ...visible.filter(({ key }) => segmentBefore(key) !== first)];
}

/**
 * Resolves when another take may succeed: a message has become visible or due, or the queue's condition has changed.
 * @param taken result of the last take
 * @throws the signal's reason
 */
export async function waitForMessages(
  context: RecipeContext,
  name: string,
  { revision, nextAtMs }: TakenMessages,
  signal: AbortSignal,
): Promise<void> {
  const over = new AbortController();
  const unlink = whenAborted(signal, () => over.abort());
  const changed = async (): Promise<void> => {
    const watching = { ...keysUnder(queueKey(name, "")), startRevision: revision + 1, signal: over.signal };
    try {
      for await (const { events } of context.store.watch(watching)) {
        if (events.some(({ type, kv }) => wakesConsumer(type, kv.key.slice(queueKey(name, "").length), nextAtMs))) return;
      }
    } catch (error) {
      if (!isCompacted(error)) throw error; // the next take sees what has happened in the meantime
    }
  };
  const due = async (): Promise<void> => {
    if (nextAtMs === null) return new Promise(() => {});
    await context.host.sleep(Math.max(1, nextAtMs - context.host.clockMs()), over.signal).catch(() => {}); // the wait is over
  };
  try {
    await Promise.race([changed(), due()]);
    signal.throwIfAborted();
  } finally {
    unlink();
    over.abort();
  }
}

/** Whether a message has become visible or will at a time not yet known, a group is free, or a condition has changed. */
function wakesConsumer(type: "put" | "delete", rest: string, nextAtMs: number | null): boolean {
  // A client that lost the race for a message has to know when it may return.
  if (type === "put" && rest.startsWith("f/")) return Number(rest.split("/")[1]) < (nextAtMs ?? Infinity);
  return type === "put" ? /^(?:i|d|n)\/|^condition$/.test(rest) : rest.startsWith("g/") || rest === "condition";
}
