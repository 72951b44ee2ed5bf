/**
 * The record of a revision: the keys that it wrote, in order, and its v2 note. The versions themselves are other entries. In the row format,
 * a record is split into chunks (column `piece`), because the keys of a large deletion may not fit into one row.
 */
import { type Bytes, EMPTY, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { MsgpackReader, MsgpackWriter } from "../../core/bytes/msgpack.ts";
import { readNote, writeNote } from "../../core/store/note-codec.ts";
import type { V2Note } from "../../core/store/v2-tree/v2-command.ts";
import { blob } from "./blobs.ts";
import { type Entry, REVISIONS, numberAt, packWithBody, sortable, unpackWithBody } from "./entries.ts";
import { ROW_CHUNK_BYTES, type SqlDatabase } from "./sql-database.ts";

export interface StoredRevision {
  readonly revision: number;
  readonly time: number;
  readonly keys: readonly Bytes[];
  readonly note: V2Note | null;
  /** See core/store/author.ts; empty if there is none. */
  readonly author: Bytes;
  /** Number of bytes that a compaction at this revision frees. */
  readonly freed: number;
}

/** Writes a record in the row format. @param body the result of `encodeChanges` */
export function writeRevisionRows(sql: SqlDatabase, head: Pick<StoredRevision, "revision" | "time" | "freed">, body: Bytes): void {
  for (let at = 0, chunk = 0; at === 0 || at < body.length; at += ROW_CHUNK_BYTES, chunk++) {
    const values = [head.revision, chunk, head.time, head.freed, blob(body.slice(at, at + ROW_CHUNK_BYTES) as Bytes)];
    sql.exec("INSERT INTO revisions (revision, piece, time, freed, body) VALUES (?, ?, ?, ?, ?)", ...values);
  }
}

export function encodeChanges({ keys, note, author }: StoredRevision): Bytes {
  const writer = new MsgpackWriter(256);
  writer.array(keys.length);
  for (const key of keys) writer.bytes(key);
  if (note === null) writer.nil();
  else writeNote(writer, note);
  if (author !== EMPTY) writer.bytes(author);
  return fromUint8Array(writer.finish());
}

export const revisionKey = (revision: number): string => REVISIONS + sortable(Math.max(0, revision));

export const revisionEntry = (record: StoredRevision): Entry => [
  revisionKey(record.revision),
  packWithBody([record.time, record.freed], encodeChanges(record)),
];

/** Like `decodeRevision`, without decoding the keys. */
export function decodeFreed([key, value]: Entry): Pick<StoredRevision, "revision" | "freed"> {
  return { revision: numberAt(key, 1), freed: unpackWithBody<[number, number]>(value)[0][1] };
}

export function decodeRevision([key, value]: Entry): StoredRevision {
  const [[time, freed], body] = unpackWithBody<[number, number]>(value);
  const reader = new MsgpackReader(toUint8Array(body));
  const keys: Bytes[] = [];
  for (let left = reader.array(); left > 0; left--) keys.push(reader.bytes());
  const note = reader.isNil() ? null : readNote(reader);
  return { revision: numberAt(key, 1), time, keys, note, author: reader.atEnd ? EMPTY : reader.bytes(), freed };
}
