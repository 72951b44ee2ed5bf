/** Work that is usually done at once. If there is much, the rest is done in the background, and others go on between its slices. */
import type { Clock } from "./clock-port.ts";

export interface SliceWorkOptions {
  /** @returns whether nothing is left */
  readonly slice: () => boolean;
  readonly pause: () => Promise<void>;
  /** Whether the rest is of no use any more. */
  readonly isOver: () => boolean;
  readonly onFailed: (error: Error) => void;
}

/** For so long small slices follow each other. */
const JOINED_MS = 3;

/**
 * Makes one slice of several small ones, as far as there is time. While the heap is being marked, or code is not compiled yet, the same work
 * takes ten times as long. @param most bounds them where the clock stands still during work, as in a Worker
 */
export function joined(slice: () => boolean, most: number, clock: Pick<Clock, "monotonicMs">): () => boolean {
  return () => {
    const endMs = clock.monotonicMs() + JOINED_MS;
    for (let done = 1; !slice(); done++) if (done === most || clock.monotonicMs() >= endMs) return false;
    return true;
  };
}

export class SliceWork {
  readonly #options: SliceWorkOptions;
  #rest: Promise<void> | null = null;
  /** Whether a slice was done in the background since the last call of `keepUp`. */
  #hasGoneOn = false;

  constructor(options: SliceWorkOptions) {
    this.#options = options;
  }

  /** Resolves when the work in the background has ended; null if there is none. */
  get rest(): Promise<void> | null {
    return this.#rest;
  }

  /** Does a slice now. @returns whether that was all */
  run(): boolean {
    if (this.#options.slice()) return true;
    this.runLater();
    return false;
  }

  /** Leaves even the first slice to the background. */
  runLater(): void {
    this.#rest ??= this.#runRest();
  }

  /** Does a slice now, unless the background has done one since the last call. So the work goes on even if its turns are rare. */
  keepUp(): void {
    if (this.#rest === null || !this.#hasGoneOn) this.run();
    this.#hasGoneOn = false;
  }

  async #runRest(): Promise<void> {
    const { slice, pause, isOver, onFailed } = this.#options;
    try {
      do {
        await pause();
        this.#hasGoneOn = true;
      } while (!isOver() && !slice());
    } catch (error) {
      onFailed(error instanceof Error ? error : new Error(String(error)));
    }
    this.#rest = null;
  }
}
