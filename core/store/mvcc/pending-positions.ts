/**
 * Finds a version among the writes of the open revision. A transaction may delete all keys and rewrite thousands of them, and a linear
 * search for each would take seconds.
 *
 * So would a map of all writes. But tombstones are mostly contiguous in memory, so a sparse index suffices.
 */
import { assert } from "../../invariant.ts";
import { HEAD_BYTES, type Place, UNIT_BITS } from "./version-block.ts";

/** Distance between the refs of adjacent tombstones. */
const MARK_UNITS = HEAD_BYTES >>> UNIT_BITS;
const NOTED_EVERY = 64;

/** A sparse index of the positions in a list of refs that grows at its end. */
export class PendingPositions {
  readonly #places: Place[];
  readonly #noted = new Map<Place, number>();
  #notedTo = 0;

  /** @param refs not copied. May end with holes, which are filled later */
  constructor(places: Place[]) {
    this.#places = places;
  }

  /** Replaces a ref in the list. @returns its position */
  replace(old: Place, place: Place): number {
    this.#noteNew();
    const at = this.#find(old);
    assert(at >= 0, () => "a version of the open revision is not among its writes");
    this.#places[at] = place;
    this.#noted.set(place, at);
    return at;
  }

  #noteNew(): void {
    const places = this.#places;
    let at = this.#notedTo;
    for (; at < places.length && places[at] !== undefined; at++) {
      if (at % NOTED_EVERY === 0 || places[at] !== places[at - 1]! + MARK_UNITS) this.#noted.set(places[at]!, at);
    }
    this.#notedTo = at;
  }

  #find(place: Place): number {
    for (let back = 0; back < NOTED_EVERY; back++) {
      const at = this.#noted.get(place - back * MARK_UNITS);
      if (at !== undefined && this.#places[at + back] === place) return at + back;
    }
    return this.#places.indexOf(place); // compaction has moved it
  }
}
