/**
 * Lets connections end in turns. When a proxy restarts or a client is killed, thousands end at the same moment, and Node would tell their
 * handlers and close them all before anything else happens: about a second for ten thousand.
 */
import type { Socket } from "node:net";
import { setImmediate } from "node:timers"; // not the global one, which tests of programs stop
import { RequestTurns } from "../../adapters/node-turns/request-turns.ts";
import { noteEnd } from "../http/half-closed.ts";

/** Not those of requests, which would leave ends ever further behind on a busy member, and with them file descriptors. */
const turns = new RequestTurns();
/** All stand in one line, since nobody waits for an answer. */
const ANYBODY = {};

/** From now on, the socket notices the end of its client, and is closed after it, in its turn. It counts as destroyed at once, as usual. */
export function endInTurns(socket: Socket): Socket {
  socket.push = pushInTurns;
  socket._destroy = destroy;
  return socket;
}

/** Does something with each of the connections, which may be too many for one turn. */
export function withEachInTurns<T>(connections: readonly T[], act: (connection: T) => void): void {
  turns.each(ANYBODY, "each", connections, act);
}

/** The methods that a socket had before. The replacements are shared, since closures would take memory for each connection. */
const usual = (socket: Socket): Socket => Object.getPrototypeOf(socket) as Socket;

/** What `endInTurns` makes the method `push` of a socket. */
export function pushInTurns(this: Socket, chunk: unknown, encoding?: BufferEncoding): boolean {
  if (chunk === null) noteEnd(this);
  if (chunk !== null || turns.take()) return usual(this).push.call(this, chunk, encoding);
  turns.wait(ANYBODY, "end", () => {
    if (this.destroyed) return;
    usual(this).push.call(this, null);
    this.read(0); // as Node does, so that a socket without readers ends too
  });
  return false;
}

/** Such a socket cannot wait: Node throws if data arrives for one that is destroyed. After a failed read, only TLS may have some left. */
function mayReceive(socket: Socket, error: NodeJS.ErrnoException | null): boolean {
  return !socket.readableEnded && (error?.syscall !== "read" || "encrypted" in socket);
}

function destroy(this: Socket, error: Error | null, done: (error?: Error | null) => void): void {
  if (mayReceive(this, error) || turns.take()) return usual(this)._destroy.call(this, error, done);
  turns.wait(ANYBODY, "close", () => usual(this)._destroy.call(this, error, done));
  if (error !== null) withoutStacksInThisTurn();
}

/** Node makes an error for each connection that was reset before we can put it off, and half of that work is the stack, which nobody reads. */
function withoutStacksInThisTurn(): void {
  const { stackTraceLimit } = Error;
  if (stackTraceLimit === 0) return;
  Error.stackTraceLimit = 0;
  setImmediate(() => (Error.stackTraceLimit = stackTraceLimit));
}
