/**
 * Answers HTTP/2 requests other than gRPC with the routes of the table. The Fetch API is not between them: its objects would be most of the
 * memory of an open request, and others would wait for the garbage collector.
 */
import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { RequestLimits } from "../../adapters/grpc/other-requests.ts";
import { CODE } from "../../adapters/http2/frames.ts";
import { headerBlock } from "../../adapters/http2/header-encoder.ts";
import type { RequestHead } from "../../adapters/http2/header-field.ts";
import type { Http2Stream, StreamHandler } from "../../adapters/http2/http2-stream.ts";
import type { App, AppDeps } from "../../core/api/app/create-app.ts";
import {
  type ApiReply,
  type ApiRequest,
  type ConnectionFacts,
  REQUEST_ID,
  type RequestSource,
  traceIdOf,
} from "../../core/api/http/exchange.ts";
import { bodyTooLargeReply, internalErrorReply, textPage } from "../../core/api/http/pages.ts";
import type { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { type TableRoute, countReply } from "../../core/api/http/route-table.ts";
import { replyOfAccess, replyWithoutRoute } from "../../core/api/http/unrouted.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { isQuorateError } from "../../core/errors.ts";
import type { ConnectionBuffers } from "../connections/connection-buffers.ts";
import { ArrivingBody, wholeBody } from "./http2-body.ts";
import { Http2Reply } from "./http2-reply.ts";
import type { ServedNamespaces } from "../namespaces.ts";
import { isHeaderValue } from "./reply-headers.ts";

type Served = Pick<App, "table" | "access">;

export interface Http2RequestOptions {
  /** The default store. */
  readonly served: Served;
  readonly namespaces?: Pick<ServedNamespaces, "at"> | undefined;
  readonly bodyBytesMax: number;
  /** Called with the error of a route. The client gets status 500, or a reset if the reply has begun. */
  readonly onError: AppDeps["onError"];
  readonly factsOf: (socket: Socket) => ConnectionFacts;
  /** Counts the replies that are not read. */
  readonly buffers: Pick<ConnectionBuffers, "hold">;
}

/** Returns `OtherOptions.onOther`. */
export function answerHttp2(options: Http2RequestOptions): (stream: Http2Stream, socket: Socket, limits?: RequestLimits) => void {
  return (stream, socket, limits) => new Http2Exchange(stream, socket, options, limits).run();
}

/** Several fields of one name count as one list (RFC 9110 section 5.3), so that no condition is overlooked. */
function headerIn(head: RequestHead, name: string): string | undefined {
  let all: string | undefined;
  for (const field of head.fields) if (field.name === name) all = all === undefined ? bare(field.value) : `${all}, ${bare(field.value)}`;
  return all ?? (name === "host" ? head.authority : undefined);
}

const isBlank = (char: string | undefined): boolean => char === " " || char === "\t";

/** Not `trim`, which would also take the last byte of some characters in UTF-8. */
function bare(value: string): string {
  let [from, to] = [0, value.length];
  while (isBlank(value[from])) from++;
  while (to > from && isBlank(value[to - 1])) to--;
  return value.slice(from, to);
}

/** curl sends a query as it was typed. */
const encoded = (target: string): string =>
  target.replace(/[^!-~]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);

class Http2Exchange implements ApiRequest, StreamHandler {
  readonly method: string;
  /** Without the part that selects a namespace, which is `#base`. */
  path: string;
  readonly query: string;
  body: Bytes = EMPTY;
  chunks?: AsyncIterable<Uint8Array>;
  readonly certificateName: string | undefined;
  readonly room: MemoryBudget | undefined;
  readonly whenReading: ApiRequest["whenReading"];
  readonly #stream: Http2Stream;
  readonly #options: Http2RequestOptions;
  readonly #facts: ConnectionFacts;
  readonly #reply: Http2Reply;
  #served: Served;
  #base = "";
  #reader: StreamHandler | null = null;
  /** Who is told when the stream is over. */
  #listeners: Set<() => void> | null = null;

  constructor(stream: Http2Stream, socket: Socket, options: Http2RequestOptions, limits: RequestLimits | undefined) {
    const target = encoded(stream.head.path);
    const mark = target.indexOf("?");
    this.method = stream.head.method;
    this.path = mark < 0 ? target : target.slice(0, mark);
    this.query = mark < 0 ? "" : target.slice(mark + 1);
    this.#facts = options.factsOf(socket);
    this.certificateName = this.#facts.certificateName;
    this.room = limits?.room;
    this.whenReading = limits && (() => this.#orOver(limits.whenReading?.()));
    this.#stream = stream;
    this.#options = options;
    this.#served = options.served;
    this.#reply = new Http2Reply(stream, socket, (bytes) => options.buffers.hold(socket, bytes));
    stream.handler = this;
    stream.resetsLate = true;
  }

  header(name: string): string | undefined {
    return headerIn(this.#stream.head, name);
  }

  get source(): RequestSource {
    const traceId = traceIdOf(this.header("traceparent"));
    return { from: this.#facts.from, request: `${this.method} ${this.path}`, requestId: this.header(REQUEST_ID), traceId };
  }

  onHangUp(listener: () => void): void {
    if (this.isGone()) queueMicrotask(listener);
    else (this.#listeners ??= new Set()).add(() => void (this.#reply.hasEnded || listener()));
  }

  isGone(): boolean {
    return this.#stream.isOver;
  }

  /** Ends a wait with the stream at the latest, so that the handler can let go of what it holds. */
  #orOver(wait: Promise<void> | undefined): Promise<void> | undefined {
    if (wait === undefined || this.isGone()) return undefined;
    return new Promise((resolve) => {
      (this.#listeners ??= new Set()).add(resolve);
      void wait.then(() => (this.#listeners?.delete(resolve), resolve()));
    });
  }

  /** Finds the route, reads the body unless the route streams it, and calls the handler. */
  run(): void {
    const stream = this.#stream;
    const route = this.#find();
    if ("status" in route) this.#send(route);
    else if (route.kind !== "stream" && (stream.head.contentLength ?? 0) > this.#options.bodyBytesMax) this.#handle(route, undefined);
    else {
      if (this.header("expect")?.toLowerCase() === "100-continue") stream.respond(headerBlock("100", []), false);
      const hasBody = this.method !== "GET" && this.method !== "HEAD" && !stream.isExhausted;
      if (route.kind === "stream") return this.#handleStream(route);
      if (hasBody) this.#reader = wholeBody(this.#options.bodyBytesMax, (body) => this.#handle(route, body));
      else this.#handle(route, EMPTY);
    }
    // `OtherRequests` has yet to put itself in between, to count the parts of an incomplete body.
    if (stream.hasWaitingData && !stream.hasAll) queueMicrotask(() => stream.resume());
    else stream.resume();
  }

  #find(): TableRoute | ApiReply {
    if (!this.path.startsWith("/") && this.method !== "OPTIONS") return textPage(400, "400 Bad Request\n"); // such as the method CONNECT
    const within = this.#options.namespaces?.at(this.path, (name) => this.header(name));
    if (within !== undefined && "status" in within) return within;
    if (within !== undefined) [this.path, this.#base, this.#served] = [within.path, within.base, within.served ?? this.#served];
    const { access, table } = this.#served;
    return replyOfAccess(access, this, this.#facts.isSecure) ?? table.find(this.method, this.path) ?? replyWithoutRoute(table, this);
  }

  #handleStream(route: TableRoute): void {
    this.#reader = this.chunks = new ArrivingBody(this.#stream);
    this.#handle(route, EMPTY);
  }

  /** @param body undefined if it is too large */
  #handle(route: TableRoute, body: Bytes | undefined): void {
    const beganMs = performance.now();
    const send = (reply: ApiReply): void => {
      countReply(route, this, reply, (performance.now() - beganMs) / 1_000);
      this.#send(reply);
    };
    const fail = (error: unknown): void => {
      this.#options.onError(error, this);
      if (this.#reply.hasBegun) this.#stream.reset(CODE.internal);
      else send(internalErrorReply(this.path));
    };
    this.body = body ?? EMPTY;
    try {
      const reply = body === undefined ? bodyTooLargeReply(this.path) : route.handle(this);
      if (reply instanceof Promise) void reply.then(send).catch(fail);
      else send(reply);
    } catch (error) {
      fail(error);
    }
  }

  #send(reply: ApiReply): void {
    const headers = this.#served.access.headersFor(reply, this.header("origin"), this.path);
    const requestId = this.header(REQUEST_ID);
    if (requestId !== undefined && isHeaderValue(requestId)) headers[REQUEST_ID] = requestId;
    if (headers["location"]?.startsWith("/") === true) headers["location"] = this.#base + headers["location"];
    this.body = EMPTY; // an unread reply must not keep it
    this.#reply.send({ ...reply, headers })?.catch((error: unknown) => {
      // The client must not take what it has for the whole. It was too slow if the error is an expected one.
      if (!isQuorateError(error)) this.#options.onError(error, this);
      this.#stream.reset(CODE.internal);
    });
  }

  received(chunk: Buffer): void {
    this.#reader?.received(chunk);
  }

  receivedAll(): void {
    this.#reader?.receivedAll();
  }

  streamOver(): void {
    const listeners = this.#listeners;
    this.#listeners = null;
    this.#reader?.streamOver();
    this.#reply.streamOver();
    for (const listener of listeners ?? []) listener();
  }
}
