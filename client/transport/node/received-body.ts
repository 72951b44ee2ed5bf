/** The body of a response from `node:http`. It is read ahead, so that a small one frees its connection even if nobody uses it. */
import { type Chunk, type Encoding, type ReadChunk, decompressed, joined, readAll } from "./decompression.ts";
import type { IncomingMessage } from "./modules.ts";

/** The connection pauses while more than this is unread. */
const UNREAD_BYTES_MAX = 64 * 1024;

/**
 * Like `fetch`, it closes the connection of a stream that a program has dropped. Nothing else would, because it is paused.
 * Only the open connection retains the body. A strong reference here could lead back to the stream, through `AsyncLocalStorage`.
 */
let droppedStreams: FinalizationRegistry<WeakRef<ReceivedBody>> | undefined;

/** It can be read once, in one of three ways. */
export class ReceivedBody {
  readonly #message: IncomingMessage;
  readonly #closeConnection: () => void;
  readonly #chunks: Chunk[] = [];
  #unreadBytes = 0;
  #hasEnded = false;
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(message: IncomingMessage, closeConnection: () => void) {
    this.#message = message;
    this.#closeConnection = closeConnection;
    message.on("data", (chunk) => {
      this.#chunks.push(chunk);
      this.#unreadBytes += chunk.length;
      if (this.#unreadBytes > UNREAD_BYTES_MAX) message.pause();
      this.#wake?.();
    });
    message.on("end", () => {
      // Closing the connection also ends a body that has no stated length.
      this.#hasEnded = this.#failure === undefined;
      this.#wake?.();
    });
    message.on("error", (cause) => this.fail(new TypeError("terminated", { cause })));
  }

  /** Closes the connection, unless the response has ended. */
  close(): void {
    if (!this.#hasEnded) this.#closeConnection();
  }

  /** Makes reads fail after the part that has arrived, unless that is the whole body. */
  fail(error: unknown): void {
    if (this.#message.complete) return;
    this.#failure ??= { error };
    this.#wake?.();
  }

  /** The whole body, if it has arrived already. */
  arrived(): Chunk | undefined {
    return this.#hasEnded ? joined(this.#chunks) : undefined;
  }

  /** The whole body. @param encodings those to undo @throws TypeError if the connection breaks; the reason of the request's signal */
  async bytes(encodings: readonly Encoding[]): Promise<Chunk> {
    if (this.#hasEnded && encodings.length === 0) return joined(this.#chunks);
    return readAll(this.#reader(encodings));
  }

  /** The body as it arrives. It is a byte stream, like that of `fetch`. @param encodings those to undo */
  stream(encodings: readonly Encoding[]): ReadableStream<Chunk> {
    const read = this.#reader(encodings);
    const pull = async (controller: ReadableByteStreamController): Promise<void> => {
      const chunk = await read();
      // Copied, because the stream detaches the buffer, which Node may share.
      if (chunk !== undefined) return controller.enqueue(new Uint8Array(chunk));
      controller.close();
      controller.byobRequest?.respond(0);
    };
    const stream = new ReadableStream({ type: "bytes", pull, cancel: () => this.close() });
    if (!this.#hasEnded) (droppedStreams ??= new FinalizationRegistry(closeDropped)).register(stream, new WeakRef(this));
    return stream;
  }

  #reader(encodings: readonly Encoding[]): ReadChunk {
    if (encodings.length === 0) return () => this.#read();
    const read = decompressed(() => this.#read(), encodings);
    // The content can fail or end before the body does.
    return async () => {
      let chunk: Chunk | undefined;
      try {
        return (chunk = await read());
      } finally {
        if (chunk === undefined) this.close();
      }
    };
  }

  /** @returns undefined at the end */
  async #read(): Promise<Chunk | undefined> {
    while (this.#chunks.length === 0 && !this.#hasEnded) {
      if (this.#failure) throw this.#failure.error;
      this.#message.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    const chunk = this.#chunks.shift();
    this.#unreadBytes -= chunk?.length ?? 0;
    return chunk;
  }
}

const closeDropped = (body: WeakRef<ReceivedBody>): void => body.deref()?.close();
