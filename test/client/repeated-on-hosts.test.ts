/** Repeated requests at real servers that have just started. repeated-calls.test.ts has all calls, in memory. */
import { expect, onTestFinished, test } from "vitest";
import { connectAll } from "../../client/all.ts";
import { startQuorateWorker, workerd } from "../helpers/start-quorate-worker.ts";
import { startQuorate } from "../helpers/start-quorate.ts";

async function repeating(url: string, init: RequestInit): Promise<Response> {
  await Promise.all([1, 2].map(async () => (await fetch(url, init)).text()));
  return fetch(url, init);
}

async function expectEffectsOnce(url: string): Promise<void> {
  const q = connectAll({ url, fetch: repeating, retry: { attemptMs: 60_000 } });
  await q.kv.put("balance", "100", { ifRevision: 0, ttl: "10m" });
  await q.kv.update("balance", (value) => `${Number(value) - 10}`);
  expect(await q.kv.get("balance")).toMatchObject({ value: "90", version: 2 });
  expect([await q.counter("c").add(), await q.counter("c").get()]).toEqual([1n, 1n]);
  await q.queue("q").put("a");
  expect([(await q.queue("q").take()).length, (await q.queue("q").take()).length]).toEqual([1, 0]);
  expect(await q.withLock("l", async () => "done", { ttl: "10m" })).toBe("done");
}

test("in a namespace on Node", async () => {
  const server = await startQuorate({ flags: ["--namespaces", "orders"] });
  onTestFinished(() => server.stop());
  await expectEffectsOnce(`${server.url}/ns/orders`);
});

test.skipIf(workerd === undefined)("on Workers", async () => {
  const server = await startQuorateWorker({ vars: { OPEN: "true" } });
  onTestFinished(() => server.stop());
  await expectEffectsOnce(server.url);
});
