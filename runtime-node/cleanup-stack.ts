/** Releases resources in the reverse order of their creation, like `AsyncDisposableStack`, which Node 22 lacks. */
export class CleanupStack {
  readonly #steps: (() => unknown)[] = [];
  #closed: Promise<void> | undefined;

  /** Registers a step. A promise that it returns is awaited before the next step runs. */
  defer(step: () => unknown): void {
    this.#steps.push(step);
  }

  /** Runs every step once, even if some fail, and rejects with the first error. Later calls return the same promise. */
  close(): Promise<void> {
    return (this.#closed ??= this.#run());
  }

  async #run(): Promise<void> {
    const errors: unknown[] = [];
    for (const step of this.#steps.splice(0).toReversed()) {
      try {
        await step();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}
