/**
 * Reads the write-ahead log of an etcd member. Its database gets changes only every tenth of a second, so after `kill -9` the last acknowledged
 * writes are only here. etcd executes them again when it starts, and so does an import.
 *
 *   frame    length u64: size of the record in the lower 56 bits; if the highest bit is set, bits 56 to 58 are the size of the padding
 *   record   protobuf: type 1, CRC 2, data 3. The CRC continues over the data of all records, also into the next file
 *
 * A length of zero ends a file, since space is reserved in advance. Files are named by their number and the index of their first entry.
 * Source: etcd, server/storage/wal/{decoder,wal}.go, api/etcdserverpb/raft_internal.proto.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type Bytes, toUint8Array } from "../../core/bytes/bytes.ts";
import { crc32c } from "../../core/bytes/crc32.ts";
import { txnOf } from "../../core/api/v3/services/kv-service.ts";
import { AUTH_ENABLE_REQUEST } from "../../core/api/v3/codec/auth-messages.ts";
import { type MessageTable, bytes, int64, message, one, oneOf, string, uint32, uint64 } from "../../core/api/v3/codec/message-table.ts";
import {
  COMPACTION_REQUEST,
  type CompactionRequestMessage,
  DELETE_RANGE_REQUEST,
  type DeleteRangeRequestMessage,
  LEASE_GRANT_REQUEST,
  LEASE_REVOKE_REQUEST,
  type LeaseGrantRequestMessage,
  type LeaseIdRequestMessage,
  PUT_REQUEST,
  type PutRequestMessage,
  TXN_REQUEST,
  type TxnRequestMessage,
} from "../../core/api/v3/codec/messages.ts";
import { protobufDecoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { isQuorateError } from "../../core/errors.ts";
import type { CommandAuth } from "../../core/store/auth/auth-change.ts";
import type { CommandBody } from "../../core/store/command.ts";
import { CommandError, EXIT } from "../exit-codes.ts";
import { InputFile } from "./input-file.ts";

const FRAME_BYTES = 8;
/** Types of records. */
const ENTRY = 2;
const CRC = 4;
/** Type of the entries with requests. The others are membership changes. */
const NORMAL = 0;
const NAME = /^[0-9a-f]{16}-([0-9a-f]{16})\.wal$/;

export interface WalRecord {
  readonly type: number;
  readonly crc: number;
  readonly data: Bytes;
}
export const WAL_RECORD: MessageTable<WalRecord> = message("walpb.Record", {
  type: int64("type", 1),
  crc: uint32("crc", 2),
  data: bytes("data", 3),
});

export interface WalEntry {
  readonly type: number;
  readonly index: number;
  readonly data: Bytes;
}
export const WAL_ENTRY: MessageTable<WalEntry> = message("raftpb.Entry", {
  type: int64("Type", 1),
  index: uint64("Index", 3),
  data: bytes("Data", 4),
});

interface Header {
  readonly user: string;
  readonly authRevision: number;
}
const HEADER: MessageTable<Header> = message("etcdserverpb.RequestHeader", {
  user: string("username", 2),
  authRevision: uint64("auth_revision", 3),
});

/** A request of v3. Those of v2 have another form, without a header. */
const HEADED = message<{ header: Header | null }>("etcdserverpb.InternalRaftRequest", { header: one(() => HEADER, "header", 100) });

/** The requests that are replayed. At most one is set. */
interface Request {
  readonly put: PutRequestMessage | null;
  readonly deleteRange: DeleteRangeRequestMessage | null;
  readonly txn: TxnRequestMessage | null;
  readonly compaction: CompactionRequestMessage | null;
  readonly leaseGrant: LeaseGrantRequestMessage | null;
  readonly leaseRevoke: LeaseIdRequestMessage | null;
  readonly authEnable: object | null;
}
const REQUEST: MessageTable<Request> = message("etcdserverpb.InternalRaftRequest", {
  put: one(() => PUT_REQUEST, "put", 4),
  deleteRange: one(() => DELETE_RANGE_REQUEST, "delete_range", 5),
  txn: one(() => TXN_REQUEST, "txn", 6),
  compaction: one(() => COMPACTION_REQUEST, "compaction", 7),
  leaseGrant: one(() => LEASE_GRANT_REQUEST, "lease_grant", 8),
  leaseRevoke: one(() => LEASE_REVOKE_REQUEST, "lease_revoke", 9),
  authEnable: one(() => AUTH_ENABLE_REQUEST, "auth_enable", 1000),
});

/** Field numbers of the other requests that change users and roles. For these, all releases record the applied index in the database. */
const AUTH_CHANGES = [1011, 1100, 1101, 1103, 1104, 1105, 1200, 1201, 1203, 1204];
const AUTH_REQUEST = message<Record<string, Bytes | null>>(
  "etcdserverpb.InternalRaftRequest",
  Object.fromEntries(AUTH_CHANGES.map((number) => [`change${number}`, oneOf("change", bytes(`change${number}`, number))])),
);

const decodeRecord = protobufDecoder(WAL_RECORD);
const decodeEntry = protobufDecoder(WAL_ENTRY);
const decodeHeaded = protobufDecoder(HEADED);
const decodeRequest = protobufDecoder(REQUEST);
const decodeAuthRequest = protobufDecoder(AUTH_REQUEST);

/** A command of the log, with the user on whose behalf it was proposed. */
export interface LoggedCommand {
  readonly body: CommandBody;
  readonly auth: CommandAuth;
}

/**
 * Reads the commands that a member's database lacks.
 * @param directory `member/wal` of the data directory
 * @param after index of the last entry that is in the database
 * @throws CommandError for damage, for a missing log or part of it, and if users or roles were changed
 */
export function readEtcdLog(directory: string, after: number): LoggedCommand[] {
  const entries: WalEntry[] = [];
  for (const entry of entriesIn(directory, after)) {
    // A new leader may have replaced the last entries.
    while (entries.length > 0 && entries.at(-1)!.index >= entry.index) entries.pop();
    if (entry.index <= after) continue;
    // A member killed after receiving a snapshot from its leader has it in a separate file, and installs it at the next start.
    if (entry.index > (entries.at(-1)?.index ?? after) + 1)
      throw errUnfinished(directory, `does not have all entries between ${after} and ${entry.index}`);
    entries.push(entry);
  }
  return entries.flatMap(({ type, data }) => (type === NORMAL ? commandsOf(directory, data) : []));
}

function* entriesIn(directory: string, after: number): Generator<WalEntry, void, void> {
  const names = (existsSync(directory) ? readdirSync(directory) : []).filter((name) => NAME.test(name)).toSorted();
  if (names.length === 0) {
    const message = `there is no log in ${directory}, and it can have the last writes: if this etcd has a --wal-dir, make this a link to it`;
    throw new CommandError(`${message}; if the log is lost, take the file ${join(directory, "../snap/db")} alone`, EXIT.input);
  }
  const begin = names.findLastIndex((name) => Number(`0x${NAME.exec(name)![1]}`) <= after + 1);
  const files = names.slice(Math.max(0, begin));
  for (const [at, name] of files.entries()) {
    const file = InputFile.open(join(directory, name));
    try {
      yield* entriesOf(file, at === files.length - 1);
    } finally {
      file.close();
    }
  }
}

/** @param isLast whether the file may end with a record that was not written completely */
function* entriesOf(file: InputFile, isLast: boolean): Generator<WalEntry, void, void> {
  let crc = 0;
  for (let at = 0; at + FRAME_BYTES <= file.size;) {
    const head = file.bytes(at, FRAME_BYTES);
    const [low, high] = [head.readUInt32LE(0), head.readUInt32LE(4)];
    if (low === 0 && high === 0) return;
    const length = (high & 0xff_ffff) * 2 ** 32 + low;
    const next = at + FRAME_BYTES + length + (high >= 0x8000_0000 ? (high >>> 24) & 7 : 0);
    const record = next > file.size ? undefined : recordOf(file.bytes(at + FRAME_BYTES, length));
    if (record !== undefined) crc = record.type === CRC ? record.crc : crc32c(toUint8Array(record.data), crc);
    if (record === undefined || record.crc !== crc) {
      // After the last record, there are only zeros.
      if (isLast && file.bytes(next, FRAME_BYTES).every((byte) => byte === 0)) return;
      throw file.damage(`the record at byte ${at} does not match its checksum`);
    }
    if (record.type === ENTRY) yield decodeEntry(record.data);
    at = next;
  }
}

function recordOf(content: Buffer): WalRecord | undefined {
  try {
    return decodeRecord(content.toString("latin1") as Bytes);
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return undefined;
  }
}

/** For changes that only etcd itself can apply to the database. */
const errUnfinished = (directory: string, why: string): CommandError =>
  new CommandError(`${directory} ${why}: start this etcd once, stop it, and try again`, EXIT.input);

function commandsOf(directory: string, data: Bytes): LoggedCommand[] {
  const { header } = decodeHeaded(data);
  if (header === null) return [];
  if (Object.values(decodeAuthRequest(data)).some((change) => change !== null)) {
    throw errUnfinished(directory, "has changes of users or roles that the database lacks");
  }
  const body = commandOf(decodeRequest(data));
  return body === undefined ? [] : [{ body, auth: { user: header.user, revision: header.authRevision } }];
}

function commandOf({ put, deleteRange, txn, compaction, leaseGrant, leaseRevoke, authEnable }: Request): CommandBody | undefined {
  if (put !== null) return { kind: "put", ...put };
  if (deleteRange !== null) return { kind: "delete", key: deleteRange.key, end: deleteRange.rangeEnd, prevKv: false };
  if (txn !== null) return { kind: "txn", ...txnOf(txn) };
  if (compaction !== null) return { kind: "compact", revision: compaction.revision };
  if (leaseGrant !== null) return { kind: "leaseGrant", id: leaseGrant.id, ttlSeconds: leaseGrant.ttl };
  if (leaseRevoke !== null) return { kind: "leaseRevoke", id: leaseRevoke.id, term: 0 };
  return authEnable === null ? undefined : { kind: "auth", change: { op: "enable" } };
}
