/**
 * Converts messages to and from the JSON of etcd's gateway. Codecs are built once per message from its table.
 *
 * There are two decoders, which agree on every input. The fast path uses JSON.parse and accepts only canonical input (base64 text, plain
 * integers, known names). Anything else falls back to the slow `readExactly`, which decodes the message or reports the error exactly like
 * etcd.
 *
 * The encoder writes fields in table order and omits defaults. 64-bit numbers become strings, enums names, and bytes base64. The output is
 * UTF-8 with Go's escapes (also for <, > and &). Source: proto3 JSON mapping, https://protobuf.dev/programming-guides/json/, as in
 * golang/protobuf 1.3.
 */
import { decodeBase64, encodeBase64 } from "../../../bytes/base64.ts";
import { type Bytes, fromUint8Array } from "../../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../bytes/utf8.ts";
import { unreachable } from "../../../invariant.ts";
import { type KeyValue, NO_LEASE } from "../../../store/command.ts";
import { jsonString } from "../../go-string.ts";
import { readExactly } from "./json-exact.ts";
import { type Field, MESSAGE_NESTING_MAX, type MessageTable, clearGroup, defaultOf, zeroOf } from "./message-table.ts";
import { KEY_VALUE, RESPONSE_HEADER, type ResponseHeader } from "./messages.ts";
import { ANY_PARTS, type PartsLimit, checkJsonParts } from "./request-parts.ts";

/** @throws QuorateError badJson, or the error of its `PartsLimit` */
export type JsonDecoder<T> = (body: Bytes) => T;
type LimitedDecoder<T> = (body: Bytes, limit: PartsLimit) => T;
export type JsonEncoder<T> = (message: T) => Bytes;

// ---- decoding

/** Thrown to leave the fast decoder, and caught in this file. There is a single instance, because creating errors is expensive. */
const NOT_CANONICAL = new Error("not canonical");

/** Features of the input that JSON.parse hides. They are checked once, after decoding. */
interface Ambiguities {
  /** A number without quotes: `1.0` and `1` are equal after JSON.parse. */
  number: boolean;
  /** A number or name in quotes: etcd does not decode escapes in these. */
  quoted: boolean;
}

type Read = (json: unknown, ambiguities: Ambiguities, depth: number) => unknown;

interface Slot {
  readonly property: string;
  readonly read: Read;
  readonly group: string | null;
  /** Value for a JSON null: oneof scalars are set to zero, and everything else keeps its default. */
  readonly ofNull: unknown;
  /** The camelCase name, if this slot has the other one. The camelCase name takes precedence. Otherwise null. */
  readonly betterName: string | null;
}

/** Decoders and encoders by table. Each store that a process serves has the same messages. */
const decoders = new WeakMap<object, LimitedDecoder<unknown>>();
const encoders = new WeakMap<object, JsonEncoder<unknown>>();

export function jsonDecoder<T>(table: MessageTable<T>, limit = ANY_PARTS): JsonDecoder<T> {
  const decode = (decoders.get(table) as LimitedDecoder<T> | undefined) ?? makeDecoder(table);
  decoders.set(table, decode);
  return (body) => decode(body, limit);
}

function makeDecoder<T>(table: MessageTable<T>): LimitedDecoder<T> {
  const read = messageReader(table as MessageTable<unknown>, new Map());
  const hasText = containsText(table as MessageTable<unknown>, new Set());
  return (body, limit) => {
    checkJsonParts(body, limit, false);
    try {
      const ambiguities: Ambiguities = { number: false, quoted: false };
      const message = read(JSON.parse(hasText ? utf8Decode(body) : body), ambiguities, 1) as T;
      const doubtful = (ambiguities.number && ODD_NUMBER.test(body)) || (ambiguities.quoted && body.includes("\\"));
      if (!doubtful) return message;
    } catch (error) {
      if (error !== NOT_CANONICAL && !(error instanceof SyntaxError)) throw error;
    }
    checkJsonParts(body, limit, true);
    return readExactly(table, body);
  };
}

/** Matches a number with a decimal point or an exponent. It may also match within a string, which only costs time. */
const ODD_NUMBER = /[:,[]\s*-?\d+[.eE]/;

function containsText(table: MessageTable<unknown>, seen: Set<object>): boolean {
  if (seen.has(table)) return false;
  seen.add(table);
  return table.fields.some((field) => field.kind === "string" || (field.message !== null && containsText(field.message(), seen)));
}

function messageReader(table: MessageTable<unknown>, made: Map<object, Read>): Read {
  const slots = new Map<string, Slot>();
  const defaults = { ...(table.defaults as object) };
  const groups = new Set(table.fields.map((field) => field.oneOf).filter((group) => group !== null));
  const read: Read = (json, ambiguities, depth) => {
    if (typeof json !== "object" || json === null || Array.isArray(json) || depth > MESSAGE_NESTING_MAX) throw NOT_CANONICAL;
    const out: Record<string, unknown> = { ...defaults };
    const given = json as Record<string, unknown>;
    let grouped = 0;
    for (const name in given) {
      const slot = slots.get(name);
      if (slot === undefined) continue;
      if (slot.betterName !== null && slot.betterName in given) continue;
      const value = given[name];
      out[slot.property] = value === null ? slot.ofNull : slot.read(value, ambiguities, depth);
      if (slot.group !== null) grouped++;
    }
    if (grouped > 1) for (const group of groups) keepLastOfGroup(table, group, out);
    return out;
  };
  made.set(table, read);
  for (const field of table.fields) {
    const slot = { property: field.property, read: fieldReader(field, made), group: field.oneOf, ofNull: nullOf(field) };
    slots.set(field.jsonName, { ...slot, betterName: null });
    if (field.name !== field.jsonName) slots.set(field.name, { ...slot, betterName: field.jsonName });
  }
  return read;
}

function keepLastOfGroup(table: MessageTable<unknown>, group: string, out: Record<string, unknown>): void {
  let last: string | null = null;
  let several = false;
  for (const field of table.fields) {
    if (field.oneOf !== group || out[field.property] === null) continue;
    several = last !== null;
    last = field.property;
  }
  if (!several) return;
  const value = out[last!];
  clearGroup(table, group, out);
  out[last!] = value;
}

function nullOf(field: Field): unknown {
  return field.oneOf !== null && field.kind !== "message" ? zeroOf(field) : defaultOf(field);
}

function fieldReader(field: Field, made: Map<object, Read>): Read {
  const read = valueReader(field, made);
  if (!field.repeated) return read;
  return (json, ambiguities, depth) => {
    if (!Array.isArray(json)) throw NOT_CANONICAL;
    return json.map((item) => read(item, ambiguities, depth));
  };
}

const HALF_PAIR = /\p{Surrogate}/gu;
const PLAIN_INT = /^(?:0|-?[1-9]\d{0,17})$/; // 18 digits always fit into 64 bits
const PLAIN_UINT = /^(?:0|[1-9]\d{0,17})$/;
const UINT32_MAX = 0xffff_ffff;
const INT32_MAX = 0x7fff_ffff;

function valueReader(field: Field, made: Map<object, Read>): Read {
  switch (field.kind) {
    case "message": {
      const table = field.message!() as MessageTable<unknown>;
      const read = made.get(table) ?? messageReader(table, made);
      return (json, ambiguities, depth) => read(json, ambiguities, depth + 1);
    }
    case "enum":
      return enumReader(field);
    case "bytes":
      return readBytes;
    case "string":
      return (json) => {
        if (typeof json !== "string" || json.search(HALF_PAIR) >= 0) throw NOT_CANONICAL;
        return json;
      };
    case "bool":
      return (json) => {
        if (typeof json !== "boolean") throw NOT_CANONICAL;
        return json;
      };
    case "int64":
      return (json, ambiguities) => Number(readInteger(json, ambiguities, PLAIN_INT, -Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER));
    case "uint64":
      return (json, ambiguities) => Number(readInteger(json, ambiguities, PLAIN_UINT, 0, Number.MAX_SAFE_INTEGER));
    case "uint32":
      return (json, ambiguities) => {
        const value = Number(readInteger(json, ambiguities, PLAIN_UINT, 0, UINT32_MAX));
        if (value > UINT32_MAX) throw NOT_CANONICAL;
        return value;
      };
    case "int32":
      return (json, ambiguities) => {
        const value = Number(readInteger(json, ambiguities, PLAIN_INT, -INT32_MAX, INT32_MAX));
        if (Math.abs(value) > INT32_MAX) throw NOT_CANONICAL;
        return value;
      };
    case "int64Text":
      return (json, ambiguities) => String(readInteger(json, ambiguities, PLAIN_INT, -Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER));
    case "uint64Text":
      return (json, ambiguities) => String(readInteger(json, ambiguities, PLAIN_UINT, 0, Number.MAX_SAFE_INTEGER));
  }
}

function readBytes(json: unknown, ambiguities: Ambiguities): Bytes {
  if (Array.isArray(json)) {
    const bytes = new Uint8Array(json.length);
    for (let at = 0; at < json.length; at++) {
      const byte: unknown = json[at];
      if (typeof byte !== "number" || !Object.is(byte & 0xff, byte)) throw NOT_CANONICAL;
      bytes[at] = byte;
    }
    ambiguities.number = true;
    return fromUint8Array(bytes);
  }
  if (typeof json !== "string") throw NOT_CANONICAL;
  if (json === "") return json as Bytes;
  const value = decodeBase64(json);
  if (value === undefined) throw NOT_CANONICAL;
  return value;
}

/** @returns plain decimal text, or a safe integer */
function readInteger(json: unknown, ambiguities: Ambiguities, plain: RegExp, min: number, max: number): string | number {
  if (typeof json === "string") {
    if (!plain.test(json)) throw NOT_CANONICAL;
    ambiguities.quoted = true;
    return json;
  }
  if (typeof json !== "number" || !Number.isInteger(json) || json < min || json > max || Object.is(json, -0)) throw NOT_CANONICAL;
  ambiguities.number = true;
  return json;
}

function enumReader(field: Field): Read {
  const table = field.enumeration!;
  const numbers = new Map(table.values.map((name, number) => [name, number]));
  return (json, ambiguities) => {
    if (typeof json === "string") {
      const number = numbers.get(json);
      if (number === undefined) throw NOT_CANONICAL;
      ambiguities.quoted = true;
      return number;
    }
    if (typeof json !== "number" || !Number.isInteger(json) || Math.abs(json) > INT32_MAX) throw NOT_CANONICAL;
    ambiguities.number = true;
    return json + 0;
  };
}

// ---- encoding

/** Returns a field with its name and a leading comma, or nothing if it has its default. */
type Write = (message: Record<string, unknown>) => string;
/** Returns a value without its name. */
type WriteValue = (value: unknown) => string;

/** Creates an encoder that returns one line of JSON, without a line break at the end. */
export function jsonEncoder<T>(table: MessageTable<T>): JsonEncoder<T> {
  let encode = encoders.get(table) as JsonEncoder<T> | undefined;
  if (encode === undefined) {
    encode = messageWriter(table as MessageTable<unknown>, new Map()) as JsonEncoder<T>;
    encoders.set(table, encode as JsonEncoder<unknown>);
  }
  return encode;
}

function messageWriter(table: MessageTable<unknown>, made: Map<object, WriteValue>): WriteValue {
  if ((table as object) === KEY_VALUE) return keyValueWriter();
  if ((table as object) === RESPONSE_HEADER) return headerWriter();
  return tableWriter(table, made);
}

function tableWriter(table: MessageTable<unknown>, made: Map<object, WriteValue>): WriteValue {
  const writers: Write[] = [];
  const write: WriteValue = (message) => {
    let out = "";
    // Cutting off the first comma copies the text, so it is done before a long list is added.
    for (const writer of writers)
      out += out === "" ? writer(message as Record<string, unknown>).slice(1) : writer(message as Record<string, unknown>);
    return `{${out}}`;
  };
  made.set(table, write);
  for (const field of table.fields) writers.push(fieldWriter(field, made));
  return write;
}

function fieldWriter(field: Field, made: Map<object, WriteValue>): Write {
  const { property, name } = field;
  const write = valueWriter(field, made);
  const lead = `,"${name}":`;
  if (field.repeated) {
    return (message) => {
      const list = message[property] as readonly unknown[] | undefined;
      if (list === undefined || list.length === 0) return "";
      let out = write(list[0]);
      for (let at = 1; at < list.length; at++) out += "," + write(list[at]);
      return `${lead}[${out}]`;
    };
  }
  const left = defaultOf(field);
  return (message) => {
    const value = message[property];
    return value === left || value === undefined || value === null ? "" : lead + write(value);
  };
}

function valueWriter(field: Field, made: Map<object, WriteValue>): WriteValue {
  switch (field.kind) {
    case "message": {
      const table = field.message!() as MessageTable<unknown>;
      return made.get(table) ?? messageWriter(table, made);
    }
    case "enum": {
      const { values } = field.enumeration!;
      return (value) => {
        const name = values[value as number];
        return name === undefined ? String(value) : `"${name}"`;
      };
    }
    case "bytes":
      return (value) => `"${encodeBase64(value as Bytes)}"`;
    case "string":
      return (value) => quoteText(value as string);
    case "bool":
    case "uint32":
    case "int32":
      return String;
    case "int64":
    case "uint64":
    case "int64Text":
    case "uint64Text":
      return (value) => `"${value as string}"`;
    default:
      return unreachable(field.kind);
  }
}

/**
 * Hand-written encoders for the two messages that are part of nearly every reply. They are several times faster than those built from
 * tables.
 */
function keyValueWriter(): WriteValue {
  const rare = tableWriter(KEY_VALUE as MessageTable<unknown>, new Map());
  return (value) => {
    const kv = value as KeyValue;
    if (kv.key === "") return rare(value);
    // Most keys have every field except a lease. A single template creates fewer intermediate strings, and takes 25 % less time.
    if (kv.createRevision !== 0 && kv.value !== "" && kv.lease === NO_LEASE) {
      return `{"key":"${encodeBase64(kv.key)}","create_revision":"${kv.createRevision}","mod_revision":"${kv.modRevision}","version":"${kv.version}","value":"${encodeBase64(kv.value)}"}`;
    }
    let out = `{"key":"${encodeBase64(kv.key)}"`;
    if (kv.createRevision !== 0) out += `,"create_revision":"${kv.createRevision}"`;
    if (kv.modRevision !== 0) out += `,"mod_revision":"${kv.modRevision}"`;
    if (kv.version !== 0) out += `,"version":"${kv.version}"`;
    if (kv.value !== "") out += `,"value":"${encodeBase64(kv.value)}"`;
    if (kv.lease !== NO_LEASE) out += `,"lease":"${kv.lease}"`;
    return out + "}";
  };
}

function headerWriter(): WriteValue {
  let of: Pick<ResponseHeader, "clusterId" | "memberId"> = { clusterId: "", memberId: "" };
  let ids = ""; // cached, because a process serves one member and they rarely change
  const rare = tableWriter(RESPONSE_HEADER as MessageTable<unknown>, new Map());
  return (value) => {
    const header = value as ResponseHeader;
    if (header.memberId === "0" || header.revision === 0 || header.raftTerm === 0) return rare(value);
    if (header.memberId !== of.memberId || header.clusterId !== of.clusterId) {
      of = header;
      ids = `{"cluster_id":"${header.clusterId}","member_id":"${header.memberId}","revision":"`;
    }
    return `${ids}${header.revision}","raft_term":"${header.raftTerm}"}`;
  };
}

/** Encodes a string like Go's JSON encoder: in UTF-8, with escapes for <, >, & and Unicode's two line separators. */
export function quoteText(text: string): Bytes {
  return jsonString(utf8Encode(text)) as Bytes;
}
