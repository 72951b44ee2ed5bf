/**
 * Key lists that are too long to read or encode without yielding. They are read in slices, between which the store serves other requests.
 *
 * `LongRange` executes a range request with the same result as `VersionStore.range`, at a revision that stays pinned until the end. Writes
 * invalidate a scan, so each slice starts a new one after the last key. Only a sorting request holds its keys in memory.
 */
import { type Bytes, EMPTY, ZERO, successor } from "../../bytes/bytes.ts";
import { assert, must } from "../../invariant.ts";
import type { KeyList, KeyRange, KeyValue, RangeRequest } from "../command.ts";
import type { HeldRevision, VersionStore, WithoutValues } from "../version-store-port.ts";
import { type RangePlan, isFiltered, limitOf, passes, planOf, remainingRange, withoutValue } from "./range-request.ts";
import { ReadBudget } from "./read-budget.ts";
import { RANKS, type Ranked, firstInOrder } from "./sorted-keys.ts";
import { isLive } from "./version.ts";
import type { Steps } from "../../flow/steps.ts";

/** Sizes of slices. One of them takes about a millisecond. */
export interface SliceLimits {
  /** Number of keys, and bytes of their values, that are returned in one slice. */
  readonly keys: number;
  readonly bytes: number;
  /** The corresponding limits for keys that are only scanned. */
  readonly keysScanned: number;
  readonly bytesScanned: number;
}

export const SLICE_LIMITS: SliceLimits = { keys: 500, bytes: 128 * 1024, keysScanned: 5_000, bytesScanned: 2 * 1024 * 1024 };
/** A request that scans more keys, or reads more bytes, is executed in slices. Others take a millisecond or two. */
export const SYNC_SCAN_MAX = 10_000;
const SYNC_BYTES_MAX = 4 * 1024 * 1024;
/** The budget of a synchronous read. A read that exceeds it is executed in slices. */
export const syncReadBudget = (): ReadBudget => new ReadBudget(SYNC_BYTES_MAX, SYNC_SCAN_MAX);

/** Measures one element of a list. May use the length of the value, but not its content. */
export type SizeOf = (kv: KeyValue) => number;

/** A list of keys that is read in slices. */
export interface LongList {
  /** Does the work needed before the first key can be returned. Run it to completion, yielding between steps. */
  prepare(sizeOf: SizeOf): Steps;
  /** The sum of `sizeOf` for all keys of the list. Known after `prepare`. */
  readonly size: number;
  /** The keys in order, in slices that may be empty. */
  slices(): Generator<readonly KeyValue[], void, void>;
  /** Unpins the revision. Call at the end, or earlier if a slow reader would hold up compaction. Reading may continue afterwards. */
  release(): void;
}

/** A list that is in memory already, such as the keys that a command has deleted. */
export class BufferedKeys implements LongList {
  readonly #kvs: KeyList;
  readonly #limits: SliceLimits;
  size = 0;

  constructor(kvs: KeyList, limits = SLICE_LIMITS) {
    this.#kvs = kvs;
    this.#limits = limits;
  }

  *prepare(sizeOf: SizeOf): Steps {
    yield* this.#kvs.prepare?.() ?? [];
    for (const slice of slicesOf(this.#kvs.sized?.() ?? this.#kvs, this.#limits.keysScanned, this.#limits.bytesScanned)) {
      for (const kv of slice) this.size += sizeOf(kv);
      yield;
    }
  }

  slices(): Generator<readonly KeyValue[], void, void> {
    return slicesOf(this.#kvs, this.#limits.keys, this.#limits.bytes);
  }

  release(): void {}
}

/** A range request that is carried out in slices. */
export class LongRange implements LongList {
  /** Number of keys in the range, regardless of limit and filters. Known after `prepare`, as the other results. */
  count = 0;
  more = false;
  size = 0;
  /** Replaces each key that is returned with a value. Set it before `prepare`. */
  mask: ((kv: KeyValue) => KeyValue) | undefined;
  readonly #request: RangeRequest;
  readonly #held: HeldRevision;
  readonly #plan: RangePlan;
  readonly #limits: SliceLimits;
  /** The keys of a request that sorts. */
  #sorted: BufferedKeys | null = null;
  /** Number of keys to return. */
  #length = 0;

  /** @param store there must be no pending writes @throws QuorateError compacted, futureRevision */
  constructor(store: Pick<VersionStore, "hasPending" | "revision" | "hold">, request: RangeRequest, limits = SLICE_LIMITS) {
    assert(!store.hasPending, () => "a long read begins while writes are pending, which it would only count");
    this.#held = store.hold(request.revision > 0 ? request.revision : store.revision);
    this.#request = request;
    this.#plan = planOf(request);
    this.#limits = limits;
  }

  *prepare(sizeOf: SizeOf): Steps {
    const request = this.#request;
    const { order } = this.#plan;
    const limit = limitOf(request);
    const findsAll = limit === Infinity && !isFiltered(request) && !request.countOnly && order === null;
    if (!findsAll) this.count = yield* this.#held.count(request);
    if (request.countOnly) return;
    if (order !== null) return yield* this.#sort(sizeOf);
    let found = 0;
    let last: KeyValue | undefined;
    for (const slice of this.#passing(request.keysOnly || "sized")) {
      for (const kv of slice) {
        if (++found > limit) break;
        last = kv;
        this.size += sizeOf(this.#shown(kv));
      }
      slice.length = 0;
      yield;
    }
    if (findsAll) this.count = found;
    this.#found(found);
    const rest = remainingRange(request, last, this.more);
    if (rest !== null) this.#held.counted(rest, this.count - this.#length);
  }

  *#sort(sizeOf: SizeOf): Steps {
    const { sortTarget, sortOrder } = this.#request;
    let found = 0;
    const named = function* (slices: Iterable<KeyValue[]>): Generator<Ranked<Bytes>[], void, void> {
      for (const slice of slices) {
        found += slice.length;
        yield slice.splice(0).map((kv) => ({ rank: RANKS[sortTarget](kv), item: kv.key }));
      }
    };
    const names = yield* firstInOrder(named(this.#passing(sortTarget !== "value")), { sortOrder, limit: limitOf(this.#request) });
    this.#found(found);
    const read = (sized: false | "sized"): Generator<KeyValue, void, void> => this.#read(names, this.#request.keysOnly || sized);
    this.#sorted = new BufferedKeys(
      { length: names.length, [Symbol.iterator]: () => read(false), sized: () => read("sized") },
      this.#limits,
    );
    yield* this.#sorted.prepare(sizeOf);
    this.size = this.#sorted.size;
  }

  /** Rereads keys that an earlier scan found. */
  *#read(names: readonly Bytes[], keysOnly: WithoutValues): Generator<KeyValue, void, void> {
    for (const key of names) yield this.#shown(rereadKey(this.#held, key, keysOnly));
  }

  #found(keys: number): void {
    const limit = limitOf(this.#request);
    this.more = keys > limit;
    this.#length = Math.min(keys, limit);
    // Cross-check the scan against the independently computed count.
    assert(this.count >= this.#length, () => `a long read has found ${this.#length} keys, but only ${this.count} are counted`);
  }

  /**
   * The matching keys in slices, up to the number needed. The caller empties each slice before yielding, as hundreds may run concurrently.
   */
  *#passing(keysOnly: WithoutValues): Generator<KeyValue[], void, void> {
    const request = this.#request;
    const hasFilter = isFiltered(request);
    let left = this.#plan.wanted;
    for (const visited of this.#visit(
      Math.min(this.#limits.keysScanned, hasFilter ? Infinity : left),
      this.#limits.bytesScanned,
      keysOnly,
    )) {
      const slice = (hasFilter ? visited.filter((kv) => passes(kv, request)) : visited).slice(0, left);
      visited.length = 0;
      left -= slice.length;
      yield slice;
      if (left === 0) return;
    }
  }

  *slices(): Generator<readonly KeyValue[], void, void> {
    if (this.#sorted !== null) return yield* this.#sorted.slices();
    const request = this.#request;
    const show = (kvs: readonly KeyValue[]) => (request.keysOnly || this.mask !== undefined ? kvs.map((kv) => this.#shown(kv)) : kvs);
    const hasFilter = isFiltered(request);
    let left = this.#length;
    if (left === 0) return;
    for (const visited of this.#visit(this.#limits.keys, this.#limits.bytes, request.keysOnly)) {
      const slice = (hasFilter ? visited.filter((kv) => passes(kv, request)) : visited).slice(0, left);
      left -= slice.length;
      yield show(slice);
      if (left === 0) return;
    }
    // The length of the reply was sent before its keys.
    assert(left === 0, () => `a long read lacks ${left} of ${this.#length} keys`);
  }

  #shown(kv: KeyValue): KeyValue {
    return this.#request.keysOnly ? withoutValue(kv) : (this.mask?.(kv) ?? kv);
  }

  /** All keys of the range, in slices. */
  *#visit(keysMax: number, bytesMax: number, keysOnly: WithoutValues): Generator<KeyValue[], void, void> {
    const { reverse } = this.#plan;
    let range: KeyRange | null = this.#request;
    while (range !== null) {
      const slice: KeyValue[] = [];
      let bytes = 0;
      let last: KeyValue | undefined;
      for (const kv of this.#held.scan(range, { reverse, scanMax: this.#limits.keysScanned, keysOnly })) {
        last = kv;
        if (!isLive(kv)) break; // the tombstone only reports the scan's progress
        bytes += kv.key.length + kv.value.length;
        if (slice.push(kv) >= keysMax || bytes >= bytesMax) break;
      }
      if (last === undefined) return;
      yield slice;
      if (range.end === EMPTY) return;
      range = reverse ? before(last, range) : { key: successor(last.key), end: range.end };
    }
  }

  release(): void {
    this.#held.release();
  }
}

/** Reads a key that was found at this revision before. @throws QuorateError compacted, only after its release */
export function rereadKey(held: HeldRevision, key: Bytes, keyOnly: WithoutValues = false): KeyValue {
  const kv = held.get === undefined ? [...held.scan({ key, end: EMPTY })][0] : held.get(key, keyOnly);
  return must(kv, () => `${JSON.stringify(key)} has vanished from revision ${held.revision}`);
}

/** Splits a list into slices, each ending with the element that reaches a limit. */
function* slicesOf(kvs: Iterable<KeyValue>, keysMax: number, bytesMax: number): Generator<readonly KeyValue[], void, void> {
  let [slice, bytes]: [KeyValue[], number] = [[], 0];
  for (const kv of kvs) {
    bytes += kv.key.length + kv.value.length;
    if (slice.push(kv) < keysMax && bytes < bytesMax) continue;
    yield slice;
    [slice, bytes] = [[], 0];
  }
  if (slice.length > 0) yield slice;
}

/** The part of a range before a key; null if there is none. An end of one zero byte would stand for no end. */
function before({ key }: KeyValue, range: KeyRange): KeyRange | null {
  return key <= range.key || key === ZERO ? null : { key: range.key, end: key };
}

/**
 * The number of keys that a request scans at the latest revision. For a past revision it is unknown in advance, so `syncReadBudget` limits
 * the read instead.
 */
export function keysScannedBy(request: RangeRequest, store: VersionStore): number {
  if (request.end === EMPTY || request.countOnly || (request.revision > 0 && request.revision < store.revision)) return 1;
  const { wanted } = planOf(request);
  if (!request.countOnly && !isFiltered(request) && wanted <= SYNC_SCAN_MAX + 1) return wanted - 1;
  return store.count(request);
}
