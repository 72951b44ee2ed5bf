/**
 * A fixed-length array of integers that are usually close to a base value, such as timestamps. Stores 32-bit deltas, and widens to a
 * `Float64Array` once a value is out of range.
 */
const WORD = 2 ** 32;

export class DeltaArray {
  readonly #from: number;
  #near: Uint32Array | null;
  #all: Float64Array | null = null;

  /** @param count length of the array @param from the base value, and the initial value of all elements */
  constructor(count: number, from = 0) {
    this.#from = from;
    this.#near = new Uint32Array(count);
  }

  get(at: number): number {
    return this.#near === null ? this.#all![at]! : this.#from + this.#near[at]!;
  }

  set(at: number, value: number): void {
    const distance = value - this.#from;
    if (this.#near !== null && distance >= 0 && distance < WORD && Number.isInteger(distance)) this.#near[at] = distance;
    else (this.#all ??= this.#widen())[at] = value;
  }

  #widen(): Float64Array {
    const all = Float64Array.from(this.#near!, (distance) => this.#from + distance);
    this.#near = null;
    return all;
  }
}
