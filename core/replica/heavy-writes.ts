/**
 * Lets commands take turns that look at many keys. Committed entries are applied without a break, and a write waits for all that are before it
 * in the log. So only a limited amount of such work is on its way at a time, and other writes pass the rest.
 */
import { errTooManyRequests } from "../errors.ts";
import type { Clock } from "./clock-port.ts";

/** A command that looks at no more keys never waits. */
export const LIGHT_KEYS = 256;
/** Commands are proposed together until they look at so many, which takes about ten milliseconds. */
export const TURN_KEYS = 100_000;
/** Small commands get so much of each turn on top. Revoking a lease with ten keys must not wait for a whole line of large deletions. */
const SPARE_KEYS = TURN_KEYS / 4;
/** How long a command that needs a whole turn may wait for it. Less than a member that has forwarded it waits. */
export const HEAVY_WAIT_MS_MAX = 5_000;

export interface HeavyWritesOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Gives the event loop a turn. */
  readonly pause: () => Promise<void>;
  /** Resolves when the commands have ended that are on their way now. */
  readonly whenOthersDone: () => Promise<void>;
}

interface Waiting {
  readonly keys: number;
  readonly deadline: number;
  readonly start: () => void;
  readonly refuse: (error: unknown) => void;
}

export class HeavyWrites {
  readonly #options: HeavyWritesOptions;
  #waiting: Waiting[] = [];
  /** What the commands on their way look at. */
  #keys = 0;
  #isResting = false;

  constructor(options: HeavyWritesOptions) {
    this.#options = options;
  }

  /**
   * @param keys how many the command looks at @param propose resolves when the command has ended
   * @throws QuorateError tooManyRequests if its turn comes so late that its client has probably given up
   */
  run<T>(keys: number, propose: () => Promise<T>): Promise<T> {
    if (this.#waiting.length === 0 && !this.#isResting && this.#keys < TURN_KEYS) return this.#start(keys, propose);
    const deadline = keys < TURN_KEYS ? Infinity : this.#options.clock.monotonicMs() + HEAVY_WAIT_MS_MAX;
    return new Promise((resolve, refuse) =>
      this.#waiting.push({ keys, deadline, start: () => resolve(this.#start(keys, propose)), refuse }),
    );
  }

  async #start<T>(keys: number, propose: () => Promise<T>): Promise<T> {
    this.#keys += keys;
    try {
      return await propose();
    } finally {
      this.#keys -= keys;
      if (this.#keys === 0 && this.#waiting.length > 0 && !this.#isResting) void this.#nextTurn();
    }
  }

  /** Writes that have arrived while the last commands were applied come first. Otherwise they would be applied together with the next ones. */
  async #nextTurn(): Promise<void> {
    const { clock, pause, whenOthersDone } = this.#options;
    this.#isResting = true;
    await pause();
    await pause(); // the first one may end before the host has looked at its connections
    await whenOthersDone();
    this.#isResting = false;
    const [all, now] = [this.#waiting, clock.monotonicMs()];
    this.#waiting = [];
    let spare = SPARE_KEYS;
    for (const one of all) {
      if (one.deadline < now) one.refuse(errTooManyRequests());
      else if (this.#keys < TURN_KEYS) one.start();
      else if (one.keys > spare) this.#waiting.push(one);
      else {
        spare -= one.keys;
        one.start();
      }
    }
  }
}
