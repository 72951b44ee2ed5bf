/**
 * Reads a backup file, which contains the stream of docs/formats/snapshot.md. The whole file is read and verified before it is used: the
 * CRC of each frame, the counts and the hash in the trailer, the hash of the state, and the checksum at the end. Errors name the file and
 * the byte.
 */
import { createHash } from "node:crypto";
import { errMalformed } from "../../core/bytes/msgpack.ts";
import { QuorateError, isQuorateError } from "../../core/errors.ts";
import { VersionTotaller } from "../../core/store/mvcc/version-totals.ts";
import { SnapshotCursor } from "../../core/store/snapshot/snapshot-cursor.ts";
import { readSnapshotInto } from "../../core/store/snapshot/snapshot-reader.ts";
import { HASH_BYTES, SEAL_BYTES_MIN, sealedBytes } from "../../core/store/snapshot/snapshot-seal.ts";
import type { InputFile } from "../import/input-file.ts";
import { type SavedState, savedState } from "./saved-state.ts";

/** Offset of the format's first bytes, after tag, length and CRC of the first frame and the header of a MessagePack byte string. */
const MAGIC_AT = 11;
const MAGIC = "QSNP";
/** Identifies a bbolt database, the format of etcd's snapshots. */
const BBOLT_MAGIC_AT = 16;
const BBOLT_MAGIC = 0xed0cdaed;

/**
 * Verifies a backup.
 * @throws QuorateError `damaged` with file and offset; `notSnapshot` for another kind of file; `unknownSnapshot` for a newer format; or the
 *   system's error
 */
export async function readBackup(file: InputFile): Promise<SavedState> {
  const end = file.bytes(Math.max(0, file.size - SEAL_BYTES_MIN), SEAL_BYTES_MIN);
  const snapshotBytes = sealedBytes(file.size, end);
  const hash = createHash("sha256");
  let read = 0;
  const chunks = function* (): Generator<Uint8Array, void, void> {
    for (const chunk of file.chunks(0, snapshotBytes)) {
      if (read === 0) refuseOtherKinds(file.name, chunk);
      hash.update(chunk);
      read += chunk.length;
      yield chunk;
    }
  };
  try {
    const totals = await readSnapshotInto(chunks(), (options) => new VersionTotaller(options));
    if (snapshotBytes === undefined) throw errMalformed("the file ends without a checksum");
    hash.update(file.bytes(snapshotBytes, file.size - HASH_BYTES - snapshotBytes));
    const contentHash = hash.digest();
    if (!contentHash.equals(end.subarray(-HASH_BYTES))) throw errMalformed("the checksum at the end does not match the content");
    const about = { bytes: file.size, contentHash: contentHash.toString("hex"), isOfEtcd: false, isByEtcd: false };
    return savedState(about, totals, () => new SnapshotCursor(file.chunks(0, snapshotBytes)));
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "malformed") throw error;
    throw errDamagedBackup(file.name, error, read);
  }
}

/** Whether a file is a backup, even if it is damaged. @param start at least 15 bytes, unless the file is shorter */
export const isBackup = (start: Buffer): boolean => start.toString("latin1", MAGIC_AT, MAGIC_AT + MAGIC.length) === MAGIC;

/** Refuses files of another kind with a better message than "damaged". @param start at least 20 bytes, unless the file is shorter */
function refuseOtherKinds(path: string, start: Buffer): void {
  const is = (what: string): QuorateError =>
    new QuorateError("invalidArgument", "notSnapshot", `${path} is not a snapshot: ${what}`, { file: path });
  if (start.length >= BBOLT_MAGIC_AT + 4 && start.readUInt32LE(BBOLT_MAGIC_AT) === BBOLT_MAGIC) {
    throw is("it is an etcd database; use quorate import to import its keys");
  }
  if (start.toString("latin1", 0, MAGIC.length) === MAGIC) {
    throw is("it is a file of a data directory; create a backup with quorate snapshot save");
  }
  // A short file, or one whose first frame claims to be a header, counts as a damaged snapshot.
  if (!isBackup(start) && start.length >= MAGIC_AT + MAGIC.length && start[0] !== 1) throw is("it does not begin with a header");
}

/** @param read number of bytes read so far, used if the error has no position */
function errDamagedBackup(path: string, error: QuorateError, read: number): QuorateError {
  const position = /at byte ([0-9]+)(?: of the snapshot|$)/.exec(error.message)?.[1];
  const offset = position === undefined ? read : Number(position);
  const suffix = position === undefined ? `, at byte ${read}` : "";
  return new QuorateError("dataLoss", "damaged", `${path} is damaged: ${error.message.replace(/^malformed data: /, "")}${suffix}`, {
    file: path,
    offset,
  });
}
