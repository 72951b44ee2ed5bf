/**
 * Finds all ranges that contain a given key. A binary search tree ordered by the start of the ranges, in which each node knows the highest
 * end below it (Cormen et al., "Introduction to Algorithms", interval trees), balanced as a treap (Seidel and Aragon, 1996).
 *
 * A search takes O(log n + found · log n), insertion and deletion take O(log n).
 *
 * Invariants: nodes are ordered by (from, to). The priority of a parent is at least that of its children. `maxTo` is the highest `to` in
 * the subtree.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";

/** The end of a range, exclusive. null is after every key. */
type End = Bytes | null;

interface Node<T> {
  readonly from: Bytes;
  readonly to: End;
  readonly item: T;
  readonly priority: number;
  left: Node<T> | null;
  right: Node<T> | null;
  maxTo: End;
}

/** Number of ranges that one search returns. */
const FOUND_MAX = 256;

const greater = (a: End, b: End): End => (a === null || b === null ? null : a > b ? a : b);

function isBefore(from: Bytes, to: End, node: Node<unknown>): boolean {
  if (from !== node.from) return from < node.from;
  return to !== null && (node.to === null || to < node.to);
}

const isAt = (from: Bytes, to: End, node: Node<unknown>): boolean => from === node.from && to === node.to;

/** Maps ranges to items, at most one per range. */
export class IntervalTree<T> {
  #root: Node<T> | null = null;
  #size = 0;
  /** Seed for the priorities. They only have to appear random to the clients that choose the ranges, so all trees share one sequence. */
  #seed = 0x9e37_79b9;

  get size(): number {
    return this.#size;
  }

  get(from: Bytes, to: End): T | undefined {
    let node = this.#root;
    while (node !== null && !isAt(from, to, node)) node = isBefore(from, to, node) ? node.left : node.right;
    return node?.item;
  }

  /** Adds a range, which must not exist yet. */
  insert(from: Bytes, to: End, item: T): void {
    assert(this.get(from, to) === undefined, () => `the range from ${JSON.stringify(from)} is inserted twice`);
    this.#seed = (Math.imul(this.#seed, 1_664_525) + 1_013_904_223) | 0; // linear congruential generator from Numerical Recipes
    const node: Node<T> = { from, to, item, priority: this.#seed ^ (this.#seed >>> 15), left: null, right: null, maxTo: to };
    this.#root = insert(this.#root, node);
    this.#size++;
  }

  /** Removes a range. Does nothing if it does not exist. */
  delete(from: Bytes, to: End): void {
    if (this.get(from, to) === undefined) return;
    this.#root = remove(this.#root, from, to);
    this.#size--;
  }

  /**
   * The items in order. They are fetched in batches, between which the tree may change.
   * @param key if given, only the items of ranges that contain it
   */
  *items(key: Bytes | null = null): Generator<T, void, void> {
    for (let after: Node<T> | null = null; ;) {
      const found: Node<T>[] = [];
      collect(this.#root, key, after, found);
      for (const { item } of found) yield item;
      if (found.length < FOUND_MAX) return;
      after = found.at(-1)!;
    }
  }

  /** Checks the invariants of the tree. O(n). @throws InvariantError */
  check(): void {
    let count = 0;
    let before: Node<T> | null = null;
    for (const node of nodes(this.#root)) {
      const { from, to, priority, left, right, maxTo } = node;
      assert(before === null || isBefore(before.from, before.to, node), () => `the range from ${JSON.stringify(from)} is out of order`);
      const isHeap = priority >= Math.max(left?.priority ?? -Infinity, right?.priority ?? -Infinity);
      assert(isHeap, () => `the range from ${JSON.stringify(from)} is below one of a lower priority`);
      const highest = [left, right].reduce<End>((end, child) => (child === null ? end : greater(end, child.maxTo)), to);
      assert(maxTo === highest, () => `the ranges below ${JSON.stringify(from)} end at ${highest}, but ${maxTo} is noted`);
      before = node;
      count++;
    }
    assert(count === this.#size, () => `the tree has ${count} ranges, but ${this.#size} are counted`);
  }
}

function update<T>(node: Node<T>): Node<T> {
  let max = node.to;
  if (node.left !== null) max = greater(max, node.left.maxTo);
  if (node.right !== null) max = greater(max, node.right.maxTo);
  node.maxTo = max;
  return node;
}

function insert<T>(root: Node<T> | null, node: Node<T>): Node<T> {
  if (root === null) return node;
  if (node.priority > root.priority) {
    [node.left, node.right] = split(root, node.from, node.to);
    return update(node);
  }
  if (isBefore(node.from, node.to, root)) root.left = insert(root.left, node);
  else root.right = insert(root.right, node);
  return update(root);
}

/** Splits a tree into the nodes before the given range, and the rest. */
function split<T>(root: Node<T> | null, from: Bytes, to: End): [Node<T> | null, Node<T> | null] {
  if (root === null) return [null, null];
  if (isBefore(from, to, root)) {
    const [low, high] = split(root.left, from, to);
    root.left = high;
    return [low, update(root)];
  }
  const [low, high] = split(root.right, from, to);
  root.right = low;
  return [update(root), high];
}

function remove<T>(root: Node<T> | null, from: Bytes, to: End): Node<T> | null {
  if (root === null) return null;
  if (isAt(from, to, root)) return join(root.left, root.right);
  if (isBefore(from, to, root)) root.left = remove(root.left, from, to);
  else root.right = remove(root.right, from, to);
  return update(root);
}

/** Joins two trees. All nodes of `low` must sort before those of `high`. */
function join<T>(low: Node<T> | null, high: Node<T> | null): Node<T> | null {
  if (low === null) return high;
  if (high === null) return low;
  if (low.priority > high.priority) {
    low.right = join(low.right, high);
    return update(low);
  }
  high.left = join(low, high.left);
  return update(high);
}

/** Appends the first nodes that come after a range and contain a key. null sets no condition. */
function collect<T>(root: Node<T> | null, key: Bytes | null, after: Node<T> | null, into: Node<T>[]): void {
  for (let node = root; node !== null && (key === null || node.maxTo === null || node.maxTo > key); node = node.right) {
    if (after !== null && !isBefore(after.from, after.to, node)) continue;
    collect(node.left, key, after, into);
    if (into.length === FOUND_MAX || (key !== null && node.from > key)) return;
    if (key === null || node.to === null || node.to > key) into.push(node);
    if (into.length === FOUND_MAX) return;
  }
}

/** All nodes in order. */
function nodes<T>(node: Node<T> | null, into: Node<T>[] = []): Node<T>[] {
  for (; node !== null; node = node.right) nodes(node.left, into).push(node);
  return into;
}
