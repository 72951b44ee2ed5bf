/**
 * The keys that the compacted revision has deleted. A watch may start at that revision, and needs them after their tombstones are freed.
 *
 * They are kept beside the versions until the next compaction, and count neither for the quota nor for any hash. A member that lacks them,
 * because its snapshot is from a release before 0.3, therefore agrees with the others.
 */
import { type Bytes, bytesFrom, writeBytes } from "../../bytes/bytes.ts";

/** A deleted key, and its position among the changes of its revision. */
export type Deletion = readonly [position: number, key: Bytes];

const CHUNK_BYTES_MAX = 64 * 1024;

/** Keys are packed into chunks outside the JavaScript heap, because one revision can delete millions. */
export class CompactedDeletions implements Iterable<Deletion> {
  readonly #positions: number[] = [];
  /** For each key, where it ends in its chunk. */
  readonly #ends: number[] = [];
  readonly #chunks: Uint8Array[] = [];
  /** For each chunk, the index of its first key. */
  readonly #firsts: number[] = [];

  get length(): number {
    return this.#positions.length;
  }

  /** -1 if there are no deletions. */
  get lastPosition(): number {
    return this.#positions.at(-1) ?? -1;
  }

  /** @param position above `lastPosition` */
  add(position: number, key: Bytes): void {
    let chunk = this.#chunks.at(-1);
    let start = this.#ends.at(-1) ?? 0;
    if (chunk === undefined || start + key.length > chunk.length) {
      chunk = new Uint8Array(Math.max(key.length, Math.min(2 * (chunk?.length ?? 0), CHUNK_BYTES_MAX)));
      start = 0;
      this.#chunks.push(chunk);
      this.#firsts.push(this.length);
    }
    writeBytes(key, chunk, start);
    this.#positions.push(position);
    this.#ends.push(start + key.length);
  }

  /** Number of deletions before a position. */
  countBefore(position: number): number {
    return lowerBound(this.#positions, position);
  }

  /** Undefined if the change at this position is not among the deletions. */
  keyAt(position: number): Bytes | undefined {
    const index = this.countBefore(position);
    return this.#positions[index] === position ? this.#key(index) : undefined;
  }

  /** All keys of the revision in write order. @param puts the keys that it has put, in write order */
  mergedWith(puts: readonly Bytes[]): Bytes[] {
    return Array.from({ length: puts.length + this.length }, (_, at) => this.keyAt(at) ?? puts[at - this.countBefore(at)]!);
  }

  *[Symbol.iterator](): Generator<Deletion, void, void> {
    for (const [index, position] of this.#positions.entries()) yield [position, this.#key(index)];
  }

  #key(index: number): Bytes {
    const chunk = lowerBound(this.#firsts, index + 1) - 1;
    return bytesFrom(this.#chunks[chunk]!, this.#firsts[chunk] === index ? 0 : this.#ends[index - 1]!, this.#ends[index]!);
  }
}

/** Number of elements below `value`. */
function lowerBound(sorted: readonly number[], value: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
