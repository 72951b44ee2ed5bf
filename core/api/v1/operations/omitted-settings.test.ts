/** A setting that a call omits keeps its value. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { type TestClient, TestStore } from "../../../../testing/test-store.ts";
import { readRetention } from "../../../recipes/queues/topic.ts";

const WEEK_MS = 7 * 86_400_000;

let store: TestStore;
let q: TestClient["q"];
beforeEach(async () => {
  store = await TestStore.start();
  ({ q } = store.client());
});
afterEach(() => store[Symbol.asyncDispose]());

async function put(path: string, body: object): Promise<unknown> {
  const reply = await store.run(store.client().network.fetch(`http://store/v1/${path}`, { method: "PUT", body: JSON.stringify(body) }));
  return reply.json();
}
const retention = async (): Promise<unknown> => (await store.run(readRetention(q, "t"))).retention;

test("setRetention changes only what it is given, also when two clients call it at once", async () => {
  const other = store.client().q;
  await store.run(Promise.all([q.topic("t").setRetention({ maxAgeMs: WEEK_MS }), other.topic("t").setRetention({ maxCount: 5 })]));
  expect(await retention()).toEqual({ maxAgeMs: WEEK_MS, maxCount: 5 });
  await store.run(q.topic("t").setRetention({ maxCount: null }));
  expect(await retention()).toEqual({ maxAgeMs: WEEK_MS, maxCount: null });
});

test("PUT of a retention returns what it has kept", async () => {
  await put("topics/t/retention", { maxAge: "7d" });
  expect(await put("topics/t/retention", { maxCount: 5 })).toEqual({ maxAge: WEEK_MS, maxCount: 5 });
  expect(await put("topics/t/retention", { maxAge: "1h" })).toEqual({ maxAge: 3_600_000, maxCount: 5 });
});

test("a queue keeps its other settings, and null restores a default", async () => {
  await store.run(q.queue("a").configure({ maxLength: 5, fair: "weighted" }));
  expect(await put("queues/a", { maxDeliveries: 3 })).toEqual({ maxLength: 5, maxDeliveries: 3, fair: "weighted" });
  expect(await store.run(q.queue("a").configure({ maxLength: null }))).toEqual({ maxLength: null, maxDeliveries: 3, fair: "weighted" });
  expect(await put("queues/a", { maxDeliveries: null })).toEqual({ maxLength: null, maxDeliveries: 10, fair: "weighted" });
});

test("a required service keeps its minimum", async () => {
  await store.run(q.services.require("web", { min: 3 }));
  await store.run(q.services.require("web"));
  expect((await store.run(q.kv.get("/quorate/required-services/web")))?.value).toBe('{"min":3}');
});
