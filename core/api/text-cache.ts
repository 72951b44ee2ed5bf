/** Remembers what was found out about texts of requests, such as tokens, in limited memory. */
import { type Bytes, standalone } from "../bytes/bytes.ts";

/** What an entry takes besides its text, with a small object as its value. */
const ENTRY_BYTES = 150;

/** The memory for all caches of one kind, of which each namespace may have its own. When it is used up, all are emptied. */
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

/** Values by text. Any of them may be forgotten at any time. */
export class TextCache<T> {
  readonly #budget: CacheBudget;
  readonly #entries = new Map<string, T>();

  constructor(budget: CacheBudget) {
    this.#budget = budget;
  }

  get(text: string): T | undefined {
    return this.#entries.get(text);
  }

  /** The text is copied, since the value of a header keeps the whole request. @param valueBytes if the value is not small */
  set(text: string, value: T, valueBytes = 0): void {
    this.#budget.spend(this.#entries, ENTRY_BYTES + text.length + valueBytes);
    this.#entries.set(standalone(text as Bytes), value);
  }

  clear(): void {
    this.#entries.clear();
  }
}
