/**
 * Dispatches revisions to watchers in order, in slices if that takes long. A write that matches a hundred thousand watches gets its
 * response immediately, as do later writes. Only the watchers wait.
 */

/** Incremental dispatch work. Each step yields its size (cost): about one per key or watched range scanned. */
export type DispatchSteps = Generator<number, void, void>;

/** Describes a dispatch that has to be queued. */
export interface DispatchOptions {
  /** The dispatch's estimated cost, and the memory that it retains. */
  readonly size: number;
  readonly bytes?: number | undefined;
  /** Whether such dispatches cannot arrive in bursts, so that their writes need no backpressure. */
  readonly isRare?: boolean;
  /** Called when the dispatch is done. */
  readonly release?: (() => void) | undefined;
}

/** Work that a write does inline before its response, in slices. */
const INLINE_SLICES = 0.1;
/** Backlog at which watchers lag by about a second. As backpressure, each write then processes as much work as it adds. */
const LATE_SLICES = 200;
/** Above either of these limits, backpressure also applies to rare dispatches. */
const FULL_SLICES = 8_000;
const FULL_BYTES = 64 * 1024 * 1024;
const DISPATCH_BYTES = 1_024;

interface Dispatch extends DispatchOptions {
  readonly steps: DispatchSteps;
  /** The dispatch's remaining cost. */
  remaining: number;
  next: Dispatch | null;
  done?: Promise<void>;
  resolve?: () => void;
}

export class Backlog {
  readonly #slice: number;
  #first: Dispatch | null = null;
  #last: Dispatch | null = null;
  #remaining = 0;
  #bytes = 0;

  /** @param slice cost of the work done without yielding */
  constructor(slice: number) {
    this.#slice = slice;
  }

  get isEmpty(): boolean {
    return this.#first === null;
  }

  /** Resolves when all currently queued dispatches are done; undefined if there are none. */
  untilDone(): Promise<void> | undefined {
    const last = this.#last;
    return last === null ? undefined : (last.done ??= new Promise((resolve) => (last.resolve = resolve)));
  }

  /** Runs a dispatch after all earlier ones, inline if it is small. @param wait called only if the dispatch is queued */
  add(steps: DispatchSteps, wait: () => DispatchOptions): void {
    const inline = this.#slice * INLINE_SLICES;
    const isFirst = this.isEmpty;
    if (isFirst && endsWithin(steps, inline)) return;
    const waiting = wait();
    this.addLater(steps, waiting);
    if (isFirst) return;
    const { size, isRare = false } = waiting;
    // A small dispatch always processes as much work as it adds, or the backlog would grow under any steady load.
    if (this.#remaining > FULL_SLICES * this.#slice || this.#bytes > FULL_BYTES) this.work(Math.max(size, this.#slice));
    else this.work(this.isLate() && !isRare ? size : Math.min(size, inline));
  }

  /** @param coming size of work that is about to be added */
  isLate(coming = 0): boolean {
    return this.#remaining + coming > LATE_SLICES * this.#slice;
  }

  /** Queues a dispatch without running any work. */
  addLater(steps: DispatchSteps, waiting: DispatchOptions): void {
    const dispatch: Dispatch = { ...waiting, steps, remaining: waiting.size, next: null };
    if (this.#last === null) this.#first = dispatch;
    else this.#last.next = dispatch;
    this.#last = dispatch;
    this.#remaining += dispatch.remaining;
    this.#bytes += DISPATCH_BYTES + (dispatch.bytes ?? 0);
  }

  /** @param size cost budget @returns whether the backlog is empty */
  work(size = this.#slice): boolean {
    for (let left = size, dispatch = this.#first; dispatch !== null && left > 0; dispatch = this.#first) {
      const step = dispatch.steps.next();
      const spent = step.done === true ? dispatch.remaining : Math.min(dispatch.remaining, step.value);
      dispatch.remaining -= spent;
      this.#remaining -= spent;
      if (step.done === true) this.#end(dispatch);
      else left -= step.value;
    }
    return this.isEmpty;
  }

  #end(dispatch: Dispatch): void {
    this.#first = dispatch.next;
    if (dispatch.next === null) this.#last = null;
    this.#bytes -= DISPATCH_BYTES + (dispatch.bytes ?? 0);
    dispatch.release?.();
    dispatch.resolve?.();
  }
}

/** Runs steps until their cost reaches `size`. @returns whether the dispatch is done */
function endsWithin(steps: DispatchSteps, size: number): boolean {
  for (let left = size; left > 0;) {
    const step = steps.next();
    if (step.done === true) return true;
    left -= step.value;
  }
  return false;
}
