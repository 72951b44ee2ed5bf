/** Signals that a client no longer waits for its reply. */
export class Cancellation {
  #canceled = false;
  readonly #listeners = new Set<() => void>();

  get isCanceled(): boolean {
    return this.#canceled;
  }

  /** Cancels once; later calls do nothing. */
  cancel(): void {
    if (this.#canceled) return;
    this.#canceled = true;
    for (const listener of this.#listeners) listener();
    this.#listeners.clear();
  }

  /** Calls the listener once on cancellation, immediately if that has happened already. @returns a function that removes the listener */
  onCancel(listener: () => void): () => void {
    if (this.#canceled) {
      listener();
      return () => {};
    }
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}
