/**
 * Serves HTTP/1.1, HTTP/2 and TLS on one port. The protocol of a plain connection is detected by its first bytes: HTTP/2 with prior
 * knowledge starts with a preface that is not a valid HTTP/1.1 request (RFC 9113 section 3.4), TLS with the type of its handshake record
 * (RFC 8446 section 5.1). Over TLS, both sides negotiate the protocol in the handshake (ALPN).
 *
 * The HTTP/1.1 server still accepts, counts and times out all connections; only those of the other protocols are taken from it.
 */
import type { Server } from "node:net";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { PREFACE } from "../http2/frames.ts";
import { TLS_HANDSHAKE } from "../node-internals/node-internals.ts";

/** Number of bytes after which the preface differs from every method of HTTP/1.1. */
const SNIFF_BYTES = 3;

export interface SplitOptions {
  /**
   * Handles HTTP/1.1 connections.
   * @param toServer passes a connection to the server. Bytes that were read from it must have been put back
   */
  readonly onHttp1: (socket: Socket, toServer: (socket: Socket) => void) => void;
  /** Handles HTTP/2 connections. Default: the HTTP/1.1 server answers them. */
  readonly onHttp2?: ((socket: Socket) => void) | undefined;
  /** Only for plain ports: handles TLS connections. Default: the HTTP/1.1 server refuses them. */
  readonly onTls?: ((socket: Socket) => void) | undefined;
  /** Time from the start of a connection to its first bytes. */
  readonly firstBytesTimeoutMs: number;
  /** Called for each connection that sent nothing in that time. */
  readonly onSilent: () => void;
}

/**
 * Adds protocol detection to a server.
 * @param server an HTTP/1.1 server, plain or TLS, that already has its own connection listeners
 * @returns a function that closes the connections whose protocol is not known yet
 */
export function splitProtocols(server: Server, isTls: boolean, options: SplitOptions): () => void {
  const unknown = new Set<() => void>();
  const event = isTls ? "secureConnection" : "connection";
  const takers = server.listeners(event) as ((socket: Socket) => void)[];
  server.removeAllListeners(event);
  const toServer = (socket: Socket): void => {
    for (const take of takers) take.call(server, socket);
  };
  const toHttp1 = (socket: Socket): void => options.onHttp1(socket, toServer);
  server.on(event, (socket: Socket) => {
    if (isTls) {
      // Like plain sockets. Set after the handshake, or a client that disconnects during it would linger until the timeout.
      socket.allowHalfOpen = true;
      if ((socket as TLSSocket).alpnProtocol === "h2" && options.onHttp2 !== undefined) options.onHttp2(socket);
      else toHttp1(socket);
    } else sniff(socket, toHttp1, options, unknown);
  });
  return () => unknown.forEach((close) => close());
}

/** @param unknown holds the connection's close function until its protocol is known */
function sniff(socket: Socket, toHttp1: (socket: Socket) => void, options: SplitOptions, unknown: Set<() => void>): void {
  // Bytes are put back only once, at the end: putting them back emits `readable` again at once, which would loop.
  let held = Buffer.alloc(0);
  const done = (): void => {
    unknown.delete(failed);
    clearTimeout(silence);
    socket.off("readable", detect);
    socket.off("error", failed);
    socket.off("end", detect);
  };
  const detect = (): void => {
    const chunk = socket.read() as Buffer | null;
    if (chunk !== null) held = Buffer.concat([held, chunk]);
    else if (!socket.readableEnded && !socket.destroyed) return;
    const begin = held.toString("latin1", 0, PREFACE.length);
    const over = socket.readableEnded || socket.destroyed;
    if (!over && begin.length < SNIFF_BYTES && PREFACE.startsWith(begin)) return;
    done();
    if (over) return void socket.destroy(); // the client sent no request
    if (options.onTls !== undefined && held[0] === TLS_HANDSHAKE) {
      socket.unshift(held);
      return options.onTls(socket);
    }
    if (options.onHttp2 === undefined || !PREFACE.startsWith(begin)) {
      socket.unshift(escapeTarget(held));
      return toHttp1(socket);
    }
    socket.unshift(held);
    options.onHttp2(socket);
  };
  const failed = (): void => {
    done();
    socket.destroy();
  };
  const silence = setTimeout(() => {
    options.onSilent();
    failed();
  }, options.firstBytesTimeoutMs);
  silence.unref();
  unknown.add(failed);
  socket.on("readable", detect);
  socket.once("error", failed);
  socket.once("end", detect);
}

const NEWLINE = 0x0a;

/**
 * Escapes non-ASCII bytes in the first request line of a connection. A path typed as `curl …/v2/keys/café` arrives as bytes that are
 * invalid in a URL: Go's servers accept them, Node's parser does not. Later requests of a connection come from programs, which escape paths
 * themselves.
 */
function escapeTarget(held: Buffer): Buffer {
  const newline = held.indexOf(NEWLINE);
  const line = held.subarray(0, newline < 0 ? held.length : newline);
  if (line.every((byte) => byte < 0x80)) return held;
  const escaped = line.toString("latin1").replace(/[\x80-\xff]/g, (char) => `%${char.charCodeAt(0).toString(16)}`);
  return Buffer.concat([Buffer.from(escaped, "latin1"), held.subarray(line.length)]);
}
