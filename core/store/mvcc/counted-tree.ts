/**
 * An order-statistic B+tree over byte strings: the index of the in-memory store.
 *
 * Entries are stored in sorted leaves. For each child, an inner node knows a lower bound of its keys and the number of *counted* entries
 * below it, which are the keys that currently exist. Counting the keys in a range therefore takes two descents, and a long run of deleted
 * keys, such as the consumed part of a queue before compaction, is skipped by rank instead of one by one.
 *
 * Leaves are linked in both directions, so a scan needs only one descent. All leaves have the same depth. A small node is merged with a
 * neighbour if the result is at most three quarters full. A full node is split in half, except that a key after the last one starts a new
 * leaf, so that keys inserted in order leave full leaves behind.
 *
 * A bulk-loaded tree reads the keys of a leaf on first access. Startup therefore creates few strings, although there are
 * millions of keys.
 *
 * Sources: Bayer and McCreight, 1972; Comer, "The Ubiquitous B-Tree", 1979; Cormen et al. on augmenting trees.
 */
import { type Bytes, standalone } from "../../bytes/bytes.ts";
import { assert, must, verify } from "../../invariant.ts";
import type { KeyBounds } from "./key-range.ts";

/** Maximum number of entries in a leaf, and of children in an inner node. A compromise between few levels and fast insertion. */
export const NODE_MAX = 64;
/** A node with fewer elements is merged with a neighbour if possible. */
const NODE_MIN = 16;
const MERGED_MAX = (NODE_MAX * 3) / 4;
/** A node with this many elements or fewer takes some from its neighbour if they cannot be merged. */
const NODE_STARVED = 4;
/** Number of entries per leaf after a bulk load, which leaves a few slots free. */
const BULK_FILL = 60;

class Leaf<E> {
  /** null until they are read from the entries. */
  #keys: Bytes[] | null;
  readonly #keyOf: KeyOf<E>;
  entries: E[];
  counted: number;
  next: Leaf<E> | null = null;
  previous: Leaf<E> | null = null;

  constructor(keys: Bytes[] | null, entries: E[], counted: number, keyOf: KeyOf<E>) {
    this.#keys = keys;
    this.#keyOf = keyOf;
    this.entries = entries;
    this.counted = counted;
  }

  get keys(): Bytes[] {
    return this.#keys ?? this.#readKeys();
  }

  set keys(keys: Bytes[]) {
    this.#keys = keys;
  }

  /** The entries with from <= key < to. A bound that is null needs no keys. */
  between(from: Bytes | null, to: Bytes | null): readonly E[] {
    if (from === null && to === null) return this.entries;
    return this.entries.slice(from === null ? 0 : lowerBound(this.keys, from), to === null ? undefined : lowerBound(this.keys, to));
  }

  keyFor(entry: E): Bytes {
    return this.keys[this.entries.indexOf(entry)]!;
  }

  #readKeys(): Bytes[] {
    return (this.#keys = this.entries.map((entry) => this.#keyOf(entry)));
  }
}

class Inner<E> {
  /** mins[i] is a lower bound of the keys in children[i]. mins[0] is not used. */
  mins: Bytes[];
  children: (Leaf<E> | Inner<E>)[];
  /** counts[i] is the number of counted entries in children[i]. */
  counts: number[];

  constructor(mins: Bytes[], children: (Leaf<E> | Inner<E>)[], counts: number[]) {
    this.mins = mins;
    this.children = children;
    this.counts = counts;
  }
}

type Node<E> = Leaf<E> | Inner<E>;

/** The depth of a node and the bounds of its keys. */
interface NodeBounds {
  readonly depth: number;
  readonly from: Bytes | null;
  readonly to: Bytes | null;
}

/** Reads the key of an entry. */
type KeyOf<E> = (entry: E) => Bytes;

const sum = (counts: readonly number[]): number => {
  let total = 0;
  for (let at = 0; at < counts.length; at++) total += counts[at]!;
  return total;
};

/** Receives a non-empty run of consecutive entries. Must not change the tree. @returns whether to continue */
type VisitRun<E> = (entries: readonly E[], leaf: LazyKeys<E>) => boolean;

interface RunOptions {
  readonly withUncounted?: boolean;
  readonly reverse?: boolean;
}

/** The keys of a leaf, loaded on first access. */
export type LazyKeys<E> = Readonly<Pick<Leaf<E>, "keys" | "keyFor">>;
/** See `CountedTree.uncount`. @param at the position of the entry's key */
type Replace<E> = (entry: E, leaf: LazyKeys<E>, at: number) => E;
/** Like `Replace` for a whole array, in place. @returns false, without replacing any entry, if it cannot replace all */
type ReplaceAll<E> = (entries: E[], leaf: LazyKeys<E>) => boolean;

/** Index of the first key in the sorted array that is >= `key`. */
function lowerBound(keys: readonly Bytes[], key: Bytes): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Index of the child that contains `key`, if it exists. */
function childFor(mins: readonly Bytes[], key: Bytes): number {
  let low = 1;
  let high = mins.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (mins[middle]! <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function insertAt<T>(list: T[], at: number, item: T): void {
  list.push(item);
  for (let to = list.length - 1; to > at; to--) list[to] = list[to - 1]!;
  list[at] = item;
}

/**
 * A position between two entries. Any change of the tree invalidates it. The tree's `visited` counts the entries examined, for tests of
 * efficiency.
 */
export class Cursor<E> {
  readonly #tree: CountedTree<E>;
  #leaf: Leaf<E> | null;
  #at: number;
  readonly #reverse: boolean;
  readonly #changes: number;
  /** Key of the entry that `step` returned last. */
  key = "" as Bytes;

  constructor(tree: CountedTree<E>, leaf: Leaf<E> | null, at: number, reverse: boolean) {
    this.#tree = tree;
    this.#leaf = leaf;
    this.#at = at;
    this.#reverse = reverse;
    this.#changes = tree.changes;
  }

  /**
   * Returns the next entry, or undefined at the end.
   * @param countedOnly skip leaves without counted entries; other entries that are not counted may still be returned
   */
  step(countedOnly: boolean): E | undefined {
    assert(this.#changes === this.#tree.changes, () => `a scan at ${JSON.stringify(this.key)} continues after keys were added or removed`);
    for (let leaf = this.#leaf; leaf !== null;) {
      if (this.#reverse ? this.#at > 0 : this.#at < leaf.entries.length) {
        if (countedOnly && leaf.counted === 0) {
          leaf = this.#skipUncounted(leaf);
          continue;
        }
        const at = this.#reverse ? --this.#at : this.#at++;
        this.#tree.visited++;
        this.key = leaf.keys[at]!;
        return leaf.entries[at]!;
      }
      leaf = this.#reverse ? leaf.previous : leaf.next;
      this.#enter(leaf);
    }
    return undefined;
  }

  #enter(leaf: Leaf<E> | null): void {
    this.#leaf = leaf;
    this.#at = leaf !== null && this.#reverse ? leaf.entries.length : 0;
  }

  /**
   * Moves from a leaf without counted entries to the nearest one that has some: a single step if that is the neighbour, otherwise two
   * descents.
   */
  #skipUncounted(leaf: Leaf<E>): Leaf<E> | null {
    const neighbour = this.#reverse ? leaf.previous : leaf.next;
    const rank = neighbour === null || neighbour.counted > 0 ? 0 : this.#tree.rank(leaf.keys[0]!);
    const to = neighbour === null || neighbour.counted > 0 ? neighbour : this.#tree.leafOfRank(this.#reverse ? rank - 1 : rank);
    this.#enter(to);
    return to;
  }
}

/** A sorted map from keys to entries, some of which are counted. */
export class CountedTree<E> {
  readonly #isCounted: (entry: E) => boolean;
  readonly #keyOf: KeyOf<E>;
  #root: Node<E>;
  /** Number of levels above the leaves. */
  #height = 0;
  #size = 0;
  #counted = 0;
  /** Number of entries examined by cursors and counts since the start, for tests of efficiency. */
  visited = 0;
  /** Number of insertions and removals, each of which shifts other entries. */
  changes = 0;

  // The path of the last `find`: the inner nodes from the root, the child taken in each, the leaf, and the position in it.
  readonly #path: Inner<E>[] = [];
  readonly #slots: number[] = [];
  #leaf: Leaf<E>;
  #at = 0;
  #found = false;
  /** The key of the last `find`, as long as its path is valid. Finding the same key again, as a write after a read does, is then free. */
  #sought: Bytes | null = null;

  constructor(isCounted: (entry: E) => boolean, keyOf: KeyOf<E>) {
    this.#isCounted = isCounted;
    this.#keyOf = keyOf;
    this.#root = this.#leaf = new Leaf<E>([], [], 0, keyOf);
  }

  /** Number of entries, whether counted or not. */
  get size(): number {
    return this.#size;
  }

  get counted(): number {
    return this.#counted;
  }

  get(key: Bytes): E | undefined {
    const leaf = this.#leafFor(key);
    const at = lowerBound(leaf.keys, key);
    return leaf.keys[at] === key ? leaf.entries[at] : undefined;
  }

  /** Like `get`, but remembers the position for `setFound` or `removeFound`, which must be called before any other change. */
  find(key: Bytes): E | undefined {
    if (this.#sought === key) return this.#found ? this.#leaf.entries[this.#at] : undefined;
    if (this.#sought !== null && this.#found && this.#leaf.keys[this.#at + 1] === key) {
      this.#sought = key; // the next key in the same leaf, as when a whole range is deleted
      return this.#leaf.entries[++this.#at];
    }
    let node = this.#root;
    for (let level = 0; level < this.#height; level++) {
      const inner = node as Inner<E>;
      const slot = childFor(inner.mins, key);
      this.#path[level] = inner;
      this.#slots[level] = slot;
      node = inner.children[slot]!;
    }
    this.#leaf = node as Leaf<E>;
    this.#at = lowerBound(this.#leaf.keys, key);
    this.#found = this.#leaf.keys[this.#at] === key;
    this.#sought = key;
    return this.#found ? this.#leaf.entries[this.#at] : undefined;
  }

  /** Sets the entry of the key passed to the last `find`. @param key the same key */
  setFound(key: Bytes, entry: E): void {
    assert(this.#sought === key, () => `${JSON.stringify(key)} is set at the position of another key`);
    const leaf = this.#leaf;
    const weight = this.#isCounted(entry) ? 1 : 0;
    if (this.#found) {
      const change = weight - (this.#isCounted(leaf.entries[this.#at]!) ? 1 : 0);
      leaf.entries[this.#at] = entry;
      if (change !== 0) this.#reweigh(change);
      return;
    }
    insertAt(leaf.keys, this.#at, standalone(key));
    insertAt(leaf.entries, this.#at, entry);
    this.#found = true;
    this.#size++;
    this.changes++;
    if (weight !== 0) this.#reweigh(weight);
    if (leaf.keys.length > NODE_MAX) this.#splitLeaf(leaf);
  }

  #reweigh(change: number): void {
    this.#counted += change;
    this.#leaf.counted += change;
    assertCount(this.#leaf);
    for (let level = 0; level < this.#height; level++) this.#path[level]!.counts[this.#slots[level]!]! += change;
  }

  #countedIn(entries: readonly E[]): number {
    let total = 0;
    for (let at = 0; at < entries.length; at++) if (this.#isCounted(entries[at]!)) total++;
    return total;
  }

  #splitLeaf(leaf: Leaf<E>): void {
    this.#sought = null;
    const size = leaf.keys.length;
    const cut = leaf.next === null && this.#at === size - 1 ? size - 1 : size >>> 1;
    const entries = leaf.entries.slice(cut);
    const right = new Leaf(leaf.keys.slice(cut), entries, this.#countedIn(entries), this.#keyOf);
    // Create new arrays for both halves: a truncated array would keep its allocated capacity.
    leaf.keys = leaf.keys.slice(0, cut);
    leaf.entries = leaf.entries.slice(0, cut);
    leaf.counted -= right.counted;
    assertCount(leaf);
    right.next = leaf.next;
    right.previous = leaf;
    if (leaf.next !== null) leaf.next.previous = right;
    leaf.next = right;
    this.#grow(this.#height - 1, leaf.counted, right, right.keys[0]!, right.counted);
  }

  /** Inserts `right` after the child taken at `level`, whose remaining half has `leftCounted` counted entries. */
  #grow(level: number, leftCounted: number, right: Node<E>, min: Bytes, rightCounted: number): void {
    if (level < 0) {
      this.#root = new Inner<E>(["" as Bytes, min], [this.#root, right], [leftCounted, rightCounted]);
      this.#height++;
      return;
    }
    const inner = this.#path[level]!;
    const slot = this.#slots[level]!;
    inner.counts[slot] = leftCounted;
    insertAt(inner.mins, slot + 1, min);
    insertAt(inner.children, slot + 1, right);
    insertAt(inner.counts, slot + 1, rightCounted);
    const size = inner.children.length;
    if (size <= NODE_MAX) return;
    const cut = slot + 1 === size - 1 ? size - 2 : size >>> 1;
    const half = new Inner<E>(inner.mins.slice(cut), inner.children.slice(cut), inner.counts.slice(cut));
    inner.mins = inner.mins.slice(0, cut);
    inner.children = inner.children.slice(0, cut);
    inner.counts = inner.counts.slice(0, cut);
    this.#grow(level - 1, sum(inner.counts), half, half.mins[0]!, sum(half.counts));
  }

  /**
   * Replaces counted entries with from <= key < to by entries that are not counted, in order. `to` is null if there is no end.
   * @param replace returns the same entry to keep it; must not use the tree
   */
  uncount(from: Bytes, to: Bytes | null, replace: Replace<E>, replaceAll?: ReplaceAll<E>): void {
    if (to === null || from < to) this.#counted -= this.#uncountIn(this.#root, from, to, replace, replaceAll);
  }

  /** @param from null if no key of the node is before the range @param to null if none is after it @returns the number of replaced entries */
  #uncountIn(node: Node<E>, from: Bytes | null, to: Bytes | null, replace: Replace<E>, replaceAll?: ReplaceAll<E>): number {
    let total = 0;
    if (node instanceof Leaf) {
      const isFull = node.counted === node.entries.length;
      if (isFull && from === null && to === null && replaceAll?.(node.entries, node) === true) {
        node.counted = 0;
        return node.entries.length;
      }
      const end = to === null ? node.entries.length : lowerBound(node.keys, to);
      for (let at = from === null ? 0 : lowerBound(node.keys, from); at < end; at++) {
        const entry = node.entries[at]!;
        if (!isFull && !this.#isCounted(entry)) continue;
        const next = replace(entry, node, at);
        if (next === entry) continue;
        node.entries[at] = next;
        total++;
      }
      node.counted -= total;
      assertCount(node);
      return total;
    }
    const last = to === null ? node.children.length - 1 : childFor(node.mins, to);
    const first = from === null ? 0 : childFor(node.mins, from);
    for (let slot = first; slot <= last; slot++) {
      if (node.counts[slot] === 0) continue;
      const replaced = this.#uncountIn(node.children[slot]!, slot === first ? from : null, slot === last ? to : null, replace, replaceAll);
      node.counts[slot]! -= replaced;
      assert(node.counts[slot]! >= 0, () => `${replaced} entries were replaced in a part of the tree that counts fewer`);
      total += replaced;
    }
    return total;
  }

  /** Removes the entry found last, which must exist. */
  removeFound(): void {
    const leaf = this.#leaf;
    assert(this.#found && this.#sought !== null, () => "cannot remove a key that is not in the tree");
    if (this.#isCounted(leaf.entries[this.#at]!)) this.#reweigh(-1);
    leaf.keys.splice(this.#at, 1);
    leaf.entries.splice(this.#at, 1);
    this.#found = false;
    this.#sought = null;
    this.#size--;
    this.changes++;
    if (leaf.keys.length < NODE_MIN && this.#height > 0) this.#shrink(this.#height - 1);
  }

  /**
   * Merges the child taken at `level` with a neighbour if the result is not too full, and continues upwards. A nearly empty child whose
   * neighbour is too full takes elements from it instead, so that no inner node is left with a single child.
   */
  #shrink(level: number): void {
    const inner = this.#path[level]!;
    const slot = this.#slots[level]!;
    const size = (at: number): number => {
      const child = inner.children[at];
      return child === undefined ? Infinity : child instanceof Leaf ? child.entries.length : child.children.length;
    };
    const own = size(slot);
    if (size(slot + 1) + own <= MERGED_MAX) this.#merge(inner, slot);
    else if (size(slot - 1) + own <= MERGED_MAX) this.#merge(inner, slot - 1);
    else if (own <= NODE_STARVED) return this.#rebalance(inner, size(slot + 1) === Infinity ? slot - 1 : slot);
    else return;
    if (level > 0) {
      if (inner.children.length < NODE_MIN) this.#shrink(level - 1);
    } else if (inner.children.length === 1) {
      this.#root = inner.children[0]!;
      this.#height--;
    }
  }

  /** Merges child `at + 1` into child `at`. */
  #merge(parent: Inner<E>, at: number): void {
    const left = parent.children[at]!;
    const right = parent.children[at + 1]!;
    if (left instanceof Leaf) {
      assert(right instanceof Leaf, () => "a leaf is merged with an inner node");
      left.keys = left.keys.concat(right.keys);
      left.entries = left.entries.concat(right.entries);
      left.counted += right.counted;
      left.next = right.next;
      if (right.next !== null) right.next.previous = left;
    } else {
      assert(right instanceof Inner, () => "an inner node is merged with a leaf");
      // mins[0] of an inner node may be outdated. The parent's value is the valid bound.
      left.mins = left.mins.concat(parent.mins[at + 1]!, right.mins.slice(1));
      left.children = left.children.concat(right.children);
      left.counts = left.counts.concat(right.counts);
    }
    parent.counts[at]! += parent.counts[at + 1]!;
    parent.mins.splice(at + 1, 1);
    parent.children.splice(at + 1, 1);
    parent.counts.splice(at + 1, 1);
  }

  /** Distributes the elements of children `at` and `at + 1` evenly between them. */
  #rebalance(parent: Inner<E>, at: number): void {
    const left = must(parent.children[at], () => "a nearly empty node has no neighbour");
    const right = must(parent.children[at + 1], () => "a nearly empty node has no neighbour");
    if (left instanceof Leaf) {
      assert(right instanceof Leaf, () => "a leaf takes entries from an inner node");
      const keys = left.keys.concat(right.keys);
      const entries = left.entries.concat(right.entries);
      const cut = keys.length >>> 1;
      [left.keys, right.keys] = [keys.slice(0, cut), keys.slice(cut)];
      [left.entries, right.entries] = [entries.slice(0, cut), entries.slice(cut)];
      parent.counts[at] = left.counted = this.#countedIn(left.entries);
      parent.counts[at + 1] = right.counted = this.#countedIn(right.entries);
      parent.mins[at + 1] = right.keys[0]!;
    } else {
      assert(right instanceof Inner, () => "an inner node takes children from a leaf");
      const mins = left.mins.concat(parent.mins[at + 1]!, right.mins.slice(1));
      const children = left.children.concat(right.children);
      const counts = left.counts.concat(right.counts);
      const cut = mins.length >>> 1;
      [left.mins, right.mins] = [mins.slice(0, cut), mins.slice(cut)];
      [left.children, right.children] = [children.slice(0, cut), children.slice(cut)];
      [left.counts, right.counts] = [counts.slice(0, cut), counts.slice(cut)];
      parent.counts[at] = sum(left.counts);
      parent.counts[at + 1] = sum(right.counts);
      parent.mins[at + 1] = right.mins[0]!;
    }
  }

  /** Number of counted entries with a key < `key`. */
  rank(key: Bytes): number {
    let node = this.#root;
    let before = 0;
    for (let level = this.#height; level > 0; level--) {
      const inner = node as Inner<E>;
      const slot = childFor(inner.mins, key);
      for (let at = 0; at < slot; at++) before += inner.counts[at]!;
      node = inner.children[slot]!;
    }
    const leaf = node as Leaf<E>;
    const at = lowerBound(leaf.keys, key);
    if (leaf.counted === leaf.keys.length) return before + at;
    this.visited += at;
    for (let position = 0; position < at; position++) if (this.#isCounted(leaf.entries[position]!)) before++;
    return before;
  }

  /** The leaf that contains the counted entry with this rank; null if there is none. Used by cursors. */
  leafOfRank(rank: number): Leaf<E> | null {
    if (rank < 0 || rank >= this.#counted) return null;
    let node = this.#root;
    let left = rank;
    for (let level = this.#height; level > 0; level--) {
      const inner = node as Inner<E>;
      let slot = 0;
      while (left >= inner.counts[slot]!) left -= inner.counts[slot++]!;
      node = must(inner.children[slot], () => `the counts of an inner node are too low for rank ${rank} of ${this.#counted}`);
    }
    return node as Leaf<E>;
  }

  /** Number of counted entries with from <= key < to. `to` is null if there is no end. */
  countBetween(from: Bytes, to: Bytes | null): number {
    if (to !== null && to <= from) return 0;
    return (to === null ? this.#counted : this.rank(to)) - this.rank(from);
  }

  /**
   * Visits the entries of a range in order, leaf by leaf. Several times faster than a cursor, because only the keys at both ends are read.
   * @returns false if `visit` stopped early
   */
  everyRun({ from, to }: KeyBounds, visit: VisitRun<E>, { withUncounted = false, reverse = false }: RunOptions = {}): boolean {
    const below = (node: Node<E>, low: Bytes | null, high: Bytes | null): boolean => {
      if (node instanceof Leaf) {
        const all = node.between(low, high);
        this.visited += all.length;
        const run = withUncounted || node.counted === node.entries.length ? all : all.filter(this.#isCounted);
        return run.length === 0 || visit(reverse ? run.toReversed() : run, node);
      }
      const first = low === null ? 0 : childFor(node.mins, low);
      const last = high === null ? node.children.length - 1 : childFor(node.mins, high);
      for (let step = 0; step <= last - first; step++) {
        const slot = reverse ? last - step : first + step;
        const isWanted = withUncounted || node.counts[slot]! > 0;
        if (isWanted && !below(node.children[slot]!, slot === first ? low : null, slot === last ? high : null)) return false;
      }
      return true;
    };
    return below(this.#root, from, to);
  }

  /** The entries from a key on, in order, without loading their keys. @param count stops after the leaf that reaches this many */
  entriesFrom(key: Bytes, count: number): E[] {
    const first = this.#leafFor(key);
    const found = first.entries.slice(lowerBound(first.keys, key));
    for (let leaf = first.next; leaf !== null && found.length < count; leaf = leaf.next) found.push(...leaf.entries);
    return found;
  }

  /** The leaf that contains a key, if it exists. */
  #leafFor(key: Bytes): Leaf<E> {
    let node = this.#root;
    for (let level = this.#height; level > 0; level--) node = (node as Inner<E>).children[childFor((node as Inner<E>).mins, key)]!;
    return node as Leaf<E>;
  }

  /** A cursor that ascends from the first entry whose key is >= `key`. */
  seek(key: Bytes): Cursor<E> {
    return this.#seek(key, false);
  }

  /** A cursor that descends from the last entry whose key is < `key`, or from the very last entry if `key` is null. */
  seekBefore(key: Bytes | null): Cursor<E> {
    if (key !== null) return this.#seek(key, true);
    let node = this.#root;
    for (let level = this.#height; level > 0; level--) node = (node as Inner<E>).children.at(-1)!;
    return new Cursor(this, node as Leaf<E>, (node as Leaf<E>).entries.length, true);
  }

  #seek(key: Bytes, reverse: boolean): Cursor<E> {
    const leaf = this.#leafFor(key);
    return new Cursor(this, leaf, lowerBound(leaf.keys, key), reverse);
  }

  /** Rebuilds the tree from entries whose keys strictly ascend, in O(n) and without comparisons. Does not modify the array. */
  load(entries: readonly E[]): void {
    verify(() => {
      const keys = entries.map((entry) => this.#keyOf(entry));
      const wrong = keys.findIndex((key, at) => at > 0 && keys[at - 1]! >= key);
      assert(wrong < 0, () => `${JSON.stringify(keys[wrong])} is loaded out of order`);
    });
    const leaves: Leaf<E>[] = [];
    this.#size = entries.length;
    for (let at = 0; at < entries.length || leaves.length === 0; at += BULK_FILL) {
      const held = entries.slice(at, at + BULK_FILL);
      const leaf: Leaf<E> = new Leaf(null, held, this.#countedIn(held), this.#keyOf);
      const previous = leaves[leaves.length - 1] ?? null;
      leaf.previous = previous;
      if (previous !== null) previous.next = leaf;
      leaves.push(leaf);
    }
    let level: { node: Node<E>; min: Bytes; count: number }[] = leaves.map((leaf) => ({
      node: leaf,
      min: leaf.entries.length === 0 ? ("" as Bytes) : this.#keyOf(leaf.entries[0]!),
      count: leaf.counted,
    }));
    for (this.#height = 0; level.length > 1; this.#height++) {
      const above: typeof level = [];
      const parts = Math.ceil(level.length / BULK_FILL); // distributed evenly, so that no inner node has a single child
      for (let part = 0; part < parts; part++) {
        const group = level.slice(Math.floor((part * level.length) / parts), Math.floor(((part + 1) * level.length) / parts));
        const counts = group.map((item) => item.count);
        const node = new Inner<E>(
          group.map((item) => item.min),
          group.map((item) => item.node),
          counts,
        );
        above.push({ node, min: group[0]!.min, count: sum(counts) });
      }
      level = above;
    }
    this.#root = level[0]!.node;
    this.#counted = level[0]!.count;
    this.#sought = null;
    this.changes++;
  }

  /** Checks the order of the keys, the links between the leaves, and all counts. O(n). @throws InvariantError */
  check(): void {
    const leaves: Leaf<E>[] = [];
    const total = this.#checkBelow(this.#root, { depth: 0, from: null, to: null }, leaves);
    assert(total === this.#counted, () => `the tree counts ${this.#counted} instead of ${total}`);
    const size = leaves.reduce((before, leaf) => before + leaf.keys.length, 0);
    assert(size === this.#size, () => `the tree has ${size} entries instead of ${this.#size}`);
    for (const [at, { next, previous }] of leaves.entries()) {
      const isLinked = next === (leaves[at + 1] ?? null) && previous === (leaves[at - 1] ?? null);
      assert(isLinked, () => "leaves are linked in the wrong order");
    }
    if (this.#sought !== null) this.#checkPosition(this.#sought);
  }

  /** @param leaves collects the leaves below the node, in order @returns the number of counted entries below it */
  #checkBelow(node: Node<E>, position: NodeBounds, leaves: Leaf<E>[]): number {
    const { depth, from, to } = position;
    if (node instanceof Leaf) {
      leaves.push(node);
      return this.#checkLeaf(node, position);
    }
    const { length } = node.children;
    assert(length >= 2 && length <= NODE_MAX, () => `an inner node with ${length} children`);
    const isEven = node.mins.length === length && node.counts.length === length;
    assert(isEven, () => "an inner node with a wrong number of bounds or counts");
    let total = 0;
    for (const [at, child] of node.children.entries()) {
      const low = at === 0 ? from : node.mins[at]!;
      const below = this.#checkBelow(child, { depth: depth + 1, from: low, to: node.mins[at + 1] ?? to }, leaves);
      assert(below === node.counts[at], () => `an inner node counts ${node.counts[at]} instead of ${below}`);
      total += below;
    }
    return total;
  }

  #checkLeaf({ keys, entries, counted }: Leaf<E>, { depth, from, to }: NodeBounds): number {
    assert(depth === this.#height, () => `a leaf at depth ${depth} in a tree of height ${this.#height}`);
    assert(keys.length === entries.length, () => `a leaf with ${keys.length} keys and ${entries.length} entries`);
    assert(keys.length <= NODE_MAX && (keys.length > 0 || depth === 0), () => `a leaf with ${keys.length} keys`);
    for (const [at, key] of keys.entries()) {
      assert(at === 0 || keys[at - 1]! < key, () => `keys in a leaf are out of order at ${JSON.stringify(key)}`);
      assert((from === null || key >= from) && (to === null || key < to), () => `key ${JSON.stringify(key)} is in the wrong leaf`);
    }
    const found = this.#countedIn(entries);
    assert(found === counted, () => `a leaf counts ${counted} instead of ${found}`);
    return found;
  }

  /** Checks the cached position of a key, which a write uses without searching again. */
  #checkPosition(key: Bytes): void {
    const above = this.#path[this.#height - 1];
    const leaf = this.#height === 0 ? this.#root : above?.children[this.#slots[this.#height - 1]!];
    assert(leaf === this.#leaf, () => `the cached position of ${JSON.stringify(key)} is in a leaf that is no longer in the tree`);
    const isPosition = lowerBound(this.#leaf.keys, key) === this.#at && (this.#leaf.keys[this.#at] === key) === this.#found;
    assert(isPosition, () => `the cached position of ${JSON.stringify(key)} belongs to another key`);
  }
}

/** Replacing an entry must not change the weight of others, or pages and counts would silently lack keys. */
function assertCount<E>({ counted, entries }: Leaf<E>): void {
  assert(counted >= 0 && counted <= entries.length, () => `a leaf counts ${counted} of ${entries.length} entries`);
}
