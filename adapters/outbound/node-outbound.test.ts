import { type RequestListener, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { fromUint8Array } from "../../core/bytes/bytes.ts";
import { HostGuard } from "./host-guard.ts";
import { NodeOutbound } from "./node-outbound.ts";

const BODY = Buffer.of(0x61, 0, 0xc3, 0xff);
const guardOf = (hosts: string) => new HostGuard(hosts.split(","), { setting: "--push-hosts" });

async function setUp(hosts: string, listener: RequestListener) {
  let connections = 0;
  const server = createServer(listener).on("connection", () => connections++);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const outbound = new NodeOutbound(guardOf(hosts), async () => [{ address: "127.0.0.1", family: 4 }]);
  onTestFinished(() => void (outbound.close(), server.close()));
  const url = new URL(`http://app.test:${(server.address() as AddressInfo).port}/`);
  return {
    send: (timeoutMs = 5_000) => outbound.send({ url, headers: {}, body: fromUint8Array(BODY), timeoutMs }),
    connections: () => connections,
    crash: () => server.close().closeAllConnections(),
  };
}

test.each(["169.254.1.1", "::ffff:169.254.1.1", "fe80::1%eth0", "::1", "0.0.0.0"])("* does not include %s", (address) => {
  expect(guardOf("*").addressRefusal("app.test", address)).toContain("--push-hosts");
});

test("a name that resolves to a loopback address gets no connection", async () => {
  const { send, connections } = await setUp("app.test", (_, reply) => reply.end());
  expect([await send(), connections()]).toEqual([{ status: null, error: expect.stringContaining("--push-hosts") }, 0]);
});

test("connections are used again, and redirects are not followed", async () => {
  const { send, connections } = await setUp("*,127.0.0.1", (_, reply) => reply.writeHead(307, { location: "/", "retry-after": "3" }).end());
  await send();
  expect([await send(), connections()]).toEqual([{ status: 307, retryAfter: "3", excerpt: "/" }, 1]);
});

test("a target that crashes during a request is not reported as having refused it", async () => {
  let requests = 0;
  const { send, crash } = await setUp("*,127.0.0.1", (_, reply): unknown => (++requests === 1 ? reply.end() : crash()));
  await send();
  expect(await send()).toEqual({ status: null, error: "ECONNRESET, then ECONNREFUSED" });
  expect(await send()).toEqual({ status: null, error: "ECONNREFUSED" });
});

test("a body that is not UTF-8 arrives unchanged", async () => {
  let received: Promise<Buffer> | undefined;
  const { send } = await setUp("*,127.0.0.1", (request, reply) => void (received = buffer(request).finally(() => reply.end())));
  await send();
  expect(await received).toEqual(BODY);
});

test("a failure keeps the start of an endless body", async () => {
  const { send } = await setUp("*,127.0.0.1", (_, reply) => reply.writeHead(400, { "quorate-retry": "never" }).write("x".repeat(100_000)));
  expect(await send()).toEqual({ status: 400, retry: "never", excerpt: "x".repeat(512) });
});

test("a 2xx response counts only when it has ended", async () => {
  const body = "x".repeat(100_000);
  expect(await (await setUp("*,127.0.0.1", (_, reply) => reply.end(body))).send()).toEqual({ status: 200 });
  expect(await (await setUp("*,127.0.0.1", (_, reply) => reply.write(body))).send(200)).toMatchObject({ status: null });
  expect(await (await setUp("*,127.0.0.1", (_, reply) => reply.write(body, () => reply.destroy()))).send()).toMatchObject({ status: null });
});

test("silence ends with a timeout", async () => {
  let requests = 0;
  const { send } = await setUp("*,127.0.0.1", (_, reply) => requests++ === 0 && reply.end());
  await send(); // opens the connection
  expect(await send(50)).toEqual({ status: null, error: "no answer within 50 ms", isTimeout: true });
});
