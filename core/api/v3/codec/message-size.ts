/** Sizes of messages in protobuf. etcd's limits for requests refer to these, whatever the encoding of the request. */
import { errMessageTooLarge, errRequestTooLarge } from "../../../errors.ts";
import type { MessageTable } from "./message-table.ts";
import { protobufEncoder } from "./protobuf-codec.ts";

/** Headroom for gRPC's envelope, on top of the request size limit (etcd's `grpcOverheadBytes`). */
const ENVELOPE_BYTES = 512 * 1024;

/** Size of what etcd adds to a request in its log: a header with an ID of 10 bytes, tags and lengths. */
const LOG_HEADER_BYTES = 14;

/** @param message a message of the table's type */
export function protobufSize<T>(table: MessageTable<T>, message: T): number {
  return protobufEncoder(table)(message).length; // cheap: the engine concatenates lazily, so nothing is copied
}

/** Size of a message with its tag and length. */
function withLength(bytes: number): number {
  let size = bytes + 1;
  for (let rest = bytes; rest >= 128; rest /= 128) size++;
  return size;
}

/**
 * Checks the size of a request when it arrives.
 * @param bytesAtMost upper bound for its size in protobuf; if this is below the limit, the exact size is not calculated
 * @throws QuorateError messageTooLarge
 */
export function checkMessageSize<T>(table: MessageTable<T>, message: T, bytesAtMost: number, maxRequestBytes: number): void {
  const bytesMax = maxRequestBytes + ENVELOPE_BYTES;
  if (bytesAtMost <= bytesMax) return;
  const bytes = protobufSize(table, message);
  if (bytes > bytesMax) throw errMessageTooLarge(bytes, bytesMax);
}

/** Checks the size that a request would have in etcd's log. @param bytesAtMost as above @throws QuorateError requestTooLarge */
export function checkRequestSize<T>(table: MessageTable<T>, message: T, bytesAtMost: number, maxRequestBytes: number): void {
  if (bytesAtMost + LOG_HEADER_BYTES + 5 <= maxRequestBytes) return;
  if (LOG_HEADER_BYTES + 1 + withLength(protobufSize(table, message)) > maxRequestBytes) throw errRequestTooLarge();
}
