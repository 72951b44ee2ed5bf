/** Counts what a client in any process exchanges with a server, over HTTP/1.1 without TLS. */
import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import type { Defer } from "../cleanup.ts";

/** Clients do not pipeline, so a request begins a chunk. */
const REQUEST_START = /^(GET|HEAD|PUT|POST|PATCH|DELETE) \//;

export interface CountingProxy {
  readonly url: string;
  /** The totals so far. Bytes are of both directions. */
  readonly seen: { readonly requests: number; readonly bytes: number };
  /** Those that are open now. */
  readonly connections: ReadonlySet<Socket>;
}

/** Starts a proxy to a port on loopback. */
export async function startCountingProxy(port: number, defer: Defer): Promise<CountingProxy> {
  const seen = { requests: 0, bytes: 0 };
  const connections = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const there = connect({ port, host: "127.0.0.1", noDelay: true });
    connections.add(client);
    client.on("data", (chunk: Buffer) => (seen.requests += Number(REQUEST_START.test(chunk.toString("latin1", 0, 8)))));
    for (const side of [client, there]) side.on("data", (chunk) => (seen.bytes += chunk.length)).on("error", () => client.destroy());
    client.on("close", () => (connections.delete(client), there.destroy()));
    client.pipe(there).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  defer(() => (server.close(), connections.forEach((client) => client.destroy())));
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, seen, connections };
}
