/** Combines concurrent requests. One batch per key is in flight at a time, and requests that arrive meanwhile form the next one. */
import { failsAllWaiters } from "./semaphore.ts";

/** A request in a batch. */
export interface Batched<Item, Result> {
  readonly item: Item;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Whether a request joins the batch. If not, it ends the batch. */
type Fits<Item> = (item: Item) => boolean;

/**
 * Sends one batch and settles its requests. If it throws, the unsettled ones are rejected.
 * @param take call it once, as late as possible. It dequeues requests while they fit, and at least one, unless all were cancelled
 */
export type SendBatch<Item, Result> = (take: (fits: Fits<Item>) => Batched<Item, Result>[]) => Promise<void>;

/** The client of a request. Its signal also fires if it has only half-closed the connection and still reads. */
export interface Client {
  readonly signal: AbortSignal;
  readonly request: { isGone?(): boolean };
}

export class KeyedBatcher<Item, Result> {
  readonly #queues = new Map<string, Set<Batched<Item, Result>>>();

  /**
   * @param send used only if the key is idle, and then for all batches until it is idle again
   * @param client if it disconnects while the request is queued, the request is rejected with the signal's reason
   */
  submit(key: string, item: Item, send: SendBatch<Item, Result>, client?: Client): Promise<Result> {
    return new Promise((resolve, reject) => {
      const request = { item, resolve, reject };
      const queue = this.#queues.get(key)?.add(request);
      if (queue === undefined) return void this.#drain(key, new Set([request]), send);
      client?.signal.addEventListener("abort", () => {
        if (client.request.isGone?.() === true && queue.delete(request)) reject(client.signal.reason as Error);
      });
    });
  }

  async #drain(key: string, queue: Set<Batched<Item, Result>>, send: SendBatch<Item, Result>): Promise<void> {
    this.#queues.set(key, queue);
    while (queue.size > 0) {
      const batch: Batched<Item, Result>[] = [];
      const take: Parameters<typeof send>[0] = (fits) => {
        for (const request of queue) {
          const fit = fits(request.item);
          if ((fit || batch.length === 0) && queue.delete(request)) batch.push(request);
          if (!fit) break;
        }
        return batch;
      };
      try {
        await send(take);
      } catch (error) {
        if (batch.length === 0 || failsAllWaiters(error)) take(() => true);
        for (const { reject } of batch) reject(error);
      }
    }
    this.#queues.delete(key);
  }
}
