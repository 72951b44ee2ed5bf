/** Counts buffered bytes, within limits for a connection and for all together. */
export class HeldBytes {
  readonly #bytesMax: number;
  /** The count that includes this one. */
  readonly #whole: HeldBytes | null;
  #bytes = 0;
  /** How often `add` has returned false. */
  refused = 0;

  constructor(bytesMax: number, whole: HeldBytes | null = null) {
    this.#bytesMax = bytesMax;
    this.#whole = whole;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** How many there is room for if others have none. */
  get bytesMax(): number {
    return Math.min(this.#bytesMax, this.#whole?.bytesMax ?? Infinity);
  }

  /** Whether so many more are within the limits. */
  hasRoom(bytes: number): boolean {
    return this.#bytes + bytes <= this.#bytesMax && this.#whole?.hasRoom(bytes) !== false;
  }

  /** @returns false if the limit would be exceeded; nothing is added then */
  add(bytes: number): boolean {
    const fits = this.hasRoom(bytes);
    if (fits) this.change(bytes);
    else this.refused++;
    return fits;
  }

  remove(bytes: number): void {
    this.change(-bytes);
  }

  /** Counts what cannot be refused. */
  change(bytes: number): void {
    this.#bytes += bytes;
    this.#whole?.change(bytes);
  }
}
