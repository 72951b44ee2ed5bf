/** An immutable view of the store, for snapshots and copies, which are written in slices while the store serves requests. */
import { type Bytes, EMPTY, successor } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import type { KeyValue } from "../command.ts";
import type { V2Note } from "../v2-tree/v2-command.ts";
import type { Deletion } from "./compacted-deletions.ts";
import { noteOf, refsOf } from "./logged-revision.ts";
import { sortInSlices } from "./sliced-sort.ts";
import type { StoreParts } from "./store-parts.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";
import { type HistoryBounds, VersionCopier } from "./version-copier.ts";
import { type HistoryVersion, VersionInBlock } from "./version-in-block.ts";

/** Number of keys that are visited in one slice. */
const SLICE_KEYS = 5_000;

/** The versions that a snapshot contains. Its writer reads them once, in this order. */
export interface SnapshotVersions {
  readonly revision: number;
  readonly compactedRevision: number;
  /**
   * Iterates lazily over the versions of `key` after revision `after`, then over those of all later keys, including tombstones. A write
   * invalidates the iterator. To resume, call this again with the last version returned.
   */
  versionsFrom(key: Bytes, after: number): Iterable<KeyValue>;
  /** Copies the same versions in their raw layout. Only for in-memory stores. */
  copier?(): VersionCopier;
  /** The first revision that `record` accepts; `revision` + 1 if there is none. */
  readonly firstRecord: number;
  record(revision: number): FrozenRecord;
  /** The deletions of the compacted revision, which `record` leaves out. Undefined if they are unknown, or it has no record. */
  deletions?(): Iterable<Deletion> | undefined;
}

/** A view of the committed state that does not change. See `StateVersions.freeze`. */
export interface FrozenVersions extends SnapshotVersions {
  /**
   * Iterates lazily over the same versions by revision. Within a revision they are in write order, or in key order after a compaction. A
   * key that was deleted and rewritten in one revision has both changes. The store may change during the iteration. Each version is valid
   * only until the next one, but its bytes do not move until `release`. `undefined` is a yield point.
   */
  history(): Iterable<HistoryVersion | undefined>;
  record(revision: number): FrozenRecord;
  release(): void;
}

/** The changes of one revision, without what `versionsFrom` returns. */
export interface FrozenRecord {
  readonly note: V2Note | null;
  readonly time: number;
  /** See `Origin`. */
  readonly author: Bytes;
  /** Number of keys in `RevisionRecord.kvs`. */
  readonly length: number;
  key(at: number): Bytes;
}

/** A `FrozenRecord` read from a snapshot, which stores only the order of its keys. */
export interface OrderedRecord extends Omit<FrozenRecord, "key"> {
  /** For each key in byte order, the position in which it was written. */
  readonly order: readonly number[];
}

/** Freezes an in-memory store. @param release see `FrozenVersions`. No version may be freed before it is called */
export function freezeParts(parts: StoreParts, bounds: HistoryBounds, release: () => void): FrozenVersions {
  const { revision, compactedRevision } = bounds;
  let isHeld = true;
  const held = (): StoreParts => {
    // After the release, refs may point to other versions.
    assert(isHeld, () => `the state at revision ${revision} is read after it was released`);
    return parts;
  };
  return {
    revision,
    compactedRevision,
    versionsFrom: (key, after) => versionsFrom(held(), { key, after }, bounds),
    copier: () => new VersionCopier(held, bounds),
    history: () => historyOf(held(), bounds),
    record: (at) => recordOf(held(), at, compactedRevision),
    firstRecord: Math.max(compactedRevision, parts.log.first),
    release: () => {
      isHeld = false;
      release();
    },
  };
}

/**
 * Iterates over the versions from a key on, in order of key and revision, that are visible at the compacted revision or were written later.
 * @param start for the first key, only versions after this revision are included
 */
export function* versionsFrom(
  { blocks, tree, histories }: StoreParts,
  start: { readonly key: Bytes; readonly after: number },
  { revision, compactedRevision: compacted }: HistoryBounds,
): Generator<KeyValue, void, void> {
  const cursor = tree.seek(start.key);
  for (let newest = cursor.step(false); newest !== undefined; newest = cursor.step(false)) {
    const from = cursor.key === start.key ? start.after : -1;
    let ref = histories.after(cursor.key, newest, Math.max(from, compacted));
    const base = ref === NO_REF ? newest : blocks.previous(ref);
    if (from < compacted && base !== NO_REF && blocks.modRevision(base) > from && blocks.isLive(base)) yield blocks.read(base, cursor.key);
    for (; ref !== NO_REF && blocks.modRevision(ref) <= revision; ref = blocks.next(ref)) yield blocks.read(ref, cursor.key);
  }
}

function recordOf({ blocks, log }: StoreParts, revision: number, compacted: number): FrozenRecord {
  const entry = log.entry(revision);
  const all = revision > compacted;
  const refs = all ? refsOf(entry) : refsOf(entry).filter((ref) => blocks.isLive(ref));
  return {
    note: all ? noteOf(entry, blocks) : null,
    time: log.time(revision),
    author: log.author(revision),
    length: refs.length,
    key: (at) => blocks.key(refs[at]!),
  };
}

/** See `FrozenVersions.history`. Nothing is freed during the iteration, so refs stay valid. */
function* historyOf(parts: StoreParts, { revision, compactedRevision }: HistoryBounds): Generator<VersionInBlock | undefined, void, void> {
  const { blocks, log } = parts;
  const version = new VersionInBlock();
  for (const ref of yield* visibleAt(parts, compactedRevision)) {
    version.read(blocks.blockAt(ref), ref);
    yield version;
  }
  for (let at = Math.max(compactedRevision + 1, log.first); at <= revision; at++) {
    for (const ref of refsOf(log.entry(at))) {
      const written = blocks.modRevision(ref);
      assert(written === at, () => `the history has a version of revision ${written} at revision ${at}`);
      const withKey = blocks.withKey(ref);
      version.read(blocks.blockAt(withKey), withKey);
      if (withKey !== ref) version.delete(at);
      const replaced = version.version === 1 ? blocks.previous(ref) : NO_REF;
      if (replaced !== NO_REF && blocks.isLive(replaced)) {
        version.delete();
        yield version;
        version.read(blocks.blockAt(ref), ref);
      }
      yield version;
    }
  }
}

/** The versions that were visible at a revision, in the order of their revisions. */
function* visibleAt({ blocks, tree, histories }: StoreParts, revision: number): Generator<undefined, readonly VersionRef[], void> {
  const found: VersionRef[] = [];
  // Writes invalidate a cursor, so every slice opens a new one.
  for (let from: Bytes | null = revision < 2 ? null : EMPTY; from !== null;) {
    const cursor = tree.seek(from);
    from = null;
    let left = SLICE_KEYS;
    for (let newest = cursor.step(false); newest !== undefined && from === null; newest = cursor.step(false)) {
      const ref = histories.at(cursor.key, newest, revision);
      if (ref !== NO_REF && blocks.isLive(ref)) found.push(ref);
      if (--left === 0) from = successor(cursor.key);
    }
    yield undefined;
  }
  return yield* sortInSlices(found, (a, b) => blocks.modRevision(a) - blocks.modRevision(b));
}
