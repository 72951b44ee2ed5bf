/**
 * Lets others work between the messages of one client. Tens of thousands of renewals or watches fit into what arrives at once, and none of
 * them waits for anything, so all would be handled in one turn of the event loop.
 */

/** Messages that are handled without a break. They take a few milliseconds. */
export const SHARE_MESSAGES = 256;

export class FairShare {
  readonly #pause: () => Promise<void>;
  #left = SHARE_MESSAGES;
  /** Shared by all that wait, so that a client gains nothing by using many streams. */
  #break: Promise<void> | null = null;

  /** @param pause resolves when others have had their turn */
  constructor(pause: () => Promise<void>) {
    this.#pause = pause;
  }

  /** Counts a message. @returns false if the share is used up: call `wait` then, before the message is handled */
  take(): boolean {
    if (this.#left === 0) return false;
    this.#left--;
    return true;
  }

  /** Resolves when a message may be handled, and counts it. */
  async wait(): Promise<void> {
    while (!this.take()) await (this.#break ??= this.#renew());
  }

  async #renew(): Promise<void> {
    await this.#pause();
    this.#left = SHARE_MESSAGES;
    this.#break = null;
  }
}
