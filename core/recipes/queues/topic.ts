/**
 * Topics: every subscriber gets all events, in the order in which they were committed. The number of an event is the revision at which it
 * was published. A cursor is such a number: everything up to it has been processed. Delivery is at least once; it is exactly once if the
 * cursor is saved in the same transaction as the effect.
 *
 *     /quorate/topics/<name>/e/<rev20>        events; with an ordinal, such as .0001, after another append of the same transaction
 *     /quorate/topics/<name>/c/<consumer>     cursors: in decimal, followed by a space, optional notes and a random ID of the writer
 *     /quorate/topics/<name>/retention        how long and how many events are kept
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { type QuorateError, errBadField, errConflict, isQuorateError, isReason } from "../../errors.ts";
import type { Compare, KeyValue, LeaseId, Operation, RangeResult, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { changeSetting } from "../declare.ts";
import { deduplicate } from "../dedup.ts";
import { type LastSeen, remember } from "../last-seen.ts";
import { nameOfSegment, prefixOf, rev20, revisionAt, segmentOf } from "../names.ts";
import { putOwnAt } from "../put-at.ts";
import { commit, hasLostRevision, readKeys, withRetries } from "../retry.ts";
import { firstResponse, untilReachable } from "../unlimited-wait.ts";
import { appendOp, deleteOp, foundAt, keysUnder, modifiedAt, oneKey, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { SLOWEST, type SharedLease, withSharedLease } from "../session/shared-lease.ts";
import { converted, inSlices } from "../../flow/steps.ts";
import { errForeignValue, storedIn } from "../stored.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";
import { timestampMs } from "../timestamps.ts";

const KIND = "topics";
const MINUTE_MS = 60_000;
const AGE_DEFAULT_MS = 24 * 60 * MINUTE_MS;
const AGE_MS_MAX = 366 * 24 * 60 * MINUTE_MS;
/** Shared leases for events: one family for each power of two of minutes. */
const FAMILY = 0x100;
/** Maximum number of events that one publication deletes, so that its transaction stays small. */
const TRIM_MAX = 100;
/** Number of events in a page. */
export const EVENTS_DEFAULT = 1_000;

export interface Retention {
  /** Minimum retention of events. They are deleted after at most a little more than twice this time. */
  maxAgeMs: number;
  /** Maximum number of events. When new ones are published, the oldest are deleted. null: no maximum. */
  maxCount: number | null;
}

export interface TopicEvent {
  /** Number of the event. */
  revision: number;
  /** The published value, not yet decoded. */
  value: Bytes;
}

/** What a subscription delivers. */
export type TopicStep =
  | ({ kind: "event" } & TopicEvent)
  /** Events after the cursor may have been deleted before they were delivered; the remaining ones follow. */
  | { kind: "reset"; revision: number };

export type PublishOptions = OnceOptions;

/** The retention when this client last published. It may be outdated, so the transaction compares its revision. */
const lastSeen: LastSeen<{ readonly retention: Retention; readonly modRevision: number }> = new WeakMap();

/**
 * Publishes an event. Without `idempotencyKey`, the outcome can be unknown, and the client does not retry.
 * @returns its number @throws QuorateError `badField`, and the errors of transactions
 */
export async function publish(context: RecipeContext, name: string, value: Bytes, options: PublishOptions = {}): Promise<number> {
  const { idempotencyKey, signal } = options;
  return deduplicate(context, { kind: KIND, name, key: idempotencyKey, request: [value], signal }, async (parts) => {
    for (;;) {
      const event = await planEvent(context, name, value, { signal });
      const compare = [event.compare, ...parts.compare];
      const trim = event.maxCount === null ? [] : await planTrim(context, name, event.maxCount - 1, { signal });
      const write = async (lease: string) => {
        const writes = [...trim, event.append(lease), ...parts.record()];
        const attempt = () => context.store.txn(txnOf(compare, writes, parts.reads), { signal });
        // Without a dedup record, retrying after an unknown outcome is unsafe.
        return idempotencyKey === undefined ? attempt() : withRetries(context, attempt, { signal });
      };
      const result = await withSharedLease(context, event.leases, write, { signal });
      if (result.succeeded) return result.revision;
      const recorded = parts.recorded(foundAt(result, 0));
      if (recorded !== undefined) return recorded.revision;
      forgetRetention(context, name);
    }
  });
}

/** The parts of a transaction that publishes an event. */
export interface EventPlan {
  /** Requires the retention that the other parts follow. If it fails, call `forgetRetention` and plan again. */
  readonly compare: Compare;
  readonly maxCount: number | null;
  readonly leases: SharedLease;
  /** @param lease the current one of `leases` */
  append(lease: LeaseId): Operation;
}

/** Plans the publication of an event. A transaction can have one for each topic, because its revision is the number of the event. */
export async function planEvent(context: RecipeContext, name: string, value: Bytes, options: CallOptions): Promise<EventPlan> {
  const { modRevision, retention } = lastSeen.get(context.host)?.get(eventsOf(name)) ?? (await readRetention(context, name, options));
  remember(lastSeen, context.host, eventsOf(name), { retention, modRevision });
  return {
    compare: modifiedAt(retentionKey(name), modRevision),
    maxCount: retention.maxCount,
    leases: leasesFor(retention),
    append: (lease) => appendOp(eventsOf(name), ascii(""), value, lease),
  };
}

/** To be called if the retention may have changed. */
export function forgetRetention({ host }: RecipeContext, name: string): void {
  lastSeen.get(host)?.delete(eventsOf(name));
}

/** Deletes the oldest events beyond a number, after an event is committed. No error may fail its request: the next publication catches up. */
export async function trimEvents(context: RecipeContext, name: string, keep: number): Promise<void> {
  try {
    const trim = await planTrim(context, name, keep, {});
    if (trim.length > 0) await context.store.txn(txnOf([], trim));
  } catch (error) {
    if (!isQuorateError(error)) throw error;
  }
}

/** Returns the deletion that leaves a number of events. It needs no comparison: concurrent publishers only add newer events. */
async function planTrim(context: RecipeContext, name: string, keep: number, options: CallOptions): Promise<Operation[]> {
  const { kvs, count } = await readKeys(context, readOf(keysUnder(eventsOf(name)), { keysOnly: true, limit: TRIM_MAX }), options);
  const surplus = Math.min(count - keep, kvs.length);
  if (surplus <= 0) return [];
  return [deleteOp({ key: kvs[0]!.key, end: `${kvs[surplus - 1]!.key}\0` as Bytes })];
}

/** Rounded up to a power of two of minutes, so that topics share leases. */
function leasesFor({ maxAgeMs }: Retention): SharedLease {
  const exponent = Math.max(0, Math.ceil(Math.log2(maxAgeMs / MINUTE_MS)));
  const keepMs = MINUTE_MS * 2 ** exponent;
  return { family: FAMILY + exponent, sliceMs: keepMs / 8, keepMs };
}

/** Reads how long and how many events are kept. Default: one day, and any number. */
export async function readRetention(
  context: RecipeContext,
  name: string,
  options: ReadOptions = {},
): Promise<AsOf & { retention: Retention; modRevision: number }> {
  refuseUnknown("readRetention", options, ["signal", "serializable", "minRevision"]);
  const request = readOf(oneKey(retentionKey(name)));
  const { kvs, revision } = await readKeys(context, request, options);
  return { retention: retentionIn(kvs[0]), modRevision: kvs[0]?.modRevision ?? 0, revision };
}

/** @throws QuorateError `conflict` if the key holds something else */
function retentionIn(kv: KeyValue | undefined): Retention {
  if (kv === undefined) return { maxAgeMs: AGE_DEFAULT_MS, maxCount: null };
  const what = "the retention of a topic";
  const stored = storedIn<Retention>(kv, what, ["maxAgeMs"]);
  if (stored.maxCount !== null && !Number.isSafeInteger(stored.maxCount)) throw errForeignValue(kv, what);
  return stored;
}

/**
 * Sets how long and how many events are kept. It applies to events published from now on. An omitted field keeps its value.
 * @throws QuorateError `badField`
 */
export async function setRetention(
  context: RecipeContext,
  name: string,
  retention: Partial<Retention>,
): Promise<AsOf & { retention: Retention }> {
  refuseOptions("setRetention", arguments[3]);
  refuseUnknown("setRetention", retention, ["maxAgeMs", "maxCount"]);
  const { maxAgeMs, maxCount } = retention;
  if (maxAgeMs !== undefined && !(maxAgeMs >= MINUTE_MS && maxAgeMs <= AGE_MS_MAX))
    throw errBadField("maxAge", "maxAge: must be from 1m to 366d");
  if (maxCount !== undefined && maxCount !== null && !(Number.isSafeInteger(maxCount) && maxCount >= 1))
    throw errBadField("maxCount", "maxCount: must be a whole number above 0");
  forgetRetention(context, name);
  // Declaring it again must not look like a change to readers: see `mayHaveGap`.
  const { fields, revision } = await changeSetting<Retention>(context, retentionKey(name), (stored) => ({
    maxAgeMs: Math.round(maxAgeMs ?? stored.maxAgeMs ?? AGE_DEFAULT_MS),
    maxCount: maxCount === undefined ? (stored.maxCount ?? null) : maxCount,
  }));
  return { retention: fields, revision };
}

/** Events that were read from a topic with one request. */
export interface Page extends AsOf {
  /** The events, oldest first. */
  events: readonly TopicEvent[];
  /** Whether there are more events after these. */
  more: boolean;
  /** True if events after the cursor may have been deleted before this read. Otherwise left out. */
  reset?: boolean;
}

/** Which events to read. */
export interface EventsOptions extends ReadOptions {
  /** The cursor. Default 0: all retained events. */
  after?: number;
  /** Maximum number of events to return. */
  limit?: number;
}

/**
 * Accepts a position that a program has stored as text. Adding 1 to it would append a digit, and skip events.
 * @throws QuorateError `badField`
 */
export function parseAfter(after: number | string): number {
  const position = Number(after);
  if (Number.isNaN(position)) throw errBadField("after", "after: must be the number of an event");
  return position;
}

/** Reads the events after a cursor, in order. Sets `reset` unless the keys prove that none is missing. */
export async function readEvents(context: RecipeContext, name: string, options: EventsOptions = {}): Promise<Page> {
  const { after = 0, limit = EVENTS_DEFAULT, ...rest } = options;
  if (after === 0) return readRetainedEvents(context, name, options);
  const result = await commit(
    context,
    txnOf([], [...gapReads(name, after), rangeOp(eventsAfter(name, after), { limit, skipCount: true })]),
    rest,
  );
  // The store has lost its data, so the numbers of events have begun again.
  if (after > result.revision && !rest.serializable)
    return { ...(await readRetainedEvents(context, name, { ...options, after: 0 })), reset: true };
  const { kvs, more } = result.responses.at(-1) as RangeResult;
  const events = kvs.map((kv) => eventIn(kv, name));
  return { events, more, revision: result.revision, ...(mayHaveGap(result, after) && { reset: true }) };
}

/** Like `readEvents`, for callers that detect missing events themselves. */
export async function readRetainedEvents(
  context: RecipeContext,
  name: string,
  { after = 0, limit = EVENTS_DEFAULT, ...options }: EventsOptions = {},
): Promise<Page> {
  const { kvs, more, revision } = await readKeys(context, readOf(eventsAfter(name, after), { limit, skipCount: true }), options);
  return { events: kvs.map((kv) => eventIn(kv, name)), more, revision };
}

/** The reads that `mayHaveGap` needs: the event at the cursor, the retention, and the oldest event up to the cursor. */
export function gapReads(name: string, after: number): Operation[] {
  const ranges = [keysUnder(keyOf(name, `e/${rev20(after)}`)), oneKey(retentionKey(name)), eventsUpTo(name, after)];
  return ranges.map((range) => rangeOp(range, { keysOnly: true, limit: 1, skipCount: true }));
}

/**
 * Whether events after a cursor may have been deleted. The oldest are deleted first, so there is no gap while an event up to the cursor
 * exists, unless later events were published with another retention.
 * @param result of a transaction that begins with `gapReads`
 */
export function mayHaveGap(result: TxnResult & AsOf, after: number): boolean {
  const kept = foundAt(result, 0)[0] ?? foundAt(result, 2)[0];
  return after < result.revision && (!kept || (foundAt(result, 1)[0]?.modRevision ?? 0) > Math.min(after, kept.modRevision));
}

/**
 * Whether the retention rules out that an event after a revision has been deleted.
 * @param consumer one whose cursor existed at that revision. Deleting the topic removes it too
 * @param since the revision, and a time of the store at which no later one existed
 */
export async function isRetainedSince(
  context: RecipeContext,
  name: string,
  consumer: string,
  since: { readonly revision: number; readonly atMs: number },
  options: CallOptions,
): Promise<boolean> {
  const ranges = [oneKey(retentionKey(name)), oneKey(cursorKey(name, consumer))];
  const reads = [...ranges.map((range) => rangeOp(range)), rangeOp(eventsAfter(name, since.revision), { keysOnly: true, limit: 1 })];
  const result = await commit(context, txnOf([], reads), options);
  const [[setting], [cursor]] = [foundAt(result, 0), foundAt(result, 1)];
  const isRetentionChanged = (setting?.modRevision ?? 0) > since.revision;
  const mayBeDeleted = (cursor?.createRevision ?? Infinity) > since.revision;
  if (isRetentionChanged || mayBeDeleted) return false;
  const retention = retentionIn(setting);
  const mayBeTrimmed = (result.responses[2] as RangeResult).count >= (retention.maxCount ?? Infinity);
  // The estimate of the store's time can move back a little. If it is far back, a clock was wrong.
  const ageMs = Math.abs(timestampMs(context.host) - since.atMs);
  const mayBeExpired = SLOWEST * ageMs >= leasesFor(retention).keepMs;
  return !mayBeTrimmed && !mayBeExpired;
}

interface FromOptions extends CallOptions {
  /** Cursor after which to begin. Without it, only new events are delivered. */
  after?: number;
  /** @internal Reads a page in another way. */
  read?: (
    context: RecipeContext,
    name: string,
    options: CallOptions & { after: number },
  ) => Promise<Omit<Page, "events"> & { events: Iterable<TopicEvent> }>;
}

/**
 * Yields every event after a cursor, including new ones. Without a cursor, yields only new events. Ends without an error when the signal
 * fires.
 * @throws QuorateError `badField`
 */
export async function* subscribe(context: RecipeContext, name: string, options: FromOptions = {}): AsyncGenerator<TopicStep, void, void> {
  refuseUnknown("topic.subscribe", options, ["after", "signal", "read"]);
  const { signal } = options;
  try {
    let cursor = await startCursor(context, name, options);
    if (cursor === 0 && !signal?.aborted) cursor = yield* catchUp(context, name, "beginning", options);
    // The watch delivers all events, unless the history after the cursor is gone. The retained events then have to be read.
    while (!signal?.aborted) {
      try {
        const watching = { ...keysUnder(eventsOf(name)), startRevision: cursor + 1, resumes: true, noDelete: true, signal };
        for await (const { events, revision } of context.store.watch(watching)) {
          for (const { kv } of events) yield { kind: "event", ...eventIn(kv, name) };
          cursor = revision;
        }
        return;
      } catch (error) {
        if (!isReason(error, "compacted")) throw error;
        // If the store has lost its data, the numbers of events have begun again.
        const hasLostData = hasLostRevision(error, cursor);
        if (hasLostData) yield { kind: "reset", revision: 0 };
        cursor = yield* catchUp(context, name, hasLostData ? "beginning" : cursor, options);
      }
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

/** The given cursor, or else the current revision. Either way, this fails if the store cannot be reached. */
async function startCursor(context: RecipeContext, name: string, { after, signal }: FromOptions): Promise<number> {
  const readRevision = async (): Promise<number> => (await readEvents(context, name, { limit: 1, signal })).revision;
  const starting = { signal, isLongLived: true };
  if (after === undefined || after === null) return firstResponse(context, readRevision, starting);
  const cursor = parseAfter(after);
  await untilReachable(context, readRevision, starting);
  return cursor;
}

/**
 * Yields the retained events after a cursor, and a reset wherever some may be missing.
 * @param from the cursor. From the beginning, events that were already deleted do not count as missing
 * @returns the revision up to which it has read
 */
async function* catchUp(
  context: RecipeContext,
  name: string,
  from: number | "beginning",
  { signal, read = readRetainedEvents }: FromOptions,
): AsyncGenerator<TopicStep, number, void> {
  let cursor = from === "beginning" ? 0 : from;
  let page = await read(context, name, { after: cursor, signal });
  // Checked after the read, because events can expire in between.
  let hasGap = from !== "beginning" && mayHaveGap(await commit(context, txnOf([], gapReads(name, cursor)), { signal }), cursor);
  for (;;) {
    if (hasGap) yield { kind: "reset", revision: cursor };
    for (const event of page.events) {
      if (event.revision <= cursor) continue;
      cursor = event.revision;
      yield { kind: "event", ...event };
    }
    if (!page.more) return page.revision;
    // Each further page begins with the last event again. The oldest are deleted first, so if that is still there, none is missing.
    page = await read(context, name, { after: cursor - 1, signal });
    const [first] = page.events;
    hasGap = first?.revision !== cursor;
  }
}

export interface Cursor {
  /** Everything up to this event has been processed; 0: nothing. */
  after: number;
  /** Revision of the cursor, for `moveCursor`. */
  modRevision: number;
}

/** Reads the cursor of a consumer. @throws QuorateError `conflict` if its key holds something else */
export async function readCursor(context: RecipeContext, name: string, consumer: string, options: ReadOptions = {}): Promise<Cursor> {
  refuseUnknown("readCursor", options, ["signal", "serializable", "minRevision"]);
  const kv = await readCursorKey(context, name, consumer, options);
  return { after: positionIn(kv), modRevision: kv?.modRevision ?? 0 };
}

/** Like `readCursor`. @returns its key; undefined if there is none */
export async function readCursorKey(
  context: RecipeContext,
  name: string,
  consumer: string,
  options: ReadOptions,
): Promise<KeyValue | undefined> {
  const { kvs } = await readKeys(context, readOf(oneKey(cursorKey(name, consumer))), options);
  if (Number.isNaN(positionIn(kvs[0]))) throw errForeignValue(kvs[0]!, "the position of a consumer");
  return kvs[0];
}

/** The position in a cursor. @param kv of a cursor; undefined: there is none */
export function positionIn(kv: KeyValue | undefined): number {
  return Number.parseInt(kv?.value ?? "0", 10);
}

/**
 * Moves the cursor of a consumer. Two processes of one consumer therefore cannot both advance it.
 * @param from the cursor as it was last read or moved
 * @throws QuorateError `conflict` if another process has moved it; `badField`
 */
export async function moveCursor(
  context: RecipeContext,
  name: string,
  consumer: string,
  after: number,
  from: Pick<Cursor, "modRevision">,
  options: CallOptions = {},
): Promise<Cursor> {
  refuseUnknown("moveCursor", options, ["signal"]);
  if (!Number.isSafeInteger(after) || after < 0) throw errBadField("after", "after: must be the number of an event");
  // The random ID shows a retry whether this call or another one moved the cursor to the same position.
  const value = `${after} ${context.host.randomBytes(8).join()}` as Bytes;
  const put = await putOwnAt(context, cursorKey(name, consumer), value, from.modRevision, options);
  if (!put.done) throw errCursorChanged(put.now);
  return { after, modRevision: put.revision };
}

/** The error of a move whose comparison has failed. @param now the cursor; undefined: there is none */
export function errCursorChanged(now: KeyValue | undefined): QuorateError {
  return errConflict(now ? "another process has moved the cursor" : "the cursor has been deleted", { after: positionIn(now) });
}

/** A consumer's position and lag. */
export interface Progress extends Cursor {
  readonly consumer: string;
  /** Number of retained events after the cursor, and the first of them. */
  readonly behind: number;
  readonly next: number | undefined;
}

const CURSORS_AT_ONCE = 200;

/** Reads the position and lag of each consumer that has a cursor. */
export async function topicProgress(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<readonly Progress[]> {
  const cursors = keyOf(name, "c/");
  const { kvs } = await readKeys(context, readOf(keysUnder(cursors)), options);
  const progressOf = async (kv: KeyValue): Promise<Progress> => {
    const after = positionIn(kv) || 0; // a hand-written cursor may not be a number
    const left = readOf(eventsAfter(name, after), { limit: 1, keysOnly: true });
    const { kvs: events, count } = await readKeys(context, left, options);
    const next = events[0] && revisionAt(events[0].key, eventsOf(name).length);
    return { consumer: nameOfSegment(kv.key.slice(cursors.length) as Bytes), after, modRevision: kv.modRevision, behind: count, next };
  };
  const all: Progress[] = [];
  for (let from = 0; from < kvs.length; from += CURSORS_AT_ONCE) {
    // On a member these reads never wait, so they are started in time slices to let other requests run.
    const some = converted(kvs.slice(from, from + CURSORS_AT_ONCE), progressOf);
    all.push(...(await Promise.all(await inSlices(context.host, kvs.length, some))));
  }
  return all;
}

/** Deletes a cursor; the consumer then starts from the beginning. */
export async function deleteCursor(context: RecipeContext, name: string, consumer: string): Promise<void> {
  refuseOptions("deleteCursor", arguments[3]);
  await commit(context, txnOf([], [deleteOp(oneKey(cursorKey(name, consumer))), ...recordOps(context)]));
}

function eventsOf(name: string): Bytes {
  return keyOf(name, "e/");
}

/** The keys of the events after a cursor. */
export function eventsAfter(name: string, after: number): { readonly key: Bytes; readonly end: Bytes } {
  return { ...keysUnder(eventsOf(name)), key: (eventsOf(name) + rev20(after + 1)) as Bytes };
}

/** The keys of the events up to a cursor. */
export function eventsUpTo(name: string, cursor: number): { readonly key: Bytes; readonly end: Bytes } {
  return { key: eventsOf(name), end: eventsAfter(name, cursor).key };
}

/** The key that says how long and how many events are kept. */
export function retentionKey(name: string): Bytes {
  return keyOf(name, "retention");
}

/** The key that holds the position of a consumer. */
export function cursorKey(name: string, consumer: string): Bytes {
  return (keyOf(name, "c/") + segmentOf(consumer, "consumer")) as Bytes;
}

function keyOf(name: string, rest: string): Bytes {
  return (prefixOf(KIND, name) + rest) as Bytes;
}

/** The event in a key of a topic. */
export function eventIn({ key, value }: KeyValue, name: string): TopicEvent {
  return { revision: revisionAt(key, eventsOf(name).length), value };
}
