/** The authors of consecutive revisions, stored off-heap. A few clients write most revisions, so each author is stored only once. */
import { type Bytes, EMPTY, bytesFrom, viewOf, writeBytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";

const LENGTH_BYTES = 2;
const BYTES_MIN = 256;
/** Most segments have few authors, whose offsets fit into two bytes. */
const SHORT_OFFSET_MAX = 2 ** 16 - 1;

export class Authors {
  /** The authors, each prefixed with its length. */
  #bytes = viewOf(new ArrayBuffer(BYTES_MIN));
  #end = 0;
  /** For each revision, the offset of its author, after the length prefix; 0 if it has none. */
  #offsets: Uint16Array | Uint32Array;
  /** Offsets by author, for deduplication. null after `close`. */
  #known: Map<Bytes, number> | null = new Map();

  /** @param revisions number of revisions */
  constructor(revisions: number) {
    this.#offsets = new Uint16Array(revisions);
  }

  /** @param at index of the revision. Each may be set once @param author not empty */
  set(at: number, author: Bytes): void {
    const offset = this.#known?.get(author) ?? this.#add(author); // may replace `#offsets`
    this.#offsets[at] = offset;
  }

  #add(author: Bytes): number {
    const offset = this.#end + LENGTH_BYTES;
    const end = offset + author.length;
    if (end > this.#bytes.length) this.#resize(2 * end);
    if (offset > SHORT_OFFSET_MAX && this.#offsets instanceof Uint16Array) this.#offsets = new Uint32Array(this.#offsets);
    this.#bytes[this.#end] = author.length >>> 8;
    this.#bytes[this.#end + 1] = author.length;
    writeBytes(author, this.#bytes, offset);
    this.#end = end;
    this.#known?.set(author, offset);
    return offset;
  }

  #resize(length: number): void {
    const bytes = viewOf(new ArrayBuffer(length));
    bytes.set(this.#bytes.subarray(0, this.#end));
    this.#bytes = bytes;
  }

  /** The author of a revision; empty if there is none. */
  get(at: number): Bytes {
    const offset = this.#offsets[at]!;
    return offset === 0 ? EMPTY : this.#textAt(offset);
  }

  #textAt(offset: number): Bytes {
    const length = this.#bytes[offset - 2]! * 256 + this.#bytes[offset - 1]!;
    return bytesFrom(this.#bytes, offset, offset + length);
  }

  /** Frees the memory that only `set` needs. Call after the last revision. */
  close(): void {
    this.#known = null;
    this.#resize(this.#end);
  }

  /** Checks that no author overwrote another, which the state hash would not detect. O(n). @throws InvariantError */
  check(): void {
    for (const [author, offset] of this.#known ?? []) {
      const text = this.#textAt(offset);
      assert(text === author, () => `revisions of ${JSON.stringify(author)} seem to be by ${JSON.stringify(text)}`);
    }
  }
}
