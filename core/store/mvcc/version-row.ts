/** A version as stored in a snapshot, before it is copied into a store. */
import { type Bytes, EMPTY, bytesFrom } from "../../bytes/bytes.ts";
import { type LeaseId, NO_LEASE } from "../command.ts";
import { type ReadVersion, makeTombstone, readVersionOf } from "./version.ts";

/** From this length on, copying bytes takes less time than making a string of them. */
const LONG = 128;
const NOTHING = new Uint8Array(0);

/**
 * The snapshot reader reuses one row for all versions, because there are millions. For the same reason, key strings are created on demand.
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

  /** Switches to another buffer. Call before setting offsets into it. */
  within(memory: Uint8Array): void {
    this.memory = memory;
    this.view = new DataView(memory.buffer, memory.byteOffset, memory.length);
  }

  /** A new string; null if the key is that of the version before. */
  get key(): Bytes | null {
    return this.hasSameKey ? null : bytesFrom(this.memory, this.keyAt, this.keyEnd);
  }

  /** Returns an independent copy of the version. @param key used if the row has none */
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
