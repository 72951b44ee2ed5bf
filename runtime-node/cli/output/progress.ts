/** Shows the progress of long work on one line of standard error. Prints nothing if that is not a terminal. */

const EVERY_MS = 100;
const BAR = 24;

interface ProgressOptions {
  /** Formats an amount. Default: as a number. */
  readonly show?: (amount: number) => string;
}

export class Progress {
  /** The total amount of work. Once it is set, a bar is drawn. */
  total: number | undefined;
  readonly #what: string;
  readonly #show: (amount: number) => string;
  #shownMs = -Infinity;
  #done = 0;

  /** @param what is counted, such as "keys written" */
  constructor(what: string, { show = String }: ProgressOptions = {}) {
    this.#what = what;
    this.#show = show;
  }

  /** Adds to the amount done. @param more done since the last call */
  add(more: number): void {
    this.#done += more;
    if (!process.stderr.isTTY || performance.now() - this.#shownMs < EVERY_MS) return;
    this.#shownMs = performance.now();
    process.stderr.write(`\r${this.#line()}\x1b[K`);
  }

  /** Clears the line. @returns the amount done */
  end(): number {
    if (process.stderr.isTTY) process.stderr.write("\r\x1b[K");
    return this.#done;
  }

  #line(): string {
    const done = this.#show(this.#done);
    if (this.total === undefined) return `${done} ${this.#what}`;
    const part = Math.min(1, this.#done / Math.max(1, this.total));
    const full = Math.floor(part * BAR);
    return `[${"#".repeat(full)}${"-".repeat(BAR - full)}] ${Math.floor(part * 100)} %, ${done} of ${this.#show(this.total)} ${this.#what}`;
  }
}
