import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, type Server, type Socket, connect } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { splitProtocols } from "./protocol-split.ts";

const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const EMPTY_SETTINGS = "\0\0\0\x04\0\0\0\0\0";

let server: Server;
let silent: number;
const sockets: Socket[] = [];

beforeEach(async () => {
  silent = 0;
  const http2 = createHttp2Server();
  const http1 = createHttpServer((request, response) => void response.end(`${request.method} ${request.url}`));
  splitProtocols(http1, false, {
    onHttp1: (socket, toServer) => toServer(socket),
    onHttp2: (socket) =>
      void http2.emit(
        "connection",
        socket.once("end", () => socket.destroy()),
      ),
    firstBytesTimeoutMs: 200,
    onSilent: () => silent++,
  });
  server = http1;
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await new Promise((resolve) => server.close(resolve));
});

/** Sends the chunks in separate packets, as far as a client can control that. */
async function reply(...packets: string[]): Promise<string> {
  const socket = connect({ port: (server.address() as AddressInfo).port, host: "127.0.0.1", noDelay: true, allowHalfOpen: true });
  sockets.push(socket);
  socket.on("error", () => {});
  const came = new Promise<string>((resolve) => {
    socket.once("data", (chunk: Buffer) => resolve(chunk.toString("latin1")));
    socket.once("end", () => resolve("closed"));
  });
  for (const packet of packets) {
    await new Promise((resolve) => socket.write(packet, "latin1", resolve));
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
  return came;
}

const isSettings = (text: string): boolean => text[3] === "\x04";

test("HTTP/1.1 and HTTP/2 are distinguished by their first bytes", async () => {
  expect(await reply("GET /a HTTP/1.1\r\nHost: x\r\n\r\n")).toContain("GET /a");
  expect(isSettings(await reply(PREFACE + EMPTY_SETTINGS))).toBe(true);
});

test("a path without percent-encoding is accepted", async () => {
  expect(await reply("GET /caf\xc3\xa9?a=\xff HTTP/1.1\r\nHost: \xe9\r\n\r\n")).toContain("GET /caf%c3%a9?a=%ff");
});

test("also with split packets and similar first bytes", async () => {
  expect(isSettings(await reply(...PREFACE, EMPTY_SETTINGS))).toBe(true);
  expect(await reply("P", "OST /a HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n")).toContain("POST /a");
  expect(await reply("P", "R", "OPFIND /a HTTP/1.1\r\nHost: x\r\n\r\n")).toContain("PROPFIND /a");
});

test("a client that sends one byte does not delay others", async () => {
  const beginner = connect((server.address() as AddressInfo).port, "127.0.0.1");
  sockets.push(beginner);
  beginner.on("error", () => {});
  await new Promise((resolve) => beginner.write("P", resolve));
  for (let n = 0; n < 3; n++) expect(await reply("GET /n HTTP/1.1\r\nHost: x\r\n\r\n")).toContain("GET /n");
  beginner.end();
  await new Promise((resolve) => beginner.once("close", resolve).resume());
});

test("an invalid preface ends only its connection", async () => {
  expect(await reply("PRI * HTTP/3.0\r\n\r\n")).toContain("400 Bad Request");
  await reply("PRI", " * nonsense that is longer than the preface");
  expect(await reply("GET /b HTTP/1.1\r\nHost: x\r\n\r\n")).toContain("GET /b");
});

test("a silent client is disconnected; a client that disconnects is not an error", async () => {
  expect(await reply()).toBe("closed");
  expect(silent).toBe(1);
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  await new Promise((resolve) => socket.once("connect", resolve));
  socket.resetAndDestroy();
  expect(await reply("GET /c HTTP/1.1\r\nHost: x\r\n\r\n")).toContain("GET /c");
  expect(silent).toBe(1);
});

test("a client that stops within the first bytes is disconnected without delaying others", async () => {
  const stuck = reply("PR");
  expect(await reply("GET /d HTTP/1.1\r\nHost: x\r\n\r\n")).toContain("GET /d");
  expect(await stuck).toBe("closed");
  expect(silent).toBe(1);
});

test.each(["", "P", PREFACE + EMPTY_SETTINGS])("a client that sends %j and then EOF is disconnected", async (text) => {
  const socket = connect({ port: (server.address() as AddressInfo).port, host: "127.0.0.1", allowHalfOpen: true });
  sockets.push(socket);
  socket.end(text);
  socket.resume();
  await new Promise((resolve) => socket.once("close", resolve));
  expect(silent).toBe(0);
});
