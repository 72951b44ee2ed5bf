/**
 * Lets others work between the events of watchers. One write can be due for thousands of them at once, each encodes it for itself, and only
 * then is its size known.
 */
import { UNTHROTTLED } from "../../chunk-throttle.ts";
import type { ReplyMemory } from "../../reply-memory.ts";

type Piece = IteratorResult<string, string>;

/** Characters that are encoded without a break. They take a few milliseconds, with sending them. */
export const SHARE_CHARS = 512 * 1024;
/** What a piece costs besides its characters. */
const PIECE_CHARS = 2 * 1024;

export class EventShare {
  readonly #pause: () => Promise<void>;
  readonly #memory: ReplyMemory | undefined;
  #left = SHARE_CHARS;
  /** The longest first. */
  readonly #waiting: (() => void)[] = [];

  /** @param pause resolves when others have had their turn */
  constructor(pause: () => Promise<void>, memory?: ReplyMemory) {
    this.#pause = pause;
    this.#memory = memory;
  }

  /** Encodes something now, or in its turn. @throws what `encode` throws */
  run<T>(encode: () => T, charsOf: (encoded: T) => number): T | Promise<T> {
    const now = (): T => {
      this.#left -= PIECE_CHARS;
      const encoded = encode();
      this.#left -= charsOf(encoded);
      return encoded;
    };
    if (this.#left > 0) return now();
    return new Promise((resolve) => {
      // The executor turns an exception into a rejection.
      if (this.#waiting.push(() => resolve(new Promise<T>((done) => done(now())))) === 1) void this.#renew();
    });
  }

  /**
   * The same for the pieces of a text, of which the last one is returned.
   * @param isLarge whether it may have several, or a large one
   * @returns a function that makes the next one, after a wait if it is given one
   */
  pieces(pieces: Iterator<string, string, void>, isLarge: boolean): (wait?: () => Promise<void>) => Piece | Promise<Piece> {
    const next = (): Piece | Promise<Piece> =>
      this.run(
        () => pieces.next(),
        ({ value }) => value.length,
      );
    if (!isLarge) return next;
    const turns = this.#memory?.throttleChunks() ?? UNTHROTTLED;
    return async (wait) => {
      const piece = await turns.next(() => wait?.().then(next) ?? next());
      turns.made(piece.value.length);
      return piece;
    };
  }

  async #renew(): Promise<void> {
    do {
      await this.#pause();
      this.#left = SHARE_CHARS;
      let served = 0;
      while (this.#left > 0 && served < this.#waiting.length) this.#waiting[served++]!();
      this.#waiting.splice(0, served);
    } while (this.#waiting.length > 0);
  }
}
