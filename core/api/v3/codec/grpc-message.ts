/** The prefix of gRPC messages: a flag for compression, and the length. Source: gRPC over HTTP2, "Length-Prefixed-Message". */
import type { Bytes } from "../../../bytes/bytes.ts";

/** Length of the prefix in bytes. */
export const GRPC_PREFIX_BYTES = 5;

/** Adds the prefix to a message. @param message protobuf @param packed whether it is compressed with the call's `grpc-encoding` */
export function grpcMessage(message: Bytes, packed = false): Bytes {
  return (grpcPrefix(message.length, packed) + message) as Bytes;
}

/** The length of a message, with its prefix, that begins at this place. */
export function wholeLengthAt(bytes: Bytes, at: number): number {
  const high = (bytes.charCodeAt(at + 1) << 8) | bytes.charCodeAt(at + 2);
  return GRPC_PREFIX_BYTES + high * 0x1_0000 + ((bytes.charCodeAt(at + 3) << 8) | bytes.charCodeAt(at + 4));
}

/** The prefix of a message with this length. */
export function grpcPrefix(length: number, packed = false): Bytes {
  return String.fromCharCode(packed ? 1 : 0, length >>> 24, (length >>> 16) & 255, (length >>> 8) & 255, length & 255) as Bytes;
}
