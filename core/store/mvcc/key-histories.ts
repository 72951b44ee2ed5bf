/**
 * Finds versions of a key by revision. They form a linked list that is traversed from the newest one, which is fast for nearly all keys.
 * The first traversal of a long list creates a skip pointer to every eighth version, where later searches start.
 */
import { type Bytes, HASHED_MAX } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** Traversal length at which a key gets skip pointers. This limits their memory to a few bytes per version. */
const STEPS_MAX = 32;
/** Number of versions between skip pointers; can be up to twice this. */
const STRIDE = 8;

/** The skip pointers of a key, oldest first. The newest version has none, since it may still be replaced within its revision. */
interface SkipPointers {
  /** Refs up to the last compacted revision may dangle. */
  readonly refs: VersionRef[];
  readonly revisions: number[];
}

export class KeyHistories {
  readonly #blocks: VersionBlocks;
  readonly #skips = new Map<Bytes, SkipPointers>();
  /** Versions up to this revision may have been freed. */
  #freedTo = -1;
  /** When compaction reaches this revision, all skip pointers are dropped, so that dangling ones do not accumulate. */
  #dropAt = Infinity;

  constructor(blocks: VersionBlocks) {
    this.#blocks = blocks;
  }

  /** The latest version of a key at or before a revision, which may be a deletion; `NO_REF` if there is none. */
  at(key: Bytes, newest: VersionRef, revision: number): VersionRef {
    const next = this.after(key, newest, revision);
    const found = next === NO_REF ? newest : this.#blocks.previous(next);
    verify(() => {
      const written = found === NO_REF ? revision : this.#blocks.modRevision(found);
      assert(written <= revision, () => `a read at revision ${revision} finds a version of revision ${written}`);
    });
    return found;
  }

  /** Like `at` for an index entry. Loads its key only if it has changed several times since the revision. */
  versionAt(leaf: LazyKeys<VersionRef>, newest: VersionRef, revision: number): VersionRef {
    const blocks = this.#blocks;
    if (blocks.modRevision(newest) <= revision) return newest;
    const before = blocks.previous(newest);
    return before === NO_REF || blocks.modRevision(before) <= revision ? before : this.at(leaf.keyFor(newest), newest, revision);
  }

  /**
   * The earliest version of a key after a revision; `NO_REF` if there is none. Very long keys collide in the map, so they get skip pointers
   * only after a traversal that costs as much as the lookup, which few keys can reach.
   */
  after(key: Bytes, newest: VersionRef, revision: number): VersionRef {
    const blocks = this.#blocks;
    let found = NO_REF;
    let hasJumped = false;
    const soon = key.length <= HASHED_MAX ? STRIDE : -1;
    const late = key.length <= HASHED_MAX ? STEPS_MAX : key.length >>> 3;
    for (let ref = newest, steps = 0; ref !== NO_REF && blocks.modRevision(ref) > revision; steps++) {
      if (!hasJumped && (steps === late || (steps === soon && this.#skips.has(key)))) {
        hasJumped = true;
        const { refs, revisions } = this.#skipsOf(key, newest);
        const after = Math.max(revision, this.#freedTo);
        ref = refs[firstIndex(refs.length, (at) => revisions[at]! <= after)] ?? ref;
      }
      found = ref;
      ref = blocks.previous(ref);
    }
    return found;
  }

  /** Extends the skip pointers of a key, visiting only the versions after the last pointer. */
  #skipsOf(key: Bytes, newest: VersionRef): SkipPointers {
    const blocks = this.#blocks;
    let skips = this.#skips.get(key);
    if (skips === undefined) {
      if (this.#skips.size === 0) this.#dropAt = blocks.modRevision(newest);
      this.#skips.set(key, (skips = { refs: [], revisions: [] }));
    }
    const last = skips.revisions.at(-1) ?? -1;
    const added: VersionRef[] = [];
    let steps = 0;
    for (let ref = newest; ref !== NO_REF && blocks.modRevision(ref) > last; ref = blocks.previous(ref))
      if (++steps % STRIDE === 0) added.push(ref);
    added.pop(); // it may be adjacent to the last existing pointer
    for (const ref of added.toReversed()) {
      skips.refs.push(ref);
      skips.revisions.push(blocks.modRevision(ref));
    }
    return skips;
  }

  /** Must be called whenever a version has moved. */
  moved(from: VersionRef, to: VersionRef): void {
    const skips = this.#skips.size === 0 ? undefined : this.#skips.get(this.#blocks.key(to));
    if (skips === undefined) return;
    const revision = this.#blocks.modRevision(to);
    const at = firstIndex(skips.refs.length, (one) => skips.revisions[one]! < revision);
    if (skips.refs[at] === from) skips.refs[at] = to;
  }

  /** Must be called before freeing the versions that this revision replaced or deleted. */
  freeing(revision: number): void {
    this.#freedTo = revision;
    if (revision >= this.#dropAt && this.#skips.size > 0) this.#skips.clear();
  }

  /** Checks that each skip pointer refers to a version of its key. O(n). @throws InvariantError */
  check(): void {
    const blocks = this.#blocks;
    for (const [key, { refs, revisions }] of this.#skips) {
      const isRight = (ref: VersionRef, at: number): boolean =>
        revisions[at]! <= this.#freedTo || (blocks.key(ref) === key && blocks.modRevision(ref) === revisions[at]);
      assert(refs.every(isRight), () => `the remembered history of ${JSON.stringify(key)} is not that of its versions`);
    }
  }
}
