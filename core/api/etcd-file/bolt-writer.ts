/**
 * Streams a bbolt database (bolt-format.ts) from sorted keys. The first pages refer to the last one, so the tree is laid out twice with the
 * same elements: first with `PageCounter`, which only counts, then with `PageWriter`.
 *
 *     0 meta   1 meta   2…  the trees of the buckets: leaves in key order, each branch after its children   last: the root
 */
import { type Bytes, ascii, copyOf, fromUint8Array, viewOf, writeBytes } from "../../bytes/bytes.ts";
import { joinBytes } from "../../bytes/chunks.ts";
import { assert } from "../../invariant.ts";
import {
  BOLT_MAGIC,
  BOLT_VERSION,
  BRANCH,
  BUCKET_BYTES,
  ELEMENT_BYTES,
  HEADER_BYTES,
  IS_BUCKET,
  LEAF,
  META,
  META_BYTES,
  fnv1a,
} from "./bolt-format.ts";

const PAGE_BYTES = 4096;
/** Target leaf size. Leaves are rounded up to whole pages, so smaller ones would waste space when values are about a page long. */
const LEAF_BYTES = 8 * PAGE_BYTES;
/** Children per branch. With keys of up to 24 bytes, a branch fits in one page. */
const CHILDREN_MAX = 100;
/** Size of an output chunk. A single large value can exceed it, unless the value is split into parts. */
const CHUNK_BYTES = 256 * 1024;
/** Stands for "no free list": it is built when the database is opened. */
const NO_FREE_LIST = 0xffff_ffff_ffff_ffffn;

/** Bytes that are encoded directly into their destination. */
export interface LazyBytes {
  /** Number of bytes. */
  readonly length: number;
  write(memory: DataView, at: number): void;
}

/** A value of several megabytes, copied only as fast as the file is consumed. */
export interface InParts {
  /** Total number of bytes. */
  readonly length: number;
  readonly parts: readonly Bytes[];
}

/** Joins the parts of a short value. A long value stays split, and gets its own leaf. */
export function inParts(parts: readonly Bytes[]): Bytes | InParts {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return length > CHUNK_BYTES ? { length, parts } : joinBytes(parts);
}

const isInParts = (value: BoltElement["value"]): value is InParts => typeof value !== "string" && "parts" in value;

/** A key with its value. Keys of one bucket are in ascending order. */
export interface BoltElement {
  readonly key: Bytes | LazyBytes;
  readonly value: Bytes | LazyBytes | InParts;
}

interface Child {
  /** The first key in the page. */
  readonly key: Bytes | LazyBytes;
  readonly page: number;
}

/** Destination of a database's pages. */
export interface Pages {
  /** @returns number of the page */
  leaf(elements: readonly BoltElement[], bytes: number, flags: number): number;
  /** @returns number of the page */
  branch(children: readonly Child[], bytes: number): number;
}

/** Builds the tree of one bucket. Keeps one page of each level. */
export class BucketBuilder {
  readonly #pages: Pages;
  readonly #flags: number;
  #leaf: BoltElement[] = [];
  #leafBytes = HEADER_BYTES;
  /** Children not yet assigned to a branch, lowest level first. */
  readonly #levels: Child[][] = [];

  /** @param flags of its elements */
  constructor(pages: Pages, flags = 0) {
    this.#pages = pages;
    this.#flags = flags;
  }

  add(element: BoltElement): void {
    const bytes = ELEMENT_BYTES + element.key.length + element.value.length;
    if (this.#leaf.length > 0 && this.#leafBytes + bytes > LEAF_BYTES) this.#endLeaf();
    this.#leaf.push(element);
    this.#leafBytes += bytes;
  }

  #endLeaf(): void {
    const page = this.#pages.leaf(this.#leaf, this.#leafBytes, this.#flags);
    this.#addChild(0, { key: this.#leaf[0]?.key ?? ("" as Bytes), page });
    [this.#leaf, this.#leafBytes] = [[], HEADER_BYTES];
  }

  #addChild(level: number, child: Child): void {
    const children = (this.#levels[level] ??= []);
    children.push(child);
    // Two are left for the last branch, because a branch with one child is invalid.
    if (children.length === CHILDREN_MAX + 2) this.#endBranch(level, children.splice(0, CHILDREN_MAX));
  }

  #endBranch(level: number, children: readonly Child[]): void {
    const bytes = children.reduce((sum, { key }) => sum + ELEMENT_BYTES + key.length, HEADER_BYTES);
    this.#addChild(level + 1, { key: children[0]!.key, page: this.#pages.branch(children, bytes) });
  }

  /** Ends the tree. @returns number of its root page */
  finish(): number {
    if (this.#leaf.length > 0 || this.#levels.length === 0) this.#endLeaf();
    for (let level = 0; ; level++) {
      const children = this.#levels[level]!;
      if (children.length === 1 && this.#levels.length === level + 1) return children[0]!.page;
      const half = children.length > CHILDREN_MAX ? children.length >>> 1 : children.length;
      this.#endBranch(level, children.slice(0, half));
      if (half < children.length) this.#endBranch(level, children.slice(half));
    }
  }
}

/** Numbers the pages without writing them. */
export class PageCounter implements Pages {
  /** Number of the next page. */
  next = 2;

  leaf(_elements: readonly BoltElement[], bytes: number, _flags: number): number {
    return this.take(bytes);
  }

  branch(_children: readonly Child[], bytes: number): number {
    return this.take(bytes);
  }

  take(bytes: number): number {
    const page = this.next;
    this.next += Math.ceil(bytes / PAGE_BYTES);
    return page;
  }
}

/** Writes the pages. */
export class PageWriter implements Pages {
  readonly #count = new PageCounter();
  readonly #total: number;
  #chunks: (Uint8Array | Bytes)[] = [];
  #chunk = viewOf(new ArrayBuffer(0));
  #view = new DataView(this.#chunk.buffer);
  #end = 0;

  /** @param total number of pages of the database @param root number of the root page */
  constructor(total: number, root: number) {
    this.#total = total;
    for (const page of [0, 1]) this.#meta(page, total, root);
  }

  #meta(page: number, total: number, root: number): void {
    const at = this.#begin(page, META, 0, HEADER_BYTES + META_BYTES) + HEADER_BYTES;
    const view = this.#view;
    [BOLT_MAGIC, BOLT_VERSION, PAGE_BYTES].forEach((number, index) => view.setUint32(at + 4 * index, number, true));
    const numbers = [BigInt(root), 0n, NO_FREE_LIST, BigInt(total), BigInt(page)];
    numbers.forEach((number, index) => view.setBigUint64(at + 16 + 8 * index, number, true));
    view.setBigUint64(at + META_BYTES - 8, fnv1a(this.#chunk.subarray(at, at + META_BYTES - 8)), true);
  }

  leaf(elements: readonly BoltElement[], bytes: number, flags: number): number {
    const page = this.#count.take(bytes);
    const long = elements.length === 1 && isInParts(elements[0]!.value) ? elements[0]!.value : undefined;
    let element = this.#begin(page, LEAF, elements.length, bytes, long && bytes - long.length) + HEADER_BYTES;
    let at = element + elements.length * ELEMENT_BYTES;
    for (const { key, value } of elements) {
      const view = this.#view;
      view.setUint32(element, flags, true);
      view.setUint32(element + 4, at - element, true);
      view.setUint32(element + 8, key.length, true);
      view.setUint32(element + 12, value.length, true);
      this.#put(key, at);
      if (isInParts(value)) this.#addParts(value, bytes);
      else this.#put(value, at + key.length);
      at += key.length + value.length;
      element += ELEMENT_BYTES;
    }
    return page;
  }

  branch(children: readonly Child[], bytes: number): number {
    const page = this.#count.take(bytes);
    let element = this.#begin(page, BRANCH, children.length, bytes) + HEADER_BYTES;
    let at = element + children.length * ELEMENT_BYTES;
    for (const { key, page: child } of children) {
      this.#view.setUint32(element, at - element, true);
      this.#view.setUint32(element + 4, key.length, true);
      this.#view.setBigUint64(element + 8, BigInt(child), true);
      this.#put(key, at);
      at += key.length;
      element += ELEMENT_BYTES;
    }
    return page;
  }

  #put(bytes: Bytes | LazyBytes, at: number): void {
    if (typeof bytes === "string") writeBytes(bytes, this.#chunk, at);
    else bytes.write(this.#view, at);
  }

  /** Completes a leaf of size `bytes` with its only value. */
  #addParts({ parts }: InParts, bytes: number): void {
    this.#endChunk();
    this.#chunk = viewOf(new ArrayBuffer(0));
    for (const part of parts) this.#chunks.push(part);
    if (bytes % PAGE_BYTES > 0) this.#chunks.push(new Uint8Array(PAGE_BYTES - (bytes % PAGE_BYTES)));
  }

  /**
   * Starts a page in the current chunk, or in a new one.
   * @param headBytes how much of the page goes into that chunk; default: all of it
   * @returns the page's offset in the chunk
   */
  #begin(page: number, flags: number, count: number, bytes: number, headBytes?: number): number {
    const pages = Math.ceil(bytes / PAGE_BYTES);
    const size = headBytes ?? pages * PAGE_BYTES;
    if (this.#end + size > this.#chunk.length) {
      this.#endChunk();
      // Zero-filled, so that no other data leaks into the gaps.
      this.#chunk = viewOf(new ArrayBuffer(Math.max(CHUNK_BYTES, size)));
      this.#view = new DataView(this.#chunk.buffer, this.#chunk.byteOffset);
    }
    const at = this.#end;
    this.#end += size;
    this.#view.setBigUint64(at, BigInt(page), true);
    this.#view.setUint16(at + 8, flags, true);
    this.#view.setUint16(at + 10, count, true);
    this.#view.setUint32(at + 12, pages - 1, true);
    return at;
  }

  #endChunk(): void {
    if (this.#end > 0) this.#chunks.push(this.#chunk.subarray(0, this.#end));
    this.#end = 0;
  }

  /** Removes and returns the completed chunks. */
  take(): Iterable<Uint8Array> {
    const taken = this.#chunks;
    this.#chunks = [];
    return inMemory(taken);
  }

  /** Returns the remaining chunks. */
  finish(): Iterable<Uint8Array> {
    assert(this.#count.next === this.#total, () => `a database of ${this.#total} pages has got ${this.#count.next}`);
    this.#endChunk();
    return this.take();
  }
}

function* inMemory(chunks: readonly (Uint8Array | Bytes)[]): Generator<Uint8Array, void, void> {
  for (const chunk of chunks) {
    if (typeof chunk !== "string") yield chunk;
    else for (let at = 0; at < chunk.length; at += CHUNK_BYTES) yield copyOf(chunk.slice(at, at + CHUNK_BYTES) as Bytes);
  }
}

/**
 * Ends a database with the tree of its buckets.
 * @param buckets names in ascending order, with the numbers of their root pages
 * @returns number of the root page
 */
export function endDatabase(pages: Pages, buckets: ReadonlyMap<string, number>): number {
  const builder = new BucketBuilder(pages, IS_BUCKET);
  for (const [name, root] of buckets) {
    const value = new Uint8Array(BUCKET_BYTES);
    new DataView(value.buffer).setBigUint64(0, BigInt(root), true);
    builder.add({ key: ascii(name), value: fromUint8Array(value) });
  }
  return builder.finish();
}
