/** Preserves the order of pipelined requests. Node emits them as they arrive, so they would overtake a throttled one. */

interface Queue {
  /** Whether a request of the connection is waiting. */
  isHeld: boolean;
  readonly behind: (() => void)[];
}

export class PipelineOrder {
  /** Only for connections with a waiting request. */
  readonly #queues = new WeakMap<object, Queue>();

  /** Starts a request once all earlier ones have started. */
  enter(connection: object, begin: () => void): void {
    const queue = this.#queues.get(connection);
    if (queue === undefined) begin();
    else queue.behind.push(begin);
  }

  /** Blocks later requests. @returns a function that unblocks them; call it once */
  hold(connection: object): () => void {
    const queue = this.#held(connection);
    return () => this.#goOn(connection, queue);
  }

  /** Like `hold`, for a request that has not started. @returns a function that starts it; call it once */
  postpone(connection: object, begin: () => void): () => void {
    const queue = this.#held(connection);
    return () => this.#begin(connection, queue, begin);
  }

  #held(connection: object): Queue {
    const queue = this.#queues.get(connection) ?? { isHeld: true, behind: [] };
    queue.isHeld = true;
    this.#queues.set(connection, queue);
    return queue;
  }

  #begin(connection: object, queue: Queue, begin: () => void): void {
    queue.isHeld = false;
    begin(); // may block the queue again
    if (!queue.isHeld) this.#goOn(connection, queue);
  }

  #goOn(connection: object, queue: Queue): void {
    queue.isHeld = false;
    if (queue.behind.length === 0) this.#queues.delete(connection);
    // Deferred, so that the microtasks of the previous handler run first.
    else setImmediate(() => this.#begin(connection, queue, queue.behind.shift()!));
  }
}
