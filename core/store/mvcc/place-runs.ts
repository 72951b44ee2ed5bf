/** Collects refs in the runs that the index returns. Growing an array to a million takes longer than the scan itself. */
import type { Place } from "./version-block.ts";

/** From this length on, refs are stored off-heap, in half the memory. */
export const MANY_PLACES = 10_000;

/** A plain array if there are fewer than `MANY_REFS`. */
export type Places = Place[] | Uint32Array;

/** Only valid until the index changes, since the runs are not copied. */
export class PlaceRuns {
  readonly #runs: (readonly Place[])[] = [];
  length = 0;

  add(run: readonly Place[]): void {
    if (run.length > 0) this.#runs.push(run);
    this.length += run.length;
  }

  /** Concatenates the runs. */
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
