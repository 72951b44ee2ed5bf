/** Replies that take too long to be made at once, and are read from a state that the store keeps for them. */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { errWaitCanceled } from "../errors.ts";
import type { Steps } from "../store/command.ts";
import type { ReadTurns } from "./read-turns.ts";
import type { Claim, ReplyMemory } from "./reply-memory.ts";

/** How long history is kept for one reply. A client that reads more slowly gets the rest only if no compaction removes it. */
export const HOLD_MS_MAX = 60_000;

/** What the host provides for work in slices. */
export interface SlicingHost {
  /** Gives the event loop a turn. */
  readonly pause: () => Promise<void>;
  /** Calls a function at regular intervals. @returns a function that stops it */
  readonly every: (intervalMs: number, call: () => void) => () => void;
  /** Default: replies keep as much as they need. */
  readonly replyMemory?: ReplyMemory | undefined;
  /** For reads that are not cut into slices. Default: they never wait. */
  readonly turns?: ReadTurns | undefined;
}

/** What a reply is made of. */
export interface HeldContent {
  /** Does everything that can fail. Must be run to its end before anything else, with pauses between its steps. */
  prepare(): Steps;
  /** Must be called at the end, and as soon as a reader takes so long that history must not wait for it. Reading may still go on. */
  release(): void;
}

/** A reply that is made in slices. Call `prepare` first, and then `pieces`, and read at least the first piece. */
export class SlicedReply {
  readonly #content: HeldContent;
  readonly #pause: SlicingHost["pause"];
  readonly #memory: ReplyMemory | undefined;
  readonly #letGo: () => void;
  #claim: Claim | undefined;

  constructor(content: HeldContent, { pause, every, replyMemory }: SlicingHost) {
    this.#content = content;
    this.#pause = pause;
    this.#memory = replyMemory;
    this.#letGo = every(HOLD_MS_MAX, () => {
      content.release();
      this.#claim?.giveUp();
    });
  }

  /** @param isWanted whether the client still waits for the reply @throws QuorateError compacted, waitCanceled, tooManyRequests */
  async prepare(isWanted: () => boolean): Promise<void> {
    try {
      for (const bytes of this.#content.prepare()) {
        if (typeof bytes === "number") await (this.#claim ??= this.#memory?.claim())?.add(bytes);
        await this.#pause();
        if (!isWanted()) throw errWaitCanceled();
      }
      this.#claim?.complete();
    } catch (error) {
      this.end();
      throw error;
    }
  }

  /** The encoded reply, only as fast as the client reads. */
  pieces(encoded: Iterable<Bytes>): AsyncGenerator<Bytes, void, void> {
    const pieces = this.#pieces(encoded);
    const leave = pieces.return.bind(pieces);
    // A generator that has not begun would skip its `finally`.
    pieces.return = () => leave().finally(() => this.end());
    return pieces;
  }

  async *#pieces(encoded: Iterable<Bytes>): AsyncGenerator<Bytes, void, void> {
    try {
      for (const piece of encoded) {
        if (piece !== EMPTY) yield piece;
        await this.#pause();
      }
    } finally {
      this.end();
    }
  }

  /** Must be called if nobody reads the pieces. */
  end(): void {
    this.#letGo();
    this.#claim?.end();
    this.#content.release();
  }
}
