import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "./cluster.ts";

/** @param status undefined: the connection breaks */
async function endpointWith(status: number | undefined): Promise<string> {
  const server = createServer((_, response) => (status === undefined ? response.destroy() : response.writeHead(status).end()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function clusterAt(endpoints: string[]): Promise<Cluster> {
  const timeouts = { commandTimeoutMs: 60_000, dialTimeoutMs: 60_000 };
  const cluster = await Cluster.open({ endpoints, ...timeouts, insecureSkipTlsVerify: false, writeOut: "simple", hex: false }, {});
  onTestFinished(() => cluster.close());
  return cluster;
}

async function servesV1(...statuses: (number | undefined)[]): Promise<boolean> {
  return (await clusterAt(await Promise.all(statuses.map(endpointWith)))).servesV1();
}

test("servesV1() follows the endpoint that answers", async () => {
  expect([await servesV1(502, undefined, 200), await servesV1(502, 404)]).toEqual([true, false]);
});

test.each([502, 429, undefined])("servesV1() does not take a store for etcd after the status %s", async (status) => {
  await expect(servesV1(status)).rejects.toMatchObject({ code: "unavailable" });
});

test("concurrent reads of a command without credentials share a request", async () => {
  const bodies: Promise<string>[] = [];
  const server = createServer((request, response) => {
    bodies.push(text(request).finally(() => response.writeHead(403).end()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { kv } = (await clusterAt([`http://127.0.0.1:${(server.address() as AddressInfo).port}`])).client();
  await Promise.allSettled([kv.get("first"), kv.get("second")]);
  expect(await bodies[0]).toMatch(/first.*second/);
});
