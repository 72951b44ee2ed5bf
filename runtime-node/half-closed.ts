/**
 * Over HTTP/1, a client that has left looks like one that has only closed its side and still reads, until something is sent to it. Work that
 * takes long before its first byte cannot wait for that.
 */
import type { Socket } from "node:net";

/** So long work goes on for a client that has closed its side. etcd ends it at once. */
const PATIENCE_MS = 1_000;

const endedAt = new WeakMap<Socket, number>();

/** Call this when the end of a connection arrives. Otherwise each request in a line would get its own patience, when its turn comes. */
export function noteEnd(socket: Socket, nowMs = performance.now()): void {
  if (!endedAt.has(socket)) endedAt.set(socket, nowMs);
}

/** See `ApiRequest.hasLeft`. */
export function hasLeft(socket: Socket, nowMs = performance.now()): boolean {
  if (!socket.readableEnded) return socket.destroyed;
  noteEnd(socket, nowMs);
  return socket.destroyed || nowMs - endedAt.get(socket)! > PATIENCE_MS;
}
