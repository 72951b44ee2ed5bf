/**
 * Writes raw copies of in-memory versions into a snapshot (copied-versions.ts). A member does this repeatedly for its whole history while
 * serving requests, so it allocates nothing per version: no object, key string or view.
 */
import { type Bytes, EMPTY, successor } from "../../bytes/bytes.ts";
import type { MsgpackWriter } from "../../bytes/msgpack.ts";
import { assert } from "../../invariant.ts";
import { LINKS_AT } from "./copied-versions.ts";
import type { StoreParts } from "./store-parts.ts";
import {
  BORROWED_LENGTH,
  type Block,
  HEAD_BYTES,
  KEY_LENGTH_MASK,
  NO_REF,
  POSITION_MASK,
  type VersionRef,
  UNIT_BYTES,
  sizeAt,
} from "./version-block.ts";

/** Number of keys that are taken from the index at once. */
const LISTED_KEYS = 1_000;
/** Number of versions that one step visits at most, whether it copies them or not. */
const STEP_VERSIONS = 10_000;
/** Byte offset of a version's key length. */
const KEY_LENGTH_AT = 32;
const ZEROS = new DataView(new ArrayBuffer(UNIT_BYTES));

/** The revisions that a frozen view covers. */
export interface HistoryBounds {
  readonly revision: number;
  readonly compactedRevision: number;
}

/**
 * Copies the versions visible at the compacted revision or written later, ordered by key and revision. The store may be written between
 * steps, but nothing may be freed, so that refs stay valid.
 */
export class VersionCopier {
  readonly #parts: () => StoreParts;
  readonly #bounds: HistoryBounds;
  /** A version of each of the next keys, the last key first. */
  #listed: VersionRef[] = [];
  /** The key at which the next batch of `#listed` starts. */
  #unlisted: Bytes = EMPTY;
  /** The next version of the current key; `NO_REF` between two keys. */
  #ref = NO_REF;
  /** Whether the copier is still walking back to the first version of the current key. */
  #isGoingBack = false;
  /** The revision of the last copy; -1 if that had another key. */
  #copied = -1;
  #isDone = false;

  /** @param parts called for each step */
  constructor(parts: () => StoreParts, bounds: HistoryBounds) {
    this.#parts = parts;
    this.#bounds = bounds;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Adds versions to a frame until it reaches `length` or it is time to yield. @returns their number, which may be 0 */
  step(frame: MsgpackWriter, length: number): number {
    const parts = this.#parts();
    const { blocks } = parts;
    const { revision, compactedRevision } = this.#bounds;
    let count = 0;
    for (let left = STEP_VERSIONS; left > 0 && frame.length < length; left--) {
      if (this.#ref === NO_REF && !this.#nextKey(parts)) break;
      const ref = this.#ref;
      const modRevision = blocks.modRevision(ref);
      const isHistory = modRevision > compactedRevision;
      this.#isGoingBack &&= isHistory && blocks.previous(ref) !== NO_REF;
      if (this.#isGoingBack) this.#ref = blocks.previous(ref);
      else if (modRevision > revision) this.#ref = NO_REF;
      else {
        this.#ref = blocks.next(ref);
        if (!isHistory && !blocks.isLive(ref)) continue;
        this.#copy(parts, ref, frame);
        count++;
      }
    }
    return count;
  }

  /** @returns whether there is another key */
  #nextKey({ blocks, tree }: StoreParts): boolean {
    if (this.#listed.length === 0) {
      this.#listed = tree.entriesFrom(this.#unlisted, LISTED_KEYS).reverse();
      this.#isDone = this.#listed.length === 0;
      if (this.#isDone) return false;
      this.#unlisted = successor(blocks.key(this.#listed[0]!));
    }
    this.#ref = this.#listed.pop()!;
    this.#isGoingBack = true;
    this.#copied = -1;
    return true;
  }

  #copy({ blocks }: StoreParts, ref: VersionRef, frame: MsgpackWriter): void {
    const modRevision = blocks.modRevision(ref);
    assert(modRevision > this.#copied, () => `version ${modRevision} of a key follows version ${this.#copied} in a snapshot`);
    const block = blocks.blockAt(ref);
    const word = (ref & POSITION_MASK) << 1;
    const at = frame.length;
    frame.copy(block.view, word << 2, (word << 2) + sizeAt(block, word));
    const withKey = blocks.withKey(ref);
    if (withKey !== ref) addKey(frame, at, blocks.blockAt(withKey), withKey);
    const { view } = frame;
    view.setUint32(at + LINKS_AT, this.#copied < 0 ? 0 : 1, true);
    view.setUint32(at + LINKS_AT + 4, 0);
    this.#copied = modRevision;
  }
}

/** Appends the borrowed key to the last copy in a frame. @param head offset of the copy */
function addKey(frame: MsgpackWriter, head: number, block: Block, ref: VersionRef): void {
  const word = (ref & POSITION_MASK) << 1;
  const [keyAt, length] = [(word << 2) + HEAD_BYTES, block.words[word + 8]! & KEY_LENGTH_MASK];
  frame.copy(block.view, keyAt, keyAt + length);
  frame.copy(ZEROS, 0, -length & (UNIT_BYTES - 1));
  frame.view.setUint32(head + 4 * BORROWED_LENGTH, 0);
  frame.view.setUint32(head + KEY_LENGTH_AT, length, true);
}
