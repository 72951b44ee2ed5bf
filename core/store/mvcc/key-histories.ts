/**
 * Finds versions of a key by their revision. The versions of a key are a linked list that is followed from the newest one, which is quick for
 * nearly all keys. Of the few that have hundreds of versions, the places are remembered in an array, which is searched.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";
import { NOWHERE, type Place } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** Number of steps after which the places of a key are remembered. */
const STEPS_MAX = 256;
/** Maximum number of keys whose places are remembered. */
const KEYS_MAX = 8;

export class KeyHistories {
  readonly #blocks: VersionBlocks;
  /** The places of long histories, oldest first. */
  readonly #known = new Map<Bytes, Place[]>();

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

  /** The earliest version of a key after a revision; `NOWHERE` if there is none. */
  after(key: Bytes, newest: Place, revision: number): Place {
    let found = NOWHERE;
    let place = newest;
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      if (place === NOWHERE || this.#blocks.modRevision(place) <= revision) return found;
      found = place;
      place = this.#blocks.previous(place);
    }
    const places = this.#placesOf(key, newest);
    return places[this.#indexAfter(places, revision)] ?? NOWHERE;
  }

  /** Index of the first place with a later revision. */
  #indexAfter(places: readonly Place[], revision: number): number {
    return firstIndex(places.length, (at) => this.#blocks.modRevision(places[at]!) <= revision);
  }

  /** All places of a key. Only those that were added since the last call are visited. */
  #placesOf(key: Bytes, newest: Place): Place[] {
    const known = this.#known.get(key) ?? [];
    const last = known.at(-1) ?? NOWHERE;
    const added: Place[] = [];
    for (let place = newest; place !== last && place !== NOWHERE; place = this.#blocks.previous(place)) added.push(place);
    for (let at = added.length - 1; at >= 0; at--) known.push(added[at]!);
    this.#known.delete(key);
    this.#known.set(key, known);
    if (this.#known.size > KEYS_MAX) this.#known.delete(this.#known.keys().next().value!);
    return known;
  }

  /** Must be called whenever a version has moved, while its old place is still readable. */
  moved(from: Place, to: Place): void {
    if (this.#known.size === 0) return;
    const places = this.#known.get(this.#blocks.key(to));
    const at = places === undefined ? -1 : this.#indexAfter(places, this.#blocks.modRevision(to)) - 1;
    if (places?.[at] === from) places[at] = to;
  }

  /** Must be called whenever versions were removed. */
  forget(): void {
    if (this.#known.size > 0) this.#known.clear();
  }

  /** Each remembered history is the one in the blocks. O(n). @throws InvariantError */
  check(): void {
    for (const [key, places] of this.#known) {
      const isWhole = places.every((place, at) => this.#blocks.previous(place) === (places[at - 1] ?? NOWHERE));
      assert(isWhole, () => `the remembered history of ${JSON.stringify(key)} is not that of its versions`);
    }
  }
}
