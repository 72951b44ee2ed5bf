/** The HTTP/2 transport for requests other than gRPC. It avoids Fetch objects, which would be most of the memory of an open request. */
import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { RequestLimits } from "../grpc/other-requests.ts";
import { CODE } from "../http2/frames.ts";
import { headerBlock } from "../http2/header-encoder.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import { type ApiReply, type ApiRequest, addressOf } from "../../core/api/http/exchange.ts";
import { bodyTooLargeReply } from "../../core/api/http/pages.ts";
import type { Destination, Pipeline } from "../../core/api/http/pipeline.ts";
import type { HeaderList } from "../../core/api/http/reply-headers.ts";
import { Exchange } from "../../core/api/http/transport.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import type { ConnectionBuffers } from "./connections/connection-buffers.ts";
import type { ServerTls } from "./acceptor.ts";
import { StreamingBody, wholeBody } from "./http2-body.ts";
import { type Hold, Http2Reply } from "./http2-reply.ts";

export interface Http2RequestOptions {
  readonly pipeline: Pipeline;
  readonly tls: Pick<ServerTls, "certificateNameOf"> | undefined;
  /** Counts unread replies. */
  readonly buffers: Pick<ConnectionBuffers, "hold">;
}

/** Returns `OtherOptions.onOther`. */
export function answerHttp2(options: Http2RequestOptions): (stream: Http2Stream, socket: Socket, limits?: RequestLimits) => void {
  return (stream, socket, limits) => new Http2Exchange(stream, socket, options, limits).run();
}

const isBlank = (char: string | undefined): boolean => char === " " || char === "\t";

/** `trim` would also remove the last byte of some UTF-8 characters. */
function trimBlanks(value: string): string {
  let [from, to] = [0, value.length];
  while (isBlank(value[from])) from++;
  while (to > from && isBlank(value[to - 1])) to--;
  return value.slice(from, to);
}

/** curl sends a query as it was typed. */
const percentEncode = (target: string): string =>
  target.replace(/[^!-~]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);

class Http2Exchange extends Exchange implements StreamHandler {
  readonly fields: string[] = [];
  readonly isSecure: boolean;
  readonly from: string | undefined;
  readonly certificateName: string | undefined;
  readonly requestBudget: ApiRequest["requestBudget"];
  readonly whenReading: ApiRequest["whenReading"];
  readonly holdUnsent: Hold;
  readonly #stream: Http2Stream;
  readonly #pipeline: Pipeline;
  readonly #reply: Http2Reply;
  #reader: StreamHandler | null = null;
  /** Called when the stream closes. */
  #listeners: Set<() => void> | null = null;

  constructor(stream: Http2Stream, socket: Socket, { pipeline, tls, buffers }: Http2RequestOptions, limits: RequestLimits | undefined) {
    super(stream.head.method, percentEncode(stream.head.path));
    for (const { name, value } of stream.head.fields) if (!name.startsWith(":")) this.fields.push(name, trimBlanks(value));
    if (this.header("host") === undefined) this.fields.push("host", stream.head.authority);
    this.isSecure = "encrypted" in socket;
    this.from = addressOf(socket);
    this.certificateName = tls?.certificateNameOf(socket);
    this.requestBudget = limits?.requestBudget;
    this.whenReading = limits && (() => this.#orClosed(limits.whenReading?.()));
    this.#stream = stream;
    this.#pipeline = pipeline;
    this.holdUnsent = (bytes) => buffers.hold(socket, bytes);
    this.#reply = new Http2Reply(stream, socket, this.holdUnsent);
    stream.handler = this;
    stream.resetsLate = true;
  }

  onHangUp(listener: () => void): void {
    if (this.isGone()) queueMicrotask(listener);
    else (this.#listeners ??= new Set()).add(() => void (this.#reply.hasEnded || listener()));
  }

  isGone(): boolean {
    return this.#stream.isOver;
  }

  /** Ends a wait when the stream closes at the latest, so that the handler can release what it holds. */
  #orClosed(wait: Promise<void> | undefined): Promise<void> | undefined {
    if (wait === undefined || this.isGone()) return undefined;
    return new Promise((resolve) => {
      (this.#listeners ??= new Set()).add(resolve);
      void wait.then(() => (this.#listeners?.delete(resolve), resolve()));
    });
  }

  /** Reads the body, unless the destination streams it, and passes the request to the pipeline. */
  run(): void {
    const stream = this.#stream;
    const pipeline = this.#pipeline;
    const destination = pipeline.route(this);
    if ("status" in destination) pipeline.reply(this, destination);
    else if (destination.kind !== "stream" && (stream.head.contentLength ?? 0) > pipeline.bodyBytesMax)
      this.#handle(destination, undefined);
    else {
      if (this.header("expect")?.toLowerCase() === "100-continue") stream.respond(headerBlock("100", []), false);
      if (destination.kind === "stream") {
        this.#reader = this.chunks = new StreamingBody(stream);
        return pipeline.handle(this, destination);
      }
      const hasBody = this.method !== "GET" && this.method !== "HEAD" && !stream.isExhausted;
      if (hasBody) this.#reader = wholeBody(pipeline.bodyBytesMax, (body) => this.#handle(destination, body));
      else pipeline.handle(this, destination);
    }
    // `OtherRequests` must first wrap this handler, to count the chunks of an incomplete body.
    if (stream.hasWaitingData && !stream.hasAll) queueMicrotask(() => stream.resume());
    else stream.resume();
  }

  /** @param body undefined if it is too large */
  #handle(destination: Destination, body: Bytes | undefined): void {
    if (body === undefined) return this.#pipeline.reply(this, bodyTooLargeReply(this.path));
    this.body = body;
    this.#pipeline.handle(this, destination);
  }

  write(reply: ApiReply, headers: HeaderList): void {
    this.body = EMPTY; // an unread reply must not retain the request body
    this.#reply.send(reply, headers)?.catch((error: unknown) => this.#pipeline.abort(this, error));
  }

  abort(): void {
    this.#stream.reset(CODE.internal);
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
