/**
 * Limits the memory that clients can make a member hold. When a budget is exhausted, a request is rejected (`tryReserve`, `Reservation`),
 * whereas a response waits (`reserve`), because it may confirm a write.
 */
import type { QueueMeter } from "./queue-meter.ts";

/** The first bytes of a request are not counted, so that small requests succeed while others have exhausted the budget. */
export const FREE_BYTES = 4 * 1024;
/** A response up to this size never waits. */
const NO_WAIT_BYTES = 256 * 1024;

/** The memory of one response, which grows step by step. */
export interface ResponseReservation {
  /** @param bytes negative to shrink @returns a promise if the caller must wait before it continues */
  grow(bytes: number): Promise<void> | undefined;
  /** Declares that the response needs no more memory and only waits for its client. */
  complete(): void;
  /** Marks a complete response whose client is too slow. It is evicted if it blocks others. */
  setStalled(isStalled: boolean): void;
  release(): void;
}

interface Holder {
  bytes: number;
  /** Set while it waits. */
  resume: (() => void) | null;
  readonly evict: () => void;
}

/** A counter with a limit, usually in bytes. Budgets form a tree: a connection's usage also counts against the server's budget. */
export class MemoryBudget {
  /** At most the parent's limit. */
  readonly limit: number;
  /** How often `tryReserve` has failed. */
  refused = 0;
  readonly #parent: MemoryBudget | undefined;
  readonly #meter: QueueMeter | undefined;
  /** Incomplete responses, oldest first. */
  readonly #growing = new Set<Holder>();
  readonly #stalled = new Set<Holder>();
  #used = 0;
  #growingBytes = 0;
  #isResuming = false;

  constructor(limit: number, parent?: MemoryBudget, meter?: QueueMeter) {
    this.limit = Math.min(limit, parent?.limit ?? Infinity);
    this.#parent = parent;
    this.#meter = meter;
  }

  get used(): number {
    return this.#used;
  }

  /** Whether this budget and its ancestors have that much left. */
  fits(bytes: number): boolean {
    return this.#used + bytes <= this.limit && this.#parent?.fits(bytes) !== false;
  }

  /** @returns false, without reserving anything, if the bytes do not fit */
  tryReserve(bytes: number): boolean {
    const fits = this.fits(bytes);
    if (fits) this.charge(bytes);
    else this.refused++;
    return fits;
  }

  /** Counts memory that is already allocated, regardless of the limit. @param bytes negative to release */
  charge(bytes: number): void {
    this.#used += bytes;
    this.#parent?.charge(bytes);
    if (bytes < 0 && this.#growing.size > 0) this.#resumeWaiters();
  }

  release(bytes: number): void {
    this.charge(-bytes);
  }

  /**
   * Opens an empty reservation that waits at this budget's own limit. Usage can exceed the limit by about two responses.
   * @param evict must drop everything that the response holds
   */
  reserve(evict: () => void): ResponseReservation {
    const holder: Holder = { bytes: 0, resume: null, evict };
    this.#growing.add(holder);
    return {
      grow: (bytes) => {
        holder.bytes += bytes;
        if (this.#growing.has(holder)) this.#growingBytes += bytes;
        this.charge(bytes);
        if (bytes <= 0 || this.#mayGrow(holder)) return undefined;
        return new Promise((resolve) => {
          holder.resume = resolve;
          this.#meter?.enter();
          this.#resumeWaiters();
        });
      },
      complete: () => this.#complete(holder),
      setStalled: (isStalled) => {
        if (!isStalled) return void this.#stalled.delete(holder);
        this.#stalled.add(holder);
        this.#resumeWaiters();
      },
      release: () => this.#remove(holder),
    };
  }

  #complete(holder: Holder): void {
    if (this.#growing.delete(holder)) this.#growingBytes -= holder.bytes;
    this.#resumeWaiters();
  }

  #remove(holder: Holder): void {
    const { bytes } = holder;
    if (this.#growing.delete(holder)) this.#growingBytes -= bytes;
    this.#stalled.delete(holder);
    this.#resume(holder);
    holder.bytes = 0;
    if (bytes > 0) this.release(bytes);
    else this.#resumeWaiters(); // another response may now be the oldest
  }

  /** The oldest response may exceed the limit, or all would wait for each other. It waits only if complete responses fill the budget. */
  #mayGrow(holder: Holder): boolean {
    if (holder.bytes <= NO_WAIT_BYTES || this.#used <= this.limit) return true;
    const [oldest] = this.#growing;
    return holder === oldest && this.#used - this.#growingBytes <= this.limit;
  }

  #resumeWaiters(): void {
    if (this.#isResuming) return; // an eviction releases memory, which leads here again
    this.#isResuming = true;
    const [oldest] = this.#growing;
    for (const stalled of this.#stalled) {
      if (!oldest?.resume || this.#mayGrow(oldest)) break;
      this.#remove(stalled);
      stalled.evict();
    }
    this.#isResuming = false;
    for (const holder of this.#growing) if (holder.resume !== null && this.#mayGrow(holder)) this.#resume(holder);
  }

  #resume(holder: Holder): void {
    if (holder.resume === null) return;
    this.#meter?.leave();
    holder.resume();
    holder.resume = null;
  }
}

/** The memory of one request body or message. It can be reused after `release`. */
export class Reservation {
  readonly #budget: MemoryBudget | undefined;
  #bytes = 0;

  /** @param budget undefined for no limit */
  constructor(budget: MemoryBudget | undefined) {
    this.#budget = budget;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** @returns false, without growing, if the budget is exhausted */
  tryGrow(bytes: number): boolean {
    const counted = Math.min(bytes, this.#bytes + bytes - FREE_BYTES);
    if (counted > 0 && this.#budget?.tryReserve(counted) === false) return false;
    this.#bytes += bytes;
    return true;
  }

  release(): void {
    if (this.#bytes > FREE_BYTES) this.#budget?.release(this.#bytes - FREE_BYTES);
    this.#bytes = 0;
  }
}

/**
 * Reserves memory for a request body until its handler is done, which may be long after the client has disconnected.
 * @returns undefined, without calling the handler, if the budget is exhausted
 */
export function withReservation<T>(
  budget: MemoryBudget | undefined,
  bytes: number,
  handle: () => T | Promise<T>,
): T | Promise<T> | undefined {
  const body = new Reservation(budget);
  if (!body.tryGrow(bytes)) return undefined;
  let result: T | Promise<T> | undefined;
  try {
    result = handle();
    return result instanceof Promise ? result.finally(() => body.release()) : result;
  } finally {
    if (!(result instanceof Promise)) body.release();
  }
}
