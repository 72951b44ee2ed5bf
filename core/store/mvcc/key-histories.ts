/**
 * Finds versions of a key by revision. They form a linked list that is traversed from the newest one, which is fast for nearly all keys.
 * The first traversal of a long list creates a skip pointer to every eighth version, where later searches start.
 */
import { type Bytes, HASHED_MAX } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { NOWHERE, type Place } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** Traversal length at which a key gets skip pointers. This limits their memory to a few bytes per version. */
const STEPS_MAX = 32;
/** Number of versions between skip pointers; can be up to twice this. */
const STRIDE = 8;

/** The skip pointers of a key, oldest first. The newest version has none, since it may still be replaced within its revision. */
interface Marks {
  /** Refs up to the last compacted revision may dangle. */
  readonly places: Place[];
  readonly revisions: number[];
}

export class KeyHistories {
  readonly #blocks: VersionBlocks;
  readonly #known = new Map<Bytes, Marks>();
  /** Versions up to this revision may have been freed. */
  #freedTo = -1;
  /** When compaction reaches this revision, all skip pointers are dropped, so that dangling ones do not accumulate. */
  #dropAt = Infinity;

  constructor(blocks: VersionBlocks) {
    this.#blocks = blocks;
  }

  /** The latest version of a key at or before a revision, which may be a deletion; `NOWHERE` if there is none. */
  at(key: Bytes, newest: Place, revision: number): Place {
    const next = this.after(key, newest, revision);
    const found = next === NOWHERE ? newest : this.#blocks.previous(next);
    verify(() => {
      const written = found === NOWHERE ? revision : this.#blocks.modRevision(found);
      assert(written <= revision, () => `a read at revision ${revision} finds a version of revision ${written}`);
    });
    return found;
  }

  /** Like `at` for an index entry. Loads its key only if it has changed several times since the revision. */
  atOf(leaf: LazyKeys<Place>, newest: Place, revision: number): Place {
    const blocks = this.#blocks;
    if (blocks.modRevision(newest) <= revision) return newest;
    const before = blocks.previous(newest);
    return before === NOWHERE || blocks.modRevision(before) <= revision ? before : this.at(leaf.keyFor(newest), newest, revision);
  }

  /**
   * The earliest version of a key after a revision; `NO_REF` if there is none. Very long keys collide in the map, so they get skip pointers
   * only after a traversal that costs as much as the lookup, which few keys can reach.
   */
  after(key: Bytes, newest: Place, revision: number): Place {
    const blocks = this.#blocks;
    let found = NOWHERE;
    let hasJumped = false;
    const soon = key.length <= HASHED_MAX ? STRIDE : -1;
    const late = key.length <= HASHED_MAX ? STEPS_MAX : key.length >>> 3;
    for (let place = newest, steps = 0; place !== NOWHERE && blocks.modRevision(place) > revision; steps++) {
      if (!hasJumped && (steps === late || (steps === soon && this.#known.has(key)))) {
        hasJumped = true;
        const { places, revisions } = this.#marksOf(key, newest);
        const after = Math.max(revision, this.#freedTo);
        place = places[firstIndex(places.length, (at) => revisions[at]! <= after)] ?? place;
      }
      found = place;
      place = blocks.previous(place);
    }
    return found;
  }

  /** Extends the skip pointers of a key, visiting only the versions after the last pointer. */
  #marksOf(key: Bytes, newest: Place): Marks {
    const blocks = this.#blocks;
    let marks = this.#known.get(key);
    if (marks === undefined) {
      if (this.#known.size === 0) this.#dropAt = blocks.modRevision(newest);
      this.#known.set(key, (marks = { places: [], revisions: [] }));
    }
    const last = marks.revisions.at(-1) ?? -1;
    const added: Place[] = [];
    let steps = 0;
    for (let place = newest; place !== NOWHERE && blocks.modRevision(place) > last; place = blocks.previous(place))
      if (++steps % STRIDE === 0) added.push(place);
    added.pop(); // it may be adjacent to the last existing pointer
    for (const place of added.toReversed()) {
      marks.places.push(place);
      marks.revisions.push(blocks.modRevision(place));
    }
    return marks;
  }

  /** Must be called whenever a version has moved. */
  moved(from: Place, to: Place): void {
    const marks = this.#known.size === 0 ? undefined : this.#known.get(this.#blocks.key(to));
    if (marks === undefined) return;
    const revision = this.#blocks.modRevision(to);
    const at = firstIndex(marks.places.length, (one) => marks.revisions[one]! < revision);
    if (marks.places[at] === from) marks.places[at] = to;
  }

  /** Must be called before freeing the versions that this revision replaced or deleted. */
  freeing(revision: number): void {
    this.#freedTo = revision;
    if (revision >= this.#dropAt && this.#known.size > 0) this.#known.clear();
  }

  /** Checks that each skip pointer refers to a version of its key. O(n). @throws InvariantError */
  check(): void {
    const blocks = this.#blocks;
    for (const [key, { places, revisions }] of this.#known) {
      const isRight = (place: Place, at: number): boolean =>
        revisions[at]! <= this.#freedTo || (blocks.key(place) === key && blocks.modRevision(place) === revisions[at]);
      assert(places.every(isRight), () => `the remembered history of ${JSON.stringify(key)} is not that of its versions`);
    }
  }
}
