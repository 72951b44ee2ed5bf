/** The body of a response from `node:http`. It is read ahead, so that a small one frees its connection even if nobody uses it. */
import type { IncomingMessage } from "./modules.ts";

/** The connection pauses while more than this is unread. */
const UNREAD_BYTES_MAX = 64 * 1024;

type Chunk = Uint8Array<ArrayBuffer>;

/** Like `fetch`, it closes the connection of a stream that a program has dropped. Nothing else would, because it is paused. */
let droppedStreams: FinalizationRegistry<() => void> | undefined;

/** It can be read once, in one of three ways. */
export class ReceivedBody {
  /** Closes the connection, unless the response has ended. */
  readonly close: () => void;
  readonly #message: IncomingMessage;
  readonly #chunks: Chunk[] = [];
  #unreadBytes = 0;
  #hasEnded = false;
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(message: IncomingMessage, close: () => void) {
    this.#message = message;
    this.close = close;
    message.on("data", (chunk) => {
      this.#chunks.push(chunk);
      this.#unreadBytes += chunk.length;
      if (this.#unreadBytes > UNREAD_BYTES_MAX) message.pause();
      this.#wake?.();
    });
    message.on("end", () => {
      this.#hasEnded = true;
      this.#wake?.();
    });
    message.on("error", (cause) => this.fail(new TypeError("terminated", { cause })));
  }

  /** Makes reads fail after the part that has arrived, unless that is the whole body. */
  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake?.();
  }

  /** The whole body, if it has arrived already. */
  arrived(): Chunk | undefined {
    return this.#hasEnded ? joined(this.#chunks) : undefined;
  }

  /** The whole body. @throws TypeError if the connection breaks; the reason of the request's signal */
  async bytes(): Promise<Chunk> {
    const chunks: Chunk[] = [];
    while (!this.#hasEnded) chunks.push((await this.#read()) ?? new Uint8Array());
    return joined(chunks.concat(this.#chunks));
  }

  /** The body as it arrives. It is a byte stream, like that of `fetch`. */
  stream(): ReadableStream<Chunk> {
    const pull = async (controller: ReadableByteStreamController): Promise<void> => {
      const chunk = await this.#read();
      // Copied, because the stream detaches the buffer, which Node may share.
      if (chunk !== undefined) return controller.enqueue(new Uint8Array(chunk));
      controller.close();
      controller.byobRequest?.respond(0);
    };
    const stream = new ReadableStream({ type: "bytes", pull, cancel: this.close });
    (droppedStreams ??= new FinalizationRegistry((close) => close())).register(stream, this.close);
    return stream;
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

function joined(chunks: readonly Chunk[]): Chunk {
  if (chunks.length === 1) return chunks[0]!;
  const whole = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return whole;
}
