/**
 * The order in which each revision wrote its keys. A snapshot encodes it by the keys' ranks in byte order, which are known only after
 * sorting. Uses four bytes per version.
 */

/** Base-2 logarithm of the versions per chunk. */
const PART_BITS = 16;
const PART_MASK = (1 << PART_BITS) - 1;
/** The sign bit marks the first version of a revision. */
const FIRST = 1 << 31;
/** The order of a revision that wrote one key. */
const ONE_KEY: readonly number[] = [0];

export class WrittenOrder {
  /** For each version in write order: its rank in key order (0 if dropped), and `FIRST`. */
  readonly #parts: Int32Array[] = [];
  #part = new Int32Array(0);
  #count = 0;
  #revision = 0;

  /** Adds the next version in the order of writing. @returns its number */
  add(revision: number): number {
    const number = this.#count++;
    if ((number & PART_MASK) === 0) this.#parts.push((this.#part = new Int32Array(PART_MASK + 1)));
    if (revision !== this.#revision) this.#part[number & PART_MASK] = FIRST;
    this.#revision = revision;
    return number;
  }

  /** Call this for each version that is not left out. @param rank from 1 on */
  rank(number: number, rank: number): void {
    this.#parts[number >>> PART_BITS]![number & PART_MASK]! |= rank;
  }

  #at(number: number): number {
    return this.#parts[number >>> PART_BITS]![number & PART_MASK]!;
  }

  /**
   * For each of the last revisions that have versions: the position in which each of its keys was written, by keys in byte order.
   * @param revisions how many
   */
  *ofLast(revisions: number): Generator<readonly number[], void, void> {
    let next = this.#count;
    for (let left = revisions; left > 0;) if (this.#at(--next) < 0) left--;
    while (next < this.#count) {
      const ranks: number[] = [];
      do {
        const rank = this.#at(next++) & ~FIRST;
        if (rank > 0) ranks.push(rank);
      } while (next < this.#count && this.#at(next) >= 0);
      yield ranks.length === 1 ? ONE_KEY : positionsByRank(ranks);
    }
  }
}

function positionsByRank(ranks: readonly number[]): readonly number[] {
  const positions = ranks.map((_, position) => position);
  return ranks.every((rank, at) => at === 0 || ranks[at - 1]! < rank) ? positions : positions.sort((a, b) => ranks[a]! - ranks[b]!);
}
