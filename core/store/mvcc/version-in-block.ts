/** Reads versions where they are in memory, for who only copies their bytes: there can be millions, and no string is made of any. */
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
  type Place,
  REMOVED,
  WORD,
  leaseAt,
} from "./version-block.ts";

/** A version with its key as a string, for the few of which somebody needs it. */
export interface HistoryVersion extends StoredVersion {
  readonly key: Bytes;
}

/** The version that was read last. Its bytes stay where they are as long as the store is frozen. */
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

  /** @param block that of the place */
  read(block: Block, place: Place): void {
    const { words } = block;
    const word = (place & POSITION_MASK) << 1;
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

  /** Makes it the deletion of its key. */
  delete(modRevision = this.modRevision): void {
    this.modRevision = modRevision;
    this.version = this.createRevision = 0;
    this.valueEnd = this.keyEnd;
    this.lease = NO_LEASE;
  }
}

/** Does the same for a store that keeps its versions elsewhere. */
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
