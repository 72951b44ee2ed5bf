/** The prefix of gRPC messages: a flag for compression, and the length. Source: gRPC over HTTP2, "Length-Prefixed-Message". */
import type { Bytes } from "../../../bytes/bytes.ts";

/** Length of the prefix in bytes. */
export const GRPC_PREFIX_BYTES = 5;

/** Adds the prefix to a message. @param message protobuf @param compressed whether the call's `grpc-encoding` was applied */
export function grpcMessage(message: Bytes, compressed = false): Bytes {
  return (grpcPrefix(message.length, compressed) + message) as Bytes;
}

/** The length, including the prefix, of the message that starts at offset `at`. */
export function wholeLengthAt(bytes: Bytes, at: number): number {
  const high = (bytes.charCodeAt(at + 1) << 8) | bytes.charCodeAt(at + 2);
  return GRPC_PREFIX_BYTES + high * 0x1_0000 + ((bytes.charCodeAt(at + 3) << 8) | bytes.charCodeAt(at + 4));
}

/** The prefix of a message with this length. */
export function grpcPrefix(length: number, compressed = false): Bytes {
  return String.fromCharCode(compressed ? 1 : 0, length >>> 24, (length >>> 16) & 255, (length >>> 8) & 255, length & 255) as Bytes;
}
