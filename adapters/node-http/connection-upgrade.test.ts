/** Uses Node's own server. Without `shouldUpgradeCallback`, it upgrades every connection whose client offers it, like older versions. */
import { once } from "node:events";
import { type Server, createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { afterEach, expect, test } from "vitest";
import { serveWithoutUpgrade } from "./connection-upgrade.ts";

let server: Server;

afterEach(() => server.close());

test("an unsupported upgrade is ignored, and the body and later requests are preserved", async () => {
  server = createServer((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => response.end(`${request.method} ${request.url} ${String(request.headers["x-a"])} ${body};`));
  });
  server.on("upgrade", (request, socket, head) => serveWithoutUpgrade(server, request, socket, head));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const offer = "host: a\r\nconnection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AA\r\nx-a: 1\r\n";
  client.write(`POST /first HTTP/1.1\r\n${offer}content-length: 4\r\n\r\nbo`);
  client.write("dyGET /second HTTP/1.1\r\nhost: a\r\nconnection: close\r\nx-a: 2\r\n\r\n");
  let received = "";
  client.on("data", (chunk: Buffer) => (received += chunk.toString()));
  await once(client, "close");
  expect(received).toContain("POST /first 1 body;");
  expect(received).toContain("GET /second 2 ;");
});
