/** Compresses messages with gzip. Sources: gRPC's compression.md, and RFC 1952 for the size at the end of the data. */
import { Buffer } from "node:buffer";
import { promisify } from "node:util";
import { gunzipSync, gzip, gzipSync } from "node:zlib";
import { grpcMessage } from "../../core/api/v3/codec/grpc-message.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { QuorateError, errMessageTooLarge } from "../../core/errors.ts";
import type { Asker } from "../../core/api/requester.ts";
import { Semaphore } from "../../core/flow/semaphore.ts";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import type { QueueMeter } from "../../core/flow/queue-meter.ts";

/** Compressing shorter messages would make them longer. */
const PACKED_BYTES_MIN = 1024;
/** Up to this size, compressing takes no longer than asking another thread to. A megabyte takes up to 50 ms. */
const PACKED_AT_ONCE_BYTES = 4 * 1024;
/** While so much waits for that thread, further messages are sent as they are. The reads of one connection are slowed down long before. */
const PACKING_BYTES_MAX = 64 * 1024 * 1024;

const gzipAside = promisify(gzip);
const framed = (packed: Buffer): Bytes => grpcMessage(packed.toString("latin1") as Bytes, true);

/** Compresses the replies of a server. */
export class Packer {
  /** One at a time, because the same few threads also write the log. */
  readonly #thread: Semaphore;
  readonly #pending: MemoryBudget;

  /** @param unsentBytesMax limit for all replies that are not sent yet. Those that wait here count too, and must leave room for the others. */
  constructor(unsentBytesMax = Infinity, meter?: QueueMeter) {
    this.#thread = new Semaphore(1, meter);
    this.#pending = new MemoryBudget(Math.min(PACKING_BYTES_MAX, unsentBytesMax / 4));
  }

  /** @returns the message with its prefix, compressed if that pays off and somebody still waits for it */
  pack(message: Bytes, asker?: Pick<Asker, "isGone">): Bytes | Promise<Bytes> {
    if (message.length < PACKED_BYTES_MIN) return grpcMessage(message);
    if (message.length <= PACKED_AT_ONCE_BYTES) return framed(gzipSync(Buffer.from(message, "latin1")));
    return this.#pending.tryReserve(message.length) ? this.#packAside(message, asker) : grpcMessage(message);
  }

  async #packAside(message: Bytes, asker?: Pick<Asker, "isGone">): Promise<Bytes> {
    try {
      return await this.#thread.run(async () =>
        asker?.isGone?.() === true ? grpcMessage(message) : framed(await gzipAside(Buffer.from(message, "latin1"))),
      );
    } finally {
      this.#pending.release(message.length);
    }
  }
}

/** The size that a compressed message claims to have. It is too low if the client lies, or has compressed it in several parts. */
export function claimedSize(packed: Buffer): number {
  return Math.max(packed.length, packed.length < 4 ? 0 : packed.readUInt32LE(packed.length - 4));
}

/**
 * Decompresses a message.
 * @param bytesMax limit for the decompressed size, because a small message can expand to a very large one
 * @throws QuorateError messageTooLarge, badProtobuf
 */
export function unpack(packed: Buffer, bytesMax: number): Bytes {
  const message = unpackUpTo(packed, bytesMax);
  if (message === null) throw errMessageTooLarge(bytesMax + 1, bytesMax);
  return message;
}

/** The same, but null if it is larger. @throws QuorateError badProtobuf */
export function unpackUpTo(packed: Buffer, bytesMax: number): Bytes | null {
  try {
    return gunzipSync(packed, { maxOutputLength: bytesMax }).toString("latin1") as Bytes;
  } catch (error) {
    if (error instanceof RangeError) return null;
    const what = error instanceof Error ? error.message : String(error);
    throw new QuorateError("internal", "badProtobuf", `grpc: failed to decompress the received message: ${what}`);
  }
}
