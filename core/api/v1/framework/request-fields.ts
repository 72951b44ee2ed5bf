/** Finds and validates the fields of a request: its path parameters, query, headers and body. */
import type * as z from "zod";
import { EMPTY } from "../../../bytes/bytes.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import { errBadField } from "../../../errors.ts";
import type { Steps } from "../../../flow/steps.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import { SERIALIZABLE } from "../../local-reads.ts";
import { FIELD_MESSAGES, badField } from "./field-messages.ts";
import { parseJson, parseJsonInSteps } from "./json-body.ts";
import { limitLists } from "./long-lists.ts";
import { checkTxnsSize, limitFields } from "./long-txns.ts";
import { hasSerializable } from "./openapi.ts";
import { BYTES, type Operation } from "./operation.ts";
import { decodeBytes } from "./percent.ts";

/** Bodies up to these sizes are validated within a few milliseconds, whatever they contain. */
const SHORT_TXN_BYTES = 1_024;
const SHORT_BODY_BYTES = 64 * 1_024;

const NO_FIELDS = Object.freeze({});

/** Reads the requests of one operation. It holds no state of a store. Its methods throw `badField` for the first invalid field. */
export class RequestFields {
  readonly operation: Operation;
  /** Whether `?serializable` is left to the dispatcher, for reads that do not have this parameter themselves. */
  readonly readsLocally: boolean;
  /** Path parameters, each with its segment. One that matches the rest of the path is marked. */
  readonly #params: readonly { readonly name: string; readonly at: number; readonly isRest: boolean }[];
  /** Fields of the path and the query that contain arbitrary bytes: see `bytesParam`. */
  readonly #bytes: ReadonlySet<string>;
  readonly #headerNames: readonly string[];
  /** Most requests have the same query as the one before them, and often none. */
  #lastQuery: { readonly text: string; readonly fields: object } | undefined;

  constructor(operation: Operation) {
    const fields = Object.entries({ ...operation.params?.shape, ...operation.query?.shape });
    this.operation = operation;
    this.readsLocally = hasSerializable(operation);
    this.#params = operation.path.split("/").flatMap((segment, at) => {
      const [, name, star] = /^\{(\w+)(\*?)\}$/.exec(segment) ?? [];
      return name === undefined ? [] : [{ name, at, isRest: star === "*" }];
    });
    this.#bytes = new Set(fields.filter(([, field]) => (field as z.ZodType).meta()?.["bytes"] === true).map(([name]) => name));
    this.#headerNames = Object.keys(operation.headers?.shape ?? {});
  }

  params({ path }: ApiRequest): object {
    if (this.#params.length === 0) return NO_FIELDS;
    const segments = path.split("/");
    const found: Record<string, string> = {};
    for (const { name, at, isRest } of this.#params) {
      const text = isRest ? segments.slice(at).join("/") : segments[at]!;
      found[name] = this.#bytes.has(name) ? decodeBytes(text, name) : decodeSegment(text, name);
    }
    return check(this.operation.params, found, "path");
  }

  /** The result is shared between requests. */
  query({ query: text }: Pick<ApiRequest, "query">): object {
    if (this.#lastQuery?.text !== text) this.#lastQuery = { text, fields: check(this.operation.query, this.#splitQuery(text), "query") };
    return this.#lastQuery.fields;
  }

  #splitQuery(query: string): Record<string, string | string[]> {
    const found: Record<string, string | string[]> = {};
    for (const part of query.split("&")) {
      const equals = part.indexOf("=");
      const key = decode(equals < 0 ? part : part.slice(0, equals), "query");
      if (key === "token" || key === "") continue; // credentials
      if (key === SERIALIZABLE && this.readsLocally) continue;
      const plain = equals < 0 ? "" : part.slice(equals + 1).replaceAll("+", "%20");
      const text = this.#bytes.has(key) ? decodeBytes(plain, key) : decode(plain, key);
      const before = found[key];
      if (Array.isArray(before)) before.push(text);
      else found[key] = before === undefined ? text : [before, text];
    }
    return found;
  }

  headers(request: ApiRequest): object {
    const found: Record<string, string> = {};
    for (const name of this.#headerNames) {
      const value = request.header(name);
      if (value !== undefined) found[name] = value;
    }
    return check(this.operation.headers, found, "header");
  }

  /** Whether a body is too long to be validated without yielding. */
  isLong({ body: { length } }: ApiRequest, maxRequestBytes: number): boolean {
    const { body, inSteps } = this.operation;
    if (inSteps !== undefined) return length > Math.min(SHORT_TXN_BYTES, maxRequestBytes);
    return body !== undefined && body !== BYTES && length > SHORT_BODY_BYTES;
  }

  body(request: ApiRequest): unknown {
    const { body, fastParse, group } = this.operation;
    if (body === BYTES) return request.body;
    if (body === undefined) {
      if (request.body !== EMPTY) throw errBadField("body", "body: must be empty for this request");
      return undefined;
    }
    const json = parseJson(request.body, "body", group.userMembers);
    // OpenAPI Generator's Go client sends `null` if an optional body is not set.
    if (json === null && !body.safeParse(null).success && body.safeParse(undefined).success) return body.parse(undefined);
    return fastParse?.(json) ?? checkedBody(body, json, request.body.length);
  }

  /** Like `body`, for one that `isLong`. */
  *longBody({ body }: ApiRequest, maxRequestBytes: number): Steps<unknown> {
    const { body: schema, inSteps, group } = this.operation;
    const json = yield* parseJsonInSteps(body, "body", group.userMembers);
    yield;
    if (inSteps === undefined) return checkedBody(schema as z.ZodType, json, body.length);
    yield* checkTxnsSize(json, body.length, maxRequestBytes);
    yield* limitFields(json);
    return yield* inSteps(json);
  }
}

/** No text begins with the byte 0xFF. It marks the names `.` and `..`, which URLs drop from a path otherwise. */
function decodeSegment(text: string, field: string): string {
  return decode(text.replace(/^%FF(?=\.|%2E)/i, ""), field);
}

function decode(text: string, field: string): string {
  return utf8Decode(decodeBytes(text, field));
}

function checkedBody(schema: z.ZodType, json: unknown, bytes: number): unknown {
  limitLists(schema, json, bytes);
  const result = schema.safeParse(json, FIELD_MESSAGES);
  if (!result.success) throw badField(result.error, "body");
  return result.data;
}

/** Checks the fields against the schema. @throws QuorateError badField for the first invalid field */
function check(schema: z.ZodObject | undefined, fields: Readonly<Record<string, unknown>>, location: "path" | "query" | "header"): object {
  if (schema === undefined) {
    const [name] = Object.keys(fields);
    if (name !== undefined) throw errBadField(name, `${name}: is not a parameter of this request, which has none`);
    return NO_FIELDS;
  }
  const result = schema.safeParse(fields, FIELD_MESSAGES);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  if (issue?.code === "unrecognized_keys") {
    const [name] = issue.keys;
    throw errBadField(name!, `${name}: is not a parameter of this request; the parameters are ${Object.keys(schema.shape).join(", ")}`);
  }
  const name = String(issue?.path[0]);
  const isList = (schema.shape[name] as z.ZodType | undefined)?.meta()?.["type"] === "array";
  if (location === "query" && Array.isArray(fields[name]) && !isList) throw errBadField(name, `${name}: must be given once`);
  throw badField(result.error, location);
}
