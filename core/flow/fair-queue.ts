/** Fair queuing: one FIFO queue per flow, served round-robin, so that a long backlog in one flow does not delay the others. */

/** Identifies work that shares a FIFO queue: a name, such as a client address, or the object that owns the work. */
export type Flow = string | object;

/** A queue that is FIFO within a flow and round-robin between flows. */
export class FairQueue<T> {
  /** In the order of service. No array is empty. */
  readonly #flows = new Map<Flow, T[]>();
  #size = 0;

  /** Number of items in all flows. */
  get size(): number {
    return this.#size;
  }

  /** Number of items in one flow. */
  sizeOf(flow: Flow): number {
    return this.#flows.get(flow)?.length ?? 0;
  }

  /** Appends an item to its flow. A new flow is served after the existing ones. */
  push(flow: Flow, item: T): void {
    const items = this.#flows.get(flow);
    if (items === undefined) this.#flows.set(flow, [item]);
    else items.push(item);
    this.#size++;
  }

  /** Removes the oldest item of the next flow, and moves that flow to the back. */
  shift(): T | undefined {
    for (const [flow, items] of this.#flows) {
      this.#flows.delete(flow);
      if (items.length > 1) this.#flows.set(flow, items);
      this.#size--;
      return items.shift();
    }
    return undefined;
  }
}
