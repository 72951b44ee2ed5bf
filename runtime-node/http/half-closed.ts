/**
 * Over HTTP/1, a client that has left looks like one that has only closed its side and still reads, until something is sent to it. Work that
 * takes long before its first byte cannot wait for that.
 */
import type { Socket } from "node:net";

/** So long work goes on for a client that has closed its side. etcd ends it at once. */
const PATIENCE_MS = 1_000;

/** When the end of a connection has arrived, or something was last sent to it after that, and how much was sent until then. */
const lastSigns = new WeakMap<Socket, { readonly atMs: number; readonly bytesWritten: number }>();

/** Call this when the end of a connection arrives. Otherwise each request in a line would get its own patience, when its turn comes. */
export function noteEnd(socket: Socket, atMs = performance.now()): void {
  lastSigns.set(socket, { atMs, bytesWritten: socket.bytesWritten });
}

/** See `ApiRequest.hasLeft`. */
export function hasLeft(socket: Socket, nowMs = performance.now()): boolean {
  if (socket.destroyed || !socket.readableEnded) return socket.destroyed;
  // It has taken the reply to an earlier request. If it has left all the same, the next reply fails.
  if (lastSigns.get(socket)?.bytesWritten !== socket.bytesWritten) noteEnd(socket, nowMs);
  return nowMs - lastSigns.get(socket)!.atMs > PATIENCE_MS;
}
