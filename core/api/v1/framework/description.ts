/** Serves the OpenAPI document. It takes a tenth of a second to make, so that is done in slices, when somebody first asks for it. */
import * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { type Steps, inSlices, unsliced } from "../../../flow/steps.ts";
import { openApiOf } from "./openapi.ts";
import { operation } from "./operation.ts";
import { OPERATIONS } from "../operations.ts";
import { bytes } from "./reply.ts";

/** The encoded documents by version, and the work on them. Every request advances it, whichever store of the process it is for. */
const documents = new Map<string, Bytes>();
const making = new Map<string, Steps<void>>();

/** `GET /v1/openapi.json`. */
export const description = operation({
  method: "GET",
  path: "/v1/openapi.json",
  tag: "about",
  summary: "Returns this API as an OpenAPI 3.1 document.",
  replies: { 200: { description: "The document.", schema: z.looseObject({ openapi: z.string() }) } },
  handle: async ({ services: { version, host } }) => {
    if (!making.has(version)) making.set(version, make(version));
    if (!documents.has(version)) await inSlices(host, OPERATIONS.length, making.get(version)!);
    return bytes(200, documents.get(version)!, "application/json", undefined, { "cache-control": "max-age=300" });
  },
});

const described = (version: string): Steps<Record<string, unknown>> => openApiOf([...OPERATIONS, description], version);

function* make(version: string): Steps<void> {
  const document = yield* described(version);
  documents.set(version, utf8Encode(`${JSON.stringify(document)}\n`));
}

/** Returns the OpenAPI document of this release. */
export const v1Document = (version: string): Record<string, unknown> => unsliced(described(version));
