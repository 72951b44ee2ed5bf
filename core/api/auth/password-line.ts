/** Lets passwords wait for their check, which is slow on purpose. Addresses take turns, so that one that guesses keeps no other out. */
import { errTooManyRequests, errWaitCanceled } from "../../errors.ts";
import { Lines, lineOf } from "../lines.ts";
import { type Asker, hasLeft } from "../read-turns.ts";

const AT_ONCE = 2;
/** When so many wait, further ones are refused, except the first few of an address. */
export const PASSWORDS_WAITING_MAX = 1_000;
const PASSWORDS_OF_ANY_ADDRESS = 8;

export class PasswordLine {
  readonly #waiting = new Lines<() => void>();
  #running = 0;

  /** Does the work in its turn, unless its client has left by then. @throws QuorateError tooManyRequests, waitCanceled */
  async run<T>(asker: Asker | undefined, work: () => Promise<T>): Promise<T> {
    const mustWait = this.#running === AT_ONCE;
    if (mustWait) await this.#untilTurn(asker);
    else this.#running++;
    try {
      if (mustWait && hasLeft(asker)) throw errWaitCanceled();
      return await work();
    } finally {
      const next = this.#waiting.next();
      if (next === undefined) this.#running--;
      else next();
    }
  }

  #untilTurn(asker: Asker | undefined): Promise<void> {
    const line = lineOf(asker?.source);
    if (this.#waiting.size >= PASSWORDS_WAITING_MAX && this.#waiting.sizeOf(line) >= PASSWORDS_OF_ANY_ADDRESS) throw errTooManyRequests();
    return new Promise((resolve) => this.#waiting.join(line, resolve));
  }
}
