/**
 * The content of an etcd database: a file of `etcdctl snapshot save`, which ends with a SHA-256 of what precedes it, or a member's own
 * `member/snap/db`, which does not.
 * Source: etcd, server/storage/mvcc/revision.go, server/storage/schema/bucket.go.
 */
import { createHash } from "node:crypto";
import type { Bytes } from "../../core/bytes/bytes.ts";
import {
  STORED_LEASE,
  STORED_ROLE,
  STORED_USER,
  type StoredLease,
  type StoredRole,
  type StoredUser,
} from "../../core/api/etcd-file/etcd-schema.ts";
import { EXTENSION_BUCKET } from "../../core/api/etcd-file/extension-bucket.ts";
import type { MessageTable } from "../../core/api/v3/codec/message-table.ts";
import { protobufDecoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { isQuorateError } from "../../core/errors.ts";
import { type ReadVersion, makeTombstone } from "../../core/store/mvcc/version.ts";
import { CommandError, EXIT } from "../exit-codes.ts";
import { BoltFile } from "./bolt-file.ts";
import { hashInThread } from "./hash-thread.ts";
import { type InputFile, WINDOWED_READ_MAX } from "./input-file.ts";
import { VersionReader, revisionIn } from "./version-reader.ts";

/** Policy for the trailing hash: required, verified if present (a member's database has none), or skipped. */
export type HashCheck = "required" | "ifThere" | "skipped";

const HASH_BYTES = 32;
/** The size of a database is a multiple of the sector size. Any remainder is the hash. */
const SECTOR_BYTES = 512;
const THREAD_BYTES_MIN = 64 << 20;

export class EtcdFile {
  readonly #file: InputFile;
  readonly #bolt: BoltFile;
  /** SHA-256 of the database, which a snapshot has at its end; undefined for a member's own. */
  readonly hash: Buffer | undefined;
  /** Revision of the last compaction that was started; -1 if there was none. */
  readonly compactedRevision: number;

  /** Opens a database. @param check `elsewhere`: the caller verifies the hash @throws CommandError if the file is damaged or belongs to another program */
  constructor(file: InputFile, check: HashCheck | "elsewhere" = "ifThere") {
    this.#file = file;
    this.hash = check === "skipped" ? undefined : statedHash(file);
    if (check !== "elsewhere" && this.hash?.equals(hashOf(file, file.size - HASH_BYTES)) === false) throw errWrongHash(file);
    if (check === "required" && this.hash === undefined) throw errWithoutHash(file);
    this.#bolt = new BoltFile(file);
    if (!this.#bolt.has("key")) throw file.damage('it has no bucket "key", so it is not an etcd database');
    const compactions = ["scheduledCompactRev", "finishedCompactRev"].map((name) => this.#fact("meta", name));
    this.compactedRevision = Math.max(-1, ...compactions.map((key) => (key === undefined ? -1 : revisionIn(file, key, 0, key.length))));
  }

  /** All versions in the order of their revisions. The value of each is only valid until the next one. @throws CommandError for damage */
  *versions(): Generator<ReadVersion, void, void> {
    const version = this.versionCursor();
    while (version.next()) yield version.isDeletion ? makeTombstone(version.kv.key, version.revision) : version.kv.kv;
  }

  /** Like `versions`, but as a cursor that allocates no objects. */
  versionCursor(): VersionReader {
    return new VersionReader(this.#file, this.#bolt.reader("key"));
  }

  leases(): StoredLease[] {
    return this.#messages("lease", "a lease", STORED_LEASE);
  }

  users(): StoredUser[] {
    return this.#messages("authUsers", "a user", STORED_USER);
  }

  roles(): StoredRole[] {
    return this.#messages("authRoles", "a role", STORED_ROLE);
  }

  /** Whether users have to authenticate, and how often users and roles have changed. */
  get auth(): { readonly enabled: boolean; readonly revision: number } {
    const revision = this.#fact("auth", "authRevision");
    return {
      enabled: this.#fact("auth", "authEnabled")?.[0] === 1,
      revision: revision?.length === 8 ? Number(revision.readBigUInt64BE()) : 0,
    };
  }

  /** The chunks of the Quorate-specific section; none in a file that did not originate from Quorate. */
  *extensionChunks(): Generator<Uint8Array, void, void> {
    for (const { value } of this.#bolt.elements(EXTENSION_BUCKET)) yield value;
  }

  /** Index of the last log entry applied to the database; 0 if not recorded. */
  get appliedIndex(): number {
    const index = this.#fact("meta", "consistent_index");
    return index?.length === 8 ? Number(index.readBigUInt64BE()) : 0;
  }

  /** An error for damaged content. */
  damage(what: string): Error {
    return this.#file.damage(what);
  }

  #fact(bucket: string, name: string): Buffer | undefined {
    for (const { key, value } of this.#bolt.elements(bucket)) if (key.toString() === name) return Buffer.from(value);
    return undefined;
  }

  #messages<T>(bucket: string, what: string, table: MessageTable<T>): T[] {
    const decode = protobufDecoder(table);
    return Array.from(this.#bolt.elements(bucket), ({ value }) => this.#decoded(what, () => decode(value.toString("latin1") as Bytes)));
  }

  #decoded<T>(what: string, decode: () => T): T {
    try {
      return decode();
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      throw this.#file.damage(`${what} is invalid (${error.message})`);
    }
  }
}

function errWithoutHash({ name }: InputFile): CommandError {
  return new CommandError(
    `${name} has no checksum at its end, as etcd's snapshots have: it may be incomplete. If it is member/snap/db of a stopped etcd, give the data directory instead, which also has the last writes; or add --skip-hash-check`,
    EXIT.input,
  );
}

const errWrongHash = (file: InputFile): Error => file.damage("the SHA-256 at its end does not match its content");

/** The hash at the end of the file. @returns undefined if there is none @throws CommandError for a size that no database has */
function statedHash(file: InputFile): Buffer | undefined {
  const rest = file.size % SECTOR_BYTES;
  if (rest === 0) return undefined;
  if (rest !== HASH_BYTES) throw file.damage(`it has ${file.size} bytes, which is not a valid size of a snapshot; it may be truncated`);
  return file.bytes(file.size - HASH_BYTES, HASH_BYTES);
}

/**
 * Opens and reads a database. The hash of a large one is verified concurrently, so `read` must have no side effects.
 * @param bytesMin minimum size for hashing in a worker thread
 * @throws CommandError for a wrong hash, which takes precedence over errors from `read`
 */
export async function readVerified<T>(
  file: InputFile,
  check: HashCheck | undefined,
  read: (database: EtcdFile) => Promise<T>,
  bytesMin = THREAD_BYTES_MIN,
): Promise<T> {
  const stated = check === "skipped" || file.size < bytesMin ? undefined : statedHash(file);
  if (stated === undefined || file.descriptor === undefined) return read(new EtcdFile(file, check));
  const end = file.size - HASH_BYTES;
  const open = async (): Promise<T> => read(new EtcdFile(file, "elsewhere"));
  const hashing = hashInThread(file.descriptor, end);
  const reading = open();
  await Promise.allSettled([reading]);
  if (!stated.equals((await hashing) ?? hashOf(file, end))) throw errWrongHash(file);
  return reading;
}

/** The SHA-256 of the beginning of a file. */
export function hashOf(file: InputFile, end = file.size): Buffer {
  const hash = createHash("sha256");
  for (let at = 0; at < end; at += WINDOWED_READ_MAX) hash.update(file.borrowBytes(at, Math.min(WINDOWED_READ_MAX, end - at)));
  return hash.digest();
}
