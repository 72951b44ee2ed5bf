/**
 * Validates large transaction bodies one operation at a time. Each takes several microseconds, a body can hold hundreds of thousands, and a
 * schema that is given all of them continues after the first error.
 */
import type * as z from "zod";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { hasCachedJson, namesOf } from "../../../json/dense-values.ts";
import { type QuorateError, errRequestTooLarge } from "../../../errors.ts";
import type { Steps } from "../../../flow/steps.ts";
import type { Compare, Operation, TxnRequest } from "../../../store/command.ts";
import { FIELD_MESSAGES, badField } from "./field-messages.ts";
import { limitEntries } from "./long-lists.ts";
import { TXN_NESTING, compareIn, operationIn, txnIn } from "./wire.ts";
import { isObject } from "./fields.ts";

type Path = readonly (string | number)[];
type Fields = Readonly<Record<string, unknown>>;

/** Maximum number of transactions in a batch. */
export const BATCH_MAX = 128;
const LISTS = ["compare", "success", "failure"] as const;

function checked<T>(schema: z.ZodType<T>, json: unknown, path: Path): T {
  const result = schema.safeParse(json, FIELD_MESSAGES);
  if (result.success) return result.data;
  throw badField(result.error, "body", path);
}

/** Incremental equivalent of parsing with `txnIn`. @throws QuorateError badField */
export function* txnInSteps(json: unknown, path: Path = []): Steps<TxnRequest> {
  const txn = yield* listsInSteps(txnIn, json, path);
  return checked(TXN_NESTING, txn, path);
}

/** The same for a batch. @param schema the schema of its body */
export function* batchInSteps(schema: z.ZodType<{ txns: TxnRequest[] }>, json: unknown): Steps<{ txns: TxnRequest[] }> {
  if (!isObject(json) || !Array.isArray(json["txns"])) return checked(schema, json, []);
  // One too many is enough to be refused.
  checked(schema, { ...json, txns: json["txns"].slice(0, BATCH_MAX + 1).map(() => ({})) }, []);
  const txns: TxnRequest[] = [];
  for (const [at, one] of json["txns"].entries()) txns.push(yield* txnInSteps(one, ["txns", at]));
  return { txns };
}

/** @param schema validates everything except the list entries */
function* listsInSteps<T extends object>(schema: z.ZodType<T>, json: unknown, path: Path): Steps<T> {
  if (!isObject(json)) return checked(schema, json, path);
  const long = LISTS.filter((name) => Array.isArray(json[name]));
  const txn = checked(schema, { ...json, ...Object.fromEntries(long.map((name) => [name, []])) }, path);
  for (const name of long) {
    const entries: (Compare | Operation)[] = [];
    for (const [at, one] of (json[name] as unknown[]).entries()) {
      const entryPath = [...path, name, at];
      if (name === "compare") entries.push(checked(compareIn, one, entryPath));
      else if (isObject(one) && one["op"] === "txn") entries.push(yield* listsInSteps(operationIn, one, entryPath));
      else entries.push(checked(operationIn, one, entryPath));
      yield;
    }
    Object.assign(txn, { [name]: entries });
  }
  return txn;
}

export const errBodyTooLarge = (maxRequestBytes: number): QuorateError => errRequestTooLarge({ allowed: `${maxRequestBytes} bytes` });

/**
 * Keys and values count with their decoded size, without the overhead of base64 and escapes.
 * @param bytes size of the text @throws QuorateError requestTooLarge
 */
export function* checkTxnsSize(json: unknown, bytes: number, maxRequestBytes: number): Steps<void> {
  if (bytes <= maxRequestBytes) return;
  let size = 0;
  function* add(part: unknown, name: string): Steps<void> {
    if (typeof part === "string") size += name === "base64" ? 0.75 * part.length : utf8Encode(part).length;
    else if (Array.isArray(part)) {
      size += part.length;
      for (const one of part) yield* add(one, "");
    } else if (isObject(part)) {
      for (const field of namesOf(part)) {
        size += field.length + 6; // with punctuation, so that no more operations are allowed than would fit in the limit as text
        yield* add(part[field], field);
      }
    } else size++;
    if (size > maxRequestBytes) throw errBodyTooLarge(maxRequestBytes);
    yield;
  }
  yield* add(json, "");
}

/**
 * Refuses an object with very many fields, all of which a schema would list as unknown. Only `json` has fields that the client chooses.
 * @throws QuorateError badField
 */
export function* limitFields(json: unknown, path: Path = []): Steps<void> {
  if (!hasCachedJson(json)) return; // it is short
  if (!Array.isArray(json)) limitEntries(json, path);
  for (const name of Array.isArray(json) ? json.keys() : namesOf(json)) {
    const part = (json as Fields)[name];
    if (name !== "json" && hasCachedJson(part)) yield* limitFields(part, [...path, name]);
    yield;
  }
}
