/** Inspects a queue, and delivers or deletes its dead messages. */
import { type Bytes, successor } from "../../bytes/bytes.ts";
import type { KeyRange, KeyValue, Operation, RangeRequest } from "../../store/command.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { destinationOf, dueDelays, dueIn, dueTimeOf, endOfDueDelays, isDelay, moveEach, promoteAll } from "./queue-due.ts";
import {
  PART,
  STATE,
  type TimedState,
  backoffEnd,
  deadlineSegment,
  dueSegment,
  heldIn,
  isItem,
  itemIn,
  prioritySegment,
  queueKey,
  visibleKey,
  visiblePrefix,
} from "./queue-keys.ts";
import { segmentOf } from "../names.ts";
import { type QueueSettings, settingsIn, settingsOp, targetOp } from "./queue-settings.ts";
import { commit, isCompacted, readKeys, withRetries } from "../retry.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { aheadMs, timeOfDeadline } from "../timestamps.ts";

const REDRIVE_PAGE = 16;
/** Pages grow to this size while their messages do not match. */
const SCAN_PAGE = 256;
/** Delayed messages are ordered by their due time. Of those that are due, this many are searched for the oldest. */
const DUE_KEYS_MAX = 16;

/** The number of messages in each state, and the settings of a queue. */
export interface QueueState extends AsOf {
  /** Messages that can be taken now. */
  visible: number;
  /** Messages whose delay has not ended. */
  delayed: number;
  /** Messages that were taken and are not yet acknowledged. */
  inFlight: number;
  /** Dead letters, which are no longer delivered. */
  dead: number;
  /** When the oldest visible message was added, in ms since 1970; null if unknown. */
  oldestAtMs: number | null;
  /** Settings of the queue. */
  settings: QueueSettings;
}

/** Counts the messages in each state. */
export async function queueState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<QueueState> {
  const all = [STATE.visible, STATE.delayed, STATE.inFlight, STATE.dead].map((statePrefix) => keysUnder(queueKey(name, statePrefix)));
  const [late, due] = [dueIn(name, STATE.inFlight, context.host), dueIn(name, STATE.delayed, context.host)];
  const counts = [...all, due].map((range) => rangeOp(range, { countOnly: true }));
  const first = (range: KeyRange, limit: number): Operation => rangeOp(range, { limit, keysOnly: true, skipCount: true });
  const heads = [first(due, DUE_KEYS_MAX), ...Array.from({ length: 10 }, (_, priority) => first(numberedIn(name, priority), 1))];
  const groups = rangeOp(keysUnder(queueKey(name, PART.groups)));
  const request = txnOf([], [...counts, settingsOp(name), rangeOp(late, { keysOnly: true }), groups, targetOp(name), ...heads]);
  const result = await commit(context, request, options);
  const [visible = 0, delayed = 0, inFlight = 0, dead = 0, dueByTime = 0] = result.responses.map((one) =>
    one.op === "range" ? one.count : 0,
  );
  const ended = await dueDelays(context, name, due, { ...options, revision: result.revision });
  const dueNow = dueByTime + ended.length;
  const settings = settingsIn(foundAt(result, 5)[0], foundAt(result, 8)[0]);
  const returning = foundAt(result, 6).flatMap(({ key }) => itemIn(key) ?? []);
  const again = returning.filter(({ deliveries }) => deliveries < settings.maxDeliveries);
  const oldest = [...heads.flatMap((_, at) => foundAt(result, 9 + at)), ...ended].flatMap(({ key }) => itemIn(key) ?? []);
  const addedAt = [...oldest, ...again].flatMap(({ putAt }) => putAt ?? []);
  const backoffs = foundAt(result, 7).flatMap((group) => backoffEnd(group) ?? []);
  const retrying = backoffs.filter((end) => queueKey(name, STATE.inFlight + end) >= late.end).length;
  return {
    visible: visible + dueNow + again.length,
    delayed: delayed - dueNow + retrying,
    inFlight: inFlight - returning.length - retrying,
    dead: dead + returning.length - again.length,
    oldestAtMs: addedAt.length === 0 ? null : addedAt.reduce((a, b) => Math.min(a, b)),
    settings,
    revision: result.revision,
  };
}

/** The visible messages of a priority, oldest first, without other keys such as a directory of v2. */
function numberedIn(name: string, priority: number): KeyRange {
  return { key: queueKey(name, `${visiblePrefix(priority)}0`), end: queueKey(name, `${visiblePrefix(priority)}:`) };
}

export interface Peeked {
  /** ID of the message. */
  id: string;
  /** Content of the message. */
  body: Bytes;
  /** Number of deliveries so far. */
  deliveries: number;
  /** Priority with which the message was added. */
  priority: number;
  /** For a dead letter: why it is no longer delivered. */
  reason?: string | undefined;
  /** For a pushed message that is dead or waits for a retry: its last error. Only for those who manage the queue. */
  error?: string | undefined;
}

/** Options of a list of messages. */
interface PageOptions extends ReadOptions {
  /** Maximum number of messages. Default 10. */
  limit?: number;
  /** @internal The store of a member ends the list early at this size. */
  bytesMax?: number;
}

/** Reads the next messages, or the dead ones, without taking them. A list of dead ones continues `after` an ID. */
export async function peekMessages(
  context: RecipeContext,
  name: string,
  given: PageOptions & { dead?: boolean; after?: string | undefined } = {},
): Promise<Peeked[]> {
  refuseUnknown("peekMessages", given, ["dead", "limit", "bytesMax", "after", "signal", "serializable", "minRevision"]);
  const { dead = false, limit = 10, after, ...options } = given;
  const statePrefix = queueKey(name, dead ? STATE.dead : STATE.visible);
  // "$" sorts after the "!" or "#" that follows an ID, and before the "." in the next ID of its batch.
  const start = dead && after !== undefined ? queueKey(name, `${STATE.dead}${segmentOf(after, "after")}$`) : statePrefix;
  const ranges = [
    { ...keysUnder(statePrefix), key: start },
    dueIn(name, STATE.inFlight, context.host),
    dueIn(name, STATE.delayed, context.host),
  ];
  const request = txnOf([], [settingsOp(name), ...ranges.map((range) => rangeOp(range, { limit, skipCount: true })), targetOp(name)]);
  const result = await commit(context, request, options);
  const settings = settingsIn(foundAt(result, 0)[0], foundAt(result, 4)[0]);
  const ended = await dueDelays(context, name, ranges[2]!, { ...options, revision: result.revision, limit: limit || Infinity });
  const due = [...foundAt(result, 2), ...foundAt(result, 3), ...ended].filter(isItem).map((kv) => destinationOf(name, kv, settings));
  const there = result.responses[1];
  // A member truncates a list of large values. Due messages must not be listed ahead of the omitted ones.
  const last = there?.op === "range" && there.more && there.kvs.length < limit ? there.kvs.at(-1)?.key : undefined;
  const all = [
    ...foundAt(result, 1).filter(isItem),
    ...due.filter(({ key }) => key.startsWith(statePrefix) && key >= start && key <= (last ?? key)),
  ];
  const next = all.toSorted((a, b) => (a.key < b.key ? -1 : 1)).slice(0, limit);
  return next.map(({ key, value }) => {
    const { id, deliveries } = itemIn(key)!;
    if (!dead) return { id, deliveries, body: value, priority: Number(prioritySegment(key)) };
    const { held, body } = heldIn(value);
    return { id, deliveries, body, priority: held.priority, reason: held.reason };
  });
}

/** A message that a consumer has taken and not acknowledged yet. */
export interface InFlightMessage extends Omit<Peeked, "reason" | "error"> {
  /** Name that the consumer has given itself. */
  consumer?: string | undefined;
  /** When it is delivered again, in ms since 1970. */
  untilMs: number;
}

/** Reads the messages in flight, earliest deadline first. */
export async function messagesInFlight(context: RecipeContext, name: string, given: PageOptions = {}): Promise<InFlightMessage[]> {
  refuseUnknown("messagesInFlight", given, ["limit", "bytesMax", "signal", "serializable", "minRevision"]);
  const { limit = 10, ...options } = given;
  const taken = await notYetDue(context, name, STATE.inFlight, (kv) => !isBackoff(kv), { ...options, limit });
  return taken.slice(0, limit || undefined).map(({ key, value }) => {
    const { id, deliveries } = itemIn(key)!;
    const { held, body } = heldIn(value);
    return {
      id,
      deliveries,
      body,
      priority: held.priority,
      consumer: held.consumer,
      untilMs: timeOfDeadline(context.host, Number(deadlineSegment(key))),
    };
  });
}

/** A message that was added with a delay, or waits for a retry. */
export interface DelayedMessage extends Omit<Peeked, "reason"> {
  /** When it becomes visible, in ms since 1970. */
  dueAtMs: number;
}

/** Reads the delayed messages, earliest first. */
export async function delayedMessages(
  context: RecipeContext,
  name: string,
  options: PageOptions & { limit: number },
): Promise<DelayedMessage[]> {
  const delayed = (await nextDelayed(context, name, options)).map(({ key, value }) => {
    const { id, deliveries } = itemIn(key)!;
    return {
      id,
      deliveries,
      body: value,
      priority: Number(prioritySegment(key)),
      dueAtMs: dueTimeOf(context.host, key, Number(dueSegment(key))),
    };
  });
  const retrying = (await nextBackoffs(context, name, options)).map(({ key, value }) => {
    const { id, deliveries } = itemIn(key)!;
    const { held, body } = heldIn(value);
    return { id, deliveries, body, priority: held.priority, dueAtMs: timeOfDeadline(context.host, Number(deadlineSegment(key))) };
  });
  return [...delayed, ...retrying].toSorted((a, b) => a.dueAtMs - b.dueAtMs).slice(0, options.limit);
}

/** Reads at least the `limit` delayed messages that are due first. */
async function nextDelayed(context: RecipeContext, name: string, options: PageOptions & { limit: number }): Promise<KeyValue[]> {
  const end = endOfDueDelays(name, context.host);
  const isAhead = aheadMs(context.host) > 0;
  const first = await notYetDue(context, name, STATE.delayed, (kv) => !isAhead || kv.key >= end || !isDelay(kv), options);
  if (!isAhead || first.length < options.limit || first.every(isDelay)) return first;
  // A delay with a later key can end before a time of day.
  const from = successor(first.at(-1)!.key);
  return [...first, ...(await notYetDue(context, name, STATE.delayed, isDelay, { ...options, from: from > end ? from : end }))];
}

/** Reads the first messages that block their group until a retry. The keys of the groups name them, so no other in flight is read. */
async function nextBackoffs(
  context: RecipeContext,
  name: string,
  { limit, ...options }: PageOptions & { limit: number },
): Promise<KeyValue[]> {
  const { bytesMax = Infinity, ...unlimited } = options;
  const groups = await readKeys(context, readOf(keysUnder(queueKey(name, PART.groups)), { skipCount: true }), unlimited);
  const { end: now } = dueIn(name, STATE.inFlight, context.host);
  const starts = groups.kvs.flatMap(({ value }) => {
    const [id, due] = value.split(" ");
    return due === undefined ? [] : [queueKey(name, `${STATE.inFlight}${due}/${id}`)];
  });
  const found: KeyValue[] = [];
  let bytes = 0;
  for (const key of starts.filter((start) => start >= now).sort()) {
    // "$" sorts after the "!" or "#" that follows an ID. The first read has brought this member up to date.
    const message = readOf({ key, end: `${key}$` as Bytes }, { limit: 1, skipCount: true });
    const [kv] = (await readKeys(context, message, { ...unlimited, serializable: true, minRevision: groups.revision })).kvs;
    if (kv === undefined || !isItem(kv) || !isBackoff(kv)) continue;
    if ((bytes += kv.value.length) > bytesMax && found.length > 0) break;
    if (found.push(kv) === limit) break;
  }
  return found;
}

const isBackoff = ({ value }: KeyValue): boolean => heldIn(value).held.backoff === true;

/** Reads pages of a state that is ordered by time, until at least `limit` messages match. */
async function notYetDue(
  context: RecipeContext,
  name: string,
  statePrefix: TimedState,
  matches: (kv: KeyValue) => boolean,
  { limit, from, ...options }: ReadOptions & { limit: number; from?: Bytes },
): Promise<KeyValue[]> {
  const { end: now } = dueIn(name, statePrefix, context.host);
  const found: KeyValue[] = [];
  for (let [key, size] = [from ?? now, limit]; ; size = Math.max(size, Math.min(2 * size, SCAN_PAGE))) {
    const page = readOf({ key, end: keysUnder(queueKey(name, statePrefix)).end }, { limit: size, skipCount: true });
    const { kvs, more } = await readKeys(context, page, options);
    found.push(...kvs.filter((kv) => isItem(kv) && matches(kv)));
    // A short page has reached the member's limit of bytes.
    if (!more || found.length >= limit || (kvs.length < size && found.length > 0)) return found;
    key = successor(kvs.at(-1)!.key);
  }
}

export interface RedriveOptions extends CallOptions {
  /** Only the message with this ID. */
  id?: string | undefined;
  /** Returns the revision at which to select the dead messages. Default: the current one. */
  asOf?: (() => Promise<number>) | undefined;
  /** @internal Only the messages for which this holds. */
  only?: ((kv: KeyValue) => boolean) | undefined;
}

/** Requeues dead-lettered messages at their original positions, and resets their delivery counts. @returns their number */
export async function redriveDead(
  context: RecipeContext,
  name: string,
  { id, asOf, only, ...options }: RedriveOptions = {},
): Promise<number> {
  await promoteAll(context, name, options);
  let revision = (await asOf?.()) ?? 0;
  const all = keysUnder(queueKey(name, `${STATE.dead}${id === undefined ? "" : segmentOf(id, "id")}`));
  /** @param serializable only after a linearizable read, at its revision or for keys that it found */
  const read = async (range: KeyRange, more: Partial<RangeRequest>, serializable: boolean): Promise<readonly KeyValue[]> =>
    (await withRetries(context, () => context.store.range(readOf(range, more), { ...options, serializable }), options)).kvs;
  let count = 0;
  for (let rest = all; ;) {
    let page: readonly KeyValue[];
    try {
      page = await read(rest, { revision, limit: REDRIVE_PAGE, skipCount: true }, revision > 0 && rest !== all);
    } catch (error) {
      if (revision === 0 || !isCompacted(error)) throw error;
      revision = 0; // that revision is compacted, so redrive all that are dead now
      continue;
    }
    const last = page.at(-1)?.key;
    if (last === undefined) return count;
    const end = successor(last);
    // An earlier attempt may have moved thousands. To find that out by a transaction for each would take as long as the first time.
    const left = revision === 0 ? page : await read({ key: rest.key, end }, { keysOnly: true }, true);
    const dead = new Map(left.map(({ key, modRevision }) => [key, modRevision]));
    const moved = await moveEach(page, async (kv): Promise<boolean> => {
      const item = itemIn(kv.key);
      if (item === undefined || (id !== undefined && item.id !== id)) return false; // a foreign key, or not the requested message
      if (only?.(kv) === false) return false;
      if (dead.get(kv.key) !== kv.modRevision) return true;
      const { held, body } = heldIn(kv.value);
      const to = visibleKey(name, held.priority, { ...item, deliveries: 0 });
      const move = txnOf([modifiedAt(kv.key, kv.modRevision)], [deleteOp(oneKey(kv.key)), putOp(to, body)]);
      return withRetries(
        context,
        async (isAgain) => (await context.store.txn(move, options)).succeeded || isAgain || revision > 0,
        options,
      );
    });
    count += moved.filter(Boolean).length;
    rest = { ...all, key: end };
  }
}

/**
 * Deletes the dead messages.
 * @param options of the transaction that deletes them
 * @returns their number
 */
export async function purgeDead(context: RecipeContext, name: string, options: CallOptions = {}): Promise<number> {
  const { signal } = options;
  const before = await promoteAll(context, name, { signal });
  const all = keysUnder(queueKey(name, STATE.dead));
  return withRetries(
    context,
    async (isAgain) => {
      const { responses } = await context.store.txn(txnOf([], [deleteOp(all)]), options);
      const [first] = responses;
      const deleted = first?.op === "delete" ? first.deleted : 0;
      return isAgain ? Math.max(deleted, await countAt(context, all, before)) : deleted;
    },
    options,
  );
}

/** Counts keys as of an earlier revision; 0 if that history is gone. */
async function countAt(context: RecipeContext, keys: KeyRange, revision: number): Promise<number> {
  try {
    return (await context.store.range(readOf(keys, { revision, countOnly: true }))).count;
  } catch (error) {
    if (isCompacted(error)) return 0;
    throw error;
  }
}
