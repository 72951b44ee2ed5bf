/** Replies that take too long to be made at once, and are read from a state that the store keeps for them. */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { QuorateError, errWaitCanceled } from "../errors.ts";
import type { Steps } from "../store/command.ts";
import type { ResponseReservation } from "../flow/memory-budget.ts";
import type { RequestSource } from "./http/exchange.ts";
import { UNTHROTTLED } from "./chunk-throttle.ts";
import type { ReplyMemory } from "./reply-memory.ts";
import type { Scheduler, Pause } from "../flow/scheduler.ts";
import type { Flow } from "../flow/fair-queue.ts";
import { flowOf } from "./requester.ts";

/** How long history is kept for one reply. A client that reads more slowly gets the rest only if no compaction removes it. */
export const HOLD_MS_MAX = 60_000;
/** A client that takes no piece for so long, or is behind for `HOLD_MS_MAX` in all, loses its reply if others need the memory. */
export const STALL_MS = 3_000;

/** Not "too many requests", after which a client may write again: this may be the reply to a write that was done. */
export const errBrokenOff = (): QuorateError =>
  new QuorateError(
    "unavailable",
    "timeout",
    "etcdserver: the reply was broken off for lack of memory; if it answers a write, that was done",
  );

/** What the host provides for work in slices. */
export interface SlicingHost {
  readonly pause: Pause;
  /** Calls a function at regular intervals. @returns a function that stops it */
  readonly every: (intervalMs: number, call: () => void) => () => void;
  /** Default: replies keep as much as they need. */
  readonly replyMemory?: ReplyMemory | undefined;
  /** For reads that are not cut into slices. Default: they never wait. */
  readonly scheduler?: Scheduler | undefined;
}

/** What a reply is made of. */
export interface HeldContent {
  /** The reply to a write never waits for the end of others: its client may need it in time, as for a message of a queue. */
  readonly isOfWrite?: boolean;
  /** Does everything that can fail. Must be run to its end before anything else, with pauses between its steps. */
  prepare(): Steps;
  /** Must be called at the end, and as soon as a reader takes so long that history must not wait for it. Reading may still go on. */
  release(): void;
  /** Called if the reply is broken off, by a content that somebody else still refers to: it must let go of its keys. */
  drop?(): void;
}

/** A reply that is made in slices. Call `prepare` first, and then `pieces`, and read at least the first piece. */
export class SlicedReply {
  /** Both are null when the reply has ended. */
  #content: HeldContent | null;
  #encoded: Iterator<Bytes> | null = null;
  readonly #host: SlicingHost;
  readonly #letGo: () => void;
  readonly #closed: (() => void) | undefined;
  #reservation: ResponseReservation | undefined;
  #flow: Flow | undefined;
  #endWatching = (): void => {};
  /** Whether the client is being waited for, and whether it has taken a piece since the last look. */
  #isWaiting = false;
  #hasMoved = false;

  constructor(content: HeldContent, host: SlicingHost) {
    this.#content = content;
    this.#host = host;
    this.#letGo = host.every(HOLD_MS_MAX, () => this.#content?.release());
    this.#closed = host.replyMemory?.opened(() => this.#breakOff());
  }

  /**
   * @param isWanted whether the client still waits for the reply
   * @param source the client, with whose other replies this one takes turns
   * @throws QuorateError compacted, waitCanceled, timeout
   */
  async prepare(isWanted: () => boolean, source?: RequestSource): Promise<void> {
    const { pause, replyMemory } = this.#host;
    this.#flow = flowOf(source, this.#content?.isOfWrite);
    try {
      for (const bytes of this.#content?.prepare() ?? []) {
        if (typeof bytes === "number") await (this.#reservation ??= replyMemory?.budget.reserve(() => this.#breakOff()))?.grow(bytes);
        await pause(this.#flow);
        if (!isWanted()) throw errWaitCanceled();
        if (this.#content === null) break;
      }
      if (this.#content === null) throw errBrokenOff();
    } catch (error) {
      this.end();
      throw error;
    }
    this.#reservation?.complete();
    if (this.#reservation !== undefined) this.#watchClient(this.#reservation, 0);
  }

  /** @param waitedMs the time for which the client was found to be behind so far */
  #watchClient(reservation: ResponseReservation, waitedMs: number): void {
    this.#endWatching = this.#host.every(STALL_MS, () => {
      this.#endWatching();
      const [isStalled, allMs] = [this.#isWaiting && !this.#hasMoved, waitedMs + (this.#isWaiting ? STALL_MS : 0)];
      this.#hasMoved = false;
      this.#watchClient(reservation, allMs);
      reservation.setStalled(isStalled || allMs >= HOLD_MS_MAX);
    });
  }

  #breakOff(): void {
    this.#content?.drop?.();
    this.end();
  }

  /** The encoded reply, only as fast as the client reads. @throws QuorateError timeout while iterating, if it was broken off */
  pieces(encoded: Iterable<Bytes>): AsyncGenerator<Bytes, void, void> {
    this.#encoded = encoded[Symbol.iterator]();
    const pieces = this.#pieces();
    const leave = pieces.return.bind(pieces);
    // A generator that has not begun would skip its `finally`.
    pieces.return = () => leave().finally(() => this.end());
    return pieces;
  }

  async *#pieces(): AsyncGenerator<Bytes, void, void> {
    const { pause, replyMemory } = this.#host;
    const throttle = replyMemory === undefined || this.#content?.isOfWrite === true ? UNTHROTTLED : replyMemory.throttleChunks(this.#flow);
    try {
      for (;;) {
        await throttle.next(() => pause(this.#flow));
        const next = this.#encoded?.next();
        if (next === undefined) throw errBrokenOff();
        if (next.done === true) return;
        throttle.made(next.value.length);
        this.#isWaiting = true;
        if (next.value !== EMPTY) yield next.value;
        [this.#isWaiting, this.#hasMoved] = [false, true];
      }
    } finally {
      this.end();
    }
  }

  /** Must be called if nobody reads the pieces. */
  end(): void {
    const content = this.#content;
    this.#content = this.#encoded = null;
    this.#letGo();
    this.#closed?.();
    this.#endWatching();
    this.#reservation?.release();
    content?.release();
  }
}
