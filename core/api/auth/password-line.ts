/** Lets passwords wait for their check, which is slow on purpose. Addresses take turns, so that one that guesses keeps no other out. */
import { errTooManyRequests, errWaitCanceled } from "../../errors.ts";
import { Lines, lineOf } from "../lines.ts";
import { hasLeft, type Asker } from "../requester.ts";

const AT_ONCE = 2;
/** When so many wait, further ones are refused, except the first few of an address. */
export const PASSWORDS_WAITING_MAX = 1_000;
const PASSWORDS_OF_ANY_ADDRESS = 8;

export class PasswordLine {
  readonly #waiting = new Lines<() => void>();
  /** Those whose clients have probably left. One may only have closed its side, so they are checked when nobody else waits. */
  readonly #doubtful: (() => void)[] = [];
  #running = 0;

  /** Does the work in its turn, unless its client is gone by then. @throws QuorateError tooManyRequests, waitCanceled */
  async run<T>(asker: Asker | undefined, work: () => Promise<T>): Promise<T> {
    if (this.#running === AT_ONCE) await this.#untilTurn(asker);
    else this.#running++;
    try {
      if (this.#waiting.size > 0 && asker?.isGone?.() !== true && hasLeft(asker)) await this.#giveWay();
      if (asker?.isGone?.() === true) throw errWaitCanceled();
      return await work();
    } finally {
      this.#handOn();
    }
  }

  #handOn(): void {
    const next = this.#waiting.next() ?? this.#doubtful.shift();
    if (next === undefined) this.#running--;
    else next();
  }

  #giveWay(): Promise<void> {
    if (this.#doubtful.length >= PASSWORDS_WAITING_MAX) throw errTooManyRequests();
    this.#handOn();
    return new Promise((resolve) => this.#doubtful.push(resolve));
  }

  #untilTurn(asker: Asker | undefined): Promise<void> {
    const line = lineOf(asker?.source);
    if (this.#waiting.size >= PASSWORDS_WAITING_MAX && this.#waiting.sizeOf(line) >= PASSWORDS_OF_ANY_ADDRESS) throw errTooManyRequests();
    return new Promise((resolve) => this.#waiting.join(line, resolve));
  }
}
