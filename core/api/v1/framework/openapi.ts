/** Creates the OpenAPI 3.1 document of v1 from the same schemas that validate requests. */
import * as z from "zod";
import type { Sliced } from "../../../recipes/slices.ts";
import { SERIALIZABLE } from "../../local-reads.ts";
import { flagParam } from "./fields.ts";
import { BYTES, type Operation, type ReplyDoc } from "./operation.ts";
import { PROBLEM_TYPE, problemSchema } from "./problem.ts";
import { IDEMPOTENCY_KEY } from "../idempotency/idempotency-key.ts";
import { repeatPolicyOf } from "../idempotency/repeat-policy.ts";

type Json = Record<string, unknown>;

/** Makes the document, one operation in each step. */
export function* openApiOf(operations: readonly Operation[], version: string): Sliced<Json> {
  const paths: Record<string, Json> = {};
  const shared: Json = {};
  for (const operation of operations) {
    const path = operation.path.replace("*}", "}");
    (paths[path] ??= {})[operation.method.toLowerCase()] = operationOf(operation, shared);
    yield;
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Quorate",
      version,
      description: "Coordination over plain HTTP: keys, watches, locks, queues, elections and more.",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    // Relative to this document, so that it is also right in a namespace, in a mounted app and behind a proxy.
    servers: [{ url: ".." }],
    paths,
    components: {
      schemas: { Problem: schemaOf(problemSchema, "output", "Problem", shared), ...shared },
      securitySchemes: { bearer: { type: "http", scheme: "bearer" }, basic: { type: "http", scheme: "basic" } },
    },
    security: [{}, { bearer: [] }, { basic: [] }],
  };
}

/** Whether an operation accepts the common parameter `serializable`: a read that does not declare a parameter of this name itself. */
export function hasSerializable({ method, query }: Operation): boolean {
  return method === "GET" && !(SERIALIZABLE in (query?.shape ?? {}));
}

const COMMON = z.object({
  [SERIALIZABLE]: flagParam.describe("This member answers at once, from data that can be slightly out of date. It needs no quorum."),
});

const RECORDED = z.object({
  [IDEMPOTENCY_KEY]: z.string().optional().describe("For an hour, the same request with the same key has no second effect."),
});

function operationOf(operation: Operation, shared: Json): Json {
  const { method, path, tag, summary, description, params, query, headers, body, replies } = operation;
  const id = operationIdOf(method, path);
  const parameters = [
    ...fieldsOf(params, "path", id, shared),
    ...fieldsOf(query, "query", id, shared),
    ...(hasSerializable(operation) ? fieldsOf(COMMON, "query", id, shared) : []),
    ...fieldsOf(headers, "header", id, shared),
    ...(["reply", "acquire"].includes(repeatPolicyOf(operation)) ? fieldsOf(RECORDED, "header", id, shared) : []),
  ];
  return {
    operationId: id,
    tags: [tag],
    summary,
    ...(description === undefined ? {} : { description }),
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(body === undefined ? {} : { requestBody: requestBodyOf(body, id, shared) }),
    responses: {
      ...Object.fromEntries(Object.entries(replies).map(([status, reply]) => [status, responseOf(reply, `${id}${status}`, shared)])),
      default: {
        description: "An error.",
        content: { [PROBLEM_TYPE]: { schema: { $ref: "#/components/schemas/Problem" } } },
      },
    },
  };
}

/** The ID of an operation, as unique as its method and path: `getLocksName` for `GET /v1/locks/{name}`. */
export function operationIdOf(method: string, path: string): string {
  const words = path.split(/[^A-Za-z0-9]+/).filter((word) => word !== "" && word !== "v1");
  return [method.toLowerCase(), ...words.map((word) => word[0]!.toUpperCase() + word.slice(1))].join("");
}

function fieldsOf(schema: z.ZodObject | undefined, place: "path" | "query" | "header", id: string, shared: Json): Json[] {
  return Object.entries(schema?.shape ?? {}).map(([name, field]) => {
    const { description, ...rest } = schemaOf(field as z.ZodType, "input", `${id}_${name}`, shared);
    const required = place === "path" || !(field as z.ZodType).safeParse(undefined).success;
    return { name, in: place, required, schema: rest, ...(description === undefined ? {} : { description }) };
  });
}

function requestBodyOf(body: z.ZodType | typeof BYTES, id: string, shared: Json): Json {
  if (body === BYTES) return { required: false, content: { "*/*": { schema: { type: "string", format: "binary" } } } };
  const required = !body.safeParse(undefined).success;
  return { required, content: { "application/json": { schema: schemaOf(body, "input", `${id}_body`, shared) } } };
}

function responseOf({ description, schema, bytes, events, headers }: ReplyDoc, id: string, shared: Json): Json {
  const content: Json = {};
  if (schema !== undefined) content["application/json"] = { schema: schemaOf(schema, "output", id, shared) };
  if (bytes === true) content["*/*"] = { schema: { type: "string", format: "binary" } };
  if (events !== undefined) {
    const data = ([name, of]: [string, z.ZodType]): string =>
      `\`${name}\`: ${JSON.stringify(schemaOf(of, "output", `${id}_${name}`, shared))}`;
    const named = Object.entries(events).map(data);
    content["text/event-stream"] = {
      schema: { type: "string", description: `Events with the schemas of their data. ${named.join("; ")}` },
    };
  }
  const all = {
    "Quorate-Revision": "Revision of the store for which the reply is valid.",
    "Quorate-Time": "The store's clock, in milliseconds since 1970.",
    ...headers,
  };
  return {
    description,
    headers: Object.fromEntries(Object.entries(all).map(([name, text]) => [name, { description: text, schema: { type: "string" } }])),
    ...(Object.keys(content).length === 0 ? {} : { content }),
  };
}

const INNER = "#/$defs/";

/**
 * Converts a schema to JSON Schema. References within a recursive schema become components, because references start at the root of the
 * document.
 * @param name prefix for the names of these components
 * @param shared receives these components
 */
function schemaOf(schema: z.ZodType, io: "input" | "output", name: string, shared: Json): Json {
  const made = z.toJSONSchema(schema, { io, unrepresentable: "any" });
  const nameOf = (inner: string): string => `${name}${inner.replace(/^__schema/, "_")}`;
  const text = JSON.stringify(made, (key, value: unknown) => {
    if (key === "$ref" && typeof value === "string" && value.startsWith(INNER)) {
      return `#/components/schemas/${nameOf(value.slice(INNER.length))}`;
    }
    return key === "$schema" || key === "bytes" ? undefined : value;
  });
  const { $defs = {}, ...json } = JSON.parse(text) as Json & { $defs?: Json };
  for (const [inner, definition] of Object.entries($defs)) shared[nameOf(inner)] = definition;
  return json;
}
