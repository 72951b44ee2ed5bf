/** Work that is usually done at once. If there is much, the rest is done in the background, and others go on between its slices. */

export interface SliceWorkOptions {
  /** @returns whether nothing is left */
  readonly slice: () => boolean;
  readonly pause: () => Promise<void>;
  /** Whether the rest is of no use any more. */
  readonly isOver: () => boolean;
  readonly onFailed: (error: Error) => void;
}

export class SliceWork {
  readonly #options: SliceWorkOptions;
  #rest: Promise<void> | null = null;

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
    this.#rest ??= this.#runRest();
    return false;
  }

  async #runRest(): Promise<void> {
    const { slice, pause, isOver, onFailed } = this.#options;
    try {
      do await pause();
      while (!isOver() && !slice());
    } catch (error) {
      onFailed(error instanceof Error ? error : new Error(String(error)));
    }
    this.#rest = null;
  }
}
