/** Limits how much work is in progress at the same time. */
import { isQuorateError } from "../errors.ts";
import { FairQueue, type Flow } from "./fair-queue.ts";
import type { QueueMeter } from "./queue-meter.ts";

export interface AcquireOptions {
  /** Number of permits. Default: 1. */
  readonly weight?: number;
  /** Waiters are served in order within a flow, and round-robin between flows. Default: one shared flow. */
  readonly flow?: Flow | undefined;
  /** A waiter is served only when no waiter has a higher priority. Default: normal. */
  readonly priority?: "high" | "normal" | "low";
}

interface Waiter {
  readonly weight: number;
  readonly start: () => void;
  readonly reject: ((error: unknown) => void) | undefined;
}

/**
 * A weighted, fair semaphore. Work is admitted while any permit is free, even if it needs more than are left. So the limit can be exceeded
 * by one holder, and heavy work neither starves nor deadlocks.
 */
export class Semaphore {
  readonly #permits: number;
  readonly #meter: QueueMeter | undefined;
  /** Created on demand, because most semaphores never have a waiter. */
  readonly #queues: Partial<Record<NonNullable<AcquireOptions["priority"]>, FairQueue<Waiter>>> = {};
  #used = 0;
  #queued = 0;

  constructor(permits: number, meter?: QueueMeter) {
    this.#permits = permits;
    this.#meter = meter;
  }

  /** Number of permits that are held. */
  get used(): number {
    return this.#used;
  }

  /** Number of waiters. */
  get queued(): number {
    return this.#queued;
  }

  /** Number of waiters in one flow. */
  queuedIn(flow: Flow): number {
    return Object.values(this.#queues).reduce((sum, queue) => sum + queue.sizeOf(flow), 0);
  }

  /** Takes permits if that needs no waiting. */
  tryAcquire(weight = 1): boolean {
    if (this.#queued > 0 || this.#used >= this.#permits) return false;
    this.#used += weight;
    return true;
  }

  /** Resolves when the caller holds the permits. It must release them. */
  acquire(options: AcquireOptions = {}): Promise<void> {
    return new Promise((resolve, reject) => this.whenAcquired(options, resolve, reject));
  }

  /** Like `acquire`, but calls `start` synchronously, before the next waiter is considered. `start` must not throw. */
  whenAcquired({ weight = 1, flow = "", priority = "normal" }: AcquireOptions, start: () => void, reject?: Waiter["reject"]): void {
    if (this.tryAcquire(weight)) return start();
    (this.#queues[priority] ??= new FairQueue()).push(flow, { weight, start, reject });
    this.#queued++;
    this.#meter?.enter();
  }

  /** Takes permits regardless of the limit, for work that was already admitted. */
  charge(weight: number): void {
    this.#used += weight;
  }

  release(weight = 1): void {
    this.#used -= weight;
    while (this.#queued > 0 && this.#used < this.#permits) {
      const next = this.#shift();
      this.#used += next.weight;
      next.start();
    }
  }

  /** Holds permits while a task runs. @throws the task's error; QuorateError noLeader if an earlier task failed with it */
  async run<T>(task: () => Promise<T>, options?: AcquireOptions): Promise<T> {
    if (!this.tryAcquire(options?.weight)) await this.acquire(options);
    try {
      return await task();
    } catch (error) {
      if (failsAllWaiters(error)) while (this.#queued > 0) this.#shift().reject?.(error);
      throw error;
    } finally {
      this.release(options?.weight);
    }
  }

  #shift(): Waiter {
    const { high, normal, low } = this.#queues;
    this.#queued--;
    this.#meter?.leave();
    return (high?.shift() ?? normal?.shift() ?? low?.shift())!;
  }
}

/** Without a leader, queued tasks fail together. Otherwise they would run into the same timeout one after another. */
export const failsAllWaiters = (error: unknown): boolean => isQuorateError(error) && error.reason === "noLeader";

export interface KeyedOptions extends AcquireOptions {
  /** The limit for this key. Default: 1. */
  readonly permits?: number;
}

/** One semaphore per key, which exists only while it is in use. */
export class KeyedSemaphore {
  readonly #semaphores = new Map<string, Semaphore>();
  readonly #meter: QueueMeter | undefined;

  constructor(meter?: QueueMeter) {
    this.#meter = meter;
  }

  /** Number of keys in use. */
  get size(): number {
    return this.#semaphores.size;
  }

  /** See `Semaphore.run`. */
  run<T>(key: string, task: () => Promise<T>, options?: KeyedOptions): Promise<T> {
    const semaphore = this.#semaphores.get(key) ?? new Semaphore(options?.permits ?? 1, this.#meter);
    this.#semaphores.set(key, semaphore);
    return semaphore.run(task, options).finally(() => {
      if (this.#semaphores.get(key)?.used === 0) this.#semaphores.delete(key);
    });
  }
}
