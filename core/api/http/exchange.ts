/** Platform-independent requests and replies. All routes are written against these types. Bodies are byte strings. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { QuorateError } from "../../errors.ts";
import type { MemoryBudget } from "../../flow/memory-budget.ts";
import type { TextSocket } from "./text-socket.ts";
import type { Credentials } from "../../access/credentials.ts";

/** Header that identifies a request in replies and logs. It is returned to the client. */
export const REQUEST_ID = "x-request-id";

/**
 * Reads the trace ID of a request.
 * @param traceparent as in https://www.w3.org/TR/trace-context/
 * @returns undefined if it is missing or malformed
 */
export function traceIdOf(traceparent: string | undefined): string | undefined {
  return traceparent === undefined ? undefined : /^[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2}/.exec(traceparent)?.[1];
}

/** Address and port of the other end of a connection; undefined if it is closed. */
export function addressOf(socket: {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}): string | undefined {
  const { remoteAddress, remotePort: port } = socket;
  if (remoteAddress === undefined) return undefined;
  const address = remoteAddress.replace(/^::ffff:(?=\d+\.)/, ""); // IPv4, on a socket for both families
  return `${address.includes(":") ? `[${address}]` : address}:${port}`;
}

export interface ApiRequest extends Credentials {
  readonly method: string;
  /** As sent: percent-encoded, without the query. */
  readonly path: string;
  /** As sent, without the question mark; empty if there is none. */
  readonly query: string;
  /** The whole body, within the size limit. Empty for a streaming route. */
  readonly body: Bytes;
  /** The body as it arrives, for streaming routes only. It ends when the client has sent everything; the reply may continue. */
  readonly chunks?: AsyncIterable<Uint8Array>;
  /**
   * For handlers that may wait long. Calls `listener` once if the client disconnects before the reply starts, or if the host cancels the
   * request, in which case it passes the reason. Omitted if the host cannot detect this. A chunked body that waits must call it again.
   */
  onHangUp?(listener: (why?: QuorateError) => void): void;
  /** Whether the connection is closed, so that the reply cannot be delivered. Omitted if the host cannot detect this. */
  isGone?(): boolean;
  /** Like `isGone`, but also true if a disconnect is only likely. Omitted if the host cannot detect more. */
  hasLeft?(): boolean;
  /** Makes later pipelined requests wait for this reply, if the handler yields before it takes effect. Omitted if they always wait. */
  keepOrder?(): void;
  /** See `Requester`. Left out if the connection has one reply at a time. */
  readonly whenReading?: (() => Promise<void> | undefined) | undefined;
  /** For the incomplete messages of a streaming route. Left out if the host has no limit. */
  readonly requestBudget?: MemoryBudget | undefined;
  /** Counts reply bytes that cannot be written yet as buffers of the connection. @returns a function that releases them; call it once */
  holdUnsent?(bytes: number): () => void;
  /**
   * Serves a request that is contained in this one. Such requests count for metrics and rate limits in its place. Left out if this request
   * may have passed middleware, which would not see them.
   * @returns the size of that request, including the headers that it inherits
   */
  readonly serveSubrequest?: ((request: Subrequest) => number) | undefined;
  /** Whether it is contained in another request. Its reply may then wait behind many others, so a large one must be chunked. */
  readonly isSubrequest?: boolean;
}

/** A request in the body of another one, whose credentials, namespace and headers it has. */
export interface Subrequest extends Required<Pick<ApiRequest, "method" | "body" | "onHangUp">> {
  /** Path and query. */
  readonly target: string;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** Called once. */
  onReply(reply: ApiReply): void;
}

/** Receives a streaming reply. */
export interface ReplySink {
  /**
   * @param lineBytes with `ApiReply.isLines`, if the chunk begins a line that later ones complete: the length of that line
   * @returns false if the client is slow: wait for `onDrain` before writing more
   */
  write(chunk: Bytes, lineBytes?: number): boolean;
  onDrain(resume: () => void): void;
  /** Called once when the client disconnects or the server closes the stream, also after `end`. */
  onClose(closed: () => void): void;
  end(): void;
  /** While the reply lasts, closes its connection if written data is not acknowledged in time. Left out if the host cannot detect this. */
  closeIfUnacknowledged?(timeoutMs: number): void;
}

export interface ApiReply {
  readonly status: number;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /**
   * A complete body; or the chunks of a large one, to be consumed with backpressure; or a function that writes a stream. The function is
   * called once, after the headers have been sent.
   */
  readonly body: Bytes | AsyncIterable<Bytes> | ((sink: ReplySink) => void);
  /** For a stream: whether each of its lines must be one chunk in HTTP/1, however they are written. */
  readonly isLines?: boolean;
  /** Releases the body. The host may call this once it no longer needs it. */
  readonly sent?: () => void;
  /** With status 101: takes over the WebSocket after the handshake. */
  readonly onSocket?: (socket: TextSocket) => void;
  /** Alternating names and values that are sent unchanged instead of `headers`. For replies that have passed middleware. */
  readonly finalHeaders?: readonly string[];
}

export type Handler = (request: ApiRequest) => ApiReply | Promise<ApiReply>;

export interface Route {
  readonly method: "GET" | "POST" | "PUT" | "DELETE" | "HEAD" | "OPTIONS" | "*";
  /** An exact path, or a prefix that ends with "/*". */
  readonly path: string;
  /** `stream`: the handler gets `chunks` instead of `body`. `waiting`: the reply depends on other clients, and may take long. */
  readonly kind: "unary" | "waiting" | "stream";
  readonly handle: Handler;
  /** For routes with several operations: the declared path of the one that the request matches, or undefined. */
  readonly pathOf?: (request: Pick<ApiRequest, "method" | "path">) => string | undefined;
  /** Whether the handler applies a header such as `If-Match` to this request. Default: it applies none, so they are refused. */
  readonly appliesCondition?: ((header: string, request: Pick<ApiRequest, "method" | "path">) => boolean) | undefined;
}
