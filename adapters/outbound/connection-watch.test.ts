import { once } from "node:events";
import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { EMPTY } from "../../core/bytes/bytes.ts";
import { deadPeers } from "../node-http/connections/dead-peers.ts";
import type { Resolve } from "./guarded-lookup.ts";
import { HostGuard } from "./host-guard.ts";
import { NodeOutbound } from "./node-outbound.ts";

async function setUp(resolve: Resolve = async () => [{ address: "127.0.0.1", family: 4 }]) {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const outbound = new NodeOutbound(new HostGuard(["*", "127.0.0.1"], { setting: "--push-hosts" }), resolve);
  const stop = vi.fn();
  const monitor = vi.spyOn(deadPeers, "monitor").mockReturnValue(stop);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void (vi.useRealTimers(), monitor.mockRestore(), outbound.close(), server.close()));
  const url = new URL(`http://app.test:${(server.address() as AddressInfo).port}/`);
  const send = () => outbound.send({ url, headers: {}, body: EMPTY, timeoutMs: 900_000 });
  const deliver = async () => {
    const result = send();
    const [request, reply] = (await once(server, "request")) as [IncomingMessage, ServerResponse];
    return { result, request, reply };
  };
  return { send, deliver, monitor, stop };
}

test("a connection that is not established fails long before the timeout of the request", async () => {
  const { send } = await setUp(() => new Promise(() => {}));
  const settled = vi.fn();
  void send().then(settled);
  await new Promise(setImmediate);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(settled).toHaveBeenCalledWith({ status: null, error: "ETIMEDOUT" });
});

test.each(["new", "reused"])("a request on a %s connection fails when its peer is found dead", async (kind) => {
  const { deliver, monitor } = await setUp();
  if (kind === "reused") await deliver().then(({ reply, result }) => (reply.end(), result));
  const { result, request } = await deliver();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(monitor).toHaveBeenCalledOnce();
  const [connection] = monitor.mock.calls[0]!;
  expect(connection.localPort).toBe(request.socket.remotePort);
  connection.destroy();
  expect(await result).toEqual({ status: null, error: "write ETIMEDOUT" });
});

test("a slow handler keeps its time, and its connection is not monitored afterwards", async () => {
  const { deliver, stop } = await setUp();
  const { result, reply } = await deliver();
  await vi.advanceTimersByTimeAsync(899_000);
  reply.end();
  expect(await result).toEqual({ status: 200 });
  expect(stop).toHaveBeenCalled();
});
