/**
 * Finds versions of a key by their revision. The versions of a key are a linked list that is followed from the newest one, which is quick for
 * nearly all keys. In a long list, every eighth version is marked when somebody first goes through it, and later searches begin at a mark.
 */
import { type Bytes, HASHED_MAX } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { NOWHERE, type Place } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** Number of steps after which a key gets marks. With that, all marks take a few bytes for each version at most. */
const STEPS_MAX = 32;
/** Number of versions from one mark to the next, or up to twice as many. */
const STRIDE = 8;

/** The marks of a key, oldest first. The newest version has none, since it may still be replaced within its revision. */
interface Marks {
  /** Those up to the revision that was compacted last may lead nowhere. */
  readonly places: Place[];
  readonly revisions: number[];
}

export class KeyHistories {
  readonly #blocks: VersionBlocks;
  readonly #known = new Map<Bytes, Marks>();
  /** Versions up to this revision may have been freed. */
  #freedTo = -1;
  /** When compaction reaches this revision, all marks are dropped, so that those of freed versions do not pile up. */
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

  /** The same for an entry of the index, whose key is only read if it has changed several times since. */
  atOf(leaf: LazyKeys<Place>, newest: Place, revision: number): Place {
    const blocks = this.#blocks;
    if (blocks.modRevision(newest) <= revision) return newest;
    const before = blocks.previous(newest);
    return before === NOWHERE || blocks.modRevision(before) <= revision ? before : this.at(leaf.keyFor(newest), newest, revision);
  }

  /**
   * The earliest version of a key after a revision; `NOWHERE` if there is none. A very long key gets marks so late that few can have them, and
   * finding its own takes no longer than the steps before.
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

  /** Only the versions after the last mark are visited. */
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
    added.pop(); // it may be right after the last one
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

  /** Must be called before the versions are freed that this revision has replaced or deleted. */
  freeing(revision: number): void {
    this.#freedTo = revision;
    if (revision >= this.#dropAt && this.#known.size > 0) this.#known.clear();
  }

  /** Each mark is a version of its key. O(n). @throws InvariantError */
  check(): void {
    const blocks = this.#blocks;
    for (const [key, { places, revisions }] of this.#known) {
      const isRight = (place: Place, at: number): boolean =>
        revisions[at]! <= this.#freedTo || (blocks.key(place) === key && blocks.modRevision(place) === revisions[at]);
      assert(places.every(isRight), () => `the remembered history of ${JSON.stringify(key)} is not that of its versions`);
    }
  }
}
