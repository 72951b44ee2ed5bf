/** Requests over HTTP/2 to a handler for the Fetch API, sent by Node's own client. */
import { type ClientHttp2Session, type IncomingHttpHeaders, connect } from "node:http2";
import { type AddressInfo, type Server, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { CODE } from "../adapters/http2/frames.ts";
import { HeldBytes } from "../adapters/http2/held-bytes.ts";
import { RequestTurns } from "../adapters/node-turns/request-turns.ts";
import { Http2Connection } from "../adapters/http2/http2-connection.ts";
import { untilTrue } from "../test/helpers/until-ready.ts";
import { type FetchHandler, answerHttp2 } from "./http2-requests.ts";

let server: Server;
let session: ClientHttp2Session;
let handler: FetchHandler;
let errors: unknown[];
let unsentBytes: HeldBytes;

const UNSENT_BYTES_MAX = 10_000_000;

beforeEach(async () => {
  errors = [];
  unsentBytes = new HeldBytes(UNSENT_BYTES_MAX);
  server = createServer((socket) => {
    const take = answerHttp2(
      (request, from) => handler(request, from),
      (error) => errors.push(error),
    );
    const limits = {
      streamsMax: 100,
      turns: new RequestTurns(),
      greetingMs: 60_000,
      unsentBytes,
      heldBytes: new HeldBytes(Infinity),
    };
    const host = {
      request: (stream: Parameters<typeof take>[0]) => take(stream, socket),
      pinged: () => {},
      sent: () => {},
      closed: () => {},
    };
    void new Http2Connection(socket, host, limits);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});

afterEach(async () => {
  session.destroy();
  await new Promise((resolve) => server.close(resolve));
});

async function ask(headers: Record<string, string>, body?: string): Promise<{ headers: IncomingHttpHeaders; body: string }> {
  const stream = session.request(headers, { endStream: body === undefined });
  if (body !== undefined) stream.end(body);
  const head = new Promise<IncomingHttpHeaders>((resolve, reject) => stream.once("response", resolve).once("error", reject));
  return { headers: await head, body: await text(stream) };
}

test("a request arrives with its method, URL, headers and body, and gets the reply", async () => {
  handler = async (request) => {
    const { method, url, headers } = request;
    return Response.json(
      { method, url, a: headers.get("x-a"), cookie: headers.get("cookie"), body: await request.text() },
      { status: 201 },
    );
  };
  const authority = new URL("http://store.example:99").host;
  const { headers, body } = await ask(
    { ":method": "PUT", ":path": "/a%20b?c=d", ":authority": authority, "x-a": "~\u00e9", cookie: "a=1" },
    "é",
  );
  expect([headers[":status"], headers["content-type"], typeof headers["date"]]).toEqual([201, "application/json", "string"]);
  expect(JSON.parse(body)).toEqual({ method: "PUT", url: "http://store.example:99/a%20b?c=d", a: "~\u00e9", cookie: "a=1", body: "é" });
});

test("replies without a body, and to HEAD, end with their headers", async () => {
  handler = ({ method }) => new Response(method === "HEAD" ? "text" : null, { status: method === "HEAD" ? 200 : 204 });
  expect(await ask({ ":path": "/" })).toMatchObject({ headers: { ":status": 204 }, body: "" });
  expect(await ask({ ":path": "/", ":method": "HEAD" })).toMatchObject({ headers: { ":status": 200 }, body: "" });
});

test("large bodies pass in both directions, as fast as the other side reads", async () => {
  handler = (request) => new Response(request.body);
  const large = "0123456789".repeat(300_000);
  const { body } = await ask({ ":method": "POST", ":path": "/" }, large);
  expect(body === large).toBe(true);
});

test("a handler learns that the client has cancelled, while it works, reads or replies", async () => {
  const cancelled: string[] = [];
  handler = async (request) => {
    const path = new URL(request.url).pathname;
    request.signal.addEventListener("abort", () => cancelled.push(`${path} signal`));
    if (path === "/reads") await request.text().catch(() => cancelled.push("/reads body"));
    if (path === "/replies")
      return new Response(
        new ReadableStream({ pull: (to) => to.enqueue(new Uint8Array(9_999)), cancel: () => void cancelled.push("/replies body") }),
      );
    return new Promise(() => {});
  };
  for (const path of ["/works", "/reads", "/replies"]) {
    const stream = session.request({ ":method": "POST", ":path": path });
    stream.on("error", () => {});
    stream.write("part");
    if (path === "/replies") await new Promise((resolve) => stream.once("data", resolve));
    else await new Promise((resolve) => session.ping(resolve));
    stream.close(8);
  }
  const all = ["/reads body", "/reads signal", "/replies body", "/replies signal", "/works signal"];
  await untilTrue(() => cancelled.length === all.length, { what: () => cancelled.join() });
  expect(cancelled.toSorted()).toEqual(all);
  expect(errors).toEqual([]);
});

test("an error of the handler is reported, and resets the stream", async () => {
  handler = () => Promise.reject(new Error("broken"));
  await expect(ask({ ":path": "/" })).rejects.toThrow("INTERNAL_ERROR");
  expect(errors).toEqual([new Error("broken")]);
  expect((await ask({ ":method": "CONNECT", ":authority": "a:1" })).headers[":status"]).toBe(400);
});

test("replies that are not read are broken off beyond the limit, and those within it arrive whole", async () => {
  const body = "x".repeat(0.4 * UNSENT_BYTES_MAX);
  handler = () => new Response(body);
  const streams = Array.from({ length: 5 }, () => session.request({ ":path": "/" }).on("error", () => {}));
  const broken = () => streams.filter(({ rstCode }) => rstCode === CODE.enhanceYourCalm);
  await untilTrue(() => broken().length === 3, { what: () => `three resets, not ${broken().length}` });
  expect(unsentBytes.bytes).toBeLessThanOrEqual(UNSENT_BYTES_MAX);
  const read = await Promise.all(streams.filter((stream) => !broken().includes(stream)).map((stream) => text(stream)));
  expect([read.map(({ length }) => length), errors]).toEqual([[body.length, body.length], []]);
});
