/**
 * Builds the content of an in-memory store from a snapshot: versions sorted by key and revision, followed by the additional data of the
 * revision log. Each version is written to its block at once. The input is not trusted: errors in it are reported and never lead to an
 * assertion.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errMalformed } from "../../bytes/msgpack.ts";
import { assert, verify } from "../../invariant.ts";
import { type LeaseId, NO_LEASE } from "../command.ts";
import type { MemoryLeaseTable } from "../lease/lease-table.ts";
import type { V2Note } from "../v2-tree/v2-command.ts";
import type { CompactedDeletions } from "./compacted-deletions.ts";
import type { LoadedVersions } from "./store-parts.ts";
import { entryOf } from "./logged-revision.ts";
import { RevisionLog } from "./revision-log.ts";
import { VERSION_OVERHEAD_BYTES, versionHash } from "./version.ts";
import { TRUNCATED_VERSION, SAME_KEY_WORD, IS_LITTLE_ENDIAN } from "./copied-versions.ts";
import {
  HEAD_BYTES,
  HEAD_WORDS,
  HIGH_MASK,
  KEY_LENGTH_MASK,
  LEASE_LENGTH_MAX,
  NO_REF,
  POSITION_MASK,
  UNIT_BITS,
  UNIT_BYTES,
  VERSION_MAX,
  WORD,
  type VersionRef,
} from "./version-block.ts";
import { VersionBlocks } from "./version-blocks.ts";
import { VersionRow } from "./version-row.ts";

export interface VersionLoaderOptions {
  readonly revision: number;
  readonly compactedRevision: number;
  /** The first revision for which `revision` will be called. */
  readonly firstRecord: number;
  /** Must be complete. Keys are attached to these leases. */
  readonly leases: MemoryLeaseTable;
}

/** Receives the versions of a snapshot. Call `version` for all versions, then `revision` for all revisions, then `finish`. */
export interface VersionSink<V> {
  /**
   * Adds the next version.
   * @param row only valid during the call
   * @returns a description of the error in it, or null
   */
  version(row: VersionRow): string | null;
  /**
   * Adds raw copies in bulk. A sink without this method receives them through `version`.
   * @param copies only valid during the call @param areLocal whether this member computed their hashes
   * @returns their number, or an error description
   */
  copies?(copies: Uint8Array, areLocal: boolean): number | string;
  /**
   * Adds the next revision.
   * @param order null if the revision wrote one key; otherwise, for each of its keys in byte order, the position in which it was written
   * @throws QuorateError malformed
   */
  revision(time: number, order: readonly number[] | null, note: V2Note | null, author: Bytes): void;
  /** @param deletions those of the compacted revision, if the snapshot has them @throws QuorateError malformed if revisions are missing */
  finish(deletions?: CompactedDeletions): V;
}

/** Validates the revisions in a snapshot's header. @throws QuorateError malformed */
export function checkBounds({ revision, compactedRevision, firstRecord }: VersionLoaderOptions): void {
  if (revision < 1 || compactedRevision > revision || compactedRevision < -1) {
    throw errMalformed(`revision ${revision} does not match the compaction at ${compactedRevision}`);
  }
  if (firstRecord < Math.max(2, compactedRevision) || firstRecord > Math.max(2, compactedRevision + 1)) {
    throw errMalformed(`a log that begins at ${firstRecord} does not match the compaction at ${compactedRevision}`);
  }
}

/**
 * @param lastRevision revision of the preceding version; -1 if there is none
 * @param isNext whether the row's key, if it has one, sorts after the preceding key
 * @returns a description of the error in a version, or null
 */
export function faultOf(
  { hasSameKey, createRevision, modRevision, version, lease }: VersionRow,
  lastRevision: number,
  isNext: boolean,
  bounds: VersionLoaderOptions,
): string | null {
  if (hasSameKey ? lastRevision < 0 : !isNext) return "key out of order";
  if (modRevision > bounds.revision || createRevision < 0 || createRevision > modRevision)
    return `version with invalid revision ${modRevision}`;
  if (hasSameKey && modRevision <= lastRevision) return "versions out of order";
  if (version < 0 || version > VERSION_MAX) return `version with number ${version}`;
  if (version === 0 && modRevision <= bounds.compactedRevision) return "tombstone before the compaction";
  // A replaced version may name a lease that no longer exists, but a current one may not.
  if (lease.length > LEASE_LENGTH_MAX) return `version with a lease of ${lease.length} characters`;
  return null;
}

/** Builds the content of a store in memory. */
export class VersionLoader implements VersionSink<LoadedVersions> {
  readonly #options: VersionLoaderOptions;
  readonly #blocks = new VersionBlocks();
  /** The newest version of each key. */
  readonly #newest: VersionRef[] = [];
  /** The versions written by each revision, in order of their keys, starting with `firstRecord`. */
  readonly #written: (VersionRef | VersionRef[] | undefined)[] = [];
  /** The bytes that each revision has made unreachable, starting with `firstRecord`. See `RevisionLog`. */
  readonly #freed: number[] = [];
  /** Revisions in which a key was written twice, which shows when its version number does not match the previous version. */
  readonly #revisionsWithRewrites = new Set<number>();
  readonly #log: RevisionLog;
  /** The version that was added last, or `NO_REF`. */
  #last = NO_REF;
  #lastRevision = -1;
  #lastLease: LeaseId = NO_LEASE;
  /** Scratch row for the fields of a copy. */
  readonly #copy = new VersionRow();
  #bytes = 0;
  #hash = 0;

  constructor(options: VersionLoaderOptions) {
    checkBounds(options);
    this.#options = options;
    this.#log = new RevisionLog(options.firstRecord);
  }

  version(row: VersionRow): string | null {
    const last = this.#last;
    const isNext = last === NO_REF || row.hasSameKey || this.#blocks.isBefore(last, row);
    const wrong = faultOf(row, this.#lastRevision, isNext, this.#options);
    if (wrong !== null) return wrong;
    const fault = row.hasSameKey ? null : this.#closeKey();
    const before = row.hasSameKey ? this.#newest.pop()! : NO_REF;
    const added = this.#blocks.addRow(row, before);
    this.#checkAdded(added, before, row);
    this.#added(added, before, row);
    return fault;
  }

  copies(copies: Uint8Array, areLocal: boolean): number | string {
    const [blocks, row] = [this.#blocks, this.#copy];
    let ref = blocks.addCopies(copies);
    let count = 0;
    for (let left = copies.length; left > 0; count++) {
      if (areLocal && IS_LITTLE_ENDIAN) {
        const [from, keys] = [ref, this.#newest.length];
        ref = this.#addPlain(from, left);
        count += this.#newest.length - keys;
        left -= (ref - from) << UNIT_BITS;
        if (left === 0) break;
      }
      const size = blocks.readCopiedVersion(ref, left, row);
      if (size === 0) return TRUNCATED_VERSION;
      const order = this.#last === NO_REF ? -1 : blocks.compareKeys(this.#last, ref);
      const wrong = faultOf(row, this.#lastRevision, order < 0, this.#options);
      if (wrong !== null) return wrong;
      if (row.hasSameKey && order !== 0) return "key that is not that of the version before";
      const fault = row.hasSameKey ? null : this.#closeKey();
      if (fault !== null) return fault;
      const before = row.hasSameKey ? this.#newest.pop()! : NO_REF;
      blocks.linkCopy(ref, before);
      if (!areLocal && row.version > 0 && blocks.hash(ref) !== blocks.setHash(ref)) return "version with a wrong hash";
      this.#added(ref, before, row);
      ref += size >>> UNIT_BITS;
      left -= size;
    }
    return count;
  }

  /**
   * Fast path for copies written by this member, whose order is already checked. Continues while each starts a new key and has neither
   * lease nor content type. That covers most of a large store, whose startup would otherwise take 50% longer.
   * @param available number of bytes from `from` to the end of the copies
   * @returns the ref of the first copy not added, which the caller validates
   */
  #addPlain(from: VersionRef, available: number): VersionRef {
    const { revision, firstRecord } = this.#options;
    const { words } = this.#blocks.blockAt(from);
    const begin = (from & POSITION_MASK) << 1;
    const end = begin + (available >>> 2);
    const refOf = (word: number): VersionRef => from + ((word - begin) >>> 1);
    let [word, last, hash, bytes] = [begin, -1, 0, 0];
    while (word + HEAD_WORDS <= end) {
      const [keyLength, valueLength, high] = [words[word + 8]!, words[word + 9]!, words[word + 3]!];
      const isPlain = keyLength <= KEY_LENGTH_MASK && high <= HIGH_MASK && words[word + 2] !== 0 && words[word + SAME_KEY_WORD] === 0;
      const next = word + 2 * Math.ceil((HEAD_BYTES + keyLength + valueLength) / UNIT_BYTES);
      const modRevision = high * WORD + words[word]!;
      const createRevision = (words[word + 4]! & HIGH_MASK) * WORD + words[word + 1]!;
      if (!isPlain || next > end || modRevision > revision || createRevision > modRevision) break;
      if (last >= 0) hash = (hash + words[last + 5]!) | 0;
      else if (this.#closeKey() !== null) break;
      this.#newest.push(refOf(word));
      if (modRevision >= firstRecord) this.#addWritten(modRevision - firstRecord, refOf(word));
      bytes += keyLength + valueLength + VERSION_OVERHEAD_BYTES;
      this.#lastRevision = modRevision;
      last = word;
      word = next;
    }
    if (last < 0) return from;
    this.#last = refOf(last);
    this.#lastLease = NO_LEASE;
    this.#hash = (this.#hash + hash) | 0;
    this.#bytes += bytes;
    return refOf(word);
  }

  #checkAdded(added: VersionRef, before: VersionRef, row: VersionRow): void {
    const blocks = this.#blocks;
    verify(() => {
      const key = row.key ?? blocks.key(before);
      const isSame =
        versionHash(blocks.read(added)) === versionHash(row.read(key)) &&
        (row.version === 0 || blocks.hash(added) === versionHash(row.read(key)));
      assert(isSame, () => `version ${row.modRevision} of ${JSON.stringify(key)} is stored differently than the snapshot has it`);
    });
  }

  /** Counts a version that is in its block now. @param before the previous one of the same key */
  #added(added: VersionRef, before: VersionRef, { modRevision, version, lease }: VersionRow): void {
    const blocks = this.#blocks;
    this.#last = added;
    this.#lastRevision = modRevision;
    this.#lastLease = lease;
    this.#newest.push(added);
    const bytes = blocks.bytes(added);
    this.#bytes += bytes;
    const index = modRevision - this.#options.firstRecord;
    if (index < 0) return;
    this.#addWritten(index, added);
    if (before === NO_REF && version > 0) return; // the common case
    const replaced = before !== NO_REF && blocks.isLive(before);
    this.#freed[index]! += (replaced ? blocks.bytes(before) : 0) + (version === 0 ? bytes : 0);
    if (modRevision > this.#options.compactedRevision && (version === 0 ? !replaced : version === 1 && replaced))
      this.#revisionsWithRewrites.add(modRevision);
  }

  /** Adds a key to a revision. */
  #addWritten(index: number, ref: VersionRef): void {
    const written = this.#written[index];
    if (written === undefined) this.#setWritten(index, ref);
    else if (typeof written !== "number") written.push(ref);
    else this.#written[index] = [written, ref];
  }

  /** Adds the first key of a revision, and fills the gaps in the arrays. */
  #setWritten(index: number, ref: VersionRef): void {
    while (this.#written.length <= index) {
      this.#written.push(undefined);
      this.#freed.push(0);
    }
    this.#written[index] = ref;
  }

  /** Completes the last key: its latest version is the current one. @returns a description of the error in it, or null */
  #closeKey(): string | null {
    const [newest, lease] = [this.#last, this.#lastLease];
    if (newest === NO_REF || !this.#blocks.isLive(newest)) return null;
    this.#hash = (this.#hash + this.#blocks.hash(newest)) | 0;
    if (lease === NO_LEASE) return null;
    if (this.#options.leases.get(lease) === undefined) return `key with unknown lease ${lease}`;
    this.#options.leases.attach(lease, this.#blocks.key(newest));
    return null;
  }

  revision(time: number, order: readonly number[] | null, note: V2Note | null, author: Bytes): void {
    const revision = this.#log.end;
    const index = revision - this.#options.firstRecord;
    const written = this.#written[index];
    const sorted = written === undefined ? [] : Array.isArray(written) ? written : [written];
    const freed = this.#freed[index] ?? 0;
    const hasRewrites = this.#revisionsWithRewrites.has(revision);
    this.#written[index] = undefined;
    const refs = order === null && sorted.length === 1 ? sorted : inOrder(sorted, order ?? [0]);
    if (refs === undefined) throw errMalformed(`revision ${revision} has ${sorted.length} keys, but an order for ${order?.length ?? 1}`);
    if (refs.length === 0 && revision > this.#options.compactedRevision) throw errMalformed(`revision ${revision} has no keys`);
    this.#log.append(entryOf(refs, note, hasRewrites, this.#blocks), time, freed, author);
  }

  finish(deletions?: CompactedDeletions): LoadedVersions {
    const fault = this.#closeKey();
    if (fault !== null) throw errMalformed(fault);
    const { revision, compactedRevision } = this.#options;
    if (this.#log.end !== revision + 1)
      throw errMalformed(`the log ends before revision ${this.#log.end}, but the store is at revision ${revision}`);
    return {
      revision,
      compactedRevision,
      newest: this.#newest,
      blocks: this.#blocks,
      log: this.#log,
      bytes: this.#bytes,
      hash: this.#hash,
      deletions,
    };
  }
}

/** Sorts versions by the position of each. @returns undefined if the positions are not those of a permutation */
function inOrder(refs: readonly VersionRef[], positions: readonly number[]): VersionRef[] | undefined {
  if (refs.length !== positions.length) return undefined;
  if (positions.every((position, index) => position === index)) return refs.slice(); // without spare capacity
  const ordered = refs.map(() => NO_REF);
  for (const [index, position] of positions.entries()) if (position >= 0 && position < ordered.length) ordered[position] = refs[index]!;
  return ordered.includes(NO_REF) ? undefined : ordered;
}
