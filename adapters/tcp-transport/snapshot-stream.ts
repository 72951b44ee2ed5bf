/** Snapshot transfer on a separate connection, so that it does not delay heartbeats. */
import { setTimeout as delay } from "node:timers/promises";
import { QuorateError } from "../../core/errors.ts";
import type { NodeId } from "../../core/raft/types.ts";
import { type CallResponse, encodeError } from "./calls.ts";
import type { Link, LinkEvents } from "./link.ts";

/** Time without data after which a snapshot transfer is aborted, in milliseconds. The member can then request another one. */
export const SNAPSHOT_STALL_MS = 30_000;
/** Maximum number of chunks buffered for the disk. After that, reading from the network pauses. */
const CHUNKS_WAITING = 8;

/** A chunk with its offset, the end of the snapshot, or an error. */
interface SnapshotFrame {
  readonly chunk?: Uint8Array;
  readonly at?: number;
  readonly end?: number;
  readonly error?: CallResponse["error"];
}

/**
 * Receives the chunks of a snapshot.
 * @param offset number of bytes already present
 * @param stallMs time without data after which the transfer fails
 * @param connect opens the connection that requests the snapshot
 * @throws QuorateError snapshotFailed, or the error of the connection
 */
export async function* receiveSnapshot(
  from: NodeId,
  offset: number,
  stallMs: number,
  connect: (eventsOf: (link: Link) => LinkEvents) => Promise<Link>,
): AsyncIterable<Uint8Array> {
  const arrived: Uint8Array[] = [];
  let arrivedBytes = 0;
  let ended = false;
  let failure: Error | undefined;
  let wake = () => {};
  const failed = (why: string) => new QuorateError("unavailable", "snapshotFailed", why, { peer: from });
  const link = await connect((link) => ({
    value: (value) => {
      const { chunk, at, end, error } = (value ?? {}) as SnapshotFrame;
      if (chunk instanceof Uint8Array && at !== offset + arrivedBytes) failure ??= failed("unexpected offset in the snapshot stream");
      else if (chunk instanceof Uint8Array) {
        arrivedBytes += chunk.length;
        arrived.push(chunk);
        if (arrived.length > CHUNKS_WAITING) link.socket.pause(); // the disk is slower than the network
      } else if (end === 1) ended = true;
      else failure = failed(error?.message ?? "unknown frame in the snapshot stream");
      wake();
    },
    closed: (error) => {
      if (!ended) failure ??= error ?? failed("the snapshot stream was interrupted");
      wake();
    },
  }));
  try {
    for (;;) {
      const chunk = arrived.shift();
      if (chunk !== undefined) {
        if (arrived.length === 0) link.socket.resume();
        yield chunk;
        continue;
      }
      if (failure !== undefined) throw failure;
      if (ended) return;
      const stalled = setTimeout(() => {
        failure ??= failed(`no snapshot data received for ${stallMs} ms`);
        wake();
      }, stallMs);
      await new Promise<void>((resolve) => (wake = resolve));
      clearTimeout(stalled);
    }
  } finally {
    link.close(undefined);
  }
}

/**
 * Sends the chunks of a snapshot, limited by `bytesPerSecond` and the speed of the peer. Never throws: errors are sent to the peer.
 * @param chunks the snapshot without its first `offset` bytes
 */
export async function sendSnapshot(
  link: Link,
  chunks: () => AsyncIterable<Uint8Array>,
  offset: number,
  bytesPerSecond: number,
): Promise<void> {
  const began = performance.now();
  let bytes = 0;
  try {
    for await (const chunk of chunks()) {
      if (!link.send({ chunk, at: offset + bytes } satisfies SnapshotFrame)) return; // the link was closed, and the peer will request the rest
      bytes += chunk.length;
      await link.drained();
      const early = (bytes / bytesPerSecond) * 1000 - (performance.now() - began);
      if (early > 1) await delay(early, undefined, { ref: false });
    }
    link.send({ end: 1 });
  } catch (error) {
    link.send({ error: encodeError(error) });
  }
}
