/** Work that has to wait does so in lines, which are served in rotation. So the length of one does not matter to those in another. */
import type { RequestSource } from "./http/exchange.ts";

/** The name of a line, or the object that it belongs to. */
export type Line = string | object;

/** Gives the event loop a turn. @param line where to wait if the host lets one go on at a time. Default: a line for all others */
export type Pause = (line?: Line) => Promise<void>;

/** For the steps of writes whose client is not known. */
export const WRITES: Line = "writes";

/** The line of a client's address. Writes have their own, since all clients behind a proxy have the same address. */
export function lineOf(source: RequestSource | undefined, isOfWrite = false): string {
  return `${isOfWrite ? "writes" : "reads"} ${source?.from?.replace(/:\d+$/, "")}`;
}

/** Items that wait, each in a line. */
export class Lines<T> {
  /** The next one first. None is empty. */
  readonly #lines = new Map<Line, T[]>();
  #size = 0;

  /** Number of items in all lines. */
  get size(): number {
    return this.#size;
  }

  /** Number of items in one line. */
  sizeOf(name: Line): number {
    return this.#lines.get(name)?.length ?? 0;
  }

  /** Adds something at the end of a line. */
  join(name: Line, item: T): void {
    const line = this.#lines.get(name);
    if (line === undefined) this.#lines.set(name, [item]);
    else line.push(item);
    this.#size++;
  }

  /** Takes the first of the line that has waited longest. */
  next(): T | undefined {
    for (const [name, line] of this.#lines) {
      this.#lines.delete(name);
      if (line.length > 1) this.#lines.set(name, line);
      this.#size--;
      return line.shift();
    }
    return undefined;
  }
}
