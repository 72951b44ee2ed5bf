/** A version as it is in a snapshot, before it is copied into a store. */
import { type Bytes, EMPTY, bytesFrom } from "../../bytes/bytes.ts";
import { type LeaseId, NO_LEASE } from "../command.ts";
import { type ReadVersion, makeTombstone, readVersionOf } from "./version.ts";

/** From this length on, copying bytes takes less time than making a string of them. */
const LONG = 128;
const NOTHING = new Uint8Array(0);

/**
 * The reader of a snapshot uses one object for all versions, because there are millions of them. For the same reason, it makes no string of a key
 * before somebody needs one.
 */
export class VersionRow {
  /** Whether the key is that of the version before. */
  hasSameKey = false;
  createRevision = 0;
  modRevision = 0;
  /** 0: the key was deleted. */
  version = 0;
  lease: LeaseId = NO_LEASE;
  contentType: Bytes | undefined = undefined;
  /** The key is the bytes [keyAt, keyEnd) of this memory until the next version is read, and the value [valueAt, valueEnd). */
  memory: Uint8Array = NOTHING;
  view: DataView = new DataView(NOTHING.buffer);
  keyAt = 0;
  keyEnd = 0;
  valueAt = 0;
  valueEnd = 0;

  /** Call this before the places in another memory are set. */
  within(memory: Uint8Array): void {
    this.memory = memory;
    this.view = new DataView(memory.buffer, memory.byteOffset, memory.length);
  }

  /** A new string; null if the key is that of the version before. */
  get key(): Bytes | null {
    return this.hasSameKey ? null : bytesFrom(this.memory, this.keyAt, this.keyEnd);
  }

  /** Makes a version that stays as it is. @param key for a row that has none */
  read(key: Bytes): ReadVersion {
    const { modRevision, memory, valueAt, valueEnd } = this;
    if (this.version === 0) return makeTombstone(key, modRevision);
    const length = valueEnd - valueAt;
    // Not `slice`, which copies nothing if the memory is a Buffer.
    const value =
      length === 0 ? EMPTY : length < LONG ? bytesFrom(memory, valueAt, valueEnd) : new Uint8Array(memory.subarray(valueAt, valueEnd));
    return readVersionOf(key, value, this.createRevision, modRevision, this.version, this.lease, this.contentType);
  }
}
