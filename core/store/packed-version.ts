/**
 * Versions in their snapshot encoding (docs/formats/snapshot.md). Converting a snapshot or etcd data only copies these bytes, without
 * allocating objects or strings for millions of versions.
 */
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { MsgpackReader, MsgpackWriter } from "../bytes/msgpack.ts";
import { type LeaseId, NO_LEASE } from "./command.ts";
import { type ReadVersion, type StoredVersion, type VersionNumbers } from "./mvcc/version.ts";
import { VersionRow } from "./mvcc/version-row.ts";
import { readVersion } from "./snapshot/snapshot-rows.ts";

/** One version. The object may be reused for the next one. */
export interface PackedVersion {
  /** Whether the key is that of the version before. */
  readonly hasSameKey: boolean;
  /** False for a tombstone. */
  readonly isLive: boolean;
  readonly view: DataView;
  /** Offsets in `view`: the key starts at `from` unless `hasSameKey`, and the other fields span `restAt` to `to`. */
  readonly from: number;
  readonly restAt: number;
  readonly to: number;
  /** Its `versionHash`, if that is known already. */
  readonly hash?: number | undefined;
}

/** Adds a version to those that precede it. */
export function writePacked(writer: MsgpackWriter, { hasSameKey, view, from, restAt, to }: PackedVersion): void {
  if (hasSameKey) writer.nil();
  writer.copy(view, hasSameKey ? restAt : from, to);
}

/** Writes the numbers of a version, which follow its key. */
export function writeNumbers(writer: MsgpackWriter, { createRevision, modRevision, version }: VersionNumbers): void {
  writer.number(modRevision);
  writer.number(version);
  if (version > 0) writer.number(modRevision - createRevision);
}

export function writeLease(writer: MsgpackWriter, lease: LeaseId): void {
  if (lease === NO_LEASE) writer.nil();
  else writer.bytes(ascii(lease));
}

/**
 * Writes a version without a content type from where it was read.
 * @param hasValue whether the value is written, and not only its length
 * @returns where its lease begins
 */
export function packVersion(writer: MsgpackWriter, stored: StoredVersion, hasValue: boolean): number {
  const { view, keyAt, keyEnd, valueAt, valueEnd } = stored;
  writer.part(view, keyAt, keyEnd);
  writeNumbers(writer, stored);
  if (stored.version === 0) return writer.length;
  if (hasValue) writer.part(view, valueAt, valueEnd);
  else writer.bytesHead(valueEnd - valueAt);
  const leaseAt = writer.length;
  writeLease(writer, stored.lease);
  return leaseAt;
}

/**
 * What a compaction of the whole history leaves: the newest version of each key that exists.
 * @param versions in order of key and revision. Each need only be valid until the next one is read, as in the result
 */
export function* newestOf(versions: Iterable<PackedVersion>): Generator<PackedVersion, void, void> {
  // Only the next version shows whether this one is the newest, and reading it may overwrite the buffer.
  const held = new MsgpackWriter(1024);
  let restAt = 0;
  let isLive = false;
  let hash: number | undefined;
  const last = (): PackedVersion => ({ hasSameKey: false, isLive, view: held.view, from: 0, restAt, to: held.length, hash });
  for (const version of versions) {
    if (!version.hasSameKey) {
      if (isLive) yield last();
      held.truncate(0);
      held.copy(version.view, version.from, version.restAt);
      restAt = held.length;
    }
    held.truncate(restAt);
    held.copy(version.view, version.restAt, version.to);
    isLive = version.isLive;
    hash = version.hash;
  }
  if (isLive) yield last();
}

/**
 * Skips the versions of all keys that are less than `first`, without decoding them.
 * @param versions in order of key
 */
export function* startingAt(versions: Iterable<PackedVersion>, first: Bytes): Generator<PackedVersion, void, void> {
  let isReached = false;
  for (const version of versions) {
    isReached ||= !version.hasSameKey && !hasKeyBefore(version, first);
    if (isReached) yield version;
  }
}

function hasKeyBefore({ view, from, restAt }: PackedVersion, other: Bytes): boolean {
  const keyAt = from + MsgpackReader.bytesHeadOf(view.getUint8(from));
  const common = Math.min(restAt - keyAt, other.length);
  for (let at = 0; at < common; at++) {
    const order = view.getUint8(keyAt + at) - other.charCodeAt(at);
    if (order !== 0) return order < 0;
  }
  return common < other.length;
}

/** Decodes versions, which must all have different keys. */
export function* unpacked(versions: Iterable<PackedVersion>): Generator<ReadVersion, void, void> {
  const row = new VersionRow();
  for (const { view, from, to } of versions) {
    readVersion(new MsgpackReader(new Uint8Array(view.buffer, view.byteOffset + from, to - from)), row);
    yield row.read(row.key!);
  }
}
