/** Reads the headers and the body of a request, whether it comes from the Fetch API or from Node's HTTP server. */
import { errBadField } from "../../core/errors.ts";

/** The part of Node's `IncomingMessage` that is used. */
export interface NodeRequest extends AsyncIterable<unknown> {
  /** Headers by their lowercase names. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** Whether a body parser has read the stream. */
  readonly readableEnded?: boolean;
  /** The result of that parser. It must be the unchanged bytes, as from `express.raw()`. */
  readonly body?: unknown;
}

export type HeaderReader = Pick<Headers, "get" | "has">;

// Frameworks have their own `Request` classes, so `instanceof` would miss them.
const isFetchRequest = (request: Request | NodeRequest): request is Request => typeof request.headers.get === "function";

export function requestHeaders(request: Request | NodeRequest): HeaderReader {
  if (isFetchRequest(request)) return request.headers;
  return { get: (name) => request.headers[name]?.toString() ?? null, has: (name) => request.headers[name] !== undefined };
}

/** @throws QuorateError `badField` if a body parser has discarded the bytes */
export async function requestBody(request: Request | NodeRequest): Promise<ArrayBuffer> {
  if (isFetchRequest(request)) return request.arrayBuffer();
  const chunks: unknown[] = [];
  if (!request.readableEnded) for await (const chunk of request) chunks.push(chunk);
  else if (ArrayBuffer.isView(request.body)) chunks.push(request.body);
  else throw errBadField("request", "the body has already been parsed: verify the request before any body parser, such as express.json()");
  return new Blob(chunks as Uint8Array<ArrayBuffer>[]).arrayBuffer();
}
