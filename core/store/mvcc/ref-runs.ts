/** Collects refs in the runs that the index returns. Growing an array to a million takes longer than the scan itself. */
import type { VersionRef } from "./version-block.ts";

/** From this length on, refs are stored off-heap, in half the memory. */
export const MANY_REFS = 10_000;

/** A plain array if there are fewer than `MANY_REFS`. */
export type VersionRefs = VersionRef[] | Uint32Array;

/** Only valid until the index changes, since the runs are not copied. */
export class RefRuns {
  readonly #runs: (readonly VersionRef[])[] = [];
  length = 0;

  add(run: readonly VersionRef[]): void {
    if (run.length > 0) this.#runs.push(run);
    this.length += run.length;
  }

  /** Concatenates the runs. */
  joined(): VersionRefs {
    if (this.length < MANY_REFS) return ([] as VersionRef[]).concat(...this.#runs);
    const refs = new Uint32Array(this.length);
    this.#runs.reduce((at, run) => copy(run, refs, at), 0);
    return refs;
  }
}

/** Quicker than `set` for a few numbers. @returns where the copy ends */
function copy(run: readonly VersionRef[], to: Uint32Array, at: number): number {
  for (let n = 0; n < run.length; n++) to[at + n] = run[n]!;
  return at + run.length;
}
