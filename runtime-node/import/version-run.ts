/**
 * A part of the versions of an etcd database that fits into memory, sorted by key and revision. See version-order.ts. Each version is
 *
 *     0   bytes from 36 on u32 · hash u32 · where the key begins, and where it ends, from 36 on u32 u32
 *     16  where the lease begins, from 36 on u32 · flags u32 · revision f64
 *     32  number in the order of writing u32
 *     36  the version as in a snapshot (packed-version.ts). A long value is left out, and its position in the database f64 and length u32
 *         are at the end instead
 */
import { compareParts } from "../../core/bytes/compare-parts.ts";
import { freeMemory } from "../../core/bytes/free-memory.ts";
import { MsgpackWriter } from "../../core/bytes/msgpack.ts";
import { sortParts } from "../../core/bytes/sort-parts.ts";
import { packVersion } from "../../core/store/packed-version.ts";
import type { LocatedVersion } from "./version-reader.ts";
import type { OverflowFile } from "./overflow-file.ts";

/** Capacity of a run. */
export interface RunLimits {
  readonly versions: number;
  readonly bytes: number;
  /** Longer values are not copied from the database. */
  readonly valueBytes: number;
}

/** Flags of a version. */
export const DELETION = 1;
/** Its value is only in the database. */
export const EXTERNAL = 2;
/** It names a lease that does not exist. */
export const ORPHAN = 4;

export const HEAD_BYTES = 36;
/** Size of the position and length that replace an omitted value. */
export const REFERENCE_BYTES = 12;
/** Upper bound on the size of a version without its key and value. */
const OTHER_BYTES_MAX = 128;
/** After this many versions in key order, the input is assumed to continue in order. */
const FOLLOWING_MIN = 32;
/** Value size from which a sequential reread is cheaper than a copy. */
const FOLLOWING_BYTES = 64;
/** Size of a write. */
const CHUNK_BYTES = 1 << 20;
/** Size of a read. There is one buffer for each run. */
const WINDOW_BYTES = 64 * 1024;

/** Where the versions of a run are in the file of all runs. */
export interface Run {
  readonly from: number;
  readonly to: number;
}

/** The versions of a run in order. */
export interface RunReader {
  /** Buffer and offset of the current version. */
  readonly view: DataView;
  readonly at: number;
  /** Advances to the next version. @returns false at the end */
  next(): boolean;
}

/** Builds one run at a time, reusing its buffer. */
export class RunBuilder {
  readonly #limits: RunLimits;
  readonly #followingBytes: number;
  readonly #rows: MsgpackWriter;
  #count = 0;
  /** Offset of each version's key. */
  readonly #keys: Uint32Array;
  readonly #keyEnds: Uint32Array;
  readonly #places: Uint32Array;
  /** Whether all versions of the run came in the order of their keys. */
  #isOrdered = true;
  /** Number of consecutive recent versions in key order. */
  #following = 0;

  constructor(limits: RunLimits) {
    this.#limits = limits;
    this.#followingBytes = Math.min(limits.valueBytes, FOLLOWING_BYTES);
    this.#rows = new MsgpackWriter(limits.bytes);
    const { versions } = limits;
    [this.#places, this.#keys, this.#keyEnds] = [new Uint32Array(versions), new Uint32Array(versions), new Uint32Array(versions)];
  }

  /** @returns false if the run is full. An empty run accepts any version whose key is shorter than its buffer */
  add({ element, kv, isDeletion, revision }: LocatedVersion, hash: number, isOrphan: boolean, number: number): boolean {
    const rows = this.#rows;
    const valueBytes = kv.valueEnd - kv.valueAt;
    const isNext = this.#follows(kv);
    const hasValue = valueBytes <= (isNext && this.#following >= FOLLOWING_MIN ? this.#followingBytes : this.#limits.valueBytes);
    const keyBytes = kv.keyEnd - kv.keyAt;
    const offset = rows.length;
    const needed = keyBytes + (hasValue ? valueBytes : 0) + OTHER_BYTES_MAX;
    if (this.#count === this.#limits.versions || offset + needed > this.#limits.bytes) return false;
    this.#following = isNext ? this.#following + 1 : 0;
    this.#isOrdered &&= isNext;
    rows.gap(HEAD_BYTES);
    const begin = rows.length;
    const leaseAt = packVersion(rows, kv, hasValue);
    const end = rows.length;
    if (!hasValue) rows.gap(REFERENCE_BYTES);
    const { view } = rows;
    const keyAt = begin + MsgpackWriter.headOf(keyBytes);
    view.setUint32(offset, rows.length - begin, true);
    view.setUint32(offset + 4, hash, true);
    view.setUint32(offset + 8, keyAt - begin, true);
    view.setUint32(offset + 12, keyAt - begin + keyBytes, true);
    view.setUint32(offset + 16, leaseAt - begin, true);
    view.setUint32(offset + 20, (isDeletion ? DELETION : 0) | (hasValue ? 0 : EXTERNAL) | (isOrphan ? ORPHAN : 0), true);
    view.setFloat64(offset + 24, revision, true);
    view.setUint32(offset + 32, number, true);
    if (!hasValue) {
      view.setFloat64(end, element.pageAt + kv.valueAt, true);
      view.setUint32(end + 8, valueBytes, true);
    }
    const index = this.#count++;
    this.#places[index] = offset;
    this.#keys[index] = keyAt;
    this.#keyEnds[index] = keyAt + keyBytes;
    return true;
  }

  /** Whether a version sorts after the previous one. */
  #follows({ view, keyAt, keyEnd }: LocatedVersion["kv"]): boolean {
    const last = this.#count - 1;
    return last < 0 || compareParts(this.#rows.view, this.#keys[last]!, this.#keyEnds[last]!, view, keyAt, keyEnd) <= 0;
  }

  /** The versions that were added last, sorted. Nothing may be added while they are read. */
  sorted(): Uint32Array {
    if (this.#isOrdered) return this.#places.subarray(0, this.#count);
    const order = new Uint32Array(this.#count);
    for (let index = 0; index < order.length; index++) order[index] = index;
    const { buffer, byteOffset, byteLength } = this.#rows.view;
    sortParts(order, new Uint8Array(buffer, byteOffset, byteLength), this.#keys, this.#keyEnds);
    for (let index = 0; index < order.length; index++) order[index] = this.#places[order[index]!]!;
    return order;
  }

  /** Reads what `sorted` has returned. */
  reader(sorted: Uint32Array): RunReader {
    return new MemoryRun(this.#rows.view, sorted);
  }

  /** Sorts and writes the run, and clears the buffer for the next one. */
  writeTo(file: OverflowFile): Run {
    const from = file.size;
    if (this.#isOrdered) file.append(Buffer.from(this.#rows.view.buffer, this.#rows.view.byteOffset, this.#rows.length));
    else this.#writeSorted(file);
    this.#rows.truncate(0);
    this.#count = 0;
    this.#isOrdered = true;
    return { from, to: file.size };
  }

  #writeSorted(file: OverflowFile): void {
    const { view } = this.#rows;
    const chunk = new MsgpackWriter(CHUNK_BYTES);
    const flush = (): void => {
      file.append(Buffer.from(chunk.view.buffer, chunk.view.byteOffset, chunk.length));
      chunk.truncate(0);
    };
    for (const offset of this.sorted()) {
      const end = offset + HEAD_BYTES + view.getUint32(offset, true);
      if (chunk.length + end - offset > CHUNK_BYTES && chunk.length > 0) flush();
      chunk.copy(view, offset, end);
    }
    flush();
  }

  /** Releases the builder's memory. */
  free(): void {
    freeMemory(this.#rows.view.buffer);
  }
}

class MemoryRun implements RunReader {
  readonly view: DataView;
  at = 0;
  readonly #places: Uint32Array;
  #next = 0;

  constructor(view: DataView, places: Uint32Array) {
    this.view = view;
    this.#places = places;
  }

  next(): boolean {
    if (this.#next === this.#places.length) return false;
    this.at = this.#places[this.#next++]!;
    return true;
  }
}

/** Reads a run from the file of all runs. */
export class FileRun implements RunReader {
  readonly #file: OverflowFile;
  readonly #to: number;
  #window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
  view = new DataView(this.#window.buffer);
  /** File position and length of the window. */
  #windowAt: number;
  #filled = 0;
  at = 0;
  /** Where the next version begins in the window. */
  #next = 0;

  constructor(file: OverflowFile, { from, to }: Run) {
    this.#file = file;
    this.#windowAt = from;
    this.#to = to;
  }

  next(): boolean {
    if (this.#windowAt + this.#next >= this.#to) return false;
    this.#read(HEAD_BYTES);
    const size = HEAD_BYTES + this.view.getUint32(this.#next, true);
    this.#read(size);
    this.at = this.#next;
    this.#next += size;
    return true;
  }

  /** Makes the next bytes available. */
  #read(length: number): void {
    if (this.#next + length <= this.#filled) return;
    this.#windowAt += this.#next;
    this.#next = 0;
    if (length > this.#window.length) {
      this.#window = Buffer.allocUnsafeSlow(length);
      this.view = new DataView(this.#window.buffer);
    }
    this.#filled = this.#file.read(this.#windowAt, this.#window);
  }
}
