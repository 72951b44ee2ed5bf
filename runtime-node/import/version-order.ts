/**
 * Sorts the versions of an etcd database by their keys, which is the order of our snapshots. The database has them in the order of their
 * revisions.
 *
 * There can be more than the memory holds, so they are sorted in runs, which are merged when they are read (external merge sort; Knuth, "The
 * Art of Computer Programming", volume 3, section 5.4). The first merge compares the keys and notes from which run each version came, so that
 * the next one only follows the notes. A single run stays in memory.
 */
import { compareParts } from "../../core/bytes/compare-parts.ts";
import { MsgpackWriter } from "../../core/bytes/msgpack.ts";
import { assert } from "../../core/invariant.ts";
import type { PackedVersion } from "../../core/store/packed-version.ts";
import type { InputFile } from "./input-file.ts";
import {
  AWAY,
  DELETION,
  FileRun,
  HEAD_BYTES,
  ORPHAN,
  PLACE_BYTES,
  type Run,
  RunBuilder,
  type RunLimits,
  type RunReader,
} from "./version-run.ts";
import type { PlacedVersion } from "./version-reader.ts";
import { WrittenOrder } from "./written-order.ts";

/** Small enough for the caches of a processor, in which the versions are sorted. The longest key must fit. */
const LIMITS = { versions: 1 << 19, bytes: 24 << 20 } as const;
/**
 * From these lengths on, finding a value again costs less than copying it twice: if the system still has the database in memory, and if each may
 * need a disk to move.
 */
const FOUND_BYTES = { cached: 2 * 1024, onDisk: 32 * 1024 } as const;

/** What becomes of a version. */
const FATE = { dropped: 0, older: 1, newest: 2 } as const;
type Fate = (typeof FATE)[keyof typeof FATE];
/** A note is the number of the run, whether the version before has the same key, of those that are left, and the fate. */
const FATE_MASK = 3;
const SAME_KEY = 4;
const RUN_SHIFT = 3;

/** Sums over the newest versions that are not deletions. */
export interface NewestSums {
  readonly keyCount: number;
  /** Modulo 2^32. */
  readonly hash: number;
}

type Database = Pick<InputFile, "overflow" | "passingBytes" | "isCached">;

export class VersionOrder {
  readonly #database: Database;
  readonly #runs: Run[] = [];
  readonly #builder: RunBuilder;
  /** The order of a single run. */
  #only: Uint32Array | null = null;
  /** For each version in order. */
  readonly #notes = new Notes();
  /** Complete after `choose`. */
  readonly written = new WrittenOrder();

  /** @param database where the versions are from */
  constructor(
    database: Database,
    limits: RunLimits = { ...LIMITS, valueBytes: database.isCached ? FOUND_BYTES.cached : FOUND_BYTES.onDisk },
  ) {
    this.#database = database;
    this.#builder = new RunBuilder(limits);
  }

  /** Adds a version. Those of a key come in the order of their revisions. @param isOrphan whether it names a lease that does not exist */
  add(version: PlacedVersion, hash: number, isOrphan: boolean): void {
    const number = this.written.add(version.revision);
    if (this.#builder.add(version, hash, isOrphan, number)) return;
    this.#runs.push(this.#builder.writeTo(this.#database.overflow()));
    assert(this.#builder.add(version, hash, isOrphan, number), () => "a version has no room in an empty run");
  }

  #readers(): RunReader[] {
    if (this.#only !== null) return [this.#builder.reader(this.#only)];
    return this.#runs.map((run) => new FileRun(this.#database.overflow(), run));
  }

  /** Ends adding, and drops what nobody can read any more. @param compactedRevision that of the new store */
  choose(compactedRevision: number): NewestSums {
    if (this.#runs.length === 0) this.#only = this.#builder.sorted();
    else {
      this.#runs.push(this.#builder.writeTo(this.#database.overflow()));
      this.#builder.free(); // the memory is needed
    }
    const heap = new RunHeap(this.#readers());
    const key = new HeldKey();
    const sums = { keyCount: 0, hash: 0 };
    let isKeyLeft = false;
    // The last version. Without objects, of which there would be millions.
    let [run, flags, hash, revision] = [-1, 0, 0, 0];
    // Where its revision has written the key first. After a compaction, only the last time counts.
    let number = 0;
    let left = 0;
    const decide = (next: number): void => {
      const isDeletion = (flags & DELETION) !== 0;
      const fate = fateOf(revision, isDeletion, next, compactedRevision);
      this.#notes.add((run << RUN_SHIFT) | (isKeyLeft ? SAME_KEY : 0) | fate);
      if (fate !== FATE.dropped) {
        isKeyLeft = true;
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
        isKeyLeft = false;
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
    const notes = this.#notes;
    for (let next = 0; next < notes.count; next++) {
      const note = notes.at(next);
      const reader = readers[note >>> RUN_SHIFT]!;
      reader.next();
      const fate = note & FATE_MASK;
      if (fate === FATE.dropped) continue;
      const { view, at } = reader;
      const flags = view.getUint32(at + 20, true);
      version.hasSameKey = (note & SAME_KEY) !== 0;
      version.isLive = (flags & DELETION) === 0;
      const from = at + HEAD_BYTES;
      const restAt = view.getUint32(at + 12, true);
      // An older version keeps the name of a lease that is gone. The newest one would never be deleted, so it gets none.
      const hasNoLease = fate === FATE.newest && (flags & ORPHAN) !== 0;
      // The hash was computed without such a lease.
      version.hash = hasNoLease || (flags & ORPHAN) === 0 ? view.getInt32(at + 4, true) : undefined;
      if (hasNoLease || (flags & AWAY) !== 0) {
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

  /** Makes a version of which a part is elsewhere or different. */
  #assemble(into: MsgpackWriter, { view, at }: RunReader, hasNoLease: boolean): void {
    const from = at + HEAD_BYTES;
    const isAway = (view.getUint32(at + 20, true) & AWAY) !== 0;
    const end = from + view.getUint32(at, true) - (isAway ? PLACE_BYTES : 0);
    const leaseAt = from + view.getUint32(at + 16, true);
    into.cut(0);
    into.copy(view, from, leaseAt);
    if (isAway) {
      into.raw(this.#database.passingBytes(view.getFloat64(end, true), view.getUint32(end + 8, true)));
    }
    if (hasNoLease) into.nil();
    else into.copy(view, leaseAt, end);
  }
}

/** Whether anybody can still read a version. @param next the revision of the one after it of the same key; 0 if there is none */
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

/** A copy of a key, whose memory is needed for others. */
class HeldKey {
  readonly #key = new MsgpackWriter(256);

  hold({ view, at }: RunReader): void {
    const from = at + HEAD_BYTES;
    this.#key.cut(0);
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

  /** Goes to the next version of the first run. */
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

/** Numbers in a part of the memory of `Notes`. */
const PART_BITS = 16;
const PART_MASK = (1 << PART_BITS) - 1;

/** Millions of small numbers. */
class Notes {
  readonly #parts: Uint16Array[] = [];
  count = 0;

  add(note: number): void {
    assert(note < 1 << 16, () => `there are ${note >>> RUN_SHIFT} runs`);
    if ((this.count & PART_MASK) === 0) this.#parts.push(new Uint16Array(PART_MASK + 1));
    this.#parts[this.count >>> PART_BITS]![this.count & PART_MASK] = note;
    this.count++;
  }

  at(index: number): number {
    return this.#parts[index >>> PART_BITS]![index & PART_MASK]!;
  }
}
