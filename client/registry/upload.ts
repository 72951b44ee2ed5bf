/** Reads the body of a request for a service. A small one is buffered, and a large one is passed on while it arrives. */
import { whenAborted } from "../../core/recipes/when-aborted.ts";

/** A larger body may be streamed. */
export const BUFFERED_BYTES_MAX = 1024 * 1024;
/** `fetch` reads a few chunks before it has a connection. They must not add up to the buffered part. */
const CHUNK_BYTES_MAX = 64 * 1024;

type Chunk = Uint8Array<ArrayBuffer>;

interface BodyReader {
  read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array | undefined }>;
  cancel(reason: unknown): Promise<void>;
}

/** A body whose start stays in memory, so that another instance can get it if no connection was made. */
export class Upload {
  /** Called when the current attempt starts and stops waiting for the caller's data. */
  onWaiting: ((isWaiting: boolean) => void) | undefined;
  /** Set if the caller's body has failed. */
  failure: { readonly error: unknown } | undefined;
  /** Whether `open` can still provide the whole body. */
  isReplayable = true;
  readonly #reader: BodyReader;
  readonly #signal: AbortSignal | undefined;
  readonly #start: Chunk[] = [];
  #readBytes = 0;
  #attempt: ReadableStreamDefaultController<Chunk> | undefined;

  /** @param isLarge whether the body states a length above the buffered size */
  constructor(body: ReadableStream<Uint8Array>, signal: AbortSignal | undefined, isLarge: boolean) {
    this.#reader = isLarge ? readerOf(body) : body.getReader();
    this.#signal = signal;
  }

  /** Reads the start. @returns the whole body, unless it has more than `bytesMax` @throws its error, or the signal's reason */
  async buffer(bytesMax: number): Promise<ArrayBuffer | undefined> {
    while (this.#readBytes <= bytesMax) {
      const chunk = await this.#read();
      if (chunk === undefined) return new Blob(this.#start).arrayBuffer();
      for (let at = 0; at < chunk.length; at += CHUNK_BYTES_MAX) this.#start.push(chunk.subarray(at, at + CHUNK_BYTES_MAX));
    }
    return undefined;
  }

  /** Returns the body for one attempt. It ends with an error if it is incomplete. @param length the stated one, if any */
  open(length: number | undefined): ReadableStream<Chunk> {
    if (!this.isReplayable) throw new TypeError("a part of the request body has been sent already");
    let index = 0;
    let sentBytes = 0;
    // Copied, because a runtime may detach the buffer of a chunk.
    const next = async (): Promise<Chunk | undefined> => this.#start[index++]?.slice() ?? this.#readRest();
    const nextChecked = async (): Promise<Chunk | undefined> => {
      const chunk = await next();
      if (length === undefined) return chunk;
      sentBytes += chunk?.length ?? 0;
      const isShort = chunk === undefined && sentBytes < length;
      // With this chunk, the instance would consider the body complete.
      const isLong = sentBytes > length || (sentBytes === length && (await next()) !== undefined);
      if (isShort || isLong) throw new TypeError("the length of the request body differs from its Content-Length");
      return chunk;
    };
    const pull = async (controller: ReadableStreamDefaultController<Chunk>): Promise<void> => {
      const chunk = await nextChecked().catch((error: unknown) => {
        this.failure = { error };
        throw error;
      });
      if (this.#attempt !== controller) return;
      if (chunk === undefined) controller.close();
      else controller.enqueue(chunk);
    };
    return new ReadableStream<Chunk>({ start: (controller) => void (this.#attempt = controller), pull }, { highWaterMark: 0 });
  }

  /** Ends the stream of an attempt that has failed. Node would otherwise read the rest of the body and drop it. */
  stopAttempt(error: unknown): void {
    this.#attempt?.error(error);
    this.#attempt = undefined;
  }

  /** Frees the source of a body that will not be sent. */
  cancel(reason: unknown): void {
    this.#reader.cancel(reason).catch(() => {}); // a read reports a failed body
  }

  async #readRest(): Promise<Chunk | undefined> {
    this.isReplayable = false;
    this.#start.length = 0;
    this.onWaiting?.(true);
    const chunk = await this.#read();
    this.onWaiting?.(false);
    return chunk;
  }

  /** @returns a chunk that is not empty, or undefined at the end */
  async #read(): Promise<Chunk | undefined> {
    const unlink = whenAborted(this.#signal, () => this.cancel(this.#signal!.reason));
    try {
      for (;;) {
        const { done, value } = await this.#reader.read();
        if (done) return undefined;
        const chunk = await bytesOf(value!);
        this.#readBytes += chunk.length;
        if (chunk.length > 0) return chunk;
      }
    } finally {
      unlink();
      this.#signal?.throwIfAborted(); // a canceled body is incomplete, whether its read has ended or failed
    }
  }
}

/** The default reader of Workers returns only 4 KiB at a time, and each chunk costs CPU time. */
function readerOf(body: ReadableStream<Uint8Array>): BodyReader {
  if (!("FixedLengthStream" in globalThis)) return body.getReader();
  try {
    const reader = body.getReader({ mode: "byob" });
    const read: BodyReader["read"] = async () => {
      const { done, value } = await reader.read(new Uint8Array(CHUNK_BYTES_MAX));
      const isPartial = value !== undefined && value.length < CHUNK_BYTES_MAX;
      return { done, value: isPartial ? value.slice() : value }; // a view would retain the whole buffer
    };
    return { read, cancel: (reason) => reader.cancel(reason) };
  } catch {
    return body.getReader(); // it is not a byte stream
  }
}

/** Returns a plain array, because `slice` of Node's `Buffer` does not copy. Node's streams can also yield text. */
async function bytesOf(chunk: Uint8Array | string): Promise<Chunk> {
  if (ArrayBuffer.isView(chunk)) return new Uint8Array(chunk.buffer as ArrayBuffer, chunk.byteOffset, chunk.byteLength);
  return new Uint8Array(await new Blob([chunk]).arrayBuffer());
}
