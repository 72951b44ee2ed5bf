/** Collects places as the index hands them out, in runs. An array that grows to a million takes longer than finding them. */
import type { Place } from "./version-block.ts";

/** From this number on, places are listed outside the heap, in half the memory. */
export const MANY_PLACES = 10_000;

/** An array if they are fewer than `MANY_PLACES`. */
export type Places = Place[] | Uint32Array;

/** Only valid until the index changes, since the runs are not copied. */
export class PlaceRuns {
  readonly #runs: (readonly Place[])[] = [];
  length = 0;

  add(run: readonly Place[]): void {
    if (run.length > 0) this.#runs.push(run);
    this.length += run.length;
  }

  /** Copies all into one list. */
  joined(): Places {
    if (this.length < MANY_PLACES) return ([] as Place[]).concat(...this.#runs);
    const places = new Uint32Array(this.length);
    this.#runs.reduce((at, run) => copy(run, places, at), 0);
    return places;
  }
}

/** Quicker than `set` for a few numbers. @returns where the copy ends */
function copy(run: readonly Place[], to: Uint32Array, at: number): number {
  for (let n = 0; n < run.length; n++) to[at + n] = run[n]!;
  return at + run.length;
}
