/** A client sends very large requests, or thousands of small ones, without waiting for replies. */
import { once } from "node:events";
import http from "node:http";
import { connect } from "node:http2";
import { type Socket, createConnection } from "node:net";
import { finished } from "node:stream/promises";
import { FLAG, FRAME, FRAME_BYTES_MAX, PREFACE, frame, headerFrames, settingsFrame } from "../../adapters/http2/frames.ts";
import { headerBlock } from "../../adapters/http2/header-encoder.ts";
import { grpcMessage } from "../../core/api/v3/codec/grpc-message.ts";
import * as m from "../../core/api/v3/codec/messages.ts";
import { protobufEncoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { ascii } from "../../core/bytes/bytes.ts";
import { putRequest } from "../load/requests.ts";
import { GRPC_HEADERS, UPGRADE_HEADERS, type Work, ask, atOnce } from "./work.ts";

const PUT = "/etcdserverpb.KV/Put";
const FIELDS = 60_000;
const CONNECTIONS = 500;
const encodePut = protobufEncoder(m.PUT_REQUEST);

const nameOf = (count: number, bytes: number): string =>
  `${count.toLocaleString("en-US")} puts of ${(bytes / 1_000).toLocaleString("en-US")} kB at once`;

/** Each put uses its own connection, opened beforehand. */
function putsInJson(count: number, bytes: number, localAddress?: string): Work {
  const agent = new http.Agent({ keepAlive: true, maxFreeSockets: count, localAddress });
  let body: Buffer;
  return {
    name: nameOf(count, bytes) + (localAddress === undefined ? "" : ", from another address"),
    prepare: async (server) => {
      body = Buffer.from(putRequest("flood", "v".repeat(bytes)).body!);
      await atOnce(count, () => ask(server, "/version", undefined, { agent }));
      return () => agent.destroy();
    },
    do: (server) => atOnce(count, () => ask(server, "/v3/kv/put", body, { agent })),
  };
}

const HOST = "Host: 127.0.0.1\r\n";
const READ = `GET /v1/kv/absent HTTP/1.1\r\n${HOST}\r\n`;
const HEAD = READ.replace("GET", "HEAD");
const IN_CHUNKS = `PUT /v1/kv/flood HTTP/1.1\r\n${HOST}Transfer-Encoding: chunked\r\n\r\n${"1\r\nv\r\n".repeat(20_000)}0\r\n\r\n`;
const UPGRADE = `GET /v1/watch HTTP/1.1\r\n${HOST}${UPGRADE_HEADERS}\r\n`;
/** Empty, with a mask of zeros (RFC 6455 section 5.2). */
const PONG = "\x8a\x80\0\0\0\0";

/** Each connection sends the same without waiting for a reply, and closes its side. @param first is answered before */
function sentOnEach(name: string, first: string, text: string): Work {
  const bytes = Buffer.from(text, "latin1");
  let sockets: Socket[];
  return {
    name: `${name} on each of ${CONNECTIONS} connections`,
    onlyOurs: true,
    prepare: async ({ port }) => {
      sockets = Array.from({ length: CONNECTIONS }, () => createConnection(port, "127.0.0.1"));
      await Promise.all(sockets.map((socket) => (socket.write(first), once(socket, "data"))));
    },
    do: () => atOnce(CONNECTIONS, (n) => finished(sockets[n]!.end(bytes).resume())),
  };
}

/** Small ones. The frames are made beforehand, since Node's client is slower than the server. */
function putsOnManyInGrpc(connections: number, each: number): Work {
  const head = headerBlock(null, Object.entries({ ":scheme": "http", ":path": PUT, ...GRPC_HEADERS }).flat());
  const put = grpcMessage(encodePut({ ...m.PUT_REQUEST.defaults, key: ascii("flood") }));
  const call = (id: number): string => headerFrames(head, id, false, FRAME_BYTES_MAX) + frame(FRAME.data, FLAG.endStream, id, put);
  let sockets: Socket[];
  return {
    name: `${each} puts on each of ${connections} connections, gRPC`,
    onlyOurs: true,
    prepare: async ({ port }) => {
      sockets = Array.from({ length: connections }, () => createConnection(port, "127.0.0.1").setEncoding("latin1"));
      await Promise.all(sockets.map((socket) => (socket.write(PREFACE + settingsFrame([]), "latin1"), once(socket, "data"))));
    },
    do: () => {
      const calls = Buffer.from(Array.from({ length: each }, (_, n) => call(2 * n + 1)).join(""), "latin1");
      return atOnce(connections, async (n) => {
        sockets[n]!.write(calls);
        let replies = "";
        for await (const text of sockets[n]!) if ((replies += text as string).split("grpc-status").length > each) return;
        throw new Error("a connection has ended before its replies");
      });
    },
  };
}

/** All on one connection. */
function putsInGrpc(count: number, bytes: number): Work {
  return {
    name: `${nameOf(count, bytes)}, gRPC`,
    do: async ({ url }) => {
      const put = { ...m.PUT_REQUEST.defaults, key: ascii("flood"), value: ascii("v".repeat(bytes)) };
      const message = Buffer.from(grpcMessage(encodePut(put)), "latin1");
      const session = connect(url, { maxSessionMemory: 1_000, peerMaxConcurrentStreams: count });
      const send = (): Promise<void> =>
        new Promise((resolve, reject) => {
          const stream = session.request({ ":path": PUT, ...GRPC_HEADERS });
          stream.on("trailers", () => resolve()).on("close", () => reject(new Error("a put over gRPC was refused")));
          stream.on("error", reject).resume().end(message);
        });
      await atOnce(count, send).finally(() => session.destroy());
    },
  };
}

/** With numbers that would change if they were parsed and written again. */
const manyFields = (): string => `{${Array.from({ length: FIELDS }, (_, n) => `"field${n}":${n}.10`).join(",")}}`;

/** Each has a name of its own, which is the worst for a parser. */
const manyObjects = (count: number): string => `[${Array.from({ length: count }, (_, n) => `{"${n.toString(36)}k":0}`).join(",")}]`;

export const FLOOD_WORKS: readonly Work[] = [
  putsInJson(40, 1_000_000),
  putsInGrpc(40, 1_000_000),
  putsInJson(1_000, 40_000),
  putsInJson(2_000, 100),
  ...(process.platform === "linux" ? [putsInJson(2_000, 100, "127.0.0.2")] : []), // others have a single loopback address
  putsInGrpc(4_000, 100),
  putsOnManyInGrpc(500, 200),
  sentOnEach("200 pipelined reads", READ, READ.repeat(200)),
  sentOnEach("60 pipelined HEAD requests", HEAD, HEAD.repeat(60)),
  sentOnEach("20,000 chunks of one byte", HEAD, IN_CHUNKS),
  sentOnEach("20,000 frames of a WebSocket", UPGRADE, PONG.repeat(20_000)),
  {
    name: "PATCH /v1/config, a value with 60,000 fields",
    onlyOurs: true,
    do: (server) => ask(server, "/v1/config/wide", `{"set":{"all":${manyFields()}}}`, { method: "PATCH" }),
  },
  {
    name: "5 such with 100,000 objects at once",
    onlyOurs: true,
    do: (server) => atOnce(5, (n) => ask(server, "/v1/config/wide", `{"set":{"${n}":${manyObjects(100_000)}}}`, { method: "PATCH" })),
  },
  { name: "GET /v1/config, these values", onlyOurs: true, do: (server) => ask(server, "/v1/config/wide") },
  {
    name: "POST /v1/txn, a value with 100,000 objects",
    onlyOurs: true,
    do: (server) => ask(server, "/v1/txn", `{"success":[{"op":"put","key":"wide","value":{"json":${manyObjects(100_000)}}}]}`),
  },
];
