/**
 * Keys, values and transactions as readable JSON. Byte strings are returned as text if they are valid UTF-8, and as `{"base64": "…"}`
 * otherwise. Requests can use either. Values can also be sent as `{"json": …}`.
 */
import * as z from "zod";
import { decodeBase64 } from "../../../bytes/base64.ts";
import { type Bytes, EMPTY, ZERO, prefixEnd } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { isWritable, stringify } from "../../../json/dense-values.ts";
import { PRIORITY_DEFAULT, itemIn } from "../../../recipes/queues/queue-keys.ts";
import { DELAY_MS_MAX } from "../../../recipes/queues/queue-settings.ts";
import { appendOp } from "../../../recipes/requests.ts";
import {
  type Compare,
  type KeyList,
  type KeyRange,
  type KeyValue,
  NO_LEASE,
  type Operation as StoreOperation,
  type OperationResult,
  type RangeRequest,
  type TxnRequest,
  type TxnResult,
} from "../../../store/command.ts";
import { FEW_KEYS } from "../../../store/mvcc/read-budget.ts";
import { NOT_WELL_FORMED, isWellFormed } from "../../../values/text.ts";
import { LazyList } from "./long-json.ts";
import { contentTypeField, durationField, leaseParam, nameParam } from "./fields.ts";
import { bytesToJson } from "../../../values/bytes-to-json.ts";

const wellFormed = z.string().refine(isWellFormed, NOT_WELL_FORMED);
const base64Text = z.string().refine((text) => decodeBase64(text) !== undefined, "must be standard base64 with padding");
const base64 = z.strictObject({ base64: base64Text }).meta({ id: "Base64" });

/** Bytes in base64. */
export const base64Field = base64Text.transform((text) => decodeBase64(text)!);
type Text = string | { readonly base64: string };

const fromText = (text: Text): Bytes => (typeof text === "string" ? utf8Encode(text) : decodeBase64(text.base64)!);

/** Bytes in a request. */
export const bytesField = z.union([wellFormed, base64]).transform(fromText).meta({ description: 'Text, or {"base64": "…"}.' });

/** `z.json` would take several times as long, and leave out the name `__proto__`. */
const jsonField = z
  .strictObject({
    // A missing field is reported as such.
    json: z.unknown().refine((value) => value === undefined || isWritable(value), "must be JSON, with numbers below 1e308"),
  })
  .meta({ id: "JsonValue" });

export const valueField = z
  .union([wellFormed, base64, jsonField])
  .transform((value) => (typeof value === "object" && "json" in value ? utf8Encode(stringify(value.json)) : fromText(value)))
  .meta({ description: 'Text, {"base64": "…"}, or {"json": …}.' });

/** Bytes in a reply. */
export const bytesOut = z.union([z.string(), base64]);

export const keyValueOut = z
  .object({
    key: bytesOut,
    value: bytesOut.optional().describe("Missing if only keys were requested."),
    createRevision: z.int(),
    modRevision: z.int(),
    version: z.int(),
    lease: z.string().optional(),
    contentType: z.string().optional().describe("Content type that was sent with the value."),
  })
  .meta({ id: "KeyValue" });

export function keyValueToJson(
  { key, value, createRevision, modRevision, version, lease, contentType }: KeyValue,
  keysOnly = false,
): z.infer<typeof keyValueOut> {
  return {
    key: bytesToJson(key),
    ...(keysOnly ? {} : { value: bytesToJson(value) }),
    createRevision,
    modRevision,
    version,
    ...(lease === NO_LEASE ? {} : { lease }),
    ...(contentType === undefined ? {} : { contentType }),
  };
}

const keysShape = {
  key: bytesField.optional().describe("A single key."),
  prefix: bytesField.optional().describe("All keys with this prefix."),
  from: bytesField.optional().describe("All keys from this one on, up to but not including `to`."),
  to: bytesField.optional(),
};
const ONE_OF = "must have exactly one of key, prefix and from";

export interface Keys {
  readonly key?: Bytes | undefined;
  readonly prefix?: Bytes | undefined;
  readonly from?: Bytes | undefined;
  readonly to?: Bytes | undefined;
}

/** Whether exactly one of `key`, `prefix` and `from` is present. */
export const isOne = ({ key, prefix, from, to }: Keys): boolean =>
  [key, prefix, from].filter((one) => one !== undefined).length === 1 && (to === undefined || from !== undefined);

/** The range of keys that the fields describe. An empty prefix means all keys. */
export function rangeIn({ key, prefix, from, to }: Keys): KeyRange {
  if (key !== undefined) return { key, end: EMPTY };
  if (prefix !== undefined) return prefix === EMPTY ? { key: ZERO, end: ZERO } : { key: prefix, end: prefixEnd(prefix) };
  return { key: from === EMPTY ? ZERO : from!, end: to ?? ZERO };
}

const revision = z.int().min(0);

/** One comparison of a transaction. */
export const compareIn = z
  .strictObject({
    ...keysShape,
    target: z.enum(["exists", "createRevision", "modRevision", "version", "value", "lease"]).default("exists"),
    is: z.enum(["equal", "notEqual", "greater", "less"]).default("equal"),
    than: z.union([z.boolean(), z.int(), z.string(), base64, jsonField]).default(true),
  })
  .refine(isOne, ONE_OF)
  .meta({ id: "Comparison" })
  .transform((compare, context): Compare => {
    const range = rangeIn(compare);
    const { target, is: operator, than } = compare;
    const wrong = (what: string): never => {
      context.addIssue({ code: "custom", path: ["than"], message: `must be ${what} if target is ${target}` });
      return z.NEVER;
    };
    switch (target) {
      case "exists":
        if (typeof than !== "boolean" || operator !== "equal") return wrong("true or false, and `is` must be equal,");
        return { ...range, target: "create", operator: than ? "greater" : "equal", value: 0 };
      case "value": {
        const value = valueField.safeParse(than);
        return value.success ? { ...range, target, operator, value: value.data } : wrong('a string, {"base64": "…"} or {"json": …}');
      }
      case "lease":
        if (typeof than !== "string" || !/^\d{1,19}$/.test(than)) return wrong("a lease ID in decimal");
        return { ...range, target, operator, value: than as Bytes };
      default: {
        if (typeof than !== "number") return wrong("a number");
        const of = target === "createRevision" ? "create" : target === "modRevision" ? "mod" : "version";
        return { ...range, target: of, operator, value: than };
      }
    }
  });

const sort = z.strictObject({
  by: z.enum(["key", "version", "createRevision", "modRevision", "value"]).default("key"),
  order: z.enum(["ascend", "descend"]).default("ascend"),
});
const SORT_TARGETS = { key: "key", version: "version", createRevision: "create", modRevision: "mod", value: "value" } as const;

const getIn = z
  .strictObject({
    op: z.literal("get"),
    ...keysShape,
    revision: revision.default(0),
    limit: z.int().min(0).default(0),
    sort: sort.optional(),
    keysOnly: z.boolean().default(false),
    countOnly: z.boolean().default(false),
    minModRevision: revision.default(0),
    maxModRevision: revision.default(0),
    minCreateRevision: revision.default(0),
    maxCreateRevision: revision.default(0),
  })
  .refine(isOne, ONE_OF)
  .meta({ id: "GetOperation" })
  .transform(({ op: _, key, prefix, from, to, sort: by, ...rest }): { op: "range" } & RangeRequest => ({
    op: "range",
    ...rangeIn({ key, prefix, from, to }),
    ...rest,
    sortTarget: SORT_TARGETS[by?.by ?? "key"],
    sortOrder: by?.order ?? "none",
  }));

const leaseIn = leaseParam.optional().transform((lease) => lease ?? NO_LEASE);

const putIn = z
  .strictObject({
    op: z.literal("put"),
    key: bytesField,
    value: valueField.optional().describe("Default: the value does not change."),
    lease: leaseIn,
    ttl: durationField
      .refine((ms) => ms > 0, "must be at least 1s")
      .optional()
      .describe(
        "Time after which the key expires. It gets a lease of its own, which ends with the key. Such keys are refused beyond 90% of the lease limit: about 118,000 with 512 MB of memory.",
      ),
    keepLease: z.boolean().default(false).describe("Keep the lease of the key."),
    prev: z.boolean().default(false).describe("Include the previous value in the result."),
    contentType: contentTypeField.optional(),
  })
  .refine(({ ttl, lease, keepLease }) => ttl === undefined || (lease === NO_LEASE && !keepLease), {
    path: ["ttl"],
    error: "must not be combined with lease or keepLease",
  })
  .meta({ id: "PutOperation" })
  .transform(({ key, value, lease, ttl, keepLease, prev, contentType }): StoreOperation => ({
    op: "put",
    key,
    value: value ?? EMPTY,
    lease,
    prevKv: prev,
    ignoreValue: value === undefined,
    ignoreLease: keepLease,
    ...(contentType === undefined ? {} : { contentType: contentType as Bytes }),
    ...(ttl === undefined ? {} : { ttlSeconds: Math.ceil(ttl / 1_000) }),
  }));

/** The `ttl` of a parsed put. txn-leases.ts replaces it with a lease. */
export const ttlSecondsOf = (operation: StoreOperation): number | undefined => (operation as { ttlSeconds?: number }).ttlSeconds;

/** What an `enqueue` adds to a queue. */
export interface NewMessage {
  readonly queue: string;
  readonly body: Bytes;
  /** In ms. */
  readonly delay: number;
  /** In ms since 1970. */
  readonly atMs: number | undefined;
  readonly priority: number;
  readonly group?: string | undefined;
}

/** When a new message is delivered. Parsed to ms since 1970. */
export const deliveryTimeField = z.iso
  .datetime({ offset: true, error: "must be a time such as 2030-01-31T09:00:00Z" })
  // oxlint-disable-next-line no-restricted-globals -- parses text, and reads no clock
  .transform((text) => Date.parse(text))
  .optional()
  .describe("Time of the delivery, such as `2030-01-31T09:00:00Z`, instead of `delay`. A past time means now.");

/** Parsed as an append without a key, because the key depends on the time: see txn-run.ts. */
const enqueueIn = z
  .strictObject({
    op: z.literal("enqueue"),
    queue: nameParam.describe("Name of the queue."),
    value: valueField,
    delay: durationField
      .refine((ms) => ms <= DELAY_MS_MAX, `must be at most ${DELAY_MS_MAX / 86_400_000}d`)
      .optional()
      .describe("Time until the message is delivered."),
    at: deliveryTimeField,
    priority: z.int().min(0).max(9).default(PRIORITY_DEFAULT).describe("0 is first, 9 is last."),
    group: z.string().min(1).optional().describe("Messages of one group are delivered one at a time, in order."),
  })
  .meta({ id: "EnqueueOperation" })
  .transform(({ op: _, value: body, delay = 0, at: atMs, ...rest }): StoreOperation & { readonly message: NewMessage } => ({
    ...appendOp(EMPTY, EMPTY, body),
    message: { ...rest, body, delay, atMs },
  }));

/** The message of a parsed operation, if it is an `enqueue`. */
export const messageOf = (operation: StoreOperation): NewMessage | undefined => (operation as { message?: NewMessage }).message;

/** What a `publish` adds to a topic. */
export interface NewEvent {
  readonly topic: string;
  readonly value: Bytes;
}

/** Parsed as an append without a key, because its lease depends on the topic's retention: see txn-run.ts. */
const publishIn = z
  .strictObject({ op: z.literal("publish"), topic: nameParam.describe("Name of the topic."), value: valueField })
  .meta({ id: "PublishOperation" })
  .transform(({ topic, value }): StoreOperation & { readonly event: NewEvent } => ({
    ...appendOp(EMPTY, EMPTY, value),
    event: { topic, value },
  }));

/** The event of a parsed operation, if it is a `publish`. */
export const eventOf = (operation: StoreOperation): NewEvent | undefined => (operation as { event?: NewEvent }).event;

/** Whether a parsed operation is an `enqueue` or a `publish`. */
export const isAddition = (operation: StoreOperation): boolean => (messageOf(operation) ?? eventOf(operation)) !== undefined;

const appendIn = z
  .strictObject({
    op: z.literal("append"),
    prefix: bytesField,
    suffix: bytesField.default(EMPTY),
    value: valueField,
    lease: leaseIn,
    contentType: contentTypeField.optional(),
  })
  .meta({ id: "AppendOperation" })
  .transform(({ contentType, ...append }): StoreOperation =>
    contentType === undefined ? append : { ...append, contentType: contentType as Bytes },
  );

const deleteIn = z
  .strictObject({ op: z.literal("delete"), ...keysShape, prev: z.boolean().default(false) })
  .refine(isOne, ONE_OF)
  .meta({ id: "DeleteOperation" })
  .transform(({ prev, ...keys }): StoreOperation => ({ op: "delete", ...rangeIn(keys), prevKv: prev }));

/** A transaction as clients write it. */
export interface TxnIn {
  readonly compare?: readonly z.input<typeof compareIn>[] | undefined;
  readonly success?: readonly OperationIn[] | undefined;
  readonly failure?: readonly OperationIn[] | undefined;
}
export type OperationIn =
  | z.input<typeof getIn>
  | z.input<typeof putIn>
  | z.input<typeof appendIn>
  | z.input<typeof deleteIn>
  | z.input<typeof enqueueIn>
  | z.input<typeof publishIn>
  | ({ readonly op: "txn" } & TxnIn);

/** Returns new schemas each time. If both levels shared them, the OpenAPI document would get an unnamed recursive component. */
const txnShape = () => ({
  compare: z
    .array(compareIn)
    .default([])
    .describe("Comparisons, which must all be true for `success` to run. An empty list counts as true."),
  success: z.array(z.lazy((): z.ZodType<StoreOperation, OperationIn> => operationIn)).default([]),
  failure: z.array(z.lazy((): z.ZodType<StoreOperation, OperationIn> => operationIn)).default([]),
});
const nestedIn = z
  .strictObject({ op: z.literal("txn"), ...txnShape() })
  .meta({ id: "TxnOperation" })
  .transform((txn): StoreOperation => txn);

/** One operation of a transaction. */
export const operationIn: z.ZodType<StoreOperation, OperationIn> = z
  .discriminatedUnion("op", [getIn, putIn, appendIn, deleteIn, enqueueIn, publishIn, nestedIn])
  .meta({ id: "Operation" });

/** Maximum nesting of transactions, as in the v3 API. The log format allows a few more levels, for conditions from headers. */
const TXN_NESTING_MAX = 100;

const isNestedWithin = ({ success, failure }: TxnRequest, levels: number): boolean =>
  levels > 0 && [...success, ...failure].every((one) => one.op !== "txn" || isNestedWithin(one, levels - 1));

const nesting = z.refine<TxnRequest>(
  (txn) => isNestedWithin(txn, TXN_NESTING_MAX),
  `must not nest transactions deeper than ${TXN_NESTING_MAX}`,
);

const hasAddition = (one: StoreOperation): boolean =>
  one.op === "txn" ? one.success.some(hasAddition) || one.failure.some(hasAddition) : isAddition(one);

/** Whether a queue has room, and how long a topic keeps an event, is decided before the transaction runs, and must not depend on a branch. */
const placing = z.refine<TxnRequest>(
  ({ success, failure }) => !failure.some(hasAddition) && !success.some((one) => one.op === "txn" && hasAddition(one)),
  "must have `enqueue` and `publish` only in `success`, and not in a nested transaction",
);

const distinctTopics = z.refine<TxnRequest>(({ success }) => {
  const topics = success.flatMap((one) => eventOf(one)?.topic ?? []);
  return topics.length < 2 || new Set(topics).size === topics.length;
}, "must publish at most one event to each topic, because the revision of the transaction is the number of the event");

export const txnIn: z.ZodType<TxnRequest, TxnIn> = z.strictObject(txnShape()).check(nesting, placing, distinctTopics);
/** What `txnIn` checks after the operations. */
export const TXN_NESTING = z.custom<TxnRequest>().check(nesting, placing, distinctTopics);

const simpleResults = [
  z.object({ op: z.literal("get"), kvs: z.array(keyValueOut), count: z.int(), more: z.boolean() }).meta({ id: "GetResult" }),
  z.object({ op: z.literal("put"), prev: keyValueOut.optional() }).meta({ id: "PutResult" }),
  z
    .object({ op: z.literal("append"), key: bytesOut, id: z.string().optional().describe("For an `enqueue`: ID of the message.") })
    .meta({ id: "AppendResult" }),
  z.object({ op: z.literal("delete"), deleted: z.int(), prev: z.array(keyValueOut).optional() }).meta({ id: "DeleteResult" }),
] as const;

/** The result of one operation of a transaction. */
export type ResultOut = z.output<(typeof simpleResults)[number]> | { op: "txn"; succeeded: boolean; results: ResultOut[] };

const nestedOut = z
  .object({ op: z.literal("txn"), succeeded: z.boolean(), results: z.array(z.lazy(() => resultOut)) })
  .meta({ id: "TxnResult" });
const resultOut: z.ZodType<ResultOut> = z.union([...simpleResults, nestedOut]).meta({ id: "Result" });

export const txnOut = z.object({ succeeded: z.boolean(), results: z.array(resultOut), revision: z.int() });

function keysToJson(kvs: KeyList, keysOnly = false): z.infer<typeof keyValueOut>[] {
  const convert = (kv: KeyValue) => keyValueToJson(kv, keysOnly);
  if (Array.isArray(kvs) && kvs.length <= FEW_KEYS) return kvs.map(convert);
  // A LazyList is encoded as an array. It counts as long, because a result may have many such lists.
  return new LazyList({ [Symbol.iterator]: () => kvs[Symbol.iterator]() }, convert) as unknown as z.infer<typeof keyValueOut>[];
}

/** Many keys are only converted when the result is encoded: see `LazyList`. */
export function resultToJson(result: OperationResult, request: StoreOperation): ResultOut {
  switch (result.op) {
    case "range": {
      const keysOnly = request.op === "range" && request.keysOnly;
      return { op: "get", kvs: keysToJson(result.kept ?? result.kvs, keysOnly), count: result.count, more: result.more };
    }
    case "put":
      return { op: "put", ...(result.prev === null ? {} : { prev: keyValueToJson(result.prev) }) };
    case "append":
      return { op: "append", key: bytesToJson(result.key), ...(messageOf(request) && { id: itemIn(result.key)!.id }) };
    case "delete":
      return {
        op: "delete",
        deleted: result.deleted,
        ...(request.op === "delete" && request.prevKv ? { prev: keysToJson(result.kept ?? result.prev) } : {}),
      };
    case "txn":
      return { op: "txn", ...txnToJson(result, request as TxnRequest) };
  }
}

/** Omits the responses of operations that the server has added at the end of a branch. */
export function txnToJson(result: TxnResult, request: TxnRequest): { succeeded: boolean; results: ResultOut[] } {
  const operations = result.succeeded ? request.success : request.failure;
  return { succeeded: result.succeeded, results: operations.map((operation, at) => resultToJson(result.responses[at]!, operation)) };
}
