/**
 * Over HTTP/1, a client that has left looks like one that has only closed its side and still reads, until something is sent to it. Work that
 * takes long before its first byte cannot wait for that.
 */
import type { Socket } from "node:net";

/** So long work goes on for a client that has closed its side. etcd ends it at once. */
const PATIENCE_MS = 1_000;

const noticedAt = new WeakMap<Socket, number>();

/** See `ApiRequest.hasLeft`. */
export function hasLeft(socket: Socket, nowMs = performance.now()): boolean {
  if (!socket.readableEnded) return socket.destroyed;
  const since = noticedAt.get(socket) ?? nowMs;
  noticedAt.set(socket, since);
  return socket.destroyed || nowMs - since > PATIENCE_MS;
}
