/**
 * Makes a connection take turns whose readers know of none. Node's HTTP server and the library for WebSockets parse whatever arrives, on all
 * connections, before anything else happens. 64 KiB can be thousands of requests, chunks or frames, so a few hundred connections would stop the
 * member for seconds.
 */
import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { SMALL_REQUEST_BYTES } from "../../adapters/node-turns/large-requests.ts";
import type { RequestTurns } from "../../adapters/node-turns/request-turns.ts";

/** Parsing so much takes a few milliseconds at most, whatever it is. */
export const PIECE_BYTES = 16 * 1024;

/** A connection can be handed to the server twice; see connection-upgrade.ts. */
const known = new WeakSet<Socket>();

/**
 * From now on, the listeners for `data` get small pieces, each in its turn. The rest stays in the socket, so its end comes after it, and its
 * client is slowed down as usual. They may pause and resume the socket at any time.
 */
export function readInTurns(socket: Socket, turns: RequestTurns): void {
  if (known.has(socket)) return;
  known.add(socket);
  const emit = socket.emit.bind(socket) as (event: string | symbol, ...args: unknown[]) => boolean;
  const pause = socket.pause.bind(socket);
  const resume = socket.resume.bind(socket);
  let turn: "none" | "waiting" | "due" = "none";
  /** What the readers want. */
  let isWanted = true;

  const goOn = (): void => {
    turn = "due";
    if (isWanted) resume();
  };
  const arrived = (chunk: Buffer): boolean => {
    if (turn === "none" && !turns.take()) {
      turn = "waiting";
      pause().unshift(chunk);
      turns.wait(socket, chunk.length > SMALL_REQUEST_BYTES ? "large" : "unread", goOn);
      return true;
    }
    turn = "none";
    if (chunk.length <= PIECE_BYTES) return emit("data", chunk);
    pause().unshift(chunk.subarray(PIECE_BYTES)); // a socket that flows would pass it on at once
    resume();
    return emit("data", chunk.subarray(0, PIECE_BYTES));
  };

  socket.pause = () => {
    isWanted = false;
    return pause();
  };
  socket.resume = () => {
    isWanted = true;
    return turn === "waiting" ? socket : resume();
  };
  // Whoever calls `read` has the data already.
  socket.emit = (event: string | symbol, ...args: unknown[]) =>
    event === "data" && socket.readableFlowing === true ? arrived(args[0] as Buffer) : emit(event, ...args);
  // With another listener, Node's parser no longer reads past the stream.
  const ignore = (): void => {};
  socket.on("data", ignore).off("data", ignore);
}
