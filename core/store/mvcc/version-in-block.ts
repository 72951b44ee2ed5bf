/** Reads versions in place, for callers that only copy their bytes. There can be millions, so no strings are created. */
import { type Bytes, bytesFrom, viewOf, writeBytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import { type KeyValue, type LeaseId, NO_LEASE } from "../command.ts";
import type { StoredVersion } from "./version.ts";
import {
  type Block,
  HEAD_WORDS,
  HIGH_BITS,
  HIGH_MASK,
  KEY_LENGTH_MASK,
  POSITION_MASK,
  type VersionRef,
  REMOVED,
  WORD,
  leaseAt,
} from "./version-block.ts";

/** A stored version whose key is also available as a string, which is rarely needed. */
export interface HistoryVersion extends StoredVersion {
  readonly key: Bytes;
}

/** A reusable view of the version read last. Its bytes do not move while the store is frozen. */
export class VersionInBlock implements HistoryVersion {
  view: DataView = new DataView(new ArrayBuffer(0));
  keyAt = 0;
  keyEnd = 0;
  /** The value follows the key. */
  valueEnd = 0;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  lease: LeaseId = NO_LEASE;

  get valueAt(): number {
    return this.keyEnd;
  }

  /** A new string. */
  get key(): Bytes {
    return bytesFrom(new Uint8Array(this.view.buffer, this.view.byteOffset, this.view.byteLength), this.keyAt, this.keyEnd);
  }

  /** @param block the block of `ref` */
  read(block: Block, ref: VersionRef): void {
    const { words } = block;
    const word = (ref & POSITION_MASK) << 1;
    assert((words[word + 8]! & REMOVED) === 0, () => "a version is read after it was removed");
    this.view = block.view;
    this.keyAt = (word + HEAD_WORDS) << 2;
    this.keyEnd = this.keyAt + (words[word + 8]! & KEY_LENGTH_MASK);
    this.modRevision = (words[word + 3]! & HIGH_MASK) * WORD + words[word]!;
    this.version = (words[word + 4]! >>> HIGH_BITS) * WORD + words[word + 2]!;
    if (this.version === 0) return this.delete();
    this.createRevision = (words[word + 4]! & HIGH_MASK) * WORD + words[word + 1]!;
    this.valueEnd = this.keyEnd + words[word + 9]!;
    this.lease = leaseAt(block, word, this.lease);
  }

  /** Converts this view into a tombstone for its key. */
  delete(modRevision = this.modRevision): void {
    this.modRevision = modRevision;
    this.version = this.createRevision = 0;
    this.valueEnd = this.keyEnd;
    this.lease = NO_LEASE;
  }
}

/** Converts decoded versions to `HistoryVersion`, for stores without blocks. */
export function* inMemory(versions: Iterable<KeyValue | undefined>): Generator<HistoryVersion | undefined, void, void> {
  for (const kv of versions) {
    if (kv === undefined) {
      yield undefined;
      continue;
    }
    const keyEnd = kv.key.length;
    const valueEnd = keyEnd + kv.value.length;
    const bytes = viewOf(new ArrayBuffer(valueEnd));
    writeBytes(kv.key, bytes, 0);
    writeBytes(kv.value, bytes, keyEnd);
    yield { ...kv, view: new DataView(bytes.buffer), keyAt: 0, keyEnd, valueAt: keyEnd, valueEnd };
  }
}
