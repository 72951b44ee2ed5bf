/**
 * Lets few requests read the same long list at a time. Reading is the quickest part of their work. If a thousand did it at once, as when a
 * fleet starts and fetches its configuration, each would keep its copy while it waits to convert and encode it, which fills the heap.
 */
import type { Bytes } from "../bytes/bytes.ts";
import type { PieceLine } from "./piece-line.ts";

export const LIST_READS_AT_ONCE = 4;
/** About so many entries are converted and encoded in a turn. */
export const ENTRIES_PER_TURN = 150;

/** One request's read of a list. */
export interface ListRead<T> {
  /** Names the list: its first key. */
  readonly key: Bytes;
  readonly signal: AbortSignal | undefined;
  readonly read: () => T | Promise<T>;
  readonly entriesOf: (result: T) => number;
}

export class ListReads {
  readonly #pieces: PieceLine;
  /** Of the lists that are being read. */
  readonly #lists = new Map<Bytes, { running: number; readonly waiting: (() => void)[] }>();

  /** @param pieces where the replies wait that are made of the lists */
  constructor(pieces: PieceLine) {
    this.#pieces = pieces;
  }

  /**
   * Reads a list in its turn. The next reader gets the place when this one has had the turns to work with the list.
   * @param turn resolves when all such work that waits now has had a slice
   * @throws the signal's reason, and what the read throws
   */
  async run<T>({ key, signal, read, entriesOf }: ListRead<T>, turn: () => Promise<void>): Promise<T> {
    const list = this.#lists.get(key) ?? { running: 0, waiting: [] };
    this.#lists.set(key, list);
    if (list.running < LIST_READS_AT_ONCE) list.running++;
    else await new Promise<void>((resolve) => list.waiting.push(resolve));
    const leaveAfter = async (entries: number): Promise<void> => {
      for (let left = entries; left > ENTRIES_PER_TURN; left -= ENTRIES_PER_TURN) await turn();
      const next = list.waiting.shift();
      if (next !== undefined) next();
      else if (--list.running === 0) this.#lists.delete(key);
    };
    let entries = 0;
    try {
      signal?.throwIfAborted();
      await this.#pieces.open(this).next(() => {});
      const result = await read();
      entries = entriesOf(result);
      return result;
    } finally {
      void leaveAfter(entries);
    }
  }
}
