/**
 * Lets TLS handshakes take turns. Answering a client's greeting takes a millisecond or more, and Node answers all that have arrived before
 * anything else happens: a few thousand would cost a leader its office. So a connection gets to the TLS server when its greeting is complete.
 */
import type { Server, Socket } from "node:net";
import { RequestTurns } from "../../adapters/node-turns/request-turns.ts";

/** A record begins with its type, a version and its length (RFC 8446 section 5.1). No HTTP method starts with the type of a handshake. */
export const TLS_HANDSHAKE = 0x16;
const LENGTH_AT = 3;
const RECORD_HEAD_BYTES = 5;
const RECORD_BYTES_MAX = 2 ** 14;

export interface HandshakeOptions {
  /** Time for the greeting. */
  readonly timeoutMs: number;
  /** Called for a connection that is closed without a greeting. */
  readonly onFailed: (socket: Socket, reason: string) => void;
}

/** @param server a TLS server. Listeners for `connection` that are added later still get each at once */
export function handshakesInTurns(server: Server, options: HandshakeOptions): void {
  const turns = new RequestTurns();
  const takers = server.listeners("connection") as ((socket: Socket) => void)[];
  server.removeAllListeners("connection");
  server.on("connection", (socket: Socket) =>
    afterGreeting(socket, turns, options, () => {
      for (const take of takers) take.call(server, socket);
    }),
  );
}

function afterGreeting(socket: Socket, turns: RequestTurns, { timeoutMs, onFailed }: HandshakeOptions, begin: () => void): void {
  let held = Buffer.alloc(0);
  const done = (): void => {
    clearTimeout(late);
    socket.off("readable", look).off("end", left).off("error", left).off("close", done);
  };
  const fail = (reason: string): void => {
    done();
    onFailed(socket, reason);
    socket.on("error", () => {}).destroy();
  };
  const left = (): void => fail("socket hang up");
  const inTurn = (): void => {
    if (socket.destroyed) return;
    done();
    socket.unshift(held);
    begin();
  };
  const look = (): void => {
    if (isAnswerable(held)) return void socket.read(0); // it waits for its turn, but its client may leave
    held = Buffer.concat([held, (socket.read() as Buffer | null) ?? Buffer.alloc(0)]);
    if (!isAnswerable(held)) return;
    if (turns.take()) inTurn();
    else turns.wait(socket, "handshake", inTurn);
  };
  const late = setTimeout(fail, timeoutMs, "TLS handshake timeout").unref();
  socket.on("readable", look).on("end", left).on("error", left).on("close", done);
}

/** Whether the first record is complete, or it is clear that these bytes are no greeting. */
function isAnswerable(bytes: Buffer): boolean {
  if (bytes.length < RECORD_HEAD_BYTES) return bytes.length > 0 && bytes[0] !== TLS_HANDSHAKE;
  const length = bytes.readUInt16BE(LENGTH_AT);
  return bytes[0] !== TLS_HANDSHAKE || length > RECORD_BYTES_MAX || bytes.length >= RECORD_HEAD_BYTES + length;
}
