/**
 * The record of a revision: the keys that it wrote, in order, and its v2 note. The versions themselves are in other rows. A record is split
 * into chunks (column `piece`), because the keys of a large deletion may not fit into one row.
 */
import { type Bytes, EMPTY, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { MsgpackReader, MsgpackWriter } from "../../core/bytes/msgpack.ts";
import { readNote, writeNote } from "../../core/store/note-codec.ts";
import type { V2Note } from "../../core/store/v2-tree/v2-command.ts";
import { ROW_CHUNK_BYTES, type SqlDatabase, type SqlValue } from "./sql-database.ts";

export interface StoredRevision {
  readonly revision: number;
  readonly time: number;
  readonly keys: readonly Bytes[];
  readonly note: V2Note | null;
  /** See core/store/author.ts; empty if there is none. */
  readonly author: Bytes;
}

const blob = (bytes: Bytes): ArrayBuffer => toUint8Array(bytes).buffer;

/** Converts a BLOB column to a byte string. */
export const bytesOf = (value: SqlValue | undefined): Bytes => fromUint8Array(new Uint8Array(value as ArrayBuffer));

/** @param freed number of bytes that a compaction at this revision frees */
export function writeRevision(sql: SqlDatabase, { revision, time, keys, note, author }: StoredRevision, freed: number): void {
  const body = encode(keys, note, author);
  for (let at = 0, chunk = 0; at === 0 || at < body.length; at += ROW_CHUNK_BYTES, chunk++) {
    const part = body.slice(at, at + ROW_CHUNK_BYTES);
    sql.exec(
      "INSERT INTO revisions (revision, piece, time, freed, body) VALUES (?, ?, ?, ?, ?)",
      ...[revision, chunk, time, freed],
      part.buffer,
    );
  }
}

function encode(keys: readonly Bytes[], note: V2Note | null, author: Bytes): Uint8Array<ArrayBuffer> {
  const writer = new MsgpackWriter(256);
  writer.array(keys.length);
  for (const key of keys) writer.bytes(key);
  if (note === null) writer.nil();
  else writeNote(writer, note);
  if (author !== EMPTY) writer.bytes(author);
  return writer.finish();
}

/** @param rows all chunks of one or more revisions, in order */
export function decodeRevisions(rows: readonly Record<string, SqlValue>[]): StoredRevision[] {
  const found: StoredRevision[] = [];
  for (let at = 0; at < rows.length;) {
    const { revision, time } = rows[at]!;
    const chunks: Bytes[] = [];
    while (at < rows.length && rows[at]!["revision"] === revision) chunks.push(bytesOf(rows[at++]!["body"]));
    const reader = new MsgpackReader(toUint8Array(chunks.join("") as Bytes));
    const keys: Bytes[] = [];
    for (let left = reader.array(); left > 0; left--) keys.push(reader.bytes());
    const note = reader.isNil() ? null : readNote(reader);
    const author = reader.atEnd ? EMPTY : reader.bytes();
    found.push({ revision: Number(revision), time: Number(time), keys, note, author });
  }
  return found;
}

export { blob };
