/** Encodes the extras of a transaction for the log: three lists, each nil if it is absent. See docs/formats/command.md. */
import { ascii } from "../bytes/bytes.ts";
import { type MsgpackReader, type MsgpackWriter, errMalformed } from "../bytes/msgpack.ts";
import type { LeaseGrant, RequestRecord, TxnExtras } from "./command.ts";

/** Number of values that `writeExtras` writes. */
export const EXTRAS_FIELDS = 3;
const GRANT_FIELDS = 3;
const RECORD_FIELDS = 4;

/** Writes the grants, revocations and records. */
export function writeExtras(writer: MsgpackWriter, { grants, revokes, records }: TxnExtras): void {
  writeList(writer, grants, ({ id, ttlSeconds, isImplicit }) => {
    writer.array(GRANT_FIELDS);
    writer.bytes(ascii(id));
    writer.number(ttlSeconds);
    writer.boolean(isImplicit === true);
  });
  writeList(writer, revokes, (id) => writer.bytes(ascii(id)));
  writeList(writer, records, ({ session, text, replaces }) => {
    writer.array(RECORD_FIELDS);
    writer.bytes(ascii(session.client));
    writer.number(session.sequence);
    writer.bytes(text);
    writer.boolean(replaces === true);
  });
}

function writeList<T>(writer: MsgpackWriter, list: readonly T[] | undefined, write: (item: T) => void): void {
  if (list === undefined) return writer.nil();
  writer.array(list.length);
  for (const item of list) write(item);
}

/** Reverses `writeExtras`. @throws QuorateError malformed */
export function readExtras(reader: MsgpackReader): TxnExtras {
  const grants = readList(reader, (): LeaseGrant => {
    if (reader.array() !== GRANT_FIELDS) throw errMalformed(`a grant must have ${GRANT_FIELDS} fields`);
    return { id: reader.bytes(), ttlSeconds: reader.number(), ...(reader.boolean() && { isImplicit: true }) };
  });
  const revokes = readList(reader, () => reader.bytes());
  const records = readList(reader, (): RequestRecord => {
    if (reader.array() !== RECORD_FIELDS) throw errMalformed(`a record must have ${RECORD_FIELDS} fields`);
    const session = { client: reader.bytes(), sequence: reader.number() };
    return { session, text: reader.bytes(), ...(reader.boolean() && { replaces: true }) };
  });
  return { ...(grants && { grants }), ...(revokes && { revokes }), ...(records && { records }) };
}

function readList<T>(reader: MsgpackReader, read: () => T): T[] | undefined {
  if (reader.isNil()) return undefined;
  const list: T[] = [];
  for (let left = reader.array(); left > 0; left--) list.push(read());
  return list;
}
