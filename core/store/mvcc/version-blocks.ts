/**
 * The versions of all keys as bytes, in blocks outside the JavaScript heap. A million versions are a few hundred blocks for the garbage
 * collector, instead of a million objects that it has to visit again and again.
 *
 * A version is written once, at the end of the newest block. Its ref, a 32-bit number, identifies it everywhere else. Versions of the same
 * key are linked in both directions:
 *
 *     index: key ──> newest ──previous──> older ──previous──> oldest
 *                          <────next────       <────next────
 *
 * Removed versions leave gaps. A block without versions is freed at once. If many have gaps, `moveStep` copies what is left in the emptiest
 * one to the end, so that its memory can be freed too.
 */
import { type Bytes, bytesFrom, writeBytes } from "../../bytes/bytes.ts";
import { assert, must, verify } from "../../invariant.ts";
import { type KeyValue, type LeaseId, NO_LEASE } from "../command.ts";
import type { VersionHead, WithoutValues } from "../version-store-port.ts";
import { isSameContent } from "../same-content.ts";
import { readCopiedVersion } from "./copied-versions.ts";
import { type LazyVersionsOptions, LazyVersions } from "./lazy-versions.ts";
import type { VersionRefs } from "./ref-runs.ts";
import { costOfBytes } from "./read-budget.ts";
import { HASH_SEED, type ReadVersion, VERSION_OVERHEAD_BYTES, hashPart } from "./version.ts";
import type { VersionRow } from "./version-row.ts";
import {
  BLOCK_BYTES_MAX,
  BORROWED_LENGTH,
  Block,
  HEAD_BYTES,
  HEAD_WORDS,
  HIGH_BITS,
  HIGH_MASK,
  KEY_LENGTH_MASK,
  NO_REF,
  POSITION_BITS,
  POSITIONS,
  POSITION_MASK,
  type VersionRef,
  REMOVED,
  UNIT_BITS,
  UNIT_BYTES,
  WORD,
  borrowedAt,
  hashAfter,
  hashAt,
  leaseAt,
  sizeAt,
  sizeOf,
  typeLengthAt,
  usedIn,
  versionAt,
  versionsIn,
  writeVersionHead,
} from "./version-block.ts";

/** A small store has small blocks: each new one is as large as all before it together, within these limits. */
const BLOCK_BYTES_MIN = 1 << 20;
const BLOCKS_MAX = 2 ** (32 - POSITION_BITS);
/** A version larger than this fraction of a block gets its own block, so that little space is wasted at the end of blocks. */
const SHARED_PART = 0.25;

/** Versions are only moved if the gaps of all blocks are larger than this number of the smallest blocks, ... */
const GAPS_BLOCKS_MIN = 4;
/** ... and larger than this fraction of the bytes written. */
const GAPS_PART = 0.25;

const PAGE_BYTES = 4_096;
const PREFAULT_STEP = 64 * PAGE_BYTES;

/** Called when a version moves. The old ref is still readable. */
export type Moved = (from: VersionRef, to: VersionRef) => void;

export class VersionBlocks {
  /** By number. Numbers of freed blocks are reused. There is no block 0, so ref 0 is never valid. */
  readonly #blocks: (Block | undefined)[] = [undefined];
  readonly #freeNumbers: number[] = [];
  #newest = 0;
  /** The next block, if it was allocated in advance. */
  #spare: Block | null = null;
  #allocated = 0;
  /** The part of `#allocated` that has been written. */
  #written = 0;
  #used = 0;
  /** Number of the block that is being emptied (0 if none), and the progress within it. */
  #emptying = 0;
  #emptiedTo = 0;
  readonly #bytesMin: number;
  readonly #bytesMax: number;

  /** @param bytesMin size of the smallest block, a multiple of 8 @param bytesMax size of the largest one */
  constructor(bytesMin = BLOCK_BYTES_MIN, bytesMax = BLOCK_BYTES_MAX) {
    // A higher offset would overflow into the block number.
    assert(bytesMax <= 2 ** (POSITION_BITS + UNIT_BITS), () => `refs cannot address a block of ${bytesMax} bytes`);
    this.#bytesMin = bytesMin;
    this.#bytesMax = bytesMax;
  }

  /** Memory of all blocks. */
  get allocatedBytes(): number {
    return this.#allocated;
  }

  /** The part of `allocatedBytes` that holds versions. */
  get usedBytes(): number {
    return this.#used;
  }

  #blockOf(ref: VersionRef): Block {
    return this.#blocks[ref >>> POSITION_BITS]!;
  }

  /** The block of a version, for bulk readers. */
  blockAt(ref: VersionRef): Block {
    return this.#blockOf(ref);
  }

  /**
   * Adds a version.
   * @param previous the version before it of the same key, or `NO_REF`
   */
  add(kv: ReadVersion, previous: VersionRef): VersionRef {
    const { key, value } = kv;
    const ref = this.#begin(kv, key.length, value.length, previous);
    const { bytes } = this.#blockOf(ref);
    const keyAt = ((ref & POSITION_MASK) << UNIT_BITS) + HEAD_BYTES;
    writeBytes(key, bytes, keyAt);
    const at = keyAt + key.length;
    if (typeof value === "string") writeBytes(value, bytes, at);
    else bytes.set(value, at);
    if (kv.version > 0) this.setHash(ref);
    return ref;
  }

  /** Like `add`, for a snapshot row. A row without a key has the key of the previous version. */
  addRow(row: VersionRow, previous: VersionRef): VersionRef {
    const { view, hasSameKey, valueAt, valueEnd } = row;
    const source = hasSameKey ? this.#blockOf(previous).view : view;
    const from = hasSameKey ? this.#keyAt(previous) : row.keyAt;
    const length = hasSameKey ? this.#keyLength(previous) : row.keyEnd - from;
    const ref = this.#begin(row, length, valueEnd - valueAt, previous);
    const block = this.#blockOf(ref);
    const at = this.#keyAt(ref);
    let hash = hashPart(HASH_SEED, source, from, from + length, block.view, at);
    hash = hashPart(hash, view, valueAt, valueEnd, block.view, at + length);
    const word = (ref & POSITION_MASK) << 1;
    if (row.version > 0) block.words[word + 5] = hashAfter(hash, block, word);
    return ref;
  }

  /** Appends raw, unlinked versions from a snapshot (copied-versions.ts). @returns the ref of the first */
  addCopies(copies: Uint8Array): VersionRef {
    const ref = this.#reserve(copies.length);
    this.#blockOf(ref).bytes.set(copies, (ref & POSITION_MASK) << UNIT_BITS);
    return ref;
  }

  /** See `readCopiedVersion`. @param available number of copied bytes from this ref on */
  readCopiedVersion(ref: VersionRef, available: number, row: VersionRow): number {
    const word = (ref & POSITION_MASK) << 1;
    return readCopiedVersion(this.#blockOf(ref), word, word + (available >>> 2), row);
  }

  /** Links a copy. */
  linkCopy(ref: VersionRef, previous: VersionRef): void {
    this.#setPrevious(ref, previous);
    this.#setNext(ref, NO_REF);
    if (previous !== NO_REF) this.#follow(previous, ref);
  }

  /** Compares the keys of two versions. @returns a number below, above or equal to 0 */
  compareKeys(ref: VersionRef, other: VersionRef): number {
    const [bytes, otherBytes] = [this.#blockOf(ref).bytes, this.#blockOf(other).bytes];
    const [from, otherFrom] = [this.#keyAt(ref), this.#keyAt(other)];
    const [length, otherLength] = [this.#keyLength(ref), this.#keyLength(other)];
    for (let at = 0; at < length && at < otherLength; at++) {
      const difference = bytes[from + at]! - otherBytes[otherFrom + at]!;
      if (difference !== 0) return difference;
    }
    return length - otherLength;
  }

  #keyAt(ref: VersionRef): number {
    return ((ref & POSITION_MASK) << UNIT_BITS) + HEAD_BYTES;
  }

  #keyLength(ref: VersionRef): number {
    return this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 8]! & KEY_LENGTH_MASK;
  }

  /** Whether the key of a version sorts before the key of a row, which must have one. */
  isBefore(ref: VersionRef, { view, keyAt, keyEnd }: VersionRow): boolean {
    const own = this.#blockOf(ref).view;
    const from = this.#keyAt(ref);
    const [length, otherLength] = [this.#keyLength(ref), keyEnd - keyAt];
    for (let at = 0; at < length && at < otherLength; at++) {
      const difference = own.getUint8(from + at) - view.getUint8(keyAt + at);
      if (difference !== 0) return difference < 0;
    }
    return length < otherLength;
  }

  /** Writes all fields of a version except key and value. */
  #begin(kv: VersionRow | ReadVersion, keyLength: number, valueLength: number, previous: VersionRef): VersionRef {
    const ref = this.#reserve(sizeOf(kv, keyLength, valueLength));
    writeVersionHead(this.#blockOf(ref), (ref & POSITION_MASK) << 1, kv, keyLength, valueLength);
    this.#setPrevious(ref, previous);
    if (previous !== NO_REF) this.#follow(previous, ref);
    return ref;
  }

  /**
   * Replaces the versions in an array with tombstones. A request may delete all keys before the JIT has optimised this code, so it avoids
   * function calls.
   * @param withLeased whether versions with a lease are allowed
   * @returns the sums of their hashes, their sizes and the tombstones' sizes; null, without any change, if one needs the general path
   */
  addTombstones(refs: VersionRef[], modRevision: number, withLeased: boolean): { hash: number; bytes: number; ownBytes: number } | null {
    const blocks = this.#blocks;
    const low = modRevision >>> 0;
    let [hash, keyBytes, valueBytes] = [0, 0, 0];
    for (let at = 0; at < refs.length; at++) {
      const { words } = blocks[refs[at]! >>> POSITION_BITS]!;
      const word = (refs[at]! & POSITION_MASK) << 1;
      const keyLength = words[word + 8]!;
      if (keyLength > KEY_LENGTH_MASK || words[word] === low || (!withLeased && words[word + 3]! >>> HIGH_BITS > 0)) return null;
      hash = (hash + words[word + 5]!) | 0;
      keyBytes += keyLength;
      valueBytes += words[word + 9]!;
    }
    const size = refs.length * HEAD_BYTES;
    const block = blocks[this.#newest];
    if (block === undefined || block.end + size > block.bytes.length) return null;
    const high = Math.floor(modRevision / WORD);
    const { words } = block;
    for (let at = 0, ref = this.#take(this.#newest, size); at < refs.length; at++) {
      const from = blocks[refs[at]! >>> POSITION_BITS]!.words;
      const fromWord = (refs[at]! & POSITION_MASK) << 1;
      const word = (ref & POSITION_MASK) << 1;
      words[word] = low;
      words[word + 3] = high;
      words[word + BORROWED_LENGTH] = from[fromWord + 8]!;
      words[word + 6] = refs[at]!;
      refs[at] = from[fromWord + 7] = ref;
      ref += HEAD_BYTES >>> UNIT_BITS;
    }
    const ownBytes = keyBytes + refs.length * VERSION_OVERHEAD_BYTES;
    return { hash, bytes: ownBytes + valueBytes, ownBytes };
  }

  /** Adds a tombstone after a version, at a later revision. It borrows the version's key: see version-block.ts. */
  addTombstone(of: VersionRef, modRevision: number): VersionRef {
    assert(this.isLive(of), () => "a key is deleted twice");
    const ref = this.#reserve(HEAD_BYTES);
    const { words } = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    // All other words are 0, because no part of a block is written twice.
    words[word] = modRevision;
    words[word + 3] = Math.floor(modRevision / WORD);
    words[word + BORROWED_LENGTH] = this.#keyLength(of);
    words[word + 6] = of;
    this.#follow(of, ref);
    return ref;
  }

  /** The version that stores this version's key: itself, unless the key is borrowed. */
  withKey(ref: VersionRef): VersionRef {
    if (borrowedAt(this.#blockOf(ref), (ref & POSITION_MASK) << 1) === 0) return ref;
    const previous = this.previous(ref);
    assert(previous !== NO_REF, () => `the key that revision ${this.modRevision(ref)} has deleted is read after it was freed`);
    return previous;
  }

  /** Links a new version to the one before it. */
  #follow(previous: VersionRef, ref: VersionRef): void {
    const [before, after] = [this.modRevision(previous), this.modRevision(ref)];
    assert(before < after, () => `a version of revision ${after} follows one of revision ${before}`);
    assert(!this.#isRemoved(previous), () => `the version before that of revision ${after} was removed`);
    this.#setNext(previous, ref);
  }

  #isRemoved(ref: VersionRef): boolean {
    return (this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 8]! & REMOVED) !== 0;
  }

  /** Allocates space at the end of the newest block, or in a new one. */
  #reserve(bytes: number): VersionRef {
    const size = (bytes + UNIT_BYTES - 1) & -UNIT_BYTES;
    const newest = this.#blocks[this.#newest];
    if (newest !== undefined && newest.end + size <= newest.bytes.length) return this.#take(this.#newest, size);
    const next = this.#nextBytes;
    if (size > next * SHARED_PART) return this.#take(this.#newBlock(size), size);
    const full = this.#newest;
    this.#newest = this.#newBlock(next);
    if (full !== 0) this.#freeIfEmpty(full);
    return this.#take(this.#newest, size);
  }

  get #nextBytes(): number {
    return Math.max(this.#bytesMin, Math.min(this.#bytesMax, this.#allocated));
  }

  /**
   * Pre-faults the pages for this many further bytes, in steps. The first write to a page is a hundred times slower than later ones, which
   * dominates the time of a large deletion.
   */
  *prefault(bytes: number): Generator<void, void, void> {
    for (let ahead = 0; ahead < Math.min(bytes, this.#nextBytes); ahead += PAGE_BYTES) {
      const newest = this.#blocks[this.#newest];
      if (newest === undefined) return;
      const beyond = newest.end + ahead - newest.bytes.length;
      if (beyond < 0) newest.bytes[newest.end + ahead] = 0;
      else {
        if (this.#spare?.bytes.length !== this.#nextBytes) this.#spare = new Block(this.#nextBytes);
        this.#spare.bytes[beyond] = 0;
      }
      if (ahead % PREFAULT_STEP === 0) yield;
    }
  }

  #take(number: number, size: number): VersionRef {
    const block = this.#blocks[number]!;
    const position = block.end >>> UNIT_BITS;
    block.end += size;
    block.used += size;
    assertInBounds(block);
    this.#written += size;
    this.#used += size;
    return number * POSITIONS + position;
  }

  #newBlock(bytes: number): number {
    const number = this.#freeNumbers.pop() ?? this.#blocks.length;
    // The largest quota and the largest request fit many times.
    assert(number < BLOCKS_MAX, () => `the store has more than ${BLOCKS_MAX} blocks`);
    const spare = this.#spare?.bytes.length === bytes ? this.#spare : null;
    if (spare !== null) this.#spare = null;
    this.#blocks[number] = spare ?? new Block(bytes);
    this.#allocated += bytes;
    return number;
  }

  #freeIfEmpty(number: number): void {
    const block = this.#blocks[number]!;
    if (block.used > 0 || number === this.#newest) return;
    verify(() => assert(usedIn(block) === 0, () => `block ${number} is freed with ${usedIn(block)} bytes of versions`));
    if (number === this.#emptying) this.#emptying = 0;
    this.#allocated -= block.bytes.length;
    this.#written -= block.end;
    this.#blocks[number] = undefined;
    this.#freeNumbers.push(number);
    block.free();
  }

  // ---- reading

  /** Whether this version is a value and not a tombstone. */
  isLive(ref: VersionRef): boolean {
    const { words } = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    return words[word + 2] !== 0 || words[word + 4]! >>> HIGH_BITS !== 0;
  }

  modRevision(ref: VersionRef): number {
    const { words } = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    return (words[word + 3]! & HIGH_MASK) * WORD + words[word]!;
  }

  createRevision(ref: VersionRef): number {
    const { words } = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    return (words[word + 4]! & HIGH_MASK) * WORD + words[word + 1]!;
  }

  version(ref: VersionRef): number {
    const { words } = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    return (words[word + 4]! >>> HIGH_BITS) * WORD + words[word + 2]!;
  }

  /** The stored `versionHash`. Only valid for the newest version of an existing key. */
  hash(ref: VersionRef): number {
    return this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 5]!;
  }

  /** Computes the hash of a version. */
  setHash(ref: VersionRef): number {
    const block = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    return (block.words[word + 5] = hashAt(block, word));
  }

  previous(ref: VersionRef): VersionRef {
    return this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 6]!;
  }

  next(ref: VersionRef): VersionRef {
    return this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 7]!;
  }

  /** The same as `versionBytes` of the version. */
  bytes(ref: VersionRef): number {
    const block = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    return this.keyBytes(ref) + block.words[word + 9]! + typeLengthAt(block, word) + VERSION_OVERHEAD_BYTES;
  }

  valueBytes(ref: VersionRef): number {
    return this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 9]!;
  }

  keyBytes(ref: VersionRef): number {
    return this.#keyLength(ref) || borrowedAt(this.#blockOf(ref), (ref & POSITION_MASK) << 1);
  }

  /** @param bytesMax truncates the key to this length */
  key(ref: VersionRef, bytesMax = Infinity): Bytes {
    const { words, bytes } = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    assert((words[word + 8]! & REMOVED) === 0, () => "the key of a version is read after it was removed");
    const [at, length] = [(word + HEAD_WORDS) << 2, words[word + 8]! & KEY_LENGTH_MASK];
    return length === 0 && this.keyBytes(ref) > 0
      ? this.key(this.withKey(ref), bytesMax)
      : bytesFrom(bytes, at, at + Math.min(length, bytesMax));
  }

  hasLease(ref: VersionRef): boolean {
    return this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 3]! >>> HIGH_BITS > 0;
  }

  /** @param likely returned if equal, to avoid allocating a string */
  lease(ref: VersionRef, likely = NO_LEASE): LeaseId {
    return leaseAt(this.#blockOf(ref), (ref & POSITION_MASK) << 1, likely);
  }

  head(ref: VersionRef, likelyLease = NO_LEASE): VersionHead {
    const block = this.#blockOf(ref);
    const lease = leaseAt(block, (ref & POSITION_MASK) << 1, likelyLease);
    return { createRevision: this.createRevision(ref), modRevision: this.modRevision(ref), version: this.version(ref), lease };
  }

  /** @param known the key, if the caller has it */
  read(ref: VersionRef, known?: Bytes, keyOnly: WithoutValues = false): KeyValue {
    const block = this.#blockOf(ref);
    const word = (ref & POSITION_MASK) << 1;
    assert((block.words[word + 8]! & REMOVED) === 0, () => "a version is read after it was removed");
    return versionAt(block, word, known ?? (borrowedAt(block, word) > 0 ? this.key(ref) : undefined), keyOnly);
  }

  /** Returns a lazy list of versions that stays readable even after they are removed. */
  keep(refs: VersionRefs, form?: LazyVersionsOptions): LazyVersions {
    const blocks = new Map<number, Block>();
    const isSeen = new Uint8Array(this.#blocks.length);
    for (let at = 0; at < refs.length; at++) isSeen[refs[at]! >>> POSITION_BITS] = 1;
    for (const [number, block] of this.#blocks.entries()) {
      if (block === undefined || isSeen[number] === 0) continue;
      block.isRetained = true;
      blocks.set(number, block);
    }
    return new LazyVersions(refs, blocks, form);
  }

  // ---- removing

  #setNext(ref: VersionRef, next: VersionRef): void {
    this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 7] = next;
  }

  #setPrevious(ref: VersionRef, previous: VersionRef): void {
    this.#blockOf(ref).words[((ref & POSITION_MASK) << 1) + 6] = previous;
  }

  /** Takes a version out of the history of its key. Its content stays readable until `remove`. */
  unlink(ref: VersionRef): void {
    const [previous, next] = [this.previous(ref), this.next(ref)];
    if (previous !== NO_REF && this.next(previous) === ref) this.#setNext(previous, next);
    if (next !== NO_REF) this.#setPrevious(next, previous);
    this.#setNext(ref, NO_REF);
    this.#setPrevious(ref, NO_REF);
  }

  /** Frees the memory of a version that nothing refers to any more. */
  remove(ref: VersionRef): void {
    const number = ref >>> POSITION_BITS;
    const block = must(this.#blocks[number], () => `a version is removed from block ${number}, which was freed`);
    const word = (ref & POSITION_MASK) << 1;
    // A double free would release a block that still has versions.
    assert(!this.#isRemoved(ref), () => `a version in block ${number} is removed twice`);
    verify(() => this.#checkUnlinked(ref));
    const size = sizeAt(block, word);
    block.words[word + 8]! |= REMOVED;
    block.used -= size;
    assert(block.used >= 0, () => `block ${number} has ${block.used} bytes of versions`);
    this.#used -= size;
    this.#freeIfEmpty(number);
  }

  // ---- moving

  /**
   * Defragments the blocks incrementally, so that their gaps can be freed.
   * @param budget maximum number of versions to visit. Moving a large one counts as several
   * @returns whether there is nothing more to move
   */
  moveStep(budget: number, moved: Moved): boolean {
    for (let left = budget; this.#emptying !== 0 || this.#chooseBlock(); left -= this.#moveFrom(this.#emptying, left, moved)) {
      if (left <= 0) return false;
    }
    return true;
  }

  /** Selects the most fragmented block, if defragmentation is worthwhile. */
  #chooseBlock(): boolean {
    const gaps = this.#written - this.#used;
    if (gaps < GAPS_BLOCKS_MIN * this.#bytesMin || gaps < this.#written * GAPS_PART) return false;
    let [chosen, least] = [0, 1];
    for (const [number, block] of this.#blocks.entries()) {
      if (block === undefined || number === this.#newest || block.used / block.end >= least) continue;
      [chosen, least] = [number, block.used / block.end];
    }
    [this.#emptying, this.#emptiedTo] = [chosen, 0];
    return chosen !== 0;
  }

  /** @returns the number of versions visited, as `moveStep` counts them */
  #moveFrom(number: number, budget: number, moved: Moved): number {
    const block = this.#blocks[number]!;
    let visited = 0;
    while (visited < budget && this.#emptying === number) {
      assert(this.#emptiedTo < block.end, () => `${block.used} bytes of versions were not found in block ${number}`);
      const word = this.#emptiedTo >>> 2;
      const size = sizeAt(block, word);
      this.#emptiedTo += size;
      visited++;
      if ((block.words[word + 8]! & REMOVED) !== 0) continue;
      this.#move(number * POSITIONS + (word >>> 1), size, moved);
      visited += costOfBytes(size);
    }
    return visited;
  }

  #move(from: VersionRef, size: number, moved: Moved): void {
    const source = this.#blockOf(from);
    const at = (from & POSITION_MASK) << UNIT_BITS;
    const to = this.#reserve(size);
    this.#blockOf(to).bytes.set(source.bytes.subarray(at, at + size), (to & POSITION_MASK) << UNIT_BITS);
    verify(() => {
      const isSame = isSameContent(this.read(from), this.read(to));
      assert(isSame, () => `version ${this.modRevision(from)} of ${JSON.stringify(this.key(from))} has changed while it moved`);
    });
    const [previous, next] = [this.previous(to), this.next(to)];
    if (previous !== NO_REF) this.#setNext(previous, to);
    if (next !== NO_REF) this.#setPrevious(next, to);
    moved(from, to);
    this.remove(from);
  }

  /** Checks all totals, and how the versions are linked. O(n). @throws InvariantError */
  check(): void {
    let [allocated, written, used] = [0, 0, 0];
    for (const [number, block] of this.#blocks.entries()) {
      if (block === undefined) continue;
      const there = usedIn(block);
      for (const word of versionsIn(block)) this.#checkLinks(number * POSITIONS + (word >>> 1));
      assert(there === block.used, () => `block ${number} has ${there} bytes of versions, but a total of ${block.used}`);
      allocated += block.bytes.length;
      written += block.end;
      used += there;
    }
    assert(allocated === this.#allocated, () => `the blocks have ${allocated} bytes, but a total of ${this.#allocated}`);
    assert(written === this.#written, () => `${written} bytes of the blocks were written, but ${this.#written} are counted`);
    assert(used === this.#used, () => `${used} bytes of the blocks are in use, but ${this.#used} are counted`);
  }

  /** Checks that the next version is newer, has the same key, and links back to this one. */
  #checkLinks(ref: VersionRef): void {
    const [previous, next] = [this.previous(ref), this.next(ref)];
    const name = (): string => `version ${this.modRevision(ref)} of ${JSON.stringify(this.key(ref))}`;
    const isThere = (one: VersionRef): boolean => this.#blocks[one >>> POSITION_BITS] !== undefined && !this.#isRemoved(one);
    const areThere = [previous, next].every((one) => one === NO_REF || isThere(one));
    assert(areThere, () => `${name()} is linked with a version that was removed`);
    if (next === NO_REF) return;
    assert(this.keyBytes(next) === this.keyBytes(ref), () => `${name()} is followed by a version with a key of another length`);
    assert(this.previous(next) === ref, () => `${name()} is followed by one that follows another one`);
    assert(this.key(next) === this.key(ref), () => `${name()} is followed by a version of another key`);
  }

  /** Checks that no neighbour links to a removed version. Such a link would dangle. */
  #checkUnlinked(ref: VersionRef): void {
    const [previous, next] = [this.previous(ref), this.next(ref)];
    const isLinked = (previous !== NO_REF && this.next(previous) === ref) || (next !== NO_REF && this.previous(next) === ref);
    assert(!isLinked, () => `version ${this.modRevision(ref)} of ${JSON.stringify(this.key(ref))} is removed, but others refer to it`);
  }
}

/** Typed arrays silently ignore out-of-bounds writes. */
function assertInBounds({ bytes, end }: Block): void {
  assert(end <= bytes.length, () => `a block has ${bytes.length} bytes, but versions up to ${end}`);
}
