/**
 * Decides which HTTP/1.1 requests take over their connection, as WebSockets do. Other upgrade offers, such as HTTP/2 from `curl --http2`
 * and Java's client, are served as normal requests.
 *
 * Node 22.21 and 24.9 have `shouldUpgradeCallback` for this. Earlier versions accept every offer, so the request is replayed without it.
 */
import type { IncomingMessage, Server } from "node:http";
import type { Duplex } from "node:stream";

export interface Upgrades {
  readonly isWanted: (request: IncomingMessage) => boolean;
  /** Takes over the connection. @param head the bytes that followed the request */
  readonly take: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
}

/** @param server must have a `shouldUpgradeCallback` that agrees with `isWanted`, if Node supports it */
export function onUpgrade(server: Server, { isWanted, take }: Upgrades): void {
  const asks = "shouldUpgradeCallback" in server;
  server.on("upgrade", (request, socket, head) => {
    if (asks || isWanted(request)) take(request, socket, head);
    else serveWithoutUpgrade(server, request, socket, head);
  });
}

/** Puts the request back into its connection, without the header `upgrade`, and lets the server read the connection from there. */
export function serveWithoutUpgrade(server: Server, request: IncomingMessage, socket: Duplex, head: Buffer): void {
  const lines = [`${request.method} ${request.url} HTTP/${request.httpVersion}`];
  for (let at = 0; at < request.rawHeaders.length; at += 2) {
    const [name, value] = [request.rawHeaders[at]!, request.rawHeaders[at + 1]!];
    if (name.toLowerCase() !== "upgrade") lines.push(`${name}: ${value}`);
  }
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join("\r\n")}\r\n\r\n`, "latin1"), head]));
  server.emit("setSecureContext" in server ? "secureConnection" : "connection", socket);
}
