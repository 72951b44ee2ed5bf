/**
 * Splits the bytes of a request into messages. Buffers at most one message, and refuses one that is too long as soon as its length is
 * known. All readers of a connection, and of the server, share a further limit, because a client can start a message on each of many streams
 * and complete none.
 */
import { Buffer } from "node:buffer";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { GRPC_PREFIX_BYTES } from "../../core/api/v3/codec/grpc-message.ts";
import { QuorateError, errMessageTooLarge, errTooManyRequests } from "../../core/errors.ts";
import type { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { holdChunk } from "../http2/own-buffers.ts";

/** A message without its prefix. It is a `Buffer` if it is compressed. */
export type Message = Bytes | Buffer;

/** Messages that have arrived together. */
export interface Messages extends Iterable<Message> {
  readonly length: number;
}

export class MessageReader {
  readonly #bytesMax: number;
  readonly #encoding: string;
  readonly #budget: MemoryBudget;
  #held: Buffer[] = [];
  #heldBytes = 0;
  /** Number of held bytes at which parsing can continue. */
  #wanted = 0;

  /** @param encoding value of `grpc-encoding` */
  constructor(bytesMax: number, encoding: string, budget: MemoryBudget) {
    this.#bytesMax = bytesMax;
    this.#budget = budget;
    this.#encoding = encoding;
  }

  /** Whether the stream may end here, because no message is incomplete. */
  get isBetweenMessages(): boolean {
    return this.#heldBytes === 0;
  }

  /**
   * @returns the messages that are now complete. There may be thousands, so they are extracted lazily
   * @throws QuorateError messageTooLarge, tooManyRequests, and `internal` or `unimplemented` for invalid messages
   */
  read(chunk: Buffer): Messages {
    let rest = chunk;
    if (this.#heldBytes > 0) {
      this.#hold(chunk);
      if (this.#heldBytes < this.#wanted) return [];
      rest = Buffer.concat(this.#held);
      this.release();
    }
    let [at, count] = [0, 0];
    for (; rest.length - at >= GRPC_PREFIX_BYTES; count++) {
      const end = at + GRPC_PREFIX_BYTES + this.#lengthAt(rest, at);
      if (rest.length < end) break;
      at = end;
    }
    const messages = count === 1 ? [messageAt(rest, 0)] : messagesOf(Buffer.from(rest.subarray(0, at)), count);
    if (at === rest.length) return messages;
    this.#wanted = GRPC_PREFIX_BYTES + (rest.length - at < GRPC_PREFIX_BYTES ? 0 : rest.readUInt32BE(at + 1));
    this.#hold(rest.subarray(at));
    return messages;
  }

  /** Discards an incomplete message. */
  release(): void {
    this.#budget.release(this.#heldBytes);
    this.#held = [];
    this.#heldBytes = 0;
  }

  #hold(chunk: Buffer): void {
    if (!this.#budget.tryReserve(chunk.length)) throw errTooManyRequests();
    this.#heldBytes += chunk.length;
    holdChunk(this.#held, chunk);
  }

  #lengthAt(buffer: Buffer, at: number): number {
    const length = buffer.readUInt32BE(at + 1);
    if (length > this.#bytesMax) throw errMessageTooLarge(length, this.#bytesMax);
    const flag = buffer[at]!;
    if (flag > 1) throw new QuorateError("internal", "badProtobuf", `grpc: received unexpected payload format ${flag}`);
    if (flag === 1) this.#checkEncoding();
    return length;
  }

  #checkEncoding(): void {
    if (this.#encoding === "" || this.#encoding === "identity") {
      throw new QuorateError("internal", "badProtobuf", "grpc: compressed flag set with identity or empty encoding");
    }
  }
}

const endOf = (buffer: Buffer, at: number): number => at + GRPC_PREFIX_BYTES + buffer.readUInt32BE(at + 1);

/** Returns a copy, so that the socket's buffer is not retained. */
function messageAt(buffer: Buffer, at: number): Message {
  const [from, end] = [at + GRPC_PREFIX_BYTES, endOf(buffer, at)];
  return buffer[at] === 0 ? (buffer.toString("latin1", from, end) as Bytes) : Buffer.from(buffer.subarray(from, end));
}

function messagesOf(buffer: Buffer, length: number): Messages {
  return {
    length,
    *[Symbol.iterator]() {
      for (let at = 0; at < buffer.length; at = endOf(buffer, at)) yield messageAt(buffer, at);
    },
  };
}
