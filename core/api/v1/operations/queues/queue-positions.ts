/** A sorted set of visible messages that needs about 8 bytes for each, because a backlog can have millions. */

/** The start of a key after its state, if the store has numbered the message: priority, revision, and position in the revision. */
const NUMBERED = /^(\d)\/0{10}(\d{10})(?:\.(?!0000)(\d{4}))?!/;

/** Returns the position of a message: a prefix that identifies its key and sorts like it. @param rest its key after its state */
export function toPosition(rest: string): string {
  return NUMBERED.exec(rest)?.[0] ?? rest;
}

function pack(position: string): number | string {
  const [, priority, revision, index = "0000"] = NUMBERED.exec(position) ?? [];
  return priority === undefined ? position : Number(priority + revision! + index);
}

function unpack(packed: number | string): string {
  if (typeof packed === "string") return packed;
  const digits = String(packed).padStart(15, "0");
  return `${digits[0]!}/${digits.slice(1, 11).padStart(20, "0")}${digits.endsWith("0000") ? "" : `.${digits.slice(11)}`}!`;
}

function isBefore(a: number | string, b: number | string): boolean {
  return typeof a === typeof b ? a < b : unpack(a) < unpack(b);
}

/** Results of `toPosition`, in key order. Changes at either end do not move the other entries. */
export class PositionSet {
  #entries: (number | string)[] = [];
  /** Entries before this index have been deleted. */
  #start = 0;

  get size(): number {
    return this.#entries.length - this.#start;
  }

  /** Returns up to `count` of the lowest positions. */
  first(count: number): string[] {
    return this.#entries.slice(this.#start, this.#start + count).map(unpack);
  }

  add(position: string): void {
    const packed = pack(position);
    const at = this.#search(packed);
    if (this.#entries[at] === packed) return;
    if (at === this.#start && at > 0) this.#entries[--this.#start] = packed;
    else this.#entries.splice(at, 0, packed);
  }

  delete(position: string): void {
    const packed = pack(position);
    const at = this.#search(packed);
    if (this.#entries[at] !== packed) return;
    if (at > this.#start) this.#entries.splice(at, 1);
    else if (++this.#start > this.size) [this.#entries, this.#start] = [this.#entries.slice(this.#start), 0];
  }

  /** Returns the index of the first entry that is not before this one. */
  #search(packed: number | string): number {
    let [low, high] = [this.#start, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.#entries[middle]!, packed)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
