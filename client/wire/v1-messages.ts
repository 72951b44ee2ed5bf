/**
 * Messages of the v1 API, as far as recipes need them. Byte strings are sent as text if they are UTF-8, and as `{"base64": "…"}` otherwise.
 */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { type Bytes, EMPTY, ZERO, prefixEnd } from "../../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../core/bytes/utf8.ts";
import { errUnsupported } from "../../core/errors.ts";
import type { AsOf } from "../../core/recipes/client-port.ts";
import type {
  Compare,
  KeyRange,
  KeyValue,
  Operation,
  OperationResult,
  PutRequest,
  RangeRequest,
  TxnRequest,
  TxnResult,
} from "../../core/store/command.ts";
import type { WatchEvent } from "../../core/store/watch/watcher.ts";

/** Bytes as text if they are UTF-8, and in base64 otherwise. */
export type BytesMessage = string | { readonly base64: string };

/** The lease of a key that has none. */
const NO_LEASE = "0";
const PRINTABLE = /^[ -~]*$/;

export interface KeyValueMessage {
  readonly key: BytesMessage;
  readonly value?: BytesMessage;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease?: string;
  readonly contentType?: Bytes;
}

type ResultMessage =
  | { readonly op: "get"; readonly kvs: readonly KeyValueMessage[]; readonly count: number; readonly more: boolean }
  | { readonly op: "put"; readonly prev?: KeyValueMessage }
  | { readonly op: "append"; readonly key: BytesMessage; readonly id?: string }
  | { readonly op: "delete"; readonly deleted: number; readonly prev?: readonly KeyValueMessage[] }
  | ({ readonly op: "txn" } & TxnMessage);

export interface TxnMessage {
  readonly succeeded: boolean;
  readonly results: readonly ResultMessage[];
}

export interface EventMessage {
  readonly type: "put" | "delete";
  readonly key: BytesMessage;
  readonly kv?: KeyValueMessage;
  readonly prev?: KeyValueMessage;
  readonly revision: number;
}

export function bytesMessage(bytes: Bytes): BytesMessage {
  if (PRINTABLE.test(bytes)) return bytes;
  const text = utf8Decode(bytes);
  // JSON takes six bytes for a control character, which is too much for a long value that is full of them.
  return utf8Encode(text) === bytes && JSON.stringify(text).length < 2 * bytes.length + 9_999 ? text : { base64: encodeBase64(bytes) };
}

export function bytesOf(message: BytesMessage): Bytes {
  return typeof message === "string" ? utf8Encode(message) : (atob(message.base64) as Bytes);
}

/**
 * Serializes a message whose strings are byte strings. Defaults are omitted: false, empty lists, and zero or negative numbers, which mean no
 * bound. Invalid numbers are left for the store to reject. `JSON.stringify` with a replacer would take several times as long.
 */
function messageJson(message: object): string {
  let members = "";
  for (const name in message) {
    const json = fieldJson(name, message[name as keyof object]);
    if (json !== undefined) members += `${members && ","}"${name}":${json}`;
  }
  return `{${members}}`;
}

function fieldJson(name: string, value: unknown): string | undefined {
  if (value === undefined) return undefined;
  if (typeof value === "string") return name === "lease" && value === NO_LEASE ? undefined : JSON.stringify(bytesMessage(value as Bytes));
  if (Array.isArray(value)) return value.length === 0 ? undefined : `[${value.map(messageJson).join()}]`;
  if (typeof value === "object" && value !== null) return messageJson(value);
  return name !== "than" && name !== "priority" && (value as number) <= 0 ? undefined : JSON.stringify(value);
}

function keysMessage({ key, end }: KeyRange): object {
  if (end === EMPTY) return { key };
  if (key !== ZERO && end === prefixEnd(key)) return { prefix: key };
  return { from: key, to: end === ZERO ? undefined : end };
}

/** @throws QuorateError `unsupported` for a range whose ends are not text, because a URL of this API cannot express it */
export function keysQuery(range: KeyRange): Record<string, string> {
  const keys = JSON.parse(messageJson(keysMessage(range))) as Record<string, string>;
  if (Object.values(keys).some((value) => typeof value !== "string")) throw errUnsupported("the keys of a watch must be UTF-8");
  return keys;
}

/** Field names that differ from their compare or sort target. */
const FIELDS: Readonly<Record<string, string>> = { create: "createRevision", mod: "modRevision" };

function compareMessage({ target, operator: is, value: than, ...range }: Compare): object {
  if (target === null || is === null) throw errUnsupported("a compare needs a target and an operator");
  return { ...keysMessage(range), target: FIELDS[target] ?? target, is, than };
}

/** The fields of an operation that v1 names differently, and `skipCount`, a hint that it does not have. */
const CONVERTED = /* @__PURE__ */ new Set([
  "key",
  "end",
  "value",
  "ignoreValue",
  "ignoreLease",
  "prevKv",
  "sortTarget",
  "sortOrder",
  "skipCount",
]);

/** Converts an operation to v1 field names. Fields that do not apply are undefined, and so omitted. */
function operationMessage(operation: Operation): object {
  if (operation.op === "txn") return { op: "txn", ...txnMessage(operation) };
  const {
    key,
    end,
    value,
    ignoreValue,
    ignoreLease,
    prevKv,
    sortTarget = "key",
    sortOrder,
  }: Partial<RangeRequest & PutRequest> = operation;
  const order = sortOrder === "none" ? undefined : sortOrder;
  const message: Record<string, unknown> = {};
  for (const name in operation) if (!CONVERTED.has(name)) message[name] = operation[name as keyof Operation];
  return Object.assign(message, end === undefined ? { key } : keysMessage({ key: key!, end }), {
    op: operation.op === "range" ? "get" : operation.op,
    value: ignoreValue ? undefined : value,
    keepLease: ignoreLease,
    prev: prevKv,
    sort: (order ?? sortTarget) !== "key" && { by: FIELDS[sortTarget] ?? sortTarget, order },
  });
}

function txnMessage({ compare, success, failure }: TxnRequest): object {
  return { compare: compare.map(compareMessage), success: success.map(operationMessage), failure: failure.map(operationMessage) };
}

/** Serializes a transaction. The text must not change between releases, because a retry with an idempotency key is compared with it. */
export function txnJson(request: TxnRequest): string {
  return messageJson(txnMessage(request));
}

/** Decodes a key with its value. */
export function keyValueOf(kv: KeyValueMessage): KeyValue {
  const { key, value = "", createRevision, modRevision, version, lease = NO_LEASE, contentType } = kv;
  const decoded = { key: bytesOf(key), value: bytesOf(value), createRevision, modRevision, version, lease };
  return contentType === undefined ? decoded : { ...decoded, contentType };
}

function previousOf(kv: KeyValueMessage | undefined): KeyValue | null {
  return kv === undefined ? null : keyValueOf(kv);
}

export function txnResultOf({ succeeded, results }: TxnMessage, revision: number): TxnResult & AsOf {
  return { op: "txn", succeeded, responses: results.map((result) => resultOf(result, revision)), revision };
}

function resultOf(result: ResultMessage, revision: number): OperationResult {
  switch (result.op) {
    case "get":
      return { op: "range", kvs: result.kvs.map(keyValueOf), count: result.count, more: result.more, revision };
    case "put":
      return { op: "put", prev: previousOf(result.prev), revision };
    case "append":
      return { ...result, key: bytesOf(result.key), revision };
    case "delete":
      return { op: "delete", deleted: result.deleted, prev: (result.prev ?? []).map(keyValueOf), revision };
    case "txn":
      return txnResultOf(result, 0);
  }
}

export function eventOf({ type, key, kv, prev, revision: modRevision }: EventMessage): WatchEvent {
  return { type, kv: keyValueOf(kv ?? { key, createRevision: 0, modRevision, version: 0 }), prev: previousOf(prev) };
}
