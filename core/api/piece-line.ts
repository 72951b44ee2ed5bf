/**
 * Limits how many long texts are being made at the same time. Each keeps its last piece while it waits to make the next, and a piece with a
 * large value has a megabyte. If all took turns from the start, a thousand readers of that value would fill the heap. So further texts begin
 * only while those that wait keep little, and while the host gets rid of what was made. A text that waits for its client does not count.
 */
import { type Line, Lines } from "./lines.ts";

/** Default of the limit. What the pieces were made of is kept too, which is about twice as much again. */
const BYTES_MAX = 8 * 1024 * 1024;
/** What a text counts as until the size of its pieces is known, which its first bytes do not tell. */
export const UNKNOWN_BYTES = 1024 * 1024;
const TELLING_BYTES = 16 * 1024;

/** The turns of one text. */
export interface PieceTurns {
  /**
   * Waits to make the next piece. The first time, it also waits until the text may begin.
   * @param turn resolves when it is time
   */
  next<T>(turn: () => T | Promise<T>): T | Promise<T>;
  /** Tells the length of that piece. */
  made(length: number): void;
}

/** For a text that keeps nothing, or where there is no limit. */
export const FREE_TURNS: PieceTurns = { next: (turn) => turn(), made: () => {} };

/** Slows down large texts while the host has much to send. No client can stop them by that. */
export interface Backlog {
  /** @returns a promise if they should wait. Ask again when it has resolved */
  wait(): Promise<void> | undefined;
  /** Tells how much was made after asking. */
  made(bytes: number): void;
}

/** The long texts of one store or member. */
export class PieceLine {
  readonly #bytesMax: number;
  readonly #backlog: Backlog | undefined;
  #isBacklogged = false;
  #bytes = 0;
  /** Those that have not begun. */
  readonly #waiting = new Lines<() => void>();

  /** @param backlog default: the host takes all at once */
  constructor(bytesMax = BYTES_MAX, backlog?: Backlog) {
    this.#bytesMax = bytesMax;
    this.#backlog = backlog;
  }

  /** Returns the turns of a new text. It may be given up between any two of them. @param line where it waits to begin */
  open(line: Line = ""): PieceTurns {
    let [hasBegun, all, kept] = [false, 0, UNKNOWN_BYTES];
    return {
      next: async (turn) => {
        const bytes = kept;
        if (hasBegun || (this.#waiting.size === 0 && this.#hasRoom())) this.#bytes += bytes;
        else await new Promise<void>((resolve) => this.#waiting.join(line, resolve));
        hasBegun = true;
        try {
          return await turn();
        } finally {
          this.#bytes -= bytes;
          this.#admit();
        }
      },
      made: (length) => {
        // Only its beginning, or one very long text would hold up all others.
        if (all < UNKNOWN_BYTES) this.#backlog?.made(length);
        all += length;
        if (all >= TELLING_BYTES) kept = length;
      },
    };
  }

  /** If there is none, `#admit` is called when there may be. */
  #hasRoom(): boolean {
    if (this.#bytes >= this.#bytesMax || this.#isBacklogged) return false;
    const sent = this.#backlog?.wait();
    if (sent === undefined) return true;
    this.#isBacklogged = true;
    void sent.then(() => {
      this.#isBacklogged = false;
      this.#admit();
    });
    return false;
  }

  #admit(): void {
    while (this.#waiting.size > 0 && this.#hasRoom()) {
      this.#bytes += UNKNOWN_BYTES;
      this.#waiting.next()!();
    }
  }
}
