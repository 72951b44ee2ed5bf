/**
 * Finds the watched ranges that contain a key. Almost all watches are for a single key or for a prefix, so these are stored in maps: a
 * search takes one lookup for the key, and one for each length of the watched prefixes. All other ranges are in an interval tree. A search
 * never examines ranges that do not contain the key.
 */
import { type Bytes, EMPTY, ZERO, prefixEnd, successor } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import { KeyMap } from "../mvcc/key-map.ts";
import { IntervalTree } from "./interval-tree.ts";

/** Longer prefixes count as other ranges. A search hashes the key once for each length, so its time grows with the square of this. */
const PREFIX_BYTES_MAX = 128;

/** Maps ranges to items, at most one per range. Different encodings of the same range may be treated as equal. */
export class RangeIndex<T extends object> {
  readonly #keys = new KeyMap<T>();
  readonly #prefixes = new Map<Bytes, T>();
  /** Number of prefixes by length, and the sorted lengths. */
  readonly #prefixesOfLength = new Map<number, number>();
  #lengths: number[] = [];
  readonly #others = new IntervalTree<T>();

  /** Number of ranges. */
  get size(): number {
    return this.#keys.size + this.#prefixes.size + this.#others.size;
  }

  /** No key is in more ranges than this. */
  get overlapMax(): number {
    return 1 + this.#lengths.length + this.#others.size;
  }

  get(range: KeyRange): T | undefined {
    if (isSingle(range)) return this.#keys.get(range.key);
    if (isPrefix(range)) return this.#prefixes.get(range.key);
    return this.#others.get(range.key, endOf(range));
  }

  /** Adds an item, or replaces that of the same range. */
  set(range: KeyRange, item: T): void {
    if (isSingle(range)) this.#keys.set(range.key, item);
    else if (isPrefix(range)) {
      if (!this.#prefixes.has(range.key)) this.#countPrefix(range.key.length, 1);
      this.#prefixes.set(range.key, item);
    } else {
      this.#others.delete(range.key, endOf(range));
      this.#others.insert(range.key, endOf(range), item);
    }
  }

  delete(range: KeyRange): void {
    if (isSingle(range)) this.#keys.delete(range.key);
    else if (isPrefix(range)) {
      if (this.#prefixes.delete(range.key)) this.#countPrefix(range.key.length, -1);
    } else this.#others.delete(range.key, endOf(range));
  }

  #countPrefix(length: number, change: 1 | -1): void {
    const before = this.#prefixesOfLength.get(length) ?? 0;
    const after = before + change;
    assert(after >= 0, () => `${after} prefixes have length ${length}`);
    if (after === 0) this.#prefixesOfLength.delete(length);
    else this.#prefixesOfLength.set(length, after);
    if (before === 0 || after === 0) this.#lengths = [...this.#prefixesOfLength.keys()].sort((a, b) => a - b);
  }

  /** The items of all ranges that contain a key. The index may change while they are read. */
  containing(key: Bytes): Iterable<T> {
    const found: T[] = [];
    const single = this.#keys.get(key);
    if (single !== undefined) found.push(single);
    for (const length of this.#lengths) {
      if (length > key.length) break;
      const prefix = this.#prefixes.get(length === key.length ? key : (key.slice(0, length) as Bytes));
      if (prefix !== undefined) found.push(prefix);
    }
    return this.#others.size === 0 ? found : chain(found, this.#others.items(key));
  }

  /** All items. The index may change while they are read. */
  items(): Iterable<T> {
    return chain(this.#keys.values(), this.#prefixes.values(), this.#others.items());
  }

  /** The items of all ranges that are more than a single key. */
  wideItems(): Iterable<T> {
    return chain(this.#prefixes.values(), this.#others.items());
  }

  /** Checks that a search tries the lengths of all prefixes. O(n). @throws InvariantError */
  check(): void {
    const counts = new Map<number, number>();
    for (const { length } of this.#prefixes.keys()) counts.set(length, (counts.get(length) ?? 0) + 1);
    for (const [length, count] of counts) {
      const counted = this.#prefixesOfLength.get(length);
      assert(counted === count, () => `${count} prefixes have length ${length}, but ${counted} are counted`);
    }
    const lengths = [...counts.keys()].toSorted((a, b) => a - b).join();
    assert(this.#lengths.join() === lengths, () => `a search tries the lengths ${this.#lengths.join()}, but the prefixes have ${lengths}`);
    this.#others.check();
  }
}

function* chain<T>(...lists: readonly Iterable<T>[]): Generator<T, void, void> {
  for (const list of lists) yield* list;
}

const isSingle = (range: KeyRange): boolean =>
  range.end === EMPTY || (range.end !== ZERO && range.end.length === range.key.length + 1 && range.end === successor(range.key));

const isPrefix = (range: KeyRange): boolean =>
  range.key.length <= PREFIX_BYTES_MAX && range.end !== ZERO && range.end.length <= range.key.length && range.end === prefixEnd(range.key);

const endOf = (range: KeyRange): Bytes | null => (range.end === ZERO ? null : range.end);
