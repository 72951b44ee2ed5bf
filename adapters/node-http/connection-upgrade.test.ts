/** `npm run test:node` also runs this on the oldest Node, which has no `shouldUpgradeCallback` and replays the request. */
import { once } from "node:events";
import { type Server, createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { afterEach, expect, test } from "vitest";
import { onUpgrade } from "./connection-upgrade.ts";

let server: Server;

afterEach(() => server.close());

test("an unsupported upgrade is ignored, and the body and later requests are preserved", async () => {
  const isWanted = (): boolean => false;
  server = createServer({ shouldUpgradeCallback: isWanted }, (request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => response.end(`${request.method} ${request.url} ${String(request.headers["x-a"])} ${body};`));
  });
  onUpgrade(server, { isWanted, take: (_request, socket) => void socket.destroy() });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const offer = "host: a\r\nconnection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AA\r\nx-a: 1\r\n";
  client.write(`POST /first HTTP/1.1\r\n${offer}content-length: 4\r\n\r\nbo`);
  client.write("dy");
  // A client cannot know the protocol of its next request before the response to its offer.
  client.once("data", () => client.write("GET /second HTTP/1.1\r\nhost: a\r\nconnection: close\r\nx-a: 2\r\n\r\n"));
  let received = "";
  client.on("data", (chunk: Buffer) => (received += chunk.toString()));
  await once(client, "close");
  expect(received).toContain("POST /first 1 body;");
  expect(received).toContain("GET /second 2 ;");
});
