/**
 * Lets few requests read the same whole list at a time. Reading is the quickest part of their work. If a thousand did it at once, as when a
 * fleet starts and fetches its configuration, each would keep its copy while it waits to convert and encode it, which fills the heap.
 */
import type { Bytes } from "../bytes/bytes.ts";
import type { PieceLine } from "./piece-line.ts";

/** Each waits behind the work of earlier ones, so a few times as many keep a copy. */
export const LIST_READS_AT_ONCE = 4;

export class ListReads {
  readonly #pieces: PieceLine;
  /** Of the lists that are being read, by their first key. */
  readonly #lists = new Map<Bytes, { running: number; readonly waiting: (() => void)[] }>();

  /** @param pieces where the replies wait that are made of the lists */
  constructor(pieces: PieceLine) {
    this.#pieces = pieces;
  }

  /** Reads a list in its turn. @throws the signal's reason, and what `read` throws */
  async run<T>(key: Bytes, signal: AbortSignal | undefined, read: () => T | Promise<T>): Promise<T> {
    const list = this.#lists.get(key) ?? { running: 0, waiting: [] };
    this.#lists.set(key, list);
    if (list.running < LIST_READS_AT_ONCE) list.running++;
    else await new Promise<void>((resolve) => list.waiting.push(resolve));
    try {
      signal?.throwIfAborted();
      await this.#pieces.open(this).next(() => {});
      return await read();
    } finally {
      const next = list.waiting.shift();
      if (next !== undefined) next();
      else if (--list.running === 0) this.#lists.delete(key);
    }
  }
}
