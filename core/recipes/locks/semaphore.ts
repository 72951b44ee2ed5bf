/**
 * Semaphores: a limited number of permits, granted in arrival order. A wait-queue entry is granted when its permits and those of all
 * earlier entries fit into the limit. Earlier entries can only disappear, so a grant is final. Small requests do not overtake a large one
 * at the head of the queue.
 *
 * Keys: `/quorate/sem/<name>/limit`, `/quorate/sem/<name>/h/<number>`. A guard proves that the client still holds its own permits. Several
 * clients hold permits at the same time, so an external resource cannot use their numbers as fencing tokens.
 *
 * After the limit is lowered, holders may no longer fit into it. `/quorate/sem/<name>/admitted` then has the number of the last entry that
 * was granted before. No transaction can compute that, so it first has `<earlier number> <former limit>`, which readers resolve from the
 * entries at its revision, and a second write stores the result.
 */
import { type Bytes, EMPTY, ascii, successor } from "../../bytes/bytes.ts";
import { errBadField, errConflict, errHeld } from "../../errors.ts";
import type { Compare, KeyValue, LeaseId, Operation, TxnResult } from "../../store/command.ts";
import type { WatchEvent } from "../../store/watch/watcher.ts";
import type { AsOf, ReadOptions, RecipeContext } from "../client-port.ts";
import { Hold, type WaitQueueEntry } from "../session/hold.ts";
import { prefixOf, revisionAt } from "../names.ts";
import { type Numbered, type NumberedKeys, besideKey, findNumbered, joinNumbered, numberedWaitQueue } from "./numbered-wait-queue.ts";
import { type GrantRule, QueueLoad } from "./queue-load.ts";
import { commit, isCompacted, readKeys } from "../retry.ts";
import { createdAt, foundAt, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import type { Session } from "../session/session.ts";
import { converted, inSlices } from "../../flow/steps.ts";
import { errForeignValue, ownerValue, ownerDetailsIn } from "../stored.ts";
import {
  type Entered,
  type LeaveOptions,
  type WaitQueue,
  type OwnedEntry,
  type OwnedAcquireOptions,
  type Queued,
  type Ticket,
  type WaitOptions,
  leaveWaitQueue,
  entryGone,
  acquireOrQueue,
  resumeAcquisition,
  acquireOrLeave,
} from "./acquisition.ts";
import { untilEvent } from "../until-event.ts";
import { withJson } from "../with-json.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";

const KIND = "sem";
const LIMIT_MAX = 1_000_000;
/** See `Store.opsMax`. */
const OPS_MAX = 128;
/** Comparisons that leaving the queue needs besides those of the holders: the limit, its own two keys and a guard. */
const OTHER_COMPARES = 4;

/** Options for acquiring permits of a semaphore. */
export interface SemaphoreOptions extends OwnedAcquireOptions {
  /** Number of permits. Default 1. */
  permits?: number | undefined;
  /**
   * Total number of permits of the semaphore. The first client that gives it sets it; a different number is a conflict. Optional once it is
   * set.
   */
  limit?: number | undefined;
}

/** A holder or a waiter of a semaphore. */
export interface SemaphoreEntry extends OwnedEntry {
  /** Number of permits that it holds or waits for. */
  permits: number;
}

export interface SemaphoreState {
  /** null: not set yet. */
  limit: number | null;
  /** Number of permits that a new client would get at once. */
  available: number;
  /** Those who hold permits now. */
  holders: readonly SemaphoreEntry[];
  /** Waiting clients, in order. */
  line: readonly SemaphoreEntry[];
  /** Revision of the store as of which this result is correct. */
  revision: number;
}

/** A position in the wait queue of a semaphore, valid as long as its session is renewed. */
export interface SemaphoreTicket extends Ticket {
  /** Number of permits that it waits for. */
  permits: number;
}

/**
 * Waits for permits and acquires them. Another call with the same `id` or session returns the same hold.
 * @throws QuorateError `held` on timeout; `conflict` if the limit is different, too low, or not set; `sessionLost`, `badField`
 */
export async function acquirePermits(context: RecipeContext, name: string, options: SemaphoreOptions = {}): Promise<Hold> {
  const wanted = wantedOf(name, options);
  const entry = await acquireOrLeave(context, waitQueueOf(context, wanted, options.id !== undefined), options);
  if (entry === null) throw errHeld(`the semaphore ${JSON.stringify(name)}`);
  return holdOf(context, wanted, entry);
}

/** Acquires permits without waiting. Returns null if too few are free or other clients are waiting. */
export async function tryPermits(context: RecipeContext, name: string, options: SemaphoreOptions = {}): Promise<Hold | null> {
  const wanted = wantedOf(name, options);
  const lease = options.session?.id ?? options.id;
  const load = new QueueLoad(context, wanted.entryPrefix);
  // A refusal should not cost a write. Of clients that see the same free permits, those that join too late leave again.
  // The read has no signal, because listening would cost more than it does.
  const seen = await readState(context, wanted, undefined, [rangeOp(oneKey(besideKey(wanted, lease ?? "0"))), ...load.reads]);
  const { limit } = seen;
  const isQueued = seen.kvs.length > 0;
  if (limit !== null && !isQueued) {
    checkLimit(wanted, limit);
    if (!(await load.allows(seen.result, atMost(limit - wanted.permits)))) return null;
  }
  const queue = waitQueueOf(context, wanted, options.id !== undefined, seen);
  // An entry that an earlier call has queued keeps its position.
  if (isQueued) {
    const found = await acquireOrQueue(context, queue, { ...options, wait: 0 });
    return "entry" in found ? holdOf(context, wanted, found.entry) : null;
  }
  const entry = await acquireOrLeave(context, queue, { ...options, wait: 0 });
  return entry && holdOf(context, wanted, entry);
}

/** Like `acquirePermits`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export async function queueForPermits(
  context: RecipeContext,
  name: string,
  options: SemaphoreOptions = {},
): Promise<Hold | SemaphoreTicket> {
  const wanted = wantedOf(name, options);
  return holdOr(context, wanted, await acquireOrQueue(context, waitQueueOf(context, wanted), options));
}

/**
 * Resumes a hold or a ticket by its lease, and renews it. A ticket continues to wait.
 * @throws QuorateError `sessionLost` if it no longer exists
 */
export async function resumePermits(
  context: RecipeContext,
  name: string,
  lease: LeaseId,
  options: WaitOptions = {},
): Promise<Hold | SemaphoreTicket> {
  const wanted = wantedOf(name, {});
  return holdOr(context, wanted, await resumeAcquisition(context, waitQueueOf(context, wanted), lease, options));
}

/** Releases permits or leaves the wait queue, given only the lease, which is revoked unless it has other keys. Idempotent. */
export function releasePermits(context: RecipeContext, name: string, lease: LeaseId, options?: LeaveOptions): Promise<void> {
  return leaveWaitQueue(context, waitQueueOf(context, wantedOf(name, {})), lease, options);
}

/**
 * Changes the limit of a semaphore. A higher limit lets waiting clients continue; with a lower one, current holders keep their permits.
 * @throws QuorateError `badField`; `noSpace` if the store is too full to record the holders that exceed a lower limit
 */
export async function setSemaphoreLimit(context: RecipeContext, name: string, limit: number): Promise<void> {
  refuseOptions("setSemaphoreLimit", arguments[3]);
  const layout = keysOf(name);
  const value = numberText(limit, "limit");
  const put = putOp(limitKey(layout), value);
  for (let isFirst = true; ; isFirst = false) {
    const [former] = (await readKeys(context, readOf(oneKey(limitKey(layout))))).kvs;
    if (former?.value === value) {
      // Never writes, but needs the same permissions and guard as a change.
      await commit(context, txnOf([isAt("version", oneKey(limitKey(layout)), -1)], [put]));
      break;
    }
    const unchanged = modifiedAt(limitKey(layout), former?.modRevision ?? 0);
    let request = txnOf([unchanged], [put, ...recordOps(context)]);
    const formerLimit = Number(former?.value);
    if (Number.isInteger(formerLimit) && formerLimit > limit) {
      const { kvs, admitted, revision } = await readState(context, layout, undefined);
      // Only once, because clients that keep joining could make that condition fail for ever.
      if (isFirst && sum(kvs) <= limit) request = txnOf([unchanged, noNewEntries(layout, revision)], request.success);
      else request = txnOf([unchanged], [...request.success, putOp(admittedKey(layout), ascii(`${admitted} ${formerLimit}`))]);
    }
    if ((await commit(context, request)).succeeded) break;
  }
  const { admitted, admittedKv: kv } = await readState(context, layout, undefined, []);
  if (kv?.value.includes(" ")) await commit(context, txnOf([modifiedAt(kv.key, kv.modRevision)], [putOp(kv.key, ascii(`${admitted}`))]));
}

function noNewEntries({ entryPrefix }: NumberedKeys, since: number): Compare {
  return { ...keysUnder(entryPrefix), target: "create", operator: "less", value: since + 1 };
}

/** Reads who holds permits, and who waits for them. */
export async function semaphoreState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<SemaphoreState> {
  refuseUnknown("semaphoreState", options, ["signal", "serializable", "minRevision"]);
  const layout = keysOf(name);
  const { kvs, limit, admitted, revision } = await readState(context, layout, options.signal);
  const holding = holdersIn(kvs, { limit, admitted }).length;
  const entries = await inSlices(
    context.host,
    kvs.length,
    converted(kvs, (kv) => entryIn(layout, kv)),
  );
  const available = Math.max(0, (limit ?? 0) - sum(kvs));
  return { limit, available, holders: entries.slice(0, holding), line: entries.slice(holding), revision };
}

interface PermitRequest extends NumberedKeys {
  readonly name: string;
  readonly permits: number;
  readonly limit: number | undefined;
  readonly owner: string | undefined;
}

interface JoinedSemaphore {
  readonly numbered: Numbered;
  readonly capacity: Capacity;
}

/** The state that determines which entries hold permits. */
interface Capacity {
  readonly limit: number | null;
  /** Entries created up to this revision hold their permits regardless of the limit. */
  readonly admitted: number;
}

/**
 * @param mayBeDuplicate whether a duplicate of the request may wait on the same entry, and remove it on timeout
 * @param first the state and the session's own key, if the caller has just read them
 */
function waitQueueOf(
  context: RecipeContext,
  wanted: PermitRequest,
  mayBeDuplicate = false,
  first?: Seen,
): WaitQueue<Pick<SemaphoreTicket, "permits">> {
  const comparedMax = (context.store.opsMax ?? OPS_MAX) - OTHER_COMPARES;
  const enteredAt = async (
    { entry, value, isAllowedBy }: Numbered,
    capacity: Capacity,
  ): Promise<Entered<Pick<SemaphoreTicket, "permits">>> => ({
    entry,
    granted: entry.created <= capacity.admitted || (await isAllowedBy(atMost(capacity.limit ?? 0))),
    untilGranted: async (signal) => {
      const limit = await untilFits(context, wanted, entry, capacity.limit ?? 0, signal);
      if (mayBeDuplicate && limit > comparedMax) await recordGrant(context, wanted, entry);
    },
    more: { permits: permitsIn({ value }) },
  });
  return {
    ...numberedWaitQueue(context, wanted),
    join: async (session, ownSession) => {
      for (let known = first; ; known = undefined) {
        const seen = known ?? (await readState(context, wanted, signalOf(session), [rangeOp(oneKey(besideKey(wanted, session.id)))]));
        const joined = await join(context, wanted, { session, ownSession }, seen);
        if (joined === null) continue;
        const { numbered, capacity } = joined;
        const entered = await enteredAt(numbered, capacity);
        const hasWaited = entered.granted && !numbered.isNew;
        if (mayBeDuplicate && hasWaited && (capacity.limit ?? 0) > comparedMax) await recordGrant(context, wanted, numbered.entry);
        return entered;
      }
    },
    find: async (session, signal) => {
      const found = await findNumbered(context, wanted, session, signal);
      return enteredAt(found, await readState(context, wanted, signal, []));
    },
    blockedWhile: async (entry) => {
      const beside = besideKey(wanted, entry.session.id);
      const { limit, limitKv, kvs } = await readState(context, wanted, undefined, [rangeOp(oneKey(beside))]);
      const head = rangeOp({ key: wanted.entryPrefix, end: successor(entry.key) }, { limit: (limit ?? 0) + 1, skipCount: true });
      const seen = await readState(context, wanted, undefined, [head]);
      if (seen.limit === limit && fits(seen, entry, seen.kvs)) return [];
      const ahead = seen.kvs.filter(({ key }) => key < entry.key).slice(0, comparedMax);
      const sameLimit = modifiedAt(limitKey(wanted), limitKv?.modRevision ?? 0);
      const noGrantRecorded = modifiedAt(beside, kvs[0]?.modRevision ?? 0);
      return [sameLimit, noGrantRecorded, ...ahead.map(({ key, createRevision }) => createdAt(key, createRevision))];
    },
  };
}

/** Reading the signal of a deferred session would start its timers. */
const signalOf = (session: Session): AbortSignal | undefined => (session.isDeferred === false ? session.signal : undefined);

/** Allows entries with at most this many permits in total. */
function atMost(permits: number): GrantRule {
  return { weightOf: (kv) => permitsIn(kv) - 1, allows: (weight, count) => weight + count <= permits };
}

/**
 * Joins the wait queue, and sets the limit if there is none.
 * @param seen the state and the session's own key
 * @returns null if something has changed in the meantime: try again @throws QuorateError `conflict`
 */
async function join(
  context: RecipeContext,
  wanted: PermitRequest,
  { session, ownSession }: Pick<WaitQueueEntry, "session" | "ownSession">,
  { limitKv, admitted, kvs, ...seen }: Seen,
): Promise<JoinedSemaphore | null> {
  const limit = seen.limit ?? wanted.limit;
  if (limit === undefined) throw errConflict(`the semaphore ${JSON.stringify(wanted.name)} has no limit yet: set one`);
  if (kvs.length === 0) checkLimit(wanted, limit); // a retry finds its entry even if the limit has changed since
  const key = limitKey(wanted);
  const joined = await joinNumbered(context, {
    ...wanted,
    session,
    ownSession,
    suffix: ascii(""),
    value: ownerValue(context, { permits: wanted.permits, owner: wanted.owner }),
    want: ascii(wanted.permits.toString()),
    last: windowFor(limit),
    compare: [limitKv ? isAt("value", oneKey(key), limitKv.value) : createdAt(key, 0)],
    also: limitKv ? [] : [putOp(key, ascii(limit.toString()))],
  });
  return (
    joined && { numbered: joined, capacity: joined.isNew ? { limit, admitted } : await readState(context, wanted, session.signal, []) }
  );
}

/**
 * Makes a grant visible to `blockedWhile` where that cannot compare every holder, by writing the session's own key again.
 * @throws QuorateError `sessionLost` if the entry has been removed
 */
async function recordGrant(
  context: RecipeContext,
  layout: NumberedKeys,
  { key, created, session, ownSession }: WaitQueueEntry,
): Promise<void> {
  const touch = { ...putOp(besideKey(layout, session.id), EMPTY, session.id), ignoreValue: true };
  const { succeeded } = await commit(context, txnOf([createdAt(key, created)], [touch]), { signal: session.signal });
  if (!succeeded) throw entryGone(session, ownSession);
}

function checkLimit({ name, permits, limit: requested }: PermitRequest, limit: number): void {
  if (requested !== undefined && requested !== limit)
    throw errConflict(`the semaphore ${JSON.stringify(name)} has a limit of ${limit}`, { limit });
  if (permits > limit) throw errConflict(`${permits} permits are more than the limit of ${limit}`, { limit });
}

/**
 * How many entries a waiter reads, from its own backwards. That many exceed the limit by themselves until half of them are gone, so the
 * work per waiter does not grow with the queue.
 */
const windowFor = (limit: number): number => 2 * (limit + 1);

/**
 * Waits until enough permits are free. Counts events, and reads only when the permits may fit.
 * @param known the limit, as last seen
 * @returns the limit at the time of the grant
 */
async function untilFits(
  context: RecipeContext,
  layout: NumberedKeys,
  entry: WaitQueueEntry,
  known: number,
  signal: AbortSignal,
): Promise<number> {
  const upToOwn = { key: layout.entryPrefix, end: successor(entry.key) };
  for (let before = known; ;) {
    const seen = await readState(context, layout, signal, [
      rangeOp(upToOwn, { sortOrder: "descend", limit: windowFor(before), skipCount: true }),
    ]);
    const [own] = seen.kvs;
    if (own?.key !== entry.key || own.createRevision !== entry.created) throw entryGone(entry.session, entry.ownSession);
    if (entry.created <= seen.admitted) return seen.limit ?? 0;
    if (!fits(seen, entry, seen.kvs)) await untilChanged(context, layout, entry, seen, signal);
    else if (seen.kvs.length < windowFor(before)) return seen.limit ?? 0;
    before = seen.limit ?? 0;
  }
}

/** Waits until the entries that were read free enough permits, the limit changes, or this entry is deleted. */
function untilChanged(
  context: RecipeContext,
  layout: NumberedKeys,
  { key }: WaitQueueEntry,
  seen: Seen,
  signal: AbortSignal,
): Promise<void> {
  const ahead = new Map(seen.kvs.map((kv) => [kv.key, permitsIn(kv)]));
  let permits = [...ahead.values()].reduce((a, b) => a + b, 0);
  const isEnd = (events: readonly WatchEvent[]): boolean => {
    for (const { kv } of events) {
      permits -= ahead.get(kv.key) ?? 0;
      ahead.delete(kv.key);
    }
    return !ahead.has(key) || permits <= (seen.limit ?? 0);
  };
  const entries = { key: seen.kvs.at(-1)!.key, end: successor(key), noPut: true, isEnd };
  return untilEvent(context.store, [entries, oneKey(limitKey(layout))], seen.revision, signal);
}

interface Seen extends Capacity {
  readonly kvs: readonly KeyValue[];
  readonly admittedKv: KeyValue | undefined;
  readonly limitKv: KeyValue | undefined;
  readonly revision: number;
  readonly result: TxnResult & AsOf;
}

/** @param entries further reads. The first one becomes `kvs` */
async function readState(
  context: RecipeContext,
  layout: NumberedKeys,
  signal: AbortSignal | undefined,
  entries: readonly Operation[] = [rangeOp(keysUnder(layout.entryPrefix))],
): Promise<Seen> {
  const result = await commit(context, txnOf([], [rangeOp(oneKey(limitKey(layout))), rangeOp(oneKey(admittedKey(layout))), ...entries]), {
    signal,
  });
  const [limitKv] = foundAt(result, 0);
  const [admittedKv] = foundAt(result, 1);
  return {
    kvs: entries.length === 0 ? [] : foundAt(result, 2),
    admitted: admittedKv === undefined ? 0 : await admittedIn(context, layout, admittedKv, signal),
    admittedKv,
    limit: limitKv === undefined ? null : limitIn(limitKv),
    limitKv,
    revision: result.revision,
    result,
  };
}

async function admittedIn(
  context: RecipeContext,
  { entryPrefix }: NumberedKeys,
  kv: KeyValue,
  signal: AbortSignal | undefined,
): Promise<number> {
  const [number, limit] = kv.value.split(" ").map(Number);
  // A key that was imported from another store can name a revision that this one has yet to reach.
  const admitted = Math.min(number || 0, kv.modRevision);
  if (limit === undefined) return admitted;
  const read = (revision: number) =>
    readKeys(context, readOf(keysUnder(entryPrefix), { revision, maxCreateRevision: kv.modRevision }), { signal });
  // Without the history, the former limit applies to all entries that joined under it.
  const { kvs } = await read(kv.modRevision).catch((error: unknown) => {
    if (!isCompacted(error)) throw error;
    return read(0);
  });
  return holdersIn(kvs, { limit, admitted }).at(-1)?.createRevision ?? admitted;
}

/** @param kvs all entries, in order */
function holdersIn(kvs: readonly KeyValue[], { limit, admitted }: Capacity): readonly KeyValue[] {
  let taken = 0;
  return kvs.filter((kv) => (taken += permitsIn(kv)) <= (limit ?? 0) || kv.createRevision <= admitted);
}

/** @throws QuorateError `conflict` if the key holds something else */
function limitIn(kv: KeyValue): number {
  const limit = Number(kv.value);
  if (kv.value.trim() === "" || !Number.isInteger(limit) || limit < 0) throw errForeignValue(kv, "the limit of a semaphore");
  return limit;
}

function fits({ limit, admitted }: Capacity, { key, created }: WaitQueueEntry, kvs: readonly KeyValue[]): boolean {
  let left = limit ?? 0;
  return created <= admitted || kvs.every((kv) => kv.key > key || (left -= permitsIn(kv)) >= 0);
}

function sum(kvs: readonly KeyValue[]): number {
  return kvs.reduce((total, kv) => total + permitsIn(kv), 0);
}

/** An entry without a number of permits counts as one. */
function permitsIn(kv: Pick<KeyValue, "value">): number {
  if (kv.value.startsWith('{"permits":1,')) return 1; // the usual entry is not parsed
  const { permits } = ownerDetailsIn(kv);
  return typeof permits === "number" && permits >= 1 ? permits : 1;
}

function holdOf(context: RecipeContext, { entryPrefix }: NumberedKeys, entry: WaitQueueEntry): Hold {
  return new Hold(context, entry, revisionAt(entry.key, entryPrefix.length));
}

function holdOr(context: RecipeContext, layout: NumberedKeys, found: Queued<Pick<SemaphoreTicket, "permits">>): Hold | SemaphoreTicket {
  return "entry" in found ? holdOf(context, layout, found.entry) : found;
}

function entryIn({ entryPrefix }: NumberedKeys, kv: KeyValue): SemaphoreEntry {
  const { key, lease } = kv;
  return withJson({
    permits: permitsIn(kv),
    lease,
    key,
    fence: BigInt(revisionAt(key, entryPrefix.length)),
    owner: ownerDetailsIn(kv).owner,
  });
}

function wantedOf(name: string, { permits = 1, limit, owner }: SemaphoreOptions): PermitRequest {
  numberText(permits, "permits");
  if (limit !== undefined) numberText(limit, "limit");
  return { ...keysOf(name), name, permits, limit, owner };
}

function numberText(value: number, field: string): Bytes {
  if (Number.isInteger(value) && value >= 1 && value <= LIMIT_MAX) return ascii(value.toString());
  throw errBadField(field, `${field} must be a whole number from 1 to ${LIMIT_MAX}; it is ${value}`);
}

function limitKey({ prefix }: NumberedKeys): Bytes {
  return ascii(`${prefix}limit`);
}

function admittedKey({ prefix }: NumberedKeys): Bytes {
  return ascii(`${prefix}admitted`);
}

function keysOf(name: string): NumberedKeys {
  const prefix = prefixOf(KIND, name);
  return { prefix, entryPrefix: ascii(`${prefix}h/`) };
}
