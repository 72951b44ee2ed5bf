/** Finds out how often something happens in one turn of the event loop. */
export class TurnCounter {
  /** The highest number of all turns. */
  most = 0;
  #now = 0;

  /** @returns the number in this turn so far */
  count(): number {
    if (this.#now++ === 0) setImmediate(() => (this.#now = 0));
    this.most = Math.max(this.most, this.#now);
    return this.#now;
  }
}
