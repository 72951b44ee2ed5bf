/**
 * Over HTTP/1, a disconnect looks like a half-close until something is sent. Work that takes long before its first byte needs a timeout.
 */
import type { Socket } from "node:net";

/** How long work continues for a half-closed client. etcd cancels it at once. */
const GRACE_MS = 1_000;

/** The time of EOF or of the last write after it, and the bytes written until then. */
const lastActivity = new WeakMap<Socket, { readonly atMs: number; readonly bytesWritten: number }>();

/** Call this at EOF. Otherwise each pipelined request would get a new grace period. */
export function noteEnd(socket: Socket, atMs = performance.now()): void {
  lastActivity.set(socket, { atMs, bytesWritten: socket.bytesWritten });
}

/** See `ApiRequest.hasLeft`. */
export function hasLeft(socket: Socket, nowMs = performance.now()): boolean {
  if (socket.destroyed || !socket.readableEnded) return socket.destroyed;
  // An earlier reply was sent. If the client has disconnected, the next write fails.
  if (lastActivity.get(socket)?.bytesWritten !== socket.bytesWritten) noteEnd(socket, nowMs);
  return nowMs - lastActivity.get(socket)!.atMs > GRACE_MS;
}
