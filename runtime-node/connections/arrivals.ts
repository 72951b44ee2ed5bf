/**
 * Lets new connections in quickly while a member is busy. Node accepts one in each turn of the event loop, and under load a turn takes
 * milliseconds, so the last of a thousand clients that connect at once would wait for seconds.
 *
 * While connections arrive, requests are therefore held back, which makes turns short. The first turn without a new connection ends that, so a
 * single one delays nobody noticeably.
 */

/** Requests are held back for no longer, however many connections arrive. Then they have a turn. */
const HELD_MS_MAX = 2;

/** The connections that arrive at one listener. */
export class Arrivals {
  readonly #monotonicMs: () => number;
  /** In the order in which it was held back; null while nothing is. */
  #held: (() => void)[] | null = null;
  #sinceMs = 0;
  /** Whether a connection was accepted in this turn. */
  #hasArrived = false;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Call this for each connection that is accepted. */
  arrived(): void {
    this.#hasArrived = true;
    if (this.#held !== null) return;
    this.#held = [];
    this.#sinceMs = this.#monotonicMs();
    setImmediate(this.#endOfTurn);
  }

  /** Whether requests have to wait. Use `holdBack` then. */
  get areComing(): boolean {
    return this.#held !== null;
  }

  /** Does some work when the new connections are in, in the order of the calls. */
  holdBack(work: () => void): void {
    if (this.#held === null) work();
    else this.#held.push(work);
  }

  readonly #endOfTurn = (): void => {
    const goesOn = this.#hasArrived && this.#monotonicMs() - this.#sinceMs < HELD_MS_MAX;
    this.#hasArrived = false;
    if (goesOn) return void setImmediate(this.#endOfTurn);
    const held = this.#held!;
    this.#held = null;
    for (const work of held) work();
  };
}
