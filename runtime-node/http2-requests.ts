/** Passes HTTP/2 requests to a handler for the Fetch API, and its responses back, both only as fast as the other side reads. */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { RequestLimits } from "../adapters/grpc/other-requests.ts";
import { CODE } from "../adapters/http2/frames.ts";
import { headerBlock } from "../adapters/http2/header-encoder.ts";
import { KIND } from "../adapters/http2/header-field.ts";
import type { Http2Stream, StreamHandler } from "../adapters/http2/http2-stream.ts";
import { type Bytes, EMPTY } from "../core/bytes/bytes.ts";
import { whenAborted } from "../core/recipes/when-aborted.ts";
import type { ConnectionBuffers } from "./connection-buffers.ts";

/** Answers a request. Its socket tells who sent it. */
export type FetchHandler = (request: Request, socket: Socket, limits?: RequestLimits) => Response | Promise<Response>;

/** Headers that only have a meaning in HTTP/1.1 (RFC 9113 section 8.2.2). */
const OF_HTTP1 = new Set(["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"]);
/** Shared, since making an error takes longer than all else at the end of a request. */
const OVER = new DOMException("the client has cancelled the request", "AbortError");
const REFUSED = { status: 400, headers: { "content-type": "text/plain; charset=utf-8" } };

/** @param onError called with an error of the handler. The client gets a reset @param buffers counts the replies that are not read */
export function answerHttp2(
  handler: FetchHandler,
  onError: (error: unknown, request: { method: string; path: string }) => void,
  buffers?: Pick<ConnectionBuffers, "hold">,
) {
  return (stream: Http2Stream, socket: Socket, limits?: RequestLimits): void => {
    const exchange = new Exchange(stream, (bytes) => buffers?.hold(socket, bytes));
    exchange
      .run((request) => handler(request, socket, limits && { ...limits, whenReading: () => exchange.orOver(limits.whenReading?.()) }))
      .catch((error: unknown) => {
        if (!exchange.isOver) onError(error, stream.head);
        exchange.cancel();
      });
  };
}

type Hold = (bytes: number) => (() => void) | undefined;

class Exchange implements StreamHandler {
  readonly #stream: Http2Stream;
  readonly #hold: Hold;
  readonly #gone = new AbortController();
  #body: ReadableStreamDefaultController<Uint8Array> | null = null;
  #wake: (() => void) | null = null;

  constructor(stream: Http2Stream, hold: Hold) {
    this.#stream = stream;
    this.#hold = hold;
    stream.handler = this;
    stream.resetsLate = true;
  }

  get isOver(): boolean {
    return this.#stream.isOver;
  }

  async run(answer: (request: Request) => Response | Promise<Response>): Promise<void> {
    const stream = this.#stream;
    if (stream.head.get("expect")?.toLowerCase() === "100-continue") stream.respond(headerBlock("100", []), false);
    let request: Request;
    try {
      request = this.#request();
    } catch {
      return this.#send(new Response("400 Bad Request\n", REFUSED)); // such as the method CONNECT
    }
    return this.#send(await answer(request));
  }

  /** Ends a wait with the stream at the latest, so that the handler can let go of what it holds. */
  orOver(wait: Promise<void> | undefined): Promise<void> | undefined {
    return wait && new Promise((resolve) => void wait.then(whenAborted(this.#gone.signal, resolve)).then(resolve));
  }

  cancel(): void {
    this.#stream.reset(CODE.internal);
  }

  #request(): Request {
    const { method, scheme, path, authority, fields } = this.#stream.head;
    const headers = new Headers();
    for (const { name, value, kind } of fields) if (kind !== KIND.pseudo) headers.append(name, value);
    if (!headers.has("host")) headers.set("host", authority);
    const host = URL.canParse(`http://${authority}`) ? authority : "localhost";
    const hasBody = method !== "GET" && method !== "HEAD" && !this.#stream.isExhausted;
    // The rest of a request without a meaning for its body is ignored.
    if (!hasBody) this.#stream.resume();
    return new Request(`${scheme}://${host}${path}`, {
      method,
      headers,
      signal: this.#gone.signal,
      ...(hasBody ? { body: this.#bodyStream(), duplex: "half" } : {}),
    } as RequestInit);
  }

  #bodyStream(): ReadableStream<Uint8Array> {
    return new ReadableStream({
      start: (controller) => void (this.#body = controller),
      pull: () => this.#stream.resume(),
      cancel: () => {
        this.#body = null;
        this.#stream.resume();
      },
    });
  }

  received(chunk: Buffer): void {
    if (this.#body === null) return;
    this.#body.enqueue(new Uint8Array(chunk));
    if ((this.#body.desiredSize ?? 0) <= 0) this.#stream.pause();
  }

  receivedAll(): void {
    this.#body?.close();
    this.#body = null;
  }

  streamOver(): void {
    this.#body?.error(OVER);
    this.#body = null;
    this.#gone.abort(OVER);
    this.#wake?.();
  }

  async #send({ status, headers, body }: Response): Promise<void> {
    const stream = this.#stream;
    const fields = ["date", new Date().toUTCString()];
    for (const [name, value] of headers) if (!OF_HTTP1.has(name) && name !== "date") fields.push(name, value);
    const isBare = body === null || stream.head.method === "HEAD";
    stream.respond(headerBlock(String(status), fields), isBare);
    if (isBare) {
      await body?.cancel();
      return;
    }
    return this.#sendBody(body.getReader());
  }

  /** Keeps neither the response nor a chunk while it waits, since each may have a copy of a large value. */
  async #sendBody(reader: ReadableStreamDefaultReader<Uint8Array>): Promise<void> {
    const stream = this.#stream;
    for (;;) {
      const isDone = await reader.read().then<boolean | void>(({ done, value }) => done || this.#write(value));
      if (stream.isOver) return reader.cancel();
      if (isDone === true) return stream.end(EMPTY);
    }
  }

  /** @returns a promise if the client has to read before more is written */
  #write({ buffer, byteOffset, byteLength }: Uint8Array): Promise<void> | undefined {
    const stream = this.#stream;
    if (stream.write(Buffer.from(buffer, byteOffset, byteLength).toString("latin1") as Bytes)) return undefined;
    if (stream.isOverLimit) stream.reset(CODE.enhanceYourCalm);
    return stream.isOver ? undefined : this.#room().then(this.#hold(byteLength));
  }

  /** Resolves when the client has read what was sent, or is gone. */
  #room(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.isOver) resolve();
      else this.#stream.onDrain(resolve);
    });
  }
}
