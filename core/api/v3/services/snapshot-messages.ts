/**
 * Splits a snapshot into messages. The total size is not known in advance, so `remaining_bytes` only shows whether more follows: it
 * is the size of the next blob, and zero in the last message.
 */
import { type Bytes, EMPTY, copyOf, fromUint8Array } from "../../../bytes/bytes.ts";
import { SNAPSHOT_RESPONSE, type SnapshotResponseMessage } from "../codec/cluster-messages.ts";
import { MemoryReply } from "./memory-reply.ts";
import { fieldHead, protobufEncoder } from "../codec/protobuf-codec.ts";

/** Number of the field. It is sent last: protobuf allows any order. */
const BLOB = 3;

/** Minimum size of a blob, except for the last one. */
const BLOB_BYTES = 64 * 1024;

const encode = protobufEncoder(SNAPSHOT_RESPONSE);

class SnapshotPart extends MemoryReply implements SnapshotResponseMessage {
  readonly header = null;
  readonly memory: Uint8Array;
  readonly remainingBytes: number;
  readonly version: string;

  constructor(memory: Uint8Array, remainingBytes: number, version: string) {
    super();
    this.memory = memory;
    this.remainingBytes = remainingBytes;
    this.version = version;
  }

  get blob(): Bytes {
    return fromUint8Array(this.memory);
  }

  protobufHead(): Bytes {
    const { header, remainingBytes, version, memory } = this;
    return (encode({ header, remainingBytes, blob: EMPTY, version }) + fieldHead(BLOB, memory.length)) as Bytes;
  }
}

/**
 * @param chunks the snapshot file; their buffers must not be reused
 * @param version the etcd release that it is written for; empty for Quorate's format
 */
export async function* snapshotMessages(
  chunks: AsyncIterable<Uint8Array>,
  version: string,
): AsyncGenerator<SnapshotResponseMessage, void, void> {
  let held: Uint8Array = new Uint8Array(0);
  for await (const next of blobs(chunks)) {
    if (held.length > 0) yield new SnapshotPart(held, next.length, version);
    held = next;
  }
  yield new SnapshotPart(held, 0, version);
}

/** Joins small chunks. Large ones, which are nearly all, are not copied. */
async function* blobs(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let gathered = EMPTY;
  for await (const chunk of chunks) {
    if (gathered === EMPTY && chunk.length >= BLOB_BYTES) {
      yield chunk;
      continue;
    }
    gathered = (gathered + fromUint8Array(chunk)) as Bytes;
    if (gathered.length < BLOB_BYTES) continue;
    yield copyOf(gathered);
    gathered = EMPTY;
  }
  if (gathered !== EMPTY) yield copyOf(gathered);
}
