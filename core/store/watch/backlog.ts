/**
 * Tells watchers of revisions in order, and in slices if that takes long. A write that a hundred thousand watches see is answered at once, and
 * so are the writes after it. Only the watchers wait.
 */

/** Work in steps. Each one yields its size: about one for each key or watched range that it has looked at. */
export type Telling = Generator<number, void, void>;

/** What work needs that has to wait. */
export interface Waiting {
  /** Its estimated size, and the memory that it keeps. */
  readonly size: number;
  readonly bytes?: number | undefined;
  /** Whether such work cannot come in a flood, so that its write need not be slowed down. */
  readonly isRare?: boolean;
  /** Called when it is done. */
  readonly release?: (() => void) | undefined;
}

/** What a write does itself before it is answered, in slices. */
const OWN_SLICES = 0.1;
/** Watchers are late if so many wait, which takes about a second. Writes then do all of their work, or that of earlier ones. */
const LATE_SLICES = 200;
/** With so many, or so much memory, rare ones do that too. */
const FULL_SLICES = 8_000;
const FULL_BYTES = 64 * 1024 * 1024;
const JOB_BYTES = 1_024;

interface Job extends Waiting {
  readonly steps: Telling;
  /** What is left of its size. */
  owed: number;
  next: Job | null;
  done?: Promise<void>;
  resolve?: () => void;
}

export class Backlog {
  readonly #slice: number;
  #first: Job | null = null;
  #last: Job | null = null;
  #owed = 0;
  #bytes = 0;

  /** @param slice size of the work that is done without a break */
  constructor(slice: number) {
    this.#slice = slice;
  }

  get isEmpty(): boolean {
    return this.#first === null;
  }

  /** Resolves when the work is done that waits now; undefined if there is none. */
  untilDone(): Promise<void> | undefined {
    const last = this.#last;
    return last === null ? undefined : (last.done ??= new Promise((resolve) => (last.resolve = resolve)));
  }

  /** Does some work after all earlier one, and at once if that is quick. @param wait called only if it has to wait */
  add(steps: Telling, wait: () => Waiting): void {
    const own = this.#slice * OWN_SLICES;
    const isFirst = this.isEmpty;
    if (isFirst && endsWithin(steps, own)) return;
    const waiting = wait();
    this.addLater(steps, waiting);
    if (isFirst) return;
    const { size, isRare = false } = waiting;
    // Small jobs always pay for themselves, or the backlog would grow under any steady load.
    if (this.#owed > FULL_SLICES * this.#slice || this.#bytes > FULL_BYTES) this.work(Math.max(size, this.#slice));
    else this.work(this.isLate() && !isRare ? size : Math.min(size, own));
  }

  /** @param coming size of work that is about to be added */
  isLate(coming = 0): boolean {
    return this.#owed + coming > LATE_SLICES * this.#slice;
  }

  /** Like `add`, but does nothing yet. */
  addLater(steps: Telling, waiting: Waiting): void {
    const job: Job = { ...waiting, steps, owed: waiting.size, next: null };
    if (this.#last === null) this.#first = job;
    else this.#last.next = job;
    this.#last = job;
    this.#owed += job.owed;
    this.#bytes += JOB_BYTES + (job.bytes ?? 0);
  }

  /** @param size how much of the work to do @returns whether nothing is left */
  work(size = this.#slice): boolean {
    for (let left = size, job = this.#first; job !== null && left > 0; job = this.#first) {
      const step = job.steps.next();
      const paid = step.done === true ? job.owed : Math.min(job.owed, step.value);
      job.owed -= paid;
      this.#owed -= paid;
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

/** Does steps until they have this size. @returns whether the work is done */
function endsWithin(steps: Telling, size: number): boolean {
  for (let left = size; left > 0;) {
    const step = steps.next();
    if (step.done === true) return true;
    left -= step.value;
  }
  return false;
}
