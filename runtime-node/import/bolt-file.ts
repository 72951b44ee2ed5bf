/**
 * Reads a bbolt database, in which etcd stores its state (bolt-format.ts). It never writes, and validates everything that it reads. Only the
 * first two pages have checksums, so lengths, positions and the order of the keys are checked, and errors name the page.
 */
import {
  BOLT_MAGIC,
  BOLT_VERSION,
  BRANCH,
  BUCKET_BYTES,
  ELEMENT_BYTES,
  HEADER_BYTES,
  IS_BUCKET,
  LEAF,
  META_BYTES,
  fnv1a,
} from "../../core/api/etcd-file/bolt-format.ts";
import { compareParts } from "../../core/bytes/compare-parts.ts";
import type { CommandError } from "../exit-codes.ts";
import type { InputFile } from "./input-file.ts";

/** Possible page sizes. The file has that of the machine that created it. */
const PAGE_SIZES = [4096, 8192, 16384, 32768, 65536, 1024, 2048];
/** Far deeper than any real tree; pages of a damaged file may form a cycle. */
const DEPTH_MAX = 32;
const NOTHING = Buffer.alloc(0);

interface Meta {
  readonly pageBytes: number;
  readonly root: number;
  readonly pages: number;
  readonly transaction: bigint;
}

interface Page {
  /** For messages. */
  readonly id: number;
  /** Position in the file. */
  readonly at: number;
  readonly flags: number;
  readonly count: number;
  readonly bytes: Buffer;
}

/** A key with its value, which follows it. */
export class Element {
  /** The buffer of its page. */
  page: Buffer = NOTHING;
  /** Offsets in the page: start of the key, start and end of the value. */
  keyAt = 0;
  valueAt = 0;
  end = 0;
  /** Position of the page in the file. */
  pageAt = 0;
  isBucket = false;

  get key(): Buffer {
    return this.page.subarray(this.keyAt, this.valueAt);
  }

  get value(): Buffer {
    return this.page.subarray(this.valueAt, this.end);
  }
}

/**
 * A cursor over the elements of a tree in ascending order. A database has millions, so the cursor itself represents the current one. Its
 * buffer is valid only until the next read from the file.
 */
export class ElementReader extends Element {
  readonly #file: InputFile;
  readonly #leaves: Iterator<Page, void, void>;
  #view: DataView = new DataView(NOTHING.buffer);
  #pageId = 0;
  /** Number of elements in the page, and of those that were read. */
  #count = 0;
  #read = 0;
  /** The last key of the page before. */
  #last: Buffer | undefined;

  /** @param leaves pages without branches, in ascending order */
  constructor(file: InputFile, leaves: Iterator<Page, void, void>) {
    super();
    this.#file = file;
    this.#leaves = leaves;
  }

  /** Advances to the next element. @returns false at the end @throws CommandError for a damaged page */
  next(): boolean {
    while (this.#read === this.#count) if (!this.#nextPage()) return false;
    const view = this.#view;
    const { page, keyAt: lastAt, valueAt: lastEnd } = this;
    const head = HEADER_BYTES + this.#read * ELEMENT_BYTES;
    const keyAt = head + view.getUint32(head + 4, true);
    const valueAt = keyAt + view.getUint32(head + 8, true);
    const end = valueAt + view.getUint32(head + 12, true);
    const isFirst = this.#read++ === 0;
    if (end > page.length) throw this.#damage("it extends beyond the page");
    const isNext = isFirst
      ? this.#last === undefined || this.#last.compare(page, keyAt, valueAt) < 0
      : compareParts(view, lastAt, lastEnd, view, keyAt, valueAt) < 0;
    if (!isNext) throw this.#damage("it is out of order");
    this.keyAt = keyAt;
    this.valueAt = valueAt;
    this.end = end;
    this.isBucket = (view.getUint32(head, true) & IS_BUCKET) !== 0;
    return true;
  }

  /** @returns false if there is no other page */
  #nextPage(): boolean {
    if (this.#count > 0) this.#last = Buffer.from(this.key);
    const { value: leaf } = this.#leaves.next();
    if (leaf === undefined) return false;
    this.page = leaf.bytes;
    this.pageAt = leaf.at;
    this.#view = new DataView(leaf.bytes.buffer, leaf.bytes.byteOffset, leaf.bytes.length);
    this.#pageId = leaf.id;
    this.#count = leaf.count;
    this.#read = 0;
    return true;
  }

  #damage(what: string): CommandError {
    return this.#file.damage(`page ${this.#pageId}, element ${this.#read}: ${what}`);
  }
}

interface Bucket {
  readonly value: Buffer;
  /** Position of the value in the file. */
  readonly at: number;
}

/** Whether a file is a bbolt database, even if it is damaged. */
export function isBolt(file: InputFile): boolean {
  return [0, ...PAGE_SIZES].some((at) => magicAt(file.bytes(at, HEADER_BYTES + 4)));
}

const magicAt = (page: Buffer): boolean => page.length === HEADER_BYTES + 4 && page.readUInt32LE(HEADER_BYTES) === BOLT_MAGIC;

export class BoltFile {
  readonly #file: InputFile;
  readonly #meta: Meta;
  readonly #buckets = new Map<string, Bucket>();

  /** @throws CommandError if it has no valid meta page or is truncated */
  constructor(file: InputFile) {
    this.#file = file;
    const [meta] = [0, ...PAGE_SIZES].flatMap((at) => metaAt(file, at)).toSorted((a, b) => (a.transaction < b.transaction ? 1 : -1));
    if (meta === undefined) throw file.damage("neither of its first two pages is valid");
    const bytes = meta.pages * meta.pageBytes;
    if (file.size < bytes) throw file.damage(`it has only ${file.size} of ${bytes} bytes`);
    this.#meta = meta;
    const element = this.#reader(this.#page(meta.root));
    while (element.next())
      if (element.isBucket)
        this.#buckets.set(element.key.toString(), { value: Buffer.from(element.value), at: element.pageAt + element.valueAt });
  }

  /** Keys and values of a bucket in ascending order, without nested buckets. Empty if the bucket does not exist. See `ElementReader`. */
  *elements(bucket: string): Generator<Element, void, void> {
    const element = this.reader(bucket);
    while (element.next()) if (!element.isBucket) yield element;
  }

  /** Reads a bucket, with the names of nested ones. @throws CommandError for a damaged page */
  reader(bucket: string): ElementReader {
    const found = this.#buckets.get(bucket);
    if (found === undefined) return new ElementReader(this.#file, [][Symbol.iterator]());
    const { value, at } = found;
    if (value.length < BUCKET_BYTES) throw this.#file.damage(`the bucket "${bucket}" has no root`);
    const root = Number(value.readBigUInt64LE(0));
    return this.#reader(root === 0 ? this.#pageOf(this.#meta.root, at + BUCKET_BYTES, value.subarray(BUCKET_BYTES)) : this.#page(root));
  }

  has(bucket: string): boolean {
    return this.#buckets.has(bucket);
  }

  #reader(root: Page): ElementReader {
    return new ElementReader(this.#file, this.#leaves(root, 1));
  }

  *#leaves(page: Page, depth: number): Generator<Page, void, void> {
    if (page.flags === LEAF) return yield page;
    if (page.flags !== BRANCH) throw this.#file.damage(`page ${page.id} is not part of a tree`);
    if (depth === DEPTH_MAX) throw this.#file.damage(`page ${page.id} is ${depth} levels deep`);
    const bytes = Buffer.from(page.bytes);
    for (let at = 0; at < page.count; at++) {
      yield* this.#leaves(this.#page(Number(bytes.readBigUInt64LE(HEADER_BYTES + at * ELEMENT_BYTES + 8))), depth + 1);
    }
  }

  #page(id: number): Page {
    const { pageBytes, pages } = this.#meta;
    if (id < 2 || id >= pages) throw this.#file.damage(`it refers to page ${id}, but has pages 2 to ${pages - 1}`);
    const first = this.#file.borrowBytes(id * pageBytes, pageBytes);
    if (first.length < pageBytes || Number(first.readBigUInt64LE(0)) !== id) throw this.#file.damage(`page ${id} has the wrong ID`);
    const further = first.readUInt32LE(12);
    if (id + further >= pages) throw this.#file.damage(`page ${id} extends beyond the last page`);
    const at = id * pageBytes;
    return this.#pageOf(id, at, further === 0 ? first : this.#file.borrowBytes(at, (further + 1) * pageBytes));
  }

  #pageOf(id: number, at: number, bytes: Buffer): Page {
    const count = bytes.length < HEADER_BYTES ? Infinity : bytes.readUInt16LE(10);
    if (HEADER_BYTES + count * ELEMENT_BYTES > bytes.length) throw this.#file.damage(`page ${id} is too short for its elements`);
    return { id, at, flags: bytes.readUInt16LE(8), count, bytes };
  }
}

/** Reads a meta page. @returns an empty array if there is no valid one */
function metaAt(file: InputFile, at: number): Meta[] {
  const meta = file.bytes(at + HEADER_BYTES, META_BYTES);
  if (meta.length < META_BYTES || meta.readUInt32LE(0) !== BOLT_MAGIC || meta.readUInt32LE(4) !== BOLT_VERSION) return [];
  const pageBytes = meta.readUInt32LE(8);
  if (meta.readBigUInt64LE(META_BYTES - 8) !== fnv1a(meta.subarray(0, META_BYTES - 8)) || (at !== 0 && at !== pageBytes)) return [];
  const [root, pages] = [16, 40].map((field) => Number(meta.readBigUInt64LE(field)));
  return [{ pageBytes, root: root!, pages: pages!, transaction: meta.readBigUInt64LE(48) }];
}
