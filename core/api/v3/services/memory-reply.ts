/**
 * A reply that mostly consists of an existing buffer, which a connection can send without copying. As a byte string it would be copied four
 * times, which matters for gigabytes.
 */
import type { Bytes } from "../../../bytes/bytes.ts";

export abstract class MemoryReply {
  /** The value of the last field. Must not be mutated. */
  abstract readonly memory: Uint8Array;
  /** The message in protobuf up to that value. */
  abstract protobufHead(): Bytes;
}
