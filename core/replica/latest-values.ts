/**
 * A ring buffer that maps a sliding window of ascending numbers to values, such as log indexes to pending proposals.
 *
 * A `Map` is expensive under constant insertion and deletion: V8 repeatedly replaces its table, and links each old table to the next. Once
 * one of them reaches the old generation, the entries of all later tables are promoted too, and only a full collection frees them. This
 * class stops allocating once it has enough slots: at most twice the distance between the lowest and the highest number.
 */
const SLOTS_MIN = 64;

export class LatestValues<T> {
  /** Numbers and values, in the slot given by the low bits of the number. The slot count is a power of two. */
  #numbers: (number | undefined)[] = emptySlots();
  #values: (T | undefined)[] = emptySlots();
  #size = 0;

  /** Number of values. */
  get size(): number {
    return this.#size;
  }

  get(number: number): T | undefined {
    const slot = number % this.#numbers.length;
    return this.#numbers[slot] === number ? this.#values[slot] : undefined;
  }

  has(number: number): boolean {
    return this.#numbers[number % this.#numbers.length] === number;
  }

  set(number: number, value: T): void {
    while (this.#isTaken(number)) this.#grow();
    const slot = number % this.#numbers.length;
    if (this.#numbers[slot] === undefined) this.#size++;
    this.#numbers[slot] = number;
    this.#values[slot] = value;
  }

  delete(number: number): void {
    if (!this.has(number)) return;
    const slot = number % this.#numbers.length;
    this.#numbers[slot] = this.#values[slot] = undefined;
    this.#size--;
  }

  /** In no particular order. */
  *values(): Iterable<T> {
    for (const [slot, number] of this.#numbers.entries()) if (number !== undefined) yield this.#values[slot]!;
  }

  clear(): void {
    this.#numbers = emptySlots();
    this.#values = emptySlots();
    this.#size = 0;
  }

  /** Whether another number occupies the slot of this one. */
  #isTaken(number: number): boolean {
    return (this.#numbers[number % this.#numbers.length] ?? number) !== number;
  }

  #grow(): void {
    const [numbers, values] = [this.#numbers, this.#values];
    this.#numbers = emptySlots(2 * numbers.length);
    this.#values = emptySlots(2 * numbers.length);
    // Numbers in different slots cannot collide after the slot count doubles.
    for (const number of numbers) {
      if (number === undefined) continue;
      this.#numbers[number % this.#numbers.length] = number;
      this.#values[number % this.#numbers.length] = values[number % numbers.length];
    }
  }
}

function emptySlots(count = SLOTS_MIN): undefined[] {
  return Array.from({ length: count }, () => undefined);
}
