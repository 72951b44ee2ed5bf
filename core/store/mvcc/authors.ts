/** The authors of consecutive revisions, stored off-heap. A few clients write most revisions, so each author is stored only once. */
import { type Bytes, EMPTY, bytesFrom, viewOf, writeBytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";

const LENGTH_BYTES = 2;
const BYTES_MIN = 256;
/** Most segments have few authors, whose offsets fit into two bytes. */
const SHORT_PLACE_MAX = 2 ** 16 - 1;

export class Authors {
  /** The authors, each prefixed with its length. */
  #bytes = viewOf(new ArrayBuffer(BYTES_MIN));
  #end = 0;
  /** For each revision, the offset of its author, after the length prefix; 0 if it has none. */
  #places: Uint16Array | Uint32Array;
  /** Offsets by author, for deduplication. null after `close`. */
  #known: Map<Bytes, number> | null = new Map();

  /** @param revisions number of revisions */
  constructor(revisions: number) {
    this.#places = new Uint16Array(revisions);
  }

  /** @param at index of the revision. Each may be set once @param author not empty */
  set(at: number, author: Bytes): void {
    const place = this.#known?.get(author) ?? this.#add(author); // may replace `#offsets`
    this.#places[at] = place;
  }

  #add(author: Bytes): number {
    const place = this.#end + LENGTH_BYTES;
    const end = place + author.length;
    if (end > this.#bytes.length) this.#resize(2 * end);
    if (place > SHORT_PLACE_MAX && this.#places instanceof Uint16Array) this.#places = new Uint32Array(this.#places);
    this.#bytes[this.#end] = author.length >>> 8;
    this.#bytes[this.#end + 1] = author.length;
    writeBytes(author, this.#bytes, place);
    this.#end = end;
    this.#known?.set(author, place);
    return place;
  }

  #resize(length: number): void {
    const bytes = viewOf(new ArrayBuffer(length));
    bytes.set(this.#bytes.subarray(0, this.#end));
    this.#bytes = bytes;
  }

  /** The author of a revision; empty if there is none. */
  get(at: number): Bytes {
    const place = this.#places[at]!;
    return place === 0 ? EMPTY : this.#textAt(place);
  }

  #textAt(place: number): Bytes {
    const length = this.#bytes[place - 2]! * 256 + this.#bytes[place - 1]!;
    return bytesFrom(this.#bytes, place, place + length);
  }

  /** Frees the memory that only `set` needs. Call after the last revision. */
  close(): void {
    this.#known = null;
    this.#resize(this.#end);
  }

  /** Checks that no author overwrote another, which the state hash would not detect. O(n). @throws InvariantError */
  check(): void {
    for (const [author, place] of this.#known ?? []) {
      const text = this.#textAt(place);
      assert(text === author, () => `revisions of ${JSON.stringify(author)} seem to be by ${JSON.stringify(text)}`);
    }
  }
}
