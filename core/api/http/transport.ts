/** The contract between the pipeline and a transport (HTTP/1, HTTP/2, Fetch). A transport only parses requests and writes replies. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { type ApiReply, type ApiRequest, REQUEST_ID, traceIdOf } from "./exchange.ts";
import type { RequestSource } from "../../access/credentials.ts";
import type { HeaderList } from "./reply-headers.ts";
import type { TableRoute } from "./route-table.ts";

/** Size of the request line and all header lines. Keys of the v2 API are part of the request line, so Node's 16 KiB are not enough. */
export const HEADER_BYTES_MAX = 64 * 1024;

/** One request and the means to answer it. Handlers receive this same object, so the pipeline allocates no second one. */
export abstract class Exchange implements ApiRequest {
  readonly method: string;
  /** The pipeline moves a namespace prefix, such as `/ns/orders`, from `path` to `base`. */
  path: string;
  base = "";
  readonly query: string;
  body: Bytes = EMPTY;
  chunks?: AsyncIterable<Uint8Array>;
  /** Set by the pipeline: the route whose metrics count the reply. */
  route: TableRoute | undefined;
  /** Set by the pipeline: whether the request goes to the interceptor. */
  isIntercepted = false;
  /** Set by the pipeline. */
  serveSubrequest: ApiRequest["serveSubrequest"];

  /** @param target path and query as sent, or an absolute URL (RFC 9112 section 3.2) */
  constructor(method: string, target: string) {
    const relative = target.startsWith("/") ? target : target.replace(/^[a-z][a-z\d+.-]*:\/\/[^/?#]*\/?([^#]*).*/i, "/$1");
    const mark = relative.indexOf("?");
    this.method = method;
    this.path = mark < 0 ? relative : relative.slice(0, mark);
    this.query = mark < 0 ? "" : relative.slice(mark + 1);
  }

  /** All request headers, as alternating lower-case names and values. */
  abstract readonly fields: readonly string[];
  /** See `ConnectionInfo`. */
  abstract readonly isSecure: boolean;
  abstract readonly from: string | undefined;
  abstract readonly certificateName: string | undefined;

  /** Sends the reply. The transport adds only framing headers, such as the length. @param headers replace those of `reply` */
  abstract write(reply: ApiReply, headers: HeaderList): void;
  /** Aborts a reply that has started, so that the client cannot mistake it for a complete one. */
  abstract abort(): void;
  /** Called with the reply to each subrequest, for transports whose connections depend on replies. */
  onSubrequestReply?(status: number, headers: HeaderList): void;

  /** Whether the client asks for a WebSocket and the transport can open one. */
  get canUpgrade(): boolean {
    return false;
  }

  /** Repeated headers form one list (RFC 9110 section 5.3). For those that cannot be lists, the first value counts, as in etcd. */
  header(name: string): string | undefined {
    const { fields } = this;
    let value: string | undefined;
    for (let at = 0; at < fields.length; at += 2) {
      if (fields[at] === name) value = value === undefined ? fields[at + 1] : `${value}, ${fields[at + 1]}`;
    }
    // Split after joining, because the Fetch API provides only the joined value.
    const isSingle = name === "authorization" || name === "content-type" || name === "host";
    return isSingle && value?.includes(", ") === true ? value.slice(0, value.indexOf(", ")) : value;
  }

  get source(): RequestSource {
    const traceId = traceIdOf(this.header("traceparent"));
    return { from: this.from, request: `${this.method} ${this.path}`, requestId: this.header(REQUEST_ID), traceId };
  }
}

/** Whether a reply has neither a body nor a length (RFC 9110 section 8.6). */
export function isBodiless(method: string, status: number): boolean {
  return method === "HEAD" || status === 204 || status === 304;
}
