/** Compresses messages with gzip. Sources: gRPC's compression.md, and RFC 1952 for the size at the end of the data. */
import { Buffer } from "node:buffer";
import { promisify } from "node:util";
import { gunzipSync, gzip, gzipSync } from "node:zlib";
import { grpcMessage } from "../../core/api/v3/codec/grpc-message.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { QuorateError, errMessageTooLarge } from "../../core/errors.ts";
import type { Requester } from "../../core/access/requester.ts";
import { Semaphore } from "../../core/flow/semaphore.ts";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import type { QueueMeter } from "../../core/flow/queue-meter.ts";

/** Compressing shorter messages would make them longer. */
const COMPRESS_BYTES_MIN = 1024;
/** Up to this size, compressing synchronously is as fast as using the thread pool. A megabyte takes up to 50 ms. */
const SYNC_BYTES_MAX = 4 * 1024;
/** Beyond this many queued bytes, messages are sent uncompressed. A single connection meets backpressure much earlier. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;

const gzipAsync = promisify(gzip);
const framed = (compressed: Buffer): Bytes => grpcMessage(compressed.toString("latin1") as Bytes, true);

/** Compresses the replies of a server. */
export class Compressor {
  /** One message at a time, because the same small thread pool writes the log. */
  readonly #thread: Semaphore;
  readonly #pending: MemoryBudget;

  /** @param unsentBytesMax budget for all unsent responses, of which the compression queue may use only a fraction */
  constructor(unsentBytesMax = Infinity, meter?: QueueMeter) {
    this.#thread = new Semaphore(1, meter);
    this.#pending = new MemoryBudget(Math.min(QUEUED_BYTES_MAX, unsentBytesMax / 4));
  }

  /** @returns the message with its prefix, compressed if that pays off and the client is still connected */
  compress(message: Bytes, client?: Pick<Requester, "isGone">): Bytes | Promise<Bytes> {
    if (message.length < COMPRESS_BYTES_MIN) return grpcMessage(message);
    if (message.length <= SYNC_BYTES_MAX) return framed(gzipSync(Buffer.from(message, "latin1")));
    return this.#pending.used < this.#pending.limit ? this.#compressAsync(message, client) : grpcMessage(message);
  }

  async #compressAsync(message: Bytes, client?: Pick<Requester, "isGone">): Promise<Bytes> {
    this.#pending.charge(message.length);
    try {
      return await this.#thread.run(async () =>
        client?.isGone?.() === true ? grpcMessage(message) : framed(await gzipAsync(Buffer.from(message, "latin1"))),
      );
    } finally {
      this.#pending.release(message.length);
    }
  }
}

/** The size that a compressed message claims to have. It is too low if the client lies, or has compressed it in several parts. */
export function claimedSize(compressed: Buffer): number {
  return Math.max(compressed.length, compressed.length < 4 ? 0 : compressed.readUInt32LE(compressed.length - 4));
}

/**
 * Decompresses a message.
 * @param bytesMax limit for the decompressed size, because a small message can expand to a very large one
 * @throws QuorateError messageTooLarge, badProtobuf
 */
export function decompress(compressed: Buffer, bytesMax: number): Bytes {
  const message = decompressUpTo(compressed, bytesMax);
  if (message === null) throw errMessageTooLarge(bytesMax + 1, bytesMax);
  return message;
}

/** Like `unpack`, but returns null if the message is too large. @throws QuorateError badProtobuf */
export function decompressUpTo(compressed: Buffer, bytesMax: number): Bytes | null {
  try {
    return gunzipSync(compressed, { maxOutputLength: bytesMax }).toString("latin1") as Bytes;
  } catch (error) {
    if (error instanceof RangeError) return null;
    const what = error instanceof Error ? error.message : String(error);
    throw new QuorateError("internal", "badProtobuf", `grpc: failed to decompress the received message: ${what}`);
  }
}
