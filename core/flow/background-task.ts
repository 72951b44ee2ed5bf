/** Recurring work that usually fits into one time slice. Whatever does not fit continues in the background, through the scheduler. */
import type { Pause } from "./scheduler.ts";

/** Options of a `BackgroundTask`. */
export interface BackgroundTaskOptions {
  /** Runs one time slice. @returns whether the work is finished */
  readonly slice: () => boolean;
  readonly pause: Pause;
  /** Whether the remaining work should be abandoned. */
  readonly isOver: () => boolean;
  readonly onFailed: (error: Error) => void;
}

const BATCH_MS = 3;

/**
 * Combines small steps into one time slice. It goes by the clock, because steps take ten times as long during garbage collection or before
 * they are compiled. @param stepsMax ends the slice where the clock stands still, as in a Worker
 */
export function batchSteps(step: () => boolean, stepsMax: number, clock: { monotonicMs(): number }): () => boolean {
  return () => {
    const endMs = clock.monotonicMs() + BATCH_MS;
    for (let done = 1; !step(); done++) if (done === stepsMax || clock.monotonicMs() >= endMs) return false;
    return true;
  };
}

/** Has at most one background run, however often it is triggered. */
export class BackgroundTask {
  readonly #options: BackgroundTaskOptions;
  #pending: Promise<void> | null = null;
  #hasProgressed = false;

  constructor(options: BackgroundTaskOptions) {
    this.#options = options;
  }

  /** Resolves when the background run ends; null if there is none. */
  get pending(): Promise<void> | null {
    return this.#pending;
  }

  /** Runs one slice now. @returns whether that finished the work */
  run(): boolean {
    if (this.#options.slice()) return true;
    this.runLater();
    return false;
  }

  /** Leaves even the first slice to the background. */
  runLater(): void {
    this.#pending ??= this.#continue();
  }

  /** Runs a slice now unless the background has run one since the last call, so that the work keeps pace with its producer. */
  keepUp(): void {
    if (this.#pending === null || !this.#hasProgressed) this.run();
    this.#hasProgressed = false;
  }

  async #continue(): Promise<void> {
    const { slice, pause, isOver, onFailed } = this.#options;
    try {
      do {
        await pause();
        this.#hasProgressed = true;
      } while (!isOver() && !slice());
    } catch (error) {
      onFailed(error instanceof Error ? error : new Error(String(error)));
    }
    this.#pending = null;
  }
}
