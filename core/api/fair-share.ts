/**
 * Lets others work between the messages of one client. Tens of thousands of renewals or watches fit into what arrives at once, and none of
 * them waits for anything, so all would be handled in one turn of the event loop.
 */

/** Messages that are handled without a break. They take a few milliseconds. */
export const SHARE_MESSAGES = 256;

export class FairShare {
  readonly #pause: () => Promise<void>;
  readonly #messages: number;
  readonly #whole: FairShare | undefined;
  #left: number;
  /** Those who wait for the next share, the longest first. */
  readonly #waiting: (() => void)[] = [];

  /**
   * @param pause resolves when others have had their turn
   * @param messages how many are handled without a break
   * @param whole a larger share of which this one is a part, so that a client gains little by using many connections
   */
  constructor(pause: () => Promise<void>, messages = SHARE_MESSAGES, whole?: FairShare) {
    this.#pause = pause;
    this.#left = this.#messages = messages;
    this.#whole = whole;
  }

  /** Counts a message. @returns false if the share is used up: call `wait` then, before the message is handled */
  take(): boolean {
    if (this.#left === 0 || this.#whole?.take() === false) return false;
    this.#left--;
    return true;
  }

  /** Resolves when a message may be handled, and counts it. */
  async wait(): Promise<void> {
    if (this.#left > 0) this.#left--;
    else await new Promise<void>((resolve) => void (this.#waiting.push(resolve) === 1 && this.#renew()));
    if (this.#whole !== undefined) await this.#whole.wait();
  }

  async #renew(): Promise<void> {
    do {
      await this.#pause();
      const served = this.#waiting.splice(0, this.#messages);
      this.#left = this.#messages - served.length;
      for (const resolve of served) resolve();
    } while (this.#waiting.length > 0);
  }
}
