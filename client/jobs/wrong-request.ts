/** Explains a route that passes `jobs.fetch` something other than a `Request`, or one whose body has been read. */
import { errBadField } from "../../core/errors.ts";
import { type NodeRequest, requestHeaders } from "../push/request-parts.ts";
import type { JobsConnection } from "./connection.ts";
import { respond } from "./respond.ts";

/** How long a route on Node has to send the response itself. If it sends a second one, Node throws. */
const NODE_RESPONSE_WAIT_MS = 1_000;
/** What runtimes and `@hono/node-server` say about a body that has another reader. A broken connection is also a `TypeError`. */
const UNUSABLE_BODY = /unusable|already|disturbed|locked/i;
const BODY_READ =
  "jobs.fetch needs the unread body, which is signed. Put the route before any body parser, such as express.json(), " +
  "or call jobs.fetch(request.clone()) before you read the request";

/** The properties by which the arguments of frameworks are told apart. */
interface Argument {
  readonly headers?: { readonly get?: unknown };
  readonly arrayBuffer?: unknown;
  readonly httpVersion?: unknown;
  readonly request?: Argument;
  readonly req?: Argument;
  readonly raw?: Argument;
  readonly node?: { readonly req?: Argument };
  readonly res?: unknown;
}

/** The part of Node's `ServerResponse` that is used. */
interface NodeResponse {
  readonly headersSent: boolean;
  writeHead(status: number, headers: Record<string, string>): unknown;
  end(body: string): unknown;
}

/** Frameworks and other realms have their own `Request` classes, so `instanceof` would miss them. */
export function isRequest(value: unknown): boolean {
  const { headers, arrayBuffer } = Object(value) as Argument;
  return typeof headers?.get === "function" && typeof arrayBuffer === "function";
}

const isNodeRequest = (value: Argument | undefined): boolean => typeof value?.httpVersion === "string";
const isNodeResponse = (value: unknown): value is NodeResponse => typeof (Object(value) as Partial<NodeResponse>).writeHead === "function";

/** Reads the body. @throws QuorateError `badField` if the app has done so before */
export async function readUnusedBody(request: Request): Promise<ArrayBuffer> {
  const wasUsed = request.bodyUsed;
  let body: ArrayBuffer;
  try {
    body = await request.arrayBuffer();
  } catch (error) {
    // A wrapper of Node's request does not set `bodyUsed` if a body parser has read the stream.
    throw wasUsed || UNUSABLE_BODY.test(String(error)) ? errBadField("request", BODY_READ) : error;
  }
  // Other wrappers then have an empty body, which would be reported as a wrong secret.
  if (body.byteLength === 0 && Number(request.headers.get("content-length")) > 0) throw errBadField("request", BODY_READ);
  return body;
}

/**
 * Reports the mistake to the app and to the sender, and asks for a retry. It does not throw, because a rejection ends the process in
 * Express 4 and `node:http`, and other frameworks hide its message from the sender.
 * @param second the second argument of `jobs.fetch`
 */
export async function refuseArgument(connection: JobsConnection, value: unknown, second: unknown): Promise<Response> {
  const given = Object(value) as Argument;
  const message = `jobs.fetch needs a Request, but got ${explain(value)}`;
  // The sender accepts a report only with the ID from these headers.
  const source = [given.request, given.req?.raw, given.raw, given, given.req].find((one) => one?.headers);
  const headers = source ? requestHeaders(source as NodeRequest) : new Headers();
  const refusal = (): Response => respond({ headers }, { status: 500, outcome: "retry", error: { message } });
  const outgoing = isNodeRequest(given) ? [second, given.res].find(isNodeResponse) : undefined;
  if (outgoing) await sendUnlessAnswered(outgoing, refusal());
  await connection.report(errBadField("request", message), "a delivery");
  return refusal();
}

/** Names the value, and the form in docs/guides/jobs.md that is right for its framework. */
function explain(value: unknown): string {
  const given = Object(value) as Argument;
  const listener = "Import getRequestListener from @hono/node-server";
  if (isNodeRequest(given))
    return `Node's request. Use getRequestListener(jobs.fetch) as the route's handler, before any body parser. ${listener}`;
  if (isNodeRequest(given.raw))
    return `Fastify's request. Use the route option onRequest: (req, res) => getRequestListener(jobs.fetch)(req.raw, res.hijack().raw). ${listener}`;
  if (isRequest(given.raw) || isRequest(given.req?.raw)) return "an object of Hono. Use (c) => jobs.fetch(c.req.raw)";
  if (isRequest(given.request)) return "an object that contains one. Use ({ request }) => jobs.fetch(request)";
  if (isRequest(given.req)) return "an object that contains one. Use (event) => jobs.fetch(event.req)";
  if (isNodeRequest(given.node?.req)) return "an event of h3. Use (event) => jobs.fetch(toWebRequest(event))";
  const kind = value === undefined || value === null ? String(value) : `a value of the type ${typeof value}`;
  return `${kind}. Pass the route's request of the Fetch API, as in ({ request }) => jobs.fetch(request)`;
}

/** Express and `node:http` ignore what a handler returns, so the sender would wait until its timeout. */
async function sendUnlessAnswered(outgoing: NodeResponse, response: Response): Promise<void> {
  const headers = { "content-type": response.headers.get("content-type") ?? "text/plain" };
  const body = await response.text();
  setTimeout(() => {
    if (outgoing.headersSent) return;
    outgoing.writeHead(response.status, headers);
    outgoing.end(body);
  }, NODE_RESPONSE_WAIT_MS);
}
