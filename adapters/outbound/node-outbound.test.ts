import { type RequestListener, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { ascii } from "../../core/bytes/bytes.ts";
import { HostGuard } from "./host-guard.ts";
import { NodeOutbound } from "./node-outbound.ts";

const guardOf = (hosts: string) => new HostGuard(hosts.split(","), { setting: "--push-hosts" });

async function setUp(hosts: string, listener: RequestListener) {
  let connections = 0;
  const server = createServer(listener).on("connection", () => connections++);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const outbound = new NodeOutbound(guardOf(hosts), async () => [{ address: "127.0.0.1", family: 4 }]);
  onTestFinished(() => void (outbound.close(), server.close()));
  const url = new URL(`http://app.test:${(server.address() as AddressInfo).port}/`);
  return { send: (timeoutMs = 5_000) => outbound.send({ url, headers: {}, body: ascii("a"), timeoutMs }), connections: () => connections };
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
  expect([await send(), connections()]).toEqual([{ status: 307, retryAfter: "3" }, 1]);
});

test("an endless body ends with its status, and silence with an error", async () => {
  expect(await (await setUp("*,127.0.0.1", (_, reply) => reply.write("x".repeat(100_000)))).send()).toMatchObject({ status: 200 });
  expect(await (await setUp("*,127.0.0.1", () => {})).send(50)).toEqual({ status: null, error: "no answer within 50 ms" });
});
