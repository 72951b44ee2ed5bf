/** The two ways in which a route gets the body of a request over HTTP/2: whole, or as it arrives. */
import type { Buffer } from "node:buffer";
import type { Http2Stream, StreamHandler } from "../../adapters/http2/http2-stream.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { addPiece, joinBytes } from "../../core/bytes/chunks.ts";

/** Collects a body. @param then is called once, unless the stream ends before: with undefined if the body is too large */
export function wholeBody(bytesMax: number, then: (body: Bytes | undefined) => void): StreamHandler {
  let pieces: Bytes[] | null = [];
  let bytes = 0;
  const end = (body: Bytes | undefined): void => {
    pieces = null;
    then(body);
  };
  return {
    received: (chunk) => {
      if (pieces === null) return;
      if ((bytes += chunk.length) > bytesMax) end(undefined);
      else addPiece(pieces, chunk.toString("latin1") as Bytes, joinBytes);
    },
    receivedAll: () => void (pieces !== null && end(joinBytes(pieces))),
    streamOver: () => void (pieces = null),
  };
}

/** A body that arrives only as fast as it is taken. It ends without an error if the client leaves, which the sink of the reply reports. */
export class ArrivingBody implements StreamHandler, AsyncIterable<Uint8Array> {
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
    this.#chunk = new Uint8Array(chunk); // a copy, since the chunk is part of all that the socket has read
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
