/** Caches key counts at past revisions, which are slow to compute. A paginating client needs the count of its remaining range next. */
import type { KeyRange } from "../command.ts";

/** Each paginating client needs about one entry. */
const COUNTS_MAX = 16;

interface CachedCount extends KeyRange {
  readonly revision: number;
  readonly count: number;
}

export class CountCache {
  readonly #counts: CachedCount[] = [];

  /** The oldest first. */
  get all(): readonly CachedCount[] {
    return this.#counts;
  }

  find({ key, end }: KeyRange, revision: number): number | undefined {
    return this.#counts.find((one) => one.revision === revision && one.key === key && one.end === end)?.count;
  }

  add({ key, end }: KeyRange, revision: number, count: number): void {
    if (this.#counts.length === COUNTS_MAX) this.#counts.shift();
    this.#counts.push({ key, end, revision, count });
  }

  clear(): void {
    this.#counts.length = 0;
  }
}
