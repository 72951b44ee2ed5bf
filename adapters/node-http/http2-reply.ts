/** Writes a reply to an HTTP/2 stream, with backpressure. */
import type { Socket } from "node:net";
import { CODE } from "../http2/frames.ts";
import { headerBlock } from "../http2/header-encoder.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import type { ApiReply, ReplySink } from "../../core/api/http/exchange.ts";
import type { HeaderList } from "../../core/api/http/reply-headers.ts";
import { isBodiless } from "../../core/api/http/transport.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { deadPeers } from "./connections/dead-peers.ts";
import { httpDate } from "./reply-head.ts";

/** Headers that only have a meaning in HTTP/1.1 (RFC 9113 section 8.2.2). */
const HTTP1_ONLY = new Set(["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"]);

/** Counts bytes that the client has not read. @returns a function that releases them */
export type Hold = (bytes: number) => () => void;

export class Http2Reply implements ReplySink {
  /** Whether the whole reply has been written to the stream. */
  hasEnded = false;
  readonly #stream: Http2Stream;
  readonly #socket: Socket;
  readonly #hold: Hold;
  #isOpen = true;
  #closed: (() => void) | null = null;
  #stopMonitoring: (() => void) | undefined;
  #resume: (() => void) | null = null;
  #unreadBytes = 0;
  #release: (() => void) | null = null;

  constructor(stream: Http2Stream, socket: Socket, hold: Hold) {
    this.#socket = socket;
    this.#stream = stream;
    this.#hold = hold;
  }

  /** @returns a promise for a chunked body, which rejects with the error of its source */
  send({ status, body }: ApiReply, headers: HeaderList): Promise<void> | undefined {
    const stream = this.#stream;
    const isBare = isBodiless(stream.head.method, status);
    const fields = ["date", httpDate()];
    for (let at = 0; at < headers.length; at += 2) if (!HTTP1_ONLY.has(headers[at]!)) fields.push(headers[at]!, headers[at + 1]!);
    if (typeof body === "string" && !isBare) fields.push("content-length", String(body.length));
    this.hasEnded = isBare || body === EMPTY;
    stream.respond(headerBlock(String(status), fields), this.hasEnded);
    if (stream.isOver) this.#isOpen = false;
    if (typeof body === "object") return this.#sendChunks(body[Symbol.asyncIterator]());
    if (typeof body === "function") body(this);
    else {
      this.write(body);
      this.end();
    }
    return undefined;
  }

  /** The source is ended as soon as the client is gone, also while it waits for the scheduler. */
  async #sendChunks(chunks: AsyncIterator<Bytes>): Promise<void> {
    let wake = (): void => {};
    const endSource = async (): Promise<void> => {
      await new Promise<void>((resolve) => this.onClose(resolve));
      wake();
      await chunks.return?.();
    };
    const pass = async (): Promise<void> => {
      while (this.#isOpen) {
        const { done, value } = await chunks.next();
        if (done === true) this.end();
        else if (!this.write(value) && this.#isOpen) await new Promise<void>((resolve) => this.onDrain((wake = resolve)));
      }
    };
    await Promise.all([endSource(), pass()]);
  }

  write(chunk: Bytes): boolean {
    const stream = this.#stream;
    if (!this.#isOpen) return false;
    if (stream.write(chunk)) return true;
    if (stream.isOverLimit) this.#abort();
    if (stream.isOver) return false;
    stream.onDrain(() => this.#drained());
    this.#release?.();
    this.#release = this.#hold((this.#unreadBytes += chunk.length));
    return false;
  }

  /** The writer is notified asynchronously, as for any disconnect. */
  #abort(): void {
    this.#isOpen = false;
    this.#stream.reset(CODE.enhanceYourCalm);
    if (this.#closed !== null) queueMicrotask(this.#closed);
  }

  onDrain(resume: () => void): void {
    this.#resume = resume;
  }

  closeIfUnacknowledged(timeoutMs: number): void {
    if (this.#isOpen) this.#stopMonitoring = deadPeers.monitor(this.#socket, timeoutMs);
  }

  onClose(closed: () => void): void {
    if (this.#isOpen) this.#closed = closed;
    else queueMicrotask(closed);
  }

  end(): void {
    if (!this.#isOpen) return;
    this.hasEnded = true;
    this.#stream.end(EMPTY);
    this.#close();
  }

  /** Call this when the stream closes. */
  streamOver(): void {
    this.#stopMonitoring?.();
    this.#uncount();
    this.#close();
  }

  #drained(): void {
    const resume = this.#resume;
    this.#resume = null;
    this.#uncount();
    if (resume !== null) queueMicrotask(resume); // the connection is in the middle of sending
  }

  #uncount(): void {
    this.#release?.();
    this.#release = null;
    this.#unreadBytes = 0;
  }

  #close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#closed?.();
  }
}
