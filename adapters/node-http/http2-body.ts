/** HTTP/2 request bodies, buffered or streamed. */
import type { Buffer } from "node:buffer";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { appendChunk, joinBytes } from "../../core/bytes/chunks.ts";

/** Buffers a body. @param then called once unless the stream closes first; with undefined if the body is too large */
export function wholeBody(bytesMax: number, then: (body: Bytes | undefined) => void): StreamHandler {
  let chunks: Bytes[] | null = [];
  let bytes = 0;
  const end = (body: Bytes | undefined): void => {
    chunks = null;
    then(body);
  };
  return {
    received: (chunk) => {
      if (chunks === null) return;
      if ((bytes += chunk.length) > bytesMax) end(undefined);
      else appendChunk(chunks, chunk.toString("latin1") as Bytes, joinBytes);
    },
    receivedAll: () => void (chunks !== null && end(joinBytes(chunks))),
    streamOver: () => void (chunks = null),
  };
}

/** A streamed body with backpressure. It ends without an error on a disconnect, which the reply's sink reports. */
export class StreamingBody implements StreamHandler, AsyncIterable<Uint8Array> {
  readonly #stream: Http2Stream;
  #chunk: Uint8Array | null = null;
  #hasEnded = false;
  #wake: (() => void) | null = null;

  constructor(stream: Http2Stream) {
    this.#stream = stream;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void, void> {
    try {
      for (;;) {
        if (this.#chunk === null && !this.#hasEnded) await this.#next();
        if (this.#chunk === null) return;
        yield this.#take();
      }
    } finally {
      this.streamOver();
      this.#stream.resume(); // the rest is ignored
    }
  }

  #next(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#stream.resume();
    });
  }

  #take(): Uint8Array {
    const chunk = this.#chunk!;
    this.#chunk = null;
    return chunk;
  }

  received(chunk: Buffer): void {
    if (this.#hasEnded) return;
    this.#chunk = new Uint8Array(chunk); // copied, since the chunk is a view of the socket's read buffer
    this.#stream.pause();
    this.#wake?.();
  }

  receivedAll(): void {
    this.#hasEnded = true;
    this.#wake?.();
  }

  streamOver(): void {
    this.#chunk = null;
    this.receivedAll();
  }
}
