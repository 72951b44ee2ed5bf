/**
 * Replies that belong to no view: pages for unknown paths and methods, and errors before or outside a handler. Texts and headers are those
 * of etcd 3.4, which come from Go's `net/http` and etcd's JSON gateway.
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { CODES, type QuorateError } from "../../errors.ts";
import { statusOf } from "./error-table.ts";
import type { ApiReply } from "./exchange.ts";
import { namespacesOffMessage } from "./choose-namespace.ts";
import { faultProblem, problemReply } from "./problem.ts";

const PLAIN = Object.freeze({ "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" });
const JSON_TYPE = Object.freeze({ "content-type": "application/json" });

export function textPage(status: number, text: string, headers: Readonly<Record<string, string>> = {}): ApiReply {
  return { status, headers: { ...PLAIN, ...headers }, body: ascii(text) };
}

export function notFoundPage(): ApiReply {
  return { status: 404, headers: PLAIN, body: ascii("404 page not found\n") };
}

/** @param allow left out where etcd sends no `allow` header, as on paths of the JSON gateway */
export function methodNotAllowedPage(allow?: string): ApiReply {
  return textPage(405, "Method Not Allowed\n", allow === undefined ? {} : { allow });
}

/** The reply to HEAD: the same headers without a body. */
export function withoutBody(reply: ApiReply): ApiReply {
  return { ...reply, body: EMPTY };
}

const isGateway = (path: string): boolean => path.startsWith("/v3/") || path.startsWith("/v3beta/");

/** The page for a path without a route. */
export function unknownPathPage(path: string, knownUnderOtherMethod: boolean): ApiReply {
  if (knownUnderOtherMethod) return methodNotAllowedPage();
  return isGateway(path) ? textPage(404, "Not Found\n") : notFoundPage();
}

const encodeJson = (value: object): Bytes => JSON.stringify(value) as Bytes;

/** @param reason for problems of v1; the other views use `code` */
interface Fault {
  readonly status: number;
  readonly code: number;
  readonly reason: string;
  readonly message: string;
}

/** An error in the format of the view that the path belongs to. Messages are ASCII. */
function faultReply(path: string, { status, code, reason, message }: Fault): ApiReply {
  if (path.startsWith("/v1/")) return faultProblem(status, reason, message);
  if (isGateway(path)) return { status, headers: JSON_TYPE, body: encodeJson({ error: message, message, code }) };
  if (path.startsWith("/v2/")) {
    return { status, headers: JSON_TYPE, body: encodeJson({ errorCode: 300, message: "Raft Internal Error", cause: message, index: 0 }) };
  }
  return textPage(status, message + "\n");
}

/** Refuses a request before it reaches its handler, in the format of its view. @param error its message is ASCII */
export function errorReply(path: string, error: QuorateError): ApiReply {
  if (path.startsWith("/v1/")) return problemReply(error);
  const { code, reason, message } = error;
  return faultReply(path, { status: statusOf(code), code: CODES[code], reason, message });
}

/** The reply after a bug: a handler threw an unexpected error. Details are in the log, not in the reply. */
export function internalErrorReply(path: string): ApiReply {
  return faultReply(path, { status: 500, code: 13, reason: "internal", message: "internal error; the log of the server has the details" });
}

export function bodyTooLargeReply(path: string): ApiReply {
  // etcd's clients compare the message.
  const limit = path.startsWith("/v1/") ? ": the limit is --max-request-bytes, 1.5 MiB by default" : "";
  return faultReply(path, { status: 413, code: 3, reason: "requestTooLarge", message: `etcdserver: request is too large${limit}` });
}

/** For a call in a batch. A request of its own is refused by its transport. */
export function headTooLargeReply(path: string, bytesMax: number): ApiReply {
  const message = `the path and the headers must have at most ${bytesMax} bytes`;
  return faultReply(path, { status: 431, code: 3, reason: "requestTooLarge", message });
}

/** The memory budget for request bodies is exhausted. */
export function overloadedReply(path: string): ApiReply {
  return faultReply(path, { status: 429, code: 8, reason: "tooManyRequests", message: "etcdserver: too many requests" });
}

export function slowBodyReply(path: string): ApiReply {
  return faultReply(path, { status: 408, code: 4, reason: "slowBody", message: "the request body did not arrive in time" });
}

/** The member is stopping. Another member, or a later attempt, may succeed. */
export function stoppingReply(path: string): ApiReply {
  return faultReply(path, { status: 503, code: 14, reason: "stopped", message: "etcdserver: server stopped" });
}

/**
 * The reply to a web page of another site: see page-guard.ts.
 * @param origin of the page; "null" if it has none
 * @param setting that names origins
 */
export function foreignPageReply(path: string, origin: string, setting: string): ApiReply {
  const named = origin.replace(/[^\x21-\x7e]/g, "?");
  const message = `web pages of other sites may not use this store while authentication is off; to allow this one, add ${named} to ${setting}`;
  return faultReply(path, { status: 403, code: 7, reason: "foreignOrigin", message });
}

/** For a request to a namespace of a member that serves none. The status and the reason are those for a namespace that is not listed. */
export function namespacesOffReply(path: string, setting: string): ApiReply {
  return faultReply(path, {
    status: 404,
    code: 5,
    reason: "badField",
    message: namespacesOffMessage(setting),
  });
}

/** For a hosted store that answers only its owner. */
export function closedReply(path: string, message: string): ApiReply {
  const { status, headers, body } = faultReply(path, { status: 401, code: 16, reason: "unauthenticated", message });
  return { status, headers: { ...headers, "www-authenticate": "Bearer" }, body };
}

/** For relays: no member could be reached, so nothing was changed. */
export function unreachableReply(path: string): ApiReply {
  return faultReply(path, { status: 503, code: 14, reason: "unreachable", message: "no member of the cluster can be reached" });
}

/**
 * For relays: the connection to the member was lost after the request was sent. etcd's clients interpret this message as an unknown
 * outcome.
 */
export function lostReply(path: string): ApiReply {
  return faultReply(path, { status: 504, code: 14, reason: "timeout", message: "etcdserver: request timed out" });
}

/** The reply to a WebSocket upgrade, on hosts without WebSockets. */
export function noUpgradeReply(path: string): ApiReply {
  const message = "WebSockets are not supported here; use server-sent events (Accept: text/event-stream) or ?wait= instead";
  return faultReply(path, { status: 501, code: 12, reason: "unsupported", message });
}
