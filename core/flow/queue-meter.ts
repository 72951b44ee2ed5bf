/** Measures the length and the waiting time of queues. Work that does not wait never reaches a meter, so it costs no clock read. */

/** Statistics of one queue, or the sum of several queues with the same purpose. */
export class QueueMeter {
  /** Items that are waiting now. */
  queued = 0;
  /** Items that have left the queue since the start. */
  waits = 0;
  readonly #nowMs: () => number;
  #waitedMs = 0;
  #changedMs = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The queue length integrated over time. It includes items that still wait, so it also grows while a queue is stuck. */
  get waitedMs(): number {
    this.#change(0);
    return this.#waitedMs;
  }

  enter(): void {
    this.#change(1);
  }

  leave(): void {
    this.#change(-1);
    this.waits++;
  }

  #change(items: number): void {
    const nowMs = this.#nowMs();
    this.#waitedMs += this.queued * (nowMs - this.#changedMs);
    this.#changedMs = nowMs;
    this.queued += items;
  }
}

/** The names are label values in the metrics. */
const QUEUES = [
  "large_requests",
  "dense_bodies",
  "heavy_writes",
  "passwords",
  "recipes",
  "list_reads",
  "response_memory",
  "response_chunks",
  "grpc_long_responses",
  "grpc_compression",
] as const;

/** The meters of a member's semaphores and memory budgets, shared by all its namespaces and connections. */
export type QueueMeters = Readonly<Record<(typeof QUEUES)[number], QueueMeter>>;

/** Creates the meters of a member. @param nowMs a monotonic clock */
export const queueMeters = (nowMs: () => number): QueueMeters =>
  Object.fromEntries(QUEUES.map((name) => [name, new QueueMeter(nowMs)])) as QueueMeters;
