/**
 * Dispatches revisions to watchers in order, in slices if that takes long. A write that matches a hundred thousand watches gets its
 * response immediately, as do later writes. Only the watchers wait.
 */

/** Incremental dispatch work. Each step yields its size (cost): about one per key or watched range scanned. */
export type DispatchSteps = Generator<number, void, void>;

/** Describes a job that has to be queued. */
export interface JobOptions {
  /** The job's estimated cost, and the memory that it retains. */
  readonly size: number;
  readonly bytes?: number | undefined;
  /** Whether such jobs cannot arrive in bursts, so that their writes need no backpressure. */
  readonly isRare?: boolean;
  /** Called when the job is done. */
  readonly release?: (() => void) | undefined;
}

/** Work that a write does inline before its response, in slices. */
const INLINE_SLICES = 0.1;
/** Backlog at which watchers lag by about a second. As backpressure, each write then processes as much work as it adds. */
const LATE_SLICES = 200;
/** Above either of these limits, backpressure also applies to rare jobs. */
const FULL_SLICES = 8_000;
const FULL_BYTES = 64 * 1024 * 1024;
const JOB_BYTES = 1_024;

interface Job extends JobOptions {
  readonly steps: DispatchSteps;
  /** The job's remaining cost. */
  remaining: number;
  next: Job | null;
  done?: Promise<void>;
  resolve?: () => void;
}

export class Backlog {
  readonly #slice: number;
  #first: Job | null = null;
  #last: Job | null = null;
  #remaining = 0;
  #bytes = 0;

  /** @param slice cost of the work done without yielding */
  constructor(slice: number) {
    this.#slice = slice;
  }

  get isEmpty(): boolean {
    return this.#first === null;
  }

  /** Resolves when all currently queued jobs are done; undefined if there are none. */
  untilDone(): Promise<void> | undefined {
    const last = this.#last;
    return last === null ? undefined : (last.done ??= new Promise((resolve) => (last.resolve = resolve)));
  }

  /** Runs a job after all earlier ones, inline if it is small. @param wait called only if the job is queued */
  add(steps: DispatchSteps, wait: () => JobOptions): void {
    const inline = this.#slice * INLINE_SLICES;
    const isFirst = this.isEmpty;
    if (isFirst && endsWithin(steps, inline)) return;
    const waiting = wait();
    this.addLater(steps, waiting);
    if (isFirst) return;
    const { size, isRare = false } = waiting;
    // A small job always processes as much work as it adds, or the backlog would grow under any steady load.
    if (this.#remaining > FULL_SLICES * this.#slice || this.#bytes > FULL_BYTES) this.work(Math.max(size, this.#slice));
    else this.work(this.isLate() && !isRare ? size : Math.min(size, inline));
  }

  /** @param coming size of work that is about to be added */
  isLate(coming = 0): boolean {
    return this.#remaining + coming > LATE_SLICES * this.#slice;
  }

  /** Queues a job without running any work. */
  addLater(steps: DispatchSteps, waiting: JobOptions): void {
    const job: Job = { ...waiting, steps, remaining: waiting.size, next: null };
    if (this.#last === null) this.#first = job;
    else this.#last.next = job;
    this.#last = job;
    this.#remaining += job.remaining;
    this.#bytes += JOB_BYTES + (job.bytes ?? 0);
  }

  /** @param size cost budget @returns whether the backlog is empty */
  work(size = this.#slice): boolean {
    for (let left = size, job = this.#first; job !== null && left > 0; job = this.#first) {
      const step = job.steps.next();
      const spent = step.done === true ? job.remaining : Math.min(job.remaining, step.value);
      job.remaining -= spent;
      this.#remaining -= spent;
      if (step.done === true) this.#end(job);
      else left -= step.value;
    }
    return this.isEmpty;
  }

  #end(job: Job): void {
    this.#first = job.next;
    if (job.next === null) this.#last = null;
    this.#bytes -= JOB_BYTES + (job.bytes ?? 0);
    job.release?.();
    job.resolve?.();
  }
}

/** Runs steps until their cost reaches `size`. @returns whether the job is done */
function endsWithin(steps: DispatchSteps, size: number): boolean {
  for (let left = size; left > 0;) {
    const step = steps.next();
    if (step.done === true) return true;
    left -= step.value;
  }
  return false;
}
