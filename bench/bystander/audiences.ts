/** A client writes a large document that hundreds of others wait for, through each watch mechanism. */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Work, ask, atOnce } from "./work.ts";

const documentOf = (length: number): string =>
  JSON.stringify({ all: Array.from({ length }, (_, n) => ({ name: `service-${n}`, city: "Zürich", port: 8080 })) });
const MANY = { size: "100 kB", document: documentOf(2_000), readers: 500 };
const LARGE = { size: "500 kB", document: documentOf(10_000), readers: 200 };
/** A long poll does not say when it has begun to wait. */
const SETTLE_MS = 1_000;

const EVENTS = "Accept: text/event-stream\r\n";
const SOCKET = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

/** The readers only count bytes, so that they leave the processors to the server. */
function audience(
  name: string,
  path: string,
  headers: string,
  write: readonly [method: string, path: string],
  { size, document, readers } = MANY,
): Work {
  let read: Promise<unknown>[] = [];
  return {
    name: `${size} for ${readers} ${name}`,
    onlyOurs: true,
    prepare: async ({ port }) => {
      read = [];
      await atOnce(readers, async () => {
        let left = document.length;
        const socket = connect(port, "127.0.0.1").on("data", ({ length }) => void ((left -= length) <= 0 && socket.destroy()));
        read.push(once(socket, "close").then(() => left > 0 && Promise.reject(new Error(`${path} has ended ${left} bytes early`))));
        await once(socket, "connect");
        socket.write(`GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n${headers}\r\n`);
      });
      await sleep(SETTLE_MS);
    },
    do: async (server) => void (await Promise.all([ask(server, write[1], document, { method: write[0] }), ...read])),
  };
}

export const AUDIENCE_WORKS: readonly Work[] = [
  audience("watches over SSE", "/v1/watch?key=a", EVENTS, ["PUT", "/v1/kv/a"]),
  audience("watches over WebSockets", "/v1/watch?key=b", SOCKET, ["PUT", "/v1/kv/b"]),
  audience("long polls", "/v1/watch?key=c&wait=50s", "", ["PUT", "/v1/kv/c"]),
  audience("subscribers of a topic", "/v1/topics/d", EVENTS, ["POST", "/v1/topics/d"]),
  audience("followers of a group", "/v1/groups/e", EVENTS, ["PUT", "/v1/groups/e/one?ttl=1h"]),
  audience("followers of a group", "/v1/groups/f", EVENTS, ["PUT", "/v1/groups/f/one?ttl=1h"], LARGE),
];
