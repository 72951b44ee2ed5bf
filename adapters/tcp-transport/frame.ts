/**
 * Frames between members: `length u32 LE | crc32 u32 LE | body`. The CRC covers the body, which consists of a version byte and one
 * MessagePack value. Layout and examples: docs/formats/peer.md.
 */
import { decode, encode } from "@msgpack/msgpack";
import { crc32 } from "node:zlib";

/** First byte of every body. If it differs, the receiver closes the connection and logs the reason. */
export const FRAME_VERSION = 1;
export const FRAME_HEADER_BYTES = 8;
/** Maximum frame length, well above the largest batch of entries. */
export const FRAME_BYTES_MAX = 64 * 1024 * 1024;

export function encodeFrame(value: unknown): Buffer {
  const packed = encode(value, { ignoreUndefined: true });
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + 1 + packed.length);
  frame[FRAME_HEADER_BYTES] = FRAME_VERSION;
  frame.set(packed, FRAME_HEADER_BYTES + 1);
  const body = frame.subarray(FRAME_HEADER_BYTES);
  frame.writeUInt32LE(body.length, 0);
  frame.writeUInt32LE(crc32(body), 4);
  return frame;
}

/** The data on a connection is invalid. The connection has to be closed. */
export class FrameError extends Error {
  override readonly name = "FrameError";
}

/** Splits a byte stream into frames. Buffers up to one frame and the data received with its end. */
export class FrameReader {
  #parts: Buffer[] = [];
  #bytes = 0;
  /** Maximum length of a body. */
  bytesMax: number;

  constructor(bytesMax: number = FRAME_BYTES_MAX) {
    this.bytesMax = bytesMax;
  }

  /** @returns the values completed by this chunk, in order @throws FrameError if length, CRC, version or encoding are invalid */
  push(chunk: Buffer): unknown[] {
    this.#parts.push(chunk);
    this.#bytes += chunk.length;
    const values: unknown[] = [];
    while (this.#bytes >= FRAME_HEADER_BYTES) {
      const head = this.#peek(FRAME_HEADER_BYTES);
      const length = head.readUInt32LE(0);
      if (length < 2 || length > this.bytesMax) throw new FrameError(`invalid frame length: ${length} bytes (maximum ${this.bytesMax})`);
      if (this.#bytes < FRAME_HEADER_BYTES + length) break;
      const frame = this.#peek(FRAME_HEADER_BYTES + length);
      const body = frame.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + length);
      if (crc32(body) !== head.readUInt32LE(4)) throw new FrameError("invalid frame CRC");
      if (body[0] !== FRAME_VERSION) throw new FrameError(`unsupported frame version: ${body[0]} (this member supports ${FRAME_VERSION})`);
      try {
        values.push(decode(body.subarray(1)));
      } catch (error) {
        throw new FrameError("frame is not valid MessagePack", { cause: error });
      }
      this.#drop(FRAME_HEADER_BYTES + length);
    }
    return values;
  }

  /** Returns at least the first `count` bytes as one buffer. */
  #peek(count: number): Buffer {
    const [first] = this.#parts;
    if (first !== undefined && first.length >= count) return first;
    const joined = Buffer.concat(this.#parts);
    this.#parts = [joined];
    return joined;
  }

  #drop(count: number): void {
    const rest = this.#parts[0]!.subarray(count);
    this.#bytes -= count;
    if (rest.length > 0) this.#parts[0] = rest;
    else this.#parts.shift();
  }
}
