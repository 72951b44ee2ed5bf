/**
 * Encodes commands for the log: a version byte, followed by a MessagePack array [kind, time, fields in a fixed order]. Numbers replace
 * names, and nil marks absent values, so that a put needs only about a dozen bytes in addition to its key and value.
 * docs/formats/command.md describes every byte.
 *
 * A member must be able to read every version that its log or a member of a neighbouring release may contain. New fields therefore require
 * a new version, and the meaning of a kind never changes.
 */
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { SlabAllocator } from "../bytes/slab-allocator.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { MsgpackReader, MsgpackWriter, errMalformed } from "../bytes/msgpack.ts";
import { QuorateError } from "../errors.ts";
import { assert, unreachable, verify } from "../invariant.ts";
import {
  type AddCommand,
  type Alarm,
  type AppendRequest,
  type Command,
  type Compare,
  type CounterCommand,
  type DeleteRequest,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type OwnCommand,
  type PutRequest,
  type RangeRequest,
  type StoreCommand,
  type TakeCommand,
  type TxnExtras,
  type TxnRequest,
  commandWithin,
} from "./command.ts";
import { AUTHOR_BYTES_MAX } from "./author.ts";
import type { NamespaceChange } from "./namespace-change.ts";
import { numberOf } from "./numbered-names.ts";
import { LATEST_STATE_VERSION } from "./state-machine-version.ts";
import { EXTRAS_FIELDS, readExtras, writeExtras } from "./extras-codec.ts";
import { isSameContent } from "./same-content.ts";
import type { AuthChange } from "./auth/auth-change.ts";
import type { V2Command } from "./v2-tree/v2-command.ts";

export const COMMAND_VERSION = 1;
/** Adds the client and the sequence number of a session before the fields. */
const SESSION_VERSION = 2;
/** Adds a user name and an auth revision after the session, which is nil and 0 if there is none. */
const AUTH_VERSION = 3;
/** Like version 3, with nil and 0 if there is no user. Puts and appends have a content type as an additional last field. */
const TYPED_VERSION = 4;
const EXTRA_FIELDS: Readonly<Record<number, number>> = {
  [COMMAND_VERSION]: 0,
  [SESSION_VERSION]: 2,
  [AUTH_VERSION]: 4,
  [TYPED_VERSION]: 4,
};

/** The name of a namespace, followed by a command for its store, in any of the versions above. */
const NAMESPACE_VERSION = 5;

/** The author, followed by a command in any of the versions above. */
const AUTHOR_VERSION = 6;

/** Like version 5, with the generation of the namespace after its name. */
const GENERATION_VERSION = 7;

/** Maximum nesting depth of transactions. Deeper ones are rejected by the decoder. */
const DEPTH_MAX = 128;

/** The position in each of these lists is the number used in the log. Only ever append to them. */
const KINDS = [
  "put",
  "append",
  "delete",
  "txn",
  "compact",
  "leaseGrant",
  "leaseRevoke",
  "leaseCheckpoint",
  "alarm",
  "v2",
  "hashMark",
  "hashVerify",
  "auth",
  "rules",
  "request",
  "namespaceChange",
  "raise",
  "add",
  "take",
  "expireSubjects",
] as const;
const REQUEST_ACTIONS = ["claim", "record", "release", "refuse"] as const;
const OPERATIONS = ["range", "put", "append", "delete", "txn"] as const;
/** The number of an operation that stands for the extras of a transaction, at the end of its `success`. */
const EXTRAS = 5;
const SORT_TARGETS = ["key", "version", "create", "mod", "value"] as const;
const SORT_ORDERS = ["none", "ascend", "descend"] as const;
const COMPARE_TARGETS = ["version", "create", "mod", "value", "lease"] as const;
const COMPARE_OPERATORS = ["equal", "greater", "less", "notEqual"] as const;
const ALARMS = ["nospace", "corrupt"] as const;
const V2_METHODS = ["put", "post", "delete"] as const;

const PREV_KV = 1;
const IGNORE_VALUE = 2;
const IGNORE_LEASE = 4;
const KEYS_ONLY = 1;
const COUNT_ONLY = 2;
const SKIP_COUNT = 4;
const DIR = 1;
const RECURSIVE = 2;
const REFRESH = 4;

/** A log entry or message written by a newer release. */
export function errUnknownCommand(what: string): QuorateError {
  return new QuorateError("unimplemented", "unknownCommand", `${what}: written by a newer release`);
}

function nameOf<T extends string>(names: readonly T[], number: number, what: string): T {
  const name = names[number];
  if (name === undefined) throw errUnknownCommand(`${what} ${number}`);
  return name;
}

// ---- encoding

/** Commands leave the log in the order in which they entered it. */
const common = new SlabAllocator();

/** Encodes a command in the oldest version that supports everything in it. @returns a new array, whose buffer may contain others too */
export function encodeCommand(command: Command): Uint8Array {
  const data = encode(command);
  // The member that proposes a command applies it as it is, and all others as they read it from the log.
  verify(() => assert(isSameContent(decodeCommand(data), command), () => `the command ${command.kind} reads differently from the log`));
  return data;
}

function encode(command: Command): Uint8Array {
  const { author } = command;
  const inner = command.kind === "namespace" ? commandWithin(command) : command;
  const writer = new MsgpackWriter(sizeGuess(inner) + (author?.length ?? 0), common);
  if (author !== undefined) {
    assert(author.length <= AUTHOR_BYTES_MAX, () => `no member could read a command whose author has ${author.length} bytes`);
    writer.byte(AUTHOR_VERSION);
    writer.bytes(author);
  }
  if (command.kind === "namespace") {
    writer.byte(command.generation === undefined ? NAMESPACE_VERSION : GENERATION_VERSION);
    writer.bytes(ascii(command.name));
    if (command.generation !== undefined) writer.number(command.generation);
  }
  writeCommand(writer, inner);
  return writer.finish();
}

function writeCommand(writer: MsgpackWriter, command: OwnCommand): void {
  const { session, auth } = command;
  const typed = hasContentType(command);
  const version = typed ? TYPED_VERSION : auth !== undefined ? AUTH_VERSION : session !== undefined ? SESSION_VERSION : COMMAND_VERSION;
  writer.byte(version);
  writer.array(2 + EXTRA_FIELDS[version]! + fieldCount(command, typed));
  writer.number(numberOf(KINDS, command.kind));
  writer.number(command.time);
  if (session !== undefined) {
    writer.bytes(ascii(session.client));
    writer.number(session.sequence);
  } else if (typed || auth !== undefined) {
    writer.nil();
    writer.number(0);
  }
  if (auth !== undefined) {
    writer.bytes(utf8Encode(auth.user));
    writer.number(auth.revision);
  } else if (typed) {
    writer.nil();
    writer.number(0);
  }
  writeBody(writer, command, typed);
}

const OVERHEAD_GUESS = 48;

function sizeGuess(command: StoreCommand): number {
  if (command.kind === "put") return OVERHEAD_GUESS + command.key.length + command.value.length;
  if (command.kind === "v2") return OVERHEAD_GUESS + command.path.length + command.value.length;
  return 256;
}

function hasContentType(command: StoreCommand): boolean {
  if (command.kind === "put" || command.kind === "append") return command.contentType !== undefined;
  if (command.kind === "add" || command.kind === "take") return command.conditions !== undefined && txnHasContentType(command.conditions);
  return command.kind === "txn" && txnHasContentType(command);
}

function txnHasContentType({ success, failure }: TxnRequest): boolean {
  return success.some(operationHasContentType) || failure.some(operationHasContentType);
}

function operationHasContentType(operation: Operation): boolean {
  if (operation.op === "put" || operation.op === "append") return operation.contentType !== undefined;
  return operation.op === "txn" && txnHasContentType(operation);
}

/** Fields after kind and time, as written by `writeBody`. */
function fieldCount(command: StoreCommand, typed: boolean): number {
  switch (command.kind) {
    case "put":
    case "append":
      return typed ? 5 : 4;
    case "delete":
    case "txn":
    case "alarm":
    case "hashVerify":
      return 3;
    case "compact":
    case "raise":
    case "hashMark":
    case "auth":
    case "namespaceChange":
    case "rules":
      return 1;
    case "leaseGrant":
    case "leaseRevoke":
    case "leaseCheckpoint":
    case "request":
      return 2;
    case "add":
      return 6;
    case "take":
      return 6;
    case "expireSubjects":
      return 0;
    case "v2":
      return 8;
  }
}

function writeBody(writer: MsgpackWriter, command: StoreCommand, typed: boolean): void {
  switch (command.kind) {
    case "put":
      return writePut(writer, command, typed);
    case "append":
      return writeAppend(writer, command, typed);
    case "delete":
      return writeDelete(writer, command);
    case "txn":
      return writeTxn(writer, command, 0, typed);
    case "compact":
    case "raise":
      return writer.number(command.revision);
    case "leaseGrant":
      writeLease(writer, command.id);
      return writer.number(command.ttlSeconds);
    case "leaseRevoke":
      writeLease(writer, command.id);
      return writer.number(command.term);
    case "leaseCheckpoint":
      writer.array(command.remainingMs.length * 2);
      for (const [id, ms] of command.remainingMs) {
        writeLease(writer, id);
        writer.number(ms);
      }
      return writer.number(command.term);
    case "alarm":
      writer.boolean(command.action === "activate");
      writer.number(numberOf(ALARMS, command.alarm.alarm));
      return writer.bytes(ascii(command.alarm.memberId));
    case "v2":
      return writeV2(writer, command);
    case "auth":
    case "namespaceChange":
      return writer.bytes(utf8Encode(JSON.stringify(command.change)));
    case "hashMark":
      return writer.number(command.term);
    case "rules":
      return writer.number(command.rules);
    case "request":
      writer.number(numberOf(REQUEST_ACTIONS, command.action));
      return writer.bytes(command.text);
    case "add":
      writeAdd(writer, command);
      return writeConditions(writer, command, typed);
    case "take":
      writeTake(writer, command);
      return writeConditions(writer, command, typed);
    case "expireSubjects":
      return;
    case "hashVerify":
      writer.number(command.index);
      writer.number(command.hash);
      return writer.number(command.term);
    default:
      return unreachable(command);
  }
}

function writeLease(writer: MsgpackWriter, lease: LeaseId): void {
  if (lease === NO_LEASE) writer.nil();
  else writer.bytes(ascii(lease));
}

function writeContentType(writer: MsgpackWriter, contentType: Bytes | undefined): void {
  if (contentType === undefined) writer.nil();
  else writer.bytes(contentType);
}

function writePut(writer: MsgpackWriter, put: PutRequest, typed: boolean): void {
  writer.bytes(put.key);
  writer.bytes(put.value);
  writeLease(writer, put.lease);
  writer.number((put.prevKv ? PREV_KV : 0) | (put.ignoreValue ? IGNORE_VALUE : 0) | (put.ignoreLease ? IGNORE_LEASE : 0));
  if (typed) writeContentType(writer, put.contentType);
}

function writeAppend(writer: MsgpackWriter, append: AppendRequest, typed: boolean): void {
  writer.bytes(append.prefix);
  writer.bytes(append.suffix);
  writer.bytes(append.value);
  writeLease(writer, append.lease);
  if (typed) writeContentType(writer, append.contentType);
}

function writeDelete(writer: MsgpackWriter, request: DeleteRequest): void {
  writer.bytes(request.key);
  writer.bytes(request.end);
  writer.boolean(request.prevKv);
}

function writeRange(writer: MsgpackWriter, range: RangeRequest): void {
  writer.bytes(range.key);
  writer.bytes(range.end);
  writer.number(range.revision);
  writer.number(range.limit);
  writer.number(numberOf(SORT_TARGETS, range.sortTarget));
  writer.number(numberOf(SORT_ORDERS, range.sortOrder));
  writer.number((range.keysOnly ? KEYS_ONLY : 0) | (range.countOnly ? COUNT_ONLY : 0) | (range.skipCount === true ? SKIP_COUNT : 0));
  writer.number(range.minModRevision);
  writer.number(range.maxModRevision);
  writer.number(range.minCreateRevision);
  writer.number(range.maxCreateRevision);
}

function writeTxn(writer: MsgpackWriter, txn: TxnRequest, depth: number, typed: boolean): void {
  assert(depth <= DEPTH_MAX, () => `no member could read a transaction that is nested ${depth} times`);
  writer.array(txn.compare.length);
  for (const compare of txn.compare) writeCompare(writer, compare);
  writer.array(txn.success.length + (txn.extras === undefined ? 0 : 1));
  for (const operation of txn.success) writeOperation(writer, operation, depth, typed);
  if (txn.extras !== undefined) {
    writer.array(1 + EXTRAS_FIELDS);
    writer.number(EXTRAS);
    writeExtras(writer, txn.extras);
  }
  writer.array(txn.failure.length);
  for (const operation of txn.failure) writeOperation(writer, operation, depth, typed);
}

function writeCompare(writer: MsgpackWriter, compare: Compare): void {
  writer.array(5);
  writer.bytes(compare.key);
  writer.bytes(compare.end);
  if (compare.target === null) writer.nil();
  else writer.number(numberOf(COMPARE_TARGETS, compare.target));
  if (compare.operator === null) writer.nil();
  else writer.number(numberOf(COMPARE_OPERATORS, compare.operator));
  if (typeof compare.value === "number") writer.number(compare.value);
  else writer.bytes(compare.value);
}

const OPERATION_FIELDS = { range: 11, put: 4, append: 4, delete: 3, txn: 3 } as const;

function operationFields(op: Operation["op"], typed: boolean): number {
  return OPERATION_FIELDS[op] + (typed && (op === "put" || op === "append") ? 1 : 0);
}

function writeOperation(writer: MsgpackWriter, operation: Operation, depth: number, typed: boolean): void {
  writer.array(1 + operationFields(operation.op, typed));
  writer.number(numberOf(OPERATIONS, operation.op));
  switch (operation.op) {
    case "range":
      return writeRange(writer, operation);
    case "put":
      return writePut(writer, operation, typed);
    case "append":
      return writeAppend(writer, operation, typed);
    case "delete":
      return writeDelete(writer, operation);
    case "txn":
      return writeTxn(writer, operation, depth + 1, typed);
  }
}

function writeAdd(writer: MsgpackWriter, { key, amount, min, max, omitsShards }: AddCommand): void {
  writer.bytes(key);
  for (const number of [amount, min, max]) {
    if (number === null) writer.nil();
    else writer.bytes(ascii(number));
  }
  writer.boolean(omitsShards === true);
}

function writeTake(writer: MsgpackWriter, { key, n, reserve, rate, mayOverride }: TakeCommand): void {
  writer.bytes(key);
  writer.number(n);
  writer.number(reserve);
  if (rate === null) writer.nil();
  else {
    writer.array(3);
    for (const number of [rate.limit, rate.perMs, rate.burst]) writer.number(number);
  }
  writer.boolean(mayOverride);
}

function writeConditions(writer: MsgpackWriter, { conditions }: CounterCommand, typed: boolean): void {
  if (conditions === undefined) return writer.nil();
  writer.array(3);
  writeTxn(writer, conditions, 0, typed);
}

function writeV2(writer: MsgpackWriter, command: V2Command): void {
  writer.number(numberOf(V2_METHODS, command.method));
  writer.bytes(command.path);
  writer.bytes(command.value);
  writer.number((command.dir ? DIR : 0) | (command.recursive ? RECURSIVE : 0) | (command.refresh ? REFRESH : 0));
  if (command.ttlSeconds === null) writer.nil();
  else writer.number(command.ttlSeconds);
  if (command.prevValue === null) writer.nil();
  else writer.bytes(command.prevValue);
  if (command.prevIndex === null) writer.nil();
  else writer.number(command.prevIndex);
  if (command.prevExist === null) writer.nil();
  else writer.boolean(command.prevExist);
}

// ---- decoding

/** A decoded object that is completed in place. Replay and followers decode every command, and copying would take a third of that time. */
type Filled<T> = { -readonly [Field in keyof T]: T[Field] };

/** Decodes a command. @throws QuorateError `unknownCommand` for a version or kind of a newer release, `malformed` for anything else */
export function decodeCommand(data: Uint8Array): Command {
  const reader = new MsgpackReader(data);
  const version = reader.byte();
  if (version !== AUTHOR_VERSION) return readWhole(reader, version);
  const author = reader.bytes();
  if (author.length > AUTHOR_BYTES_MAX) throw errMalformed(`the author of a command has ${author.length} bytes`);
  const command: Filled<Command> = readWhole(reader, reader.byte());
  command.author = author;
  return command;
}

/**
 * Reads only the kind of a command. For a command in a namespace, that is the kind of the inner command.
 * @returns undefined for a version or kind of a newer release
 * @throws QuorateError malformed
 */
export function peekCommandKind(data: Uint8Array): StoreCommand["kind"] | undefined {
  const reader = new MsgpackReader(data);
  let version = reader.byte();
  while (version === AUTHOR_VERSION || version === NAMESPACE_VERSION || version === GENERATION_VERSION) {
    reader.bytes();
    if (version === GENERATION_VERSION) reader.number();
    version = reader.byte();
  }
  if (EXTRA_FIELDS[version] === undefined) return undefined;
  reader.array();
  return KINDS[reader.number()];
}

/** Reads a command for the default store or for a namespace. */
function readWhole(reader: MsgpackReader, version: number): Command {
  if (version !== NAMESPACE_VERSION && version !== GENERATION_VERSION) return readCommand(reader, version);
  const name = reader.bytes() as string;
  const generation = version === GENERATION_VERSION ? reader.number() : undefined;
  const { time, session, auth, ...command } = readCommand(reader, reader.byte());
  const whole: Filled<Extract<Command, { readonly kind: "namespace" }>> = { kind: "namespace", name, command, time };
  if (generation !== undefined) whole.generation = generation;
  if (session !== undefined) whole.session = session;
  if (auth !== undefined) whole.auth = auth;
  return whole;
}

function readCommand(reader: MsgpackReader, version: number): OwnCommand {
  const extra = EXTRA_FIELDS[version];
  if (extra === undefined) throw errUnknownCommand(`command version ${version}`);
  const fields = reader.array();
  const kind = nameOf(KINDS, reader.number(), "command kind");
  const time = reader.number();
  const client = extra === 0 || reader.isNil() ? null : (reader.bytes() as string);
  const sequence = extra === 0 ? 0 : reader.number();
  const auth = version >= AUTH_VERSION ? readAuth(reader) : undefined;
  const typed = version === TYPED_VERSION;
  const body = readBody(reader, kind, typed);
  if (fields !== 2 + extra + fieldCount(body, typed)) throw errMalformed(`the command ${kind} has ${fields} fields`);
  if (!reader.atEnd) throw errMalformed(`unexpected data after the command, at byte ${reader.position}`);
  const command = body as Filled<OwnCommand>;
  command.time = time;
  if (client !== null) command.session = { client, sequence };
  if (auth !== undefined) command.auth = auth;
  return command;
}

function readAuth(reader: MsgpackReader): Command["auth"] {
  const user = reader.isNil() ? null : utf8Decode(reader.bytes());
  const revision = reader.number();
  return user === null ? undefined : { user, revision };
}

/** Tags a decoded request with its command kind. */
function ofKind<K extends StoreCommand["kind"], R extends object>(kind: K, request: R): R & { readonly kind: K } {
  const named = request as R & { kind: K };
  named.kind = kind;
  return named;
}

/** The same for an operation of a transaction. */
function ofOp<O extends Operation["op"], R extends object>(op: O, request: R): R & { readonly op: O } {
  const named = request as R & { op: O };
  named.op = op;
  return named;
}

function readBody(reader: MsgpackReader, kind: StoreCommand["kind"], typed: boolean): StoreCommand {
  switch (kind) {
    case "put":
      return ofKind(kind, readPut(reader, typed));
    case "append":
      return ofKind(kind, readAppend(reader, typed));
    case "delete":
      return ofKind(kind, readDelete(reader));
    case "txn":
      return ofKind(kind, readTxn(reader, 0, typed));
    case "compact":
    case "raise":
      return { kind, revision: reader.number() };
    case "leaseGrant":
      return { kind, id: readLease(reader), ttlSeconds: reader.number() };
    case "leaseRevoke":
      return { kind, id: readLease(reader), term: reader.number() };
    case "leaseCheckpoint": {
      const remainingMs: [LeaseId, number][] = [];
      for (let left = reader.array(); left > 0; left -= 2) remainingMs.push([readLease(reader), reader.number()]);
      return { kind, remainingMs, term: reader.number() };
    }
    case "alarm":
      return { kind, action: reader.boolean() ? "activate" : "deactivate", alarm: readAlarm(reader) };
    case "v2":
      return ofKind(kind, readV2(reader));
    case "auth":
      return { kind, change: readChange(reader, "users and roles") as AuthChange };
    case "namespaceChange":
      return { kind, change: readChange(reader, "a namespace") as NamespaceChange };
    case "hashMark":
      return { kind, term: reader.number() };
    case "hashVerify":
      return { kind, index: reader.number(), hash: reader.number(), term: reader.number() };
    case "rules":
      return { kind, rules: readStateVersion(reader) };
    case "request":
      return { kind, action: nameOf(REQUEST_ACTIONS, reader.number(), "request action"), text: reader.bytes() };
    case "add":
      return withConditions(reader, readAdd(reader), typed);
    case "take":
      return withConditions(reader, readTake(reader), typed);
    case "expireSubjects":
      return { kind };
  }
}

/** Rejects an unsupported state-machine version, because later entries could not be applied. */
function readStateVersion(reader: MsgpackReader): number {
  const rules = reader.number();
  if (rules > LATEST_STATE_VERSION) throw errUnknownCommand(`rules ${rules}`);
  return rules;
}

function readChange(reader: MsgpackReader, of: string): unknown {
  const text = utf8Decode(reader.bytes());
  try {
    return JSON.parse(text);
  } catch {
    throw errMalformed(`the change of ${of} is not valid JSON`);
  }
}

function readAlarm(reader: MsgpackReader): Alarm {
  const alarm = nameOf(ALARMS, reader.number(), "alarm");
  return { alarm, memberId: reader.bytes() };
}

function readLease(reader: MsgpackReader): LeaseId {
  return reader.isNil() ? NO_LEASE : reader.bytes();
}

function readContentType(reader: MsgpackReader): { readonly contentType?: Bytes } {
  return reader.isNil() ? {} : { contentType: reader.bytes() };
}

function readPut(reader: MsgpackReader, typed: boolean): PutRequest {
  const key = reader.bytes();
  const value = reader.bytes();
  const lease = readLease(reader);
  const flags = reader.number();
  const put = {
    key,
    value,
    lease,
    prevKv: (flags & PREV_KV) !== 0,
    ignoreValue: (flags & IGNORE_VALUE) !== 0,
    ignoreLease: (flags & IGNORE_LEASE) !== 0,
  };
  return typed ? { ...put, ...readContentType(reader) } : put;
}

function readAppend(reader: MsgpackReader, typed: boolean): AppendRequest {
  const append = { prefix: reader.bytes(), suffix: reader.bytes(), value: reader.bytes(), lease: readLease(reader) };
  return typed ? { ...append, ...readContentType(reader) } : append;
}

function readDelete(reader: MsgpackReader): DeleteRequest {
  return { key: reader.bytes(), end: reader.bytes(), prevKv: reader.boolean() };
}

function readRange(reader: MsgpackReader): RangeRequest {
  const key = reader.bytes();
  const end = reader.bytes();
  const revision = reader.number();
  const limit = reader.number();
  const sortTarget = nameOf(SORT_TARGETS, reader.number(), "sort target");
  const sortOrder = nameOf(SORT_ORDERS, reader.number(), "sort order");
  const flags = reader.number();
  return {
    key,
    end,
    revision,
    limit,
    sortTarget,
    sortOrder,
    keysOnly: (flags & KEYS_ONLY) !== 0,
    countOnly: (flags & COUNT_ONLY) !== 0,
    minModRevision: reader.number(),
    maxModRevision: reader.number(),
    minCreateRevision: reader.number(),
    maxCreateRevision: reader.number(),
    ...((flags & SKIP_COUNT) !== 0 && { skipCount: true }),
  };
}

function readTxn(reader: MsgpackReader, depth: number, typed: boolean): TxnRequest {
  if (depth > DEPTH_MAX) throw errMalformed(`transactions nested deeper than ${DEPTH_MAX}`);
  const compare: Compare[] = [];
  for (let left = reader.array(); left > 0; left--) compare.push(readCompare(reader));
  const success: Operation[] = [];
  let extras: TxnExtras | undefined;
  for (let left = reader.array(); left > 0; left--) {
    const [fields, number] = [reader.array(), reader.number()];
    if (number === EXTRAS && left === 1 && fields === 1 + EXTRAS_FIELDS) extras = readExtras(reader);
    else success.push(readOperation(reader, fields, number, depth, typed));
  }
  const failure: Operation[] = [];
  for (let left = reader.array(); left > 0; left--) failure.push(readOperation(reader, reader.array(), reader.number(), depth, typed));
  return extras === undefined ? { compare, success, failure } : { compare, success, failure, extras };
}

function readCompare(reader: MsgpackReader): Compare {
  if (reader.array() !== 5) throw errMalformed("a comparison must have five fields");
  const key = reader.bytes();
  const end = reader.bytes();
  const target = reader.isNil() ? null : nameOf(COMPARE_TARGETS, reader.number(), "compare target");
  const operator = reader.isNil() ? null : nameOf(COMPARE_OPERATORS, reader.number(), "compare operator");
  const value: Bytes | number = reader.nextIsBytes() ? reader.bytes() : reader.number();
  return { key, end, target, operator, value };
}

/** @param fields the length of the operation's array, and `number` its first element, which the caller has read */
function readOperation(reader: MsgpackReader, fields: number, number: number, depth: number, typed: boolean): Operation {
  const op = nameOf(OPERATIONS, number, "operation");
  if (fields !== 1 + operationFields(op, typed)) throw errMalformed(`the operation ${op} has ${fields} fields`);
  switch (op) {
    case "range":
      return ofOp(op, readRange(reader));
    case "put":
      return ofOp(op, readPut(reader, typed));
    case "append":
      return ofOp(op, readAppend(reader, typed));
    case "delete":
      return ofOp(op, readDelete(reader));
    case "txn":
      return ofOp(op, readTxn(reader, depth + 1, typed));
  }
}

function readAdd(reader: MsgpackReader): AddCommand {
  const bound = (): string | null => (reader.isNil() ? null : reader.bytes());
  return {
    kind: "add",
    key: reader.bytes(),
    amount: reader.bytes(),
    min: bound(),
    max: bound(),
    ...(reader.boolean() && { omitsShards: true }),
  };
}

function readTake(reader: MsgpackReader): TakeCommand {
  const [key, n, reserve] = [reader.bytes(), reader.number(), reader.number()];
  const rate = isTriple(reader, "a rule") ? { limit: reader.number(), perMs: reader.number(), burst: reader.number() } : null;
  return { kind: "take", key, n, reserve, rate, mayOverride: reader.boolean() };
}

function withConditions(reader: MsgpackReader, command: CounterCommand, typed: boolean): CounterCommand {
  return isTriple(reader, "conditions") ? { ...command, conditions: readTxn(reader, 0, typed) } : command;
}

/** Reads the head of an array of three fields. @returns false for nil */
function isTriple(reader: MsgpackReader, what: string): boolean {
  if (reader.isNil()) return false;
  if (reader.array() !== 3) throw errMalformed(`${what} must have three fields`);
  return true;
}

function readV2(reader: MsgpackReader): V2Command {
  const method = nameOf(V2_METHODS, reader.number(), "v2 method");
  const path = reader.bytes();
  const value = reader.bytes();
  const flags = reader.number();
  return {
    method,
    path,
    value,
    dir: (flags & DIR) !== 0,
    recursive: (flags & RECURSIVE) !== 0,
    refresh: (flags & REFRESH) !== 0,
    ttlSeconds: reader.isNil() ? null : reader.number(),
    prevValue: reader.isNil() ? null : reader.bytes(),
    prevIndex: reader.isNil() ? null : reader.number(),
    prevExist: reader.isNil() ? null : reader.boolean(),
  };
}
