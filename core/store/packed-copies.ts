/**
 * Turns packed versions (packed-version.ts) into the copies that a member loads fastest (mvcc/copied-versions.ts). A restore writes these, so that
 * the first start neither decodes nor hashes millions of versions again.
 */
import { copyPart } from "../bytes/copy-part.ts";
import { MsgpackReader, MsgpackWriter } from "../bytes/msgpack.ts";
import { SAME_KEY_WORD } from "./mvcc/copied-versions.ts";
import { Block, HEAD_BYTES, UNIT_BYTES, hashAt, sizeOf, writeVersionHead } from "./mvcc/version-block.ts";
import { VersionRow } from "./mvcc/version-row.ts";
import type { PackedVersion } from "./packed-version.ts";
import { readAfterKey } from "./snapshot/snapshot-rows.ts";

/** Collects the copies of one frame at a time, in a reused buffer. */
export class PackedCopies {
  #block: Block;
  readonly #row = new VersionRow();
  /** A copy of the last key, since its source buffer may have been reused. */
  readonly #key = new MsgpackWriter(256);
  /** The memory of the last version in both forms. */
  #view: DataView | null = null;
  #memory: Uint8Array = new Uint8Array(0);

  /** @param bytes size of a usual frame. The memory grows for a larger one */
  constructor(bytes: number) {
    this.#block = new Block(2 * bytes);
  }

  /** Number of bytes since the last `moveTo`. */
  get length(): number {
    return this.#block.end;
  }

  /** Adds the next version in the order of keys and revisions. */
  add({ hasSameKey, view, from, restAt, hash }: PackedVersion): void {
    if (view !== this.#view) [this.#view, this.#memory] = [view, new Uint8Array(view.buffer, view.byteOffset, view.byteLength)];
    const key = this.#key;
    const row = this.#row;
    const reader = new MsgpackReader(this.#memory, hasSameKey ? restAt : from);
    if (!hasSameKey) {
      key.truncate(0);
      key.copy(view, restAt - reader.skipBytes(), restAt);
    }
    readAfterKey(reader, row);
    const valueLength = row.valueEnd - row.valueAt;
    const at = this.#reserve(sizeOf(row, key.length, valueLength));
    const block = this.#block;
    const word = at >>> 2;
    writeVersionHead(block, word, row, key.length, valueLength);
    copyPart(key.view, 0, key.length, block.view, at + HEAD_BYTES);
    copyPart(view, row.valueAt, row.valueEnd, block.view, at + HEAD_BYTES + key.length);
    if (row.version > 0) block.words[word + 5] = hash ?? hashAt(block, word);
    if (hasSameKey) block.words[word + SAME_KEY_WORD] = 1;
  }

  /** @returns the offset of the reserved bytes */
  #reserve(bytes: number): number {
    const { end, bytes: old } = this.#block;
    const size = Math.ceil(bytes / UNIT_BYTES) * UNIT_BYTES;
    if (end + size > old.length) {
      this.#block = new Block(2 * (end + size));
      this.#block.bytes.set(old.subarray(0, end));
    }
    this.#block.end = end + size;
    return end;
  }

  /** Writes the copies into a frame, and forgets them. */
  moveTo(frame: MsgpackWriter): void {
    const written = this.#block.bytes.subarray(0, this.#block.end);
    frame.raw(written);
    written.fill(0); // fields that a version does not set must be 0
    this.#block.end = 0;
  }
}
