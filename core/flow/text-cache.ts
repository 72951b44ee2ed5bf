/** A memory-bounded cache keyed by strings from requests, such as tokens. */
import { type Bytes, standalone } from "../bytes/bytes.ts";

/** Overhead of an entry besides its key, with a small object as its value. */
const ENTRY_BYTES = 150;

/** Budget shared by all caches of one kind, across namespaces. When it is exhausted, all are cleared. */
export class CacheBudget {
  readonly #bytesMax: number;
  readonly #filled = new Set<Map<string, unknown>>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Call this before an entry is added. */
  spend(entries: Map<string, unknown>, bytes: number): void {
    if (this.#bytes + bytes > this.#bytesMax) {
      for (const filled of this.#filled) filled.clear();
      this.#filled.clear();
      this.#bytes = 0;
    }
    this.#bytes += bytes;
    this.#filled.add(entries);
  }
}

/** Values by string key. Any entry may be evicted at any time. */
export class TextCache<T> {
  readonly #budget: CacheBudget;
  readonly #entries = new Map<string, T>();

  constructor(budget: CacheBudget) {
    this.#budget = budget;
  }

  get(text: string): T | undefined {
    return this.#entries.get(text);
  }

  /** Copies the key, because a header substring retains the whole request. @param valueBytes size of a large value */
  set(text: string, value: T, valueBytes = 0): void {
    this.#budget.spend(this.#entries, ENTRY_BYTES + text.length + valueBytes);
    this.#entries.set(standalone(text as Bytes), value);
  }

  clear(): void {
    this.#entries.clear();
  }
}
