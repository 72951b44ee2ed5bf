/**
 * Sorts the versions of an etcd database from revision order into key order, as our snapshots need.
 *
 * They may not fit in memory, so they are sorted in runs, which are merged on reading (external merge sort; Knuth, "The Art of Computer
 * Programming", volume 3, section 5.4). The first merge compares keys and records each version's run in a merge log, which the next merge
 * only replays. A single run stays in memory.
 */
import { compareParts } from "../../core/bytes/compare-parts.ts";
import { MsgpackWriter } from "../../core/bytes/msgpack.ts";
import { assert } from "../../core/invariant.ts";
import type { PackedVersion } from "../../core/store/packed-version.ts";
import type { InputFile } from "./input-file.ts";
import {
  EXTERNAL,
  DELETION,
  FileRun,
  HEAD_BYTES,
  ORPHAN,
  REFERENCE_BYTES,
  type Run,
  RunBuilder,
  type RunLimits,
  type RunReader,
} from "./version-run.ts";
import type { LocatedVersion } from "./version-reader.ts";
import { WrittenOrder } from "./written-order.ts";

/** Small enough to sort within the CPU caches. The longest key must fit. */
const LIMITS = { versions: 1 << 19, bytes: 24 << 20 } as const;
/** Value sizes from which rereading is cheaper than copying twice: with the database in the page cache, and with a disk seek per value. */
const REREAD_BYTES = { cached: 2 * 1024, onDisk: 32 * 1024 } as const;

/** Whether a version is dropped, historical or current. */
const FATE = { dropped: 0, older: 1, newest: 2 } as const;
type Fate = (typeof FATE)[keyof typeof FATE];
/** A merge log entry packs the run number, whether the previous retained version has the same key, and the fate. */
const FATE_MASK = 3;
const SAME_KEY = 4;
const RUN_SHIFT = 3;

/** Sums over the newest versions that are not deletions. */
export interface NewestSums {
  readonly keyCount: number;
  /** Modulo 2^32. */
  readonly hash: number;
}

type Database = Pick<InputFile, "overflow" | "borrowBytes" | "isCached">;

export class VersionOrder {
  readonly #database: Database;
  readonly #runs: Run[] = [];
  readonly #builder: RunBuilder;
  /** The order of a single run. */
  #only: Uint32Array | null = null;
  /** One entry per version, in sorted order. */
  readonly #mergeLog = new MergeLog();
  /** Complete after `choose`. */
  readonly written = new WrittenOrder();

  /** @param database the source of the versions */
  constructor(
    database: Database,
    limits: RunLimits = { ...LIMITS, valueBytes: database.isCached ? REREAD_BYTES.cached : REREAD_BYTES.onDisk },
  ) {
    this.#database = database;
    this.#builder = new RunBuilder(limits);
  }

  /** Adds a version. Those of a key come in the order of their revisions. @param isOrphan whether it names a lease that does not exist */
  add(version: LocatedVersion, hash: number, isOrphan: boolean): void {
    const number = this.written.add(version.revision);
    if (this.#builder.add(version, hash, isOrphan, number)) return;
    this.#runs.push(this.#builder.writeTo(this.#database.overflow()));
    assert(this.#builder.add(version, hash, isOrphan, number), () => "a version does not fit in an empty run");
  }

  #readers(): RunReader[] {
    if (this.#only !== null) return [this.#builder.reader(this.#only)];
    return this.#runs.map((run) => new FileRun(this.#database.overflow(), run));
  }

  /** Finishes the input, and drops versions that are no longer readable. @param compactedRevision of the new store */
  choose(compactedRevision: number): NewestSums {
    if (this.#runs.length === 0) this.#only = this.#builder.sorted();
    else {
      this.#runs.push(this.#builder.writeTo(this.#database.overflow()));
      this.#builder.free(); // the memory is needed
    }
    const heap = new RunHeap(this.#readers());
    const key = new HeldKey();
    const sums = { keyCount: 0, hash: 0 };
    let isKeyRetained = false;
    // The previous version, in scalars to avoid millions of allocations.
    let [run, flags, hash, revision] = [-1, 0, 0, 0];
    // Sequence number of the revision's first write to the key. After a compaction, only the last write counts.
    let number = 0;
    let left = 0;
    const decide = (next: number): void => {
      const isDeletion = (flags & DELETION) !== 0;
      const fate = fateOf(revision, isDeletion, next, compactedRevision);
      this.#mergeLog.add((run << RUN_SHIFT) | (isKeyRetained ? SAME_KEY : 0) | fate);
      if (fate !== FATE.dropped) {
        isKeyRetained = true;
        this.written.rank(number, ++left);
      }
      if (fate !== FATE.newest || isDeletion) return;
      sums.hash = (sums.hash + hash) | 0;
      sums.keyCount++;
    };
    for (let first = heap.first; first !== undefined; first = heap.first) {
      const { view, at } = first.reader;
      const next = view.getFloat64(at + 24, true);
      const isSame = run >= 0 && key.is(first.reader);
      if (run >= 0) decide(isSame ? next : 0);
      if (!isSame) {
        key.hold(first.reader);
        isKeyRetained = false;
      }
      if (!isSame || next !== revision || next <= compactedRevision) number = view.getUint32(at + 32, true);
      run = first.run;
      flags = view.getUint32(at + 20, true);
      hash = view.getUint32(at + 4, true);
      revision = next;
      heap.advance();
    }
    if (run >= 0) decide(0);
    return sums;
  }

  /** The versions in order, except those that were dropped. Each is valid until the next one. */
  *chosen(): Generator<PackedVersion, void, void> {
    const readers = this.#readers();
    const assembled = new MsgpackWriter(1024);
    const version = {
      hasSameKey: false,
      isLive: false,
      view: assembled.view,
      from: 0,
      restAt: 0,
      to: 0,
      hash: undefined as number | undefined,
    };
    const notes = this.#mergeLog;
    for (let next = 0; next < notes.count; next++) {
      const entry = notes.at(next);
      const reader = readers[entry >>> RUN_SHIFT]!;
      reader.next();
      const fate = entry & FATE_MASK;
      if (fate === FATE.dropped) continue;
      const { view, at } = reader;
      const flags = view.getUint32(at + 20, true);
      version.hasSameKey = (entry & SAME_KEY) !== 0;
      version.isLive = (flags & DELETION) === 0;
      const from = at + HEAD_BYTES;
      const restAt = view.getUint32(at + 12, true);
      // An older version retains the ID of a missing lease. The newest one would never expire, so it is detached.
      const hasNoLease = fate === FATE.newest && (flags & ORPHAN) !== 0;
      // The hash was computed without such a lease.
      version.hash = hasNoLease || (flags & ORPHAN) === 0 ? view.getInt32(at + 4, true) : undefined;
      if (hasNoLease || (flags & EXTERNAL) !== 0) {
        this.#assemble(assembled, reader, hasNoLease);
        version.view = assembled.view;
        version.from = 0;
        version.to = assembled.length;
      } else {
        version.view = view;
        version.from = from;
        version.to = from + view.getUint32(at, true);
      }
      version.restAt = version.from + restAt;
      yield version;
    }
  }

  /** Rebuilds a version whose value is only in the database, or whose lease is removed. */
  #assemble(into: MsgpackWriter, { view, at }: RunReader, hasNoLease: boolean): void {
    const from = at + HEAD_BYTES;
    const isExternal = (view.getUint32(at + 20, true) & EXTERNAL) !== 0;
    const end = from + view.getUint32(at, true) - (isExternal ? REFERENCE_BYTES : 0);
    const leaseAt = from + view.getUint32(at + 16, true);
    into.truncate(0);
    into.copy(view, from, leaseAt);
    if (isExternal) {
      into.raw(this.#database.borrowBytes(view.getFloat64(end, true), view.getUint32(end + 8, true)));
    }
    if (hasNoLease) into.nil();
    else into.copy(view, leaseAt, end);
  }
}

/** Whether a version is still readable. @param next revision of the key's next version; 0 if there is none */
function fateOf(revision: number, isDeletion: boolean, next: number, compactedRevision: number): Fate {
  if (revision <= compactedRevision && isDeletion) return FATE.dropped;
  if (next === 0) return FATE.newest;
  // A transaction can put a key and delete it, or the reverse. Only the last version remains, as in our own store.
  return next > Math.max(compactedRevision, revision) ? FATE.older : FATE.dropped;
}

/** Compares the keys of two versions in byte order. */
function compareKeys({ view, at }: RunReader, { view: otherView, at: otherAt }: RunReader): number {
  const from = at + HEAD_BYTES;
  const otherFrom = otherAt + HEAD_BYTES;
  const [keyAt, keyEnd] = [from + view.getUint32(at + 8, true), from + view.getUint32(at + 12, true)];
  const otherEnd = otherFrom + otherView.getUint32(otherAt + 12, true);
  return compareParts(view, keyAt, keyEnd, otherView, otherFrom + otherView.getUint32(otherAt + 8, true), otherEnd);
}

/** A copy of a key whose buffer will be reused. */
class HeldKey {
  readonly #key = new MsgpackWriter(256);

  hold({ view, at }: RunReader): void {
    const from = at + HEAD_BYTES;
    this.#key.truncate(0);
    this.#key.copy(view, from + view.getUint32(at + 8, true), from + view.getUint32(at + 12, true));
  }

  is({ view, at }: RunReader): boolean {
    const from = at + HEAD_BYTES + view.getUint32(at + 8, true);
    const to = at + HEAD_BYTES + view.getUint32(at + 12, true);
    const { length, view: held } = this.#key;
    return to - from === length && compareParts(view, from, to, held, 0, length) === 0;
  }
}

interface Head {
  readonly run: number;
  readonly reader: RunReader;
}

/** The runs by their current versions, as a binary heap. Of equal keys, the earlier run is first, because it has the earlier revisions. */
class RunHeap {
  readonly #heads: Head[] = [];

  constructor(readers: readonly RunReader[]) {
    for (const [run, reader] of readers.entries()) if (reader.next()) this.#heads.push({ run, reader });
    for (let at = this.#heads.length >>> 1; at >= 0; at--) this.#sink(at);
  }

  get first(): Head | undefined {
    return this.#heads[0];
  }

  /** Advances the first run. */
  advance(): void {
    const first = this.#heads[0]!;
    if (!first.reader.next()) {
      const last = this.#heads.pop()!;
      if (last === first) return;
      this.#heads[0] = last;
    }
    this.#sink(0);
  }

  #sink(from: number): void {
    const heads = this.#heads;
    const head = heads[from];
    if (head === undefined) return;
    let at = from;
    for (let child = 2 * at + 1; child < heads.length; child = 2 * at + 1) {
      if (child + 1 < heads.length && isBefore(heads[child + 1]!, heads[child]!)) child++;
      if (isBefore(head, heads[child]!)) break;
      heads[at] = heads[child]!;
      at = child;
    }
    heads[at] = head;
  }
}

const isBefore = (one: Head, other: Head): boolean => {
  const order = compareKeys(one.reader, other.reader);
  return order < 0 || (order === 0 && one.run < other.run);
};

/** Base-2 logarithm of the entries per chunk of `MergeLog`. */
const PART_BITS = 16;
const PART_MASK = (1 << PART_BITS) - 1;

/** A chunked array for millions of small integers. */
class MergeLog {
  readonly #parts: Uint16Array[] = [];
  count = 0;

  add(entry: number): void {
    assert(entry < 1 << 16, () => `there are ${entry >>> RUN_SHIFT} runs`);
    if ((this.count & PART_MASK) === 0) this.#parts.push(new Uint16Array(PART_MASK + 1));
    this.#parts[this.count >>> PART_BITS]![this.count & PART_MASK] = entry;
    this.count++;
  }

  at(index: number): number {
    return this.#parts[index >>> PART_BITS]![index & PART_MASK]!;
  }
}
