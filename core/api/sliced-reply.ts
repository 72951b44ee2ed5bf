/** Responses that are encoded in time slices, from a revision that the store retains for them. */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { QuorateError, errWaitCanceled } from "../errors.ts";
import type { ResponseReservation } from "../flow/memory-budget.ts";
import type { RequestSource } from "../access/credentials.ts";
import { UNTHROTTLED } from "../local-store/chunk-throttle.ts";
import type { MemoryLimits } from "../local-store/memory-limits.ts";
import type { Scheduler } from "../flow/scheduler.ts";
import type { Flow } from "../flow/fair-queue.ts";
import { flowOf } from "../access/requester.ts";
import type { Steps } from "../flow/steps.ts";

/** How long history is retained for one response. A slower client gets the remainder only if no compaction removes it. */
export const HOLD_MS_MAX = 60_000;
/** A response can be evicted if its client reads no chunk for this long, or lags for `HOLD_MS_MAX` in total. */
export const STALL_MS = 3_000;

/** Not "too many requests", which invites a retry: the response may belong to a write that was applied. */
export const errResponseAborted = (): QuorateError =>
  new QuorateError(
    "unavailable",
    "timeout",
    "etcdserver: the reply was aborted for lack of memory; if the request was a write, it was applied",
  );

/** What the host provides for work in slices. */
export interface SlicingHost {
  /** Calls a function at regular intervals. @returns a function that stops it */
  readonly every: (intervalMs: number, call: () => void) => () => void;
  /** Default: no memory limit. */
  readonly memoryLimits?: MemoryLimits | undefined;
  readonly scheduler: Scheduler;
}

/** The data of a response. */
export interface HeldContent {
  /** The response to a write never queues behind others: it may be time-critical, like a dequeued message. */
  readonly isOfWrite?: boolean;
  /** Does all work that can fail. It must run to completion first, yielding between steps. */
  prepare(): Steps;
  /** Allows compaction again. Call it at the end, or earlier for a slow client; reading may continue afterwards. */
  release(): void;
  /** Called if the response is aborted. Content that is still referenced elsewhere must drop its keys. */
  drop?(): void;
}

/** A response that is encoded in slices. Call `prepare`, then read at least the first chunk. */
export class SlicedReply {
  /** Both are null when the reply has ended. */
  #content: HeldContent | null;
  #encoded: Iterator<Bytes> | null = null;
  readonly #host: SlicingHost;
  readonly #cancelHoldTimer: () => void;
  readonly #closed: (() => void) | undefined;
  #reservation: ResponseReservation | undefined;
  #flow: Flow | undefined;
  #endWatching = (): void => {};
  /** Whether the response waits for its client, and whether the client has read a chunk since the last check. */
  #isWaiting = false;
  #hasMoved = false;

  constructor(content: HeldContent, host: SlicingHost) {
    this.#content = content;
    this.#host = host;
    this.#cancelHoldTimer = host.every(HOLD_MS_MAX, () => this.#content?.release());
    this.#closed = host.memoryLimits?.opened(() => this.#abort());
  }

  /**
   * @param isWanted whether the client still waits for the response
   * @param source the client, which determines the flow
   * @throws QuorateError compacted, waitCanceled, timeout
   */
  async prepare(isWanted: () => boolean, source?: RequestSource): Promise<void> {
    const { scheduler, memoryLimits } = this.#host;
    this.#flow = flowOf(source, this.#content?.isOfWrite);
    try {
      for (const bytes of this.#content?.prepare() ?? []) {
        if (typeof bytes === "number") await (this.#reservation ??= memoryLimits?.budget.reserve(() => this.#abort()))?.grow(bytes);
        await scheduler.pause(this.#flow);
        if (!isWanted()) throw errWaitCanceled();
        if (this.#content === null) break;
      }
      if (this.#content === null) throw errResponseAborted();
    } catch (error) {
      this.end();
      throw error;
    }
    this.#reservation?.complete();
    if (this.#reservation !== undefined) this.#watchClient(this.#reservation, 0);
  }

  /** @param waitedMs how long the client has lagged so far */
  #watchClient(reservation: ResponseReservation, waitedMs: number): void {
    this.#endWatching = this.#host.every(STALL_MS, () => {
      this.#endWatching();
      const [isStalled, allMs] = [this.#isWaiting && !this.#hasMoved, waitedMs + (this.#isWaiting ? STALL_MS : 0)];
      this.#hasMoved = false;
      this.#watchClient(reservation, allMs);
      reservation.setStalled(isStalled || allMs >= HOLD_MS_MAX);
    });
  }

  #abort(): void {
    this.#content?.drop?.();
    this.end();
  }

  /** Yields the encoded response as fast as the client reads. @throws QuorateError timeout while iterating, if it was aborted */
  chunks(encoded: Iterable<Bytes>): AsyncGenerator<Bytes, void, void> {
    this.#encoded = encoded[Symbol.iterator]();
    this.#isWaiting = true; // in a batch, it starts only when the client has read the replies before it
    const chunks = this.#chunks();
    const leave = chunks.return.bind(chunks);
    // A generator that has not started would skip its `finally`.
    chunks.return = () => leave().finally(() => this.end());
    return chunks;
  }

  async *#chunks(): AsyncGenerator<Bytes, void, void> {
    const { scheduler, memoryLimits } = this.#host;
    const throttle =
      memoryLimits === undefined || this.#content?.isOfWrite === true ? UNTHROTTLED : memoryLimits.throttleChunks(this.#flow);
    this.#isWaiting = false;
    try {
      for (;;) {
        await throttle.next(() => scheduler.pause(this.#flow));
        const next = this.#encoded?.next();
        if (next === undefined) throw errResponseAborted();
        if (next.done === true) return;
        throttle.encoded(next.value.length);
        this.#isWaiting = true;
        if (next.value !== EMPTY) yield next.value;
        [this.#isWaiting, this.#hasMoved] = [false, true];
      }
    } finally {
      this.end();
    }
  }

  /** Must be called if the chunks are never read. */
  end(): void {
    const content = this.#content;
    this.#content = this.#encoded = null;
    this.#cancelHoldTimer();
    this.#closed?.();
    this.#endWatching();
    this.#reservation?.release();
    content?.release();
  }
}
