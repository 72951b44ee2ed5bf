/** Reads the two lists of a snapshot that grow with the store: the versions, and the revisions. See docs/formats/snapshot.md. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { type MsgpackReader, errMalformed } from "../../bytes/msgpack.ts";
import { AUTHOR_BYTES_MAX } from "../author.ts";
import { NO_LEASE } from "../command.ts";
import type { VersionRow } from "../mvcc/version-row.ts";
import { readNote } from "../note-codec.ts";
import type { V2Note } from "../v2-tree/v2-command.ts";

/** Reads the next version into an object. */
export function readVersion(reader: MsgpackReader, row: VersionRow): void {
  if (row.memory !== reader.data) row.within(reader.data);
  row.hasSameKey = reader.isNil();
  const keyLength = row.hasSameKey ? 0 : reader.skipBytes();
  row.keyEnd = reader.position;
  row.keyAt = row.keyEnd - keyLength;
  readAfterKey(reader, row);
}

/** Reads the fields after the key. */
export function readAfterKey(reader: MsgpackReader, row: VersionRow): void {
  row.modRevision = reader.number();
  row.version = reader.number();
  row.lease = NO_LEASE;
  row.contentType = undefined;
  row.createRevision = row.valueAt = row.valueEnd = 0;
  if (row.version === 0) return;
  row.createRevision = row.modRevision - reader.number();
  const length = reader.skipBytes();
  row.valueEnd = reader.position;
  row.valueAt = row.valueEnd - length;
  if (!reader.isNil()) readOwner(reader, row);
}

/** Reads the lease of a version, or an array of the lease and the content type. */
function readOwner(reader: MsgpackReader, row: VersionRow): void {
  if (reader.nextIsBytes()) return void (row.lease = reader.bytes());
  if (reader.array() !== 2) throw errMalformed("a version must have a lease and a content type");
  if (!reader.isNil()) row.lease = reader.bytes();
  row.contentType = reader.bytes();
}

/** The metadata of a revision in a snapshot. */
export interface ReadRevision {
  readonly time: number;
  /** null if the revision wrote one key; otherwise, for each of its keys in byte order, the position in which it was written. */
  readonly order: readonly number[] | null;
  readonly note: V2Note | null;
  readonly author: Bytes;
}

/** Reads consecutive revisions, which are delta-encoded. */
export class RevisionReader {
  #time = 0;
  #author = EMPTY;

  next(reader: MsgpackReader): ReadRevision {
    if (reader.nextIsBytes()) this.#readAuthor(reader);
    const plain = !reader.isNil();
    this.#time += reader.number();
    if (plain) return { time: this.#time, order: null, note: null, author: this.#author };
    const order: number[] = [];
    for (let left = reader.array(); left > 0; left--) order.push(reader.number());
    return { time: this.#time, order, note: reader.isNil() ? null : readNote(reader), author: this.#author };
  }

  /** The author of this revision and the following ones. */
  #readAuthor(reader: MsgpackReader): void {
    this.#author = reader.bytes();
    if (this.#author.length > AUTHOR_BYTES_MAX) throw errMalformed(`the author of a revision has ${this.#author.length} bytes`);
  }
}
