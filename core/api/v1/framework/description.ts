/** Serves the OpenAPI document. Generating it takes 100 ms, so that is done in time slices, on the first request. */
import * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { type Steps, inSlices, unsliced } from "../../../flow/steps.ts";
import { openApiOf } from "./openapi.ts";
import { operation } from "./operation.ts";
import { OPERATIONS } from "../operations.ts";
import { bytes } from "./reply.ts";

/** Encoded documents and their generators, by version. Requests to any store of the process advance the same generator. */
const documents = new Map<string, Bytes>();
const generators = new Map<string, Steps<void>>();

/** `GET /v1/openapi.json`. */
export const description = operation("GET", "/v1/openapi.json", () => ({
  group: { tag: "about" },
  summary: "Returns this API as an OpenAPI 3.1 document.",
  replies: { 200: { description: "The document.", schema: z.looseObject({ openapi: z.string() }) } },
  handle: async ({ services: { version, host } }) => {
    if (!generators.has(version)) generators.set(version, generate(version));
    if (!documents.has(version)) await inSlices(host, OPERATIONS.length, generators.get(version)!);
    return bytes(200, documents.get(version)!, "application/json", undefined, { "cache-control": "max-age=300" });
  },
}));

const described = (version: string): Steps<Record<string, unknown>> => openApiOf([...OPERATIONS, description], version);

function* generate(version: string): Steps<void> {
  const document = yield* described(version);
  documents.set(version, utf8Encode(`${JSON.stringify(document)}\n`));
}

/** Returns the OpenAPI document of this release. */
export const v1Document = (version: string): Record<string, unknown> => unsliced(described(version));
