/** The budget and the semaphores that bound the heap usage of the APIs. All namespaces of a member share them. */
import type { Bytes } from "../bytes/bytes.ts";
import { QuorateError } from "../errors.ts";
import type { Flow } from "../flow/fair-queue.ts";
import { MemoryBudget } from "../flow/memory-budget.ts";
import type { QueueMeters } from "../flow/queue-meter.ts";
import { KeyedSemaphore, Semaphore } from "../flow/semaphore.ts";
import { requestsFor } from "../recipes/retry.ts";
import { type Backlog, type ChunkThrottle, throttleChunks } from "./chunk-throttle.ts";

/** The default budget: enough for two listings of 200,000 keys. */
export const REPLY_MEMORY_BYTES = 64 * 1024 * 1024;
/** Concurrent reads of one list. */
export const LIST_READS_MAX = 4;
/** Approximate number of list entries that are converted and encoded in one time slice. */
export const ENTRIES_PER_SLICE = 150;
/** A dense request that takes longer is waiting for something else, such as space in a queue, and loses its permit. */
const DENSE_PERMIT_MS = 2_000;

/** A longer list fills the heap before a collection can lead to `shed`. */
const LIST_HEAP_PART = 1 / 3;

function errListAborted(why: string): QuorateError {
  const error = new QuorateError(
    "unavailable",
    "timeout",
    `the list does not fit into the member's memory: ${why}. Delete entries, or add memory`,
  );
  requestsFor.set(error, { sent: 1, max: 1 }); // the recipe must not read it again
  return error;
}

/** One request's read of a long list. */
export interface ListRead<T> {
  /** The first key, which identifies the list. */
  readonly key: Bytes;
  readonly signal: AbortSignal | undefined;
  readonly read: () => T | Promise<T>;
  readonly entriesOf: (result: T) => number;
}

export class MemoryLimits {
  /** For responses that hold data for every key: sorted ranges, v2 directory listings, and lists of leases or their keys. */
  readonly budget: MemoryBudget;
  readonly backlog: Backlog | undefined;
  readonly #listBytesMax: number;
  readonly #chunkBytes: Semaphore;
  readonly #listBytes: Semaphore;
  readonly #listReads: KeyedSemaphore;
  readonly #denseBodies: Semaphore;
  /** Abort functions of all sliced responses, with or without a reservation. */
  readonly #open = new Set<() => void>();

  /**
   * @param bytesMax applies separately to the budget, to chunks and to lists. A single one may exceed it
   * @param heapBytes size of the JavaScript heap, if it is known
   */
  constructor(bytesMax = REPLY_MEMORY_BYTES, backlog?: Backlog, meters?: QueueMeters, heapBytes = Infinity) {
    this.#listBytesMax = Math.floor(heapBytes * LIST_HEAP_PART);
    this.budget = new MemoryBudget(bytesMax, undefined, meters?.response_memory);
    this.backlog = backlog;
    this.#chunkBytes = new Semaphore(bytesMax, meters?.response_chunks);
    this.#listBytes = new Semaphore(bytesMax, meters?.list_reads);
    this.#listReads = new KeyedSemaphore(meters?.list_reads);
    this.#denseBodies = new Semaphore(1, meters?.dense_bodies);
  }

  /** Creates the throttle of a long response or event. */
  throttleChunks(flow?: Flow): ChunkThrottle {
    return throttleChunks(this.#chunkBytes, this.backlog, flow);
  }

  /** Creates the throttle of a list that a recipe reads in slices. Its chunk is everything read so far. */
  throttleList(): ChunkThrottle {
    return throttleChunks(this.#listBytes);
  }

  /**
   * Limits concurrent reads of one list, as when a fleet starts and fetches its configuration. Reading is quick, but each request holds its
   * copy until it is encoded. So the result is returned at once, and the permit is held for the time slices that encoding will take.
   * @throws the signal's reason, or the error of the read
   */
  readList<T>({ key, signal, read, entriesOf }: ListRead<T>, nextSlice: () => Promise<void>): Promise<T> {
    return new Promise((resolve, reject) => {
      const task = async (): Promise<void> => {
        signal?.throwIfAborted();
        await this.throttleChunks(this).next(() => {});
        const result = await read();
        resolve(result);
        for (let left = entriesOf(result); left > ENTRIES_PER_SLICE; left -= ENTRIES_PER_SLICE) await nextSlice();
      };
      this.#listReads.run(key, task, { permits: LIST_READS_MAX }).catch(reject);
    });
  }

  /**
   * Handles requests whose JSON has very many entries one at a time. Parsed, such a body takes up to twenty times its size.
   * @param after starts a timer, and returns a function that cancels it
   */
  async handleDense<Body, Reply>(
    parse: () => Promise<Body>,
    handle: (body: Body) => Promise<Reply>,
    after: (ms: number, call: () => void) => () => void,
  ): Promise<Reply> {
    const { reply } = await this.#denseBodies.run(async () => {
      const pending = handle(await parse());
      await new Promise<void>((release) => {
        const cancelTimer = after(DENSE_PERMIT_MS, release);
        void pending.then(cancelTimer, cancelTimer).then(release);
      });
      return { reply: pending };
    });
    return reply;
  }

  /** Registers a sliced response for `shed`. @returns a function that unregisters it */
  opened(abort: () => void): () => void {
    this.#open.add(abort);
    return () => void this.#open.delete(abort);
  }

  /**
   * Runs work that builds a long list in memory, so that `shed` can end it.
   * @param work calls `check` between its time slices, with the size of the list if it knows it
   * @throws QuorateError timeout
   */
  async sheddable<T>(work: (check: (bytes?: number) => void) => Promise<T>): Promise<T> {
    let isShed = false;
    const closed = this.opened(() => (isShed = true));
    try {
      return await work((bytes = 0) => {
        if (isShed) throw errListAborted("the heap is nearly full");
        if (bytes > this.#listBytesMax) throw errListAborted(`the limit is a third of the heap, ${this.#listBytesMax} bytes`);
      });
    } finally {
      closed();
    }
  }

  /** Aborts all sliced responses, because the heap is nearly full. @returns their number */
  shed(): number {
    const all = [...this.#open];
    for (const abort of all) abort();
    return all.length;
  }
}
