/** Limits the stored results of all session tables together. It keeps a running total, so that a write does not visit every namespace. */
import { MemorySessionTable } from "./sessions.ts";
import type { SessionTable } from "./state-storage-port.ts";

/** An eviction frees this part of the limit in addition, so that the next writes need none. */
const HEADROOM_PART = 1 / 256;

export class ResultLimit {
  readonly #charsMax: number;
  readonly #tables: () => readonly SessionTable[];
  /** What each table contributes to the total. */
  readonly #counted = new WeakMap<SessionTable, number>();
  /** An upper bound: it includes deleted namespaces until the next recount. */
  #chars = Infinity;

  constructor(charsMax: number, tables: () => readonly SessionTable[]) {
    this.#charsMax = charsMax;
    this.#tables = tables;
  }

  /** Call after a result was stored. Above the limit, drops the oldest results of the largest table. */
  enforce(changed: SessionTable): void {
    if (!(changed instanceof MemorySessionTable)) return;
    this.#chars += changed.chars - (this.#counted.get(changed) ?? 0);
    this.#counted.set(changed, changed.chars);
    if (this.#chars > this.#charsMax) this.#recountAndEvict();
  }

  /** Call when a snapshot replaces the content of the tables. */
  invalidate(): void {
    this.#chars = Infinity;
  }

  #recountAndEvict(): void {
    const tables = this.#tables().filter((table) => table instanceof MemorySessionTable);
    const total = (): number => tables.reduce((sum, { chars }) => sum + chars, 0);
    const target = this.#charsMax * (1 - HEADROOM_PART);
    for (this.#chars = total(); this.#chars > target; this.#chars = total()) {
      const largest = tables.reduce((one, other) => (other.chars > one.chars ? other : one));
      largest.dropResults(Math.max(0, largest.chars - (this.#chars - target)));
    }
    for (const table of tables) this.#counted.set(table, table.chars);
  }
}
