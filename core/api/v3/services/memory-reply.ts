/**
 * A reply that consists mostly of bytes which are in memory already. A connection can send these as they are; as a byte string they would be
 * copied four times on the way, which counts when gigabytes pass.
 */
import type { Bytes } from "../../../bytes/bytes.ts";

export abstract class MemoryReply {
  /** The value of the last field. Nobody may change it. */
  abstract readonly memory: Uint8Array;
  /** The message in protobuf up to that value. */
  abstract protobufHead(): Bytes;
}
