/** Retries of messages, and repeated requests of consumers. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Queue, text } from "../../../../../client/tiny.ts";
import { takeMessages } from "../../../../../client/queues/queue-operations.ts";
import { startTestStore } from "../../../../../test/support/recipes/deployed-test-store.ts";
import type { TestClient, TestStore } from "../../../../../testing/test-store.ts";

let store: TestStore;
let q: TestClient["q"];
beforeEach(async () => {
  store = await startTestStore({ allow: ["queues:q:manage"] });
  ({ q } = store.client());
});
afterEach(() => store[Symbol.asyncDispose]());

/** Sends a request as curl does, without a request ID. */
async function send(method: string, path: string, body?: object, headers: Record<string, string> = {}) {
  const reply = await store
    .client()
    .network.fetch(`http://store/v1/${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) });
  return { status: reply.status, body: JSON.parse((await reply.text()) || "{}") as Record<string, string> };
}

const queue = (by = q) => new Queue(by, "q", text, { visibility: "10s" });
const put = (values: string[], group?: string) => store.run(queue().putAll(values, { group }));
const take = async () => (await store.run(queue().take()))[0]!;
const takeAll = async () => (await store.run(queue().take({ max: 10 }))).map(({ value }) => value);
const post = (action: string, receipt: string) => store.run(send("POST", `queues/q/${action}`, { receipt }));

async function compact(): Promise<void> {
  for (const value of ["1", "2"]) await store.run(q.kv.put("other", value));
  await store.run(store.compact());
}

describe("a group", () => {
  test.each([5_000, 10_000])("waits for a retry after %i ms, while others continue", async (delay) => {
    await put(["created", "paid"], "order");
    await put(["other"], "other");
    const first = await take();
    await store.run(first.nack({ delay: `${delay}ms` }));
    expect(await takeAll()).toEqual(["other"]);
    expect(await store.run(queue().state())).toMatchObject({ visible: 1, delayed: 1, inFlight: 1 });
    expect(await store.run(queue().messages({ state: "inFlight", limit: 1 }))).toMatchObject([{ body: "other" }]);
    for (const action of ["ack", "extend"]) expect((await post(action, first.receipt)).status).toBe(409);
    expect(await store.run(queue().take({ wait: "20s" }))).toMatchObject([{ value: "created", deliveries: 2 }]);
  });

  test("stays in order in consume, and continues after a dead message", async () => {
    await store.run(queue().configure({ maxDeliveries: 3 }));
    await put(["flaky", "bad", "last"], "order");
    const seen: string[] = [];
    const done = new AbortController();
    const consuming = queue().consume(
      async ({ value, deliveries }) => {
        seen.push(value);
        if (value === "last") done.abort();
        else if (value === "bad" || deliveries === 1) throw new Error("failed");
      },
      { concurrency: 4, signal: done.signal },
    );
    await store.run(consuming);
    expect(seen).toEqual(["flaky", "flaky", "bad", "bad", "bad", "last"]);
    expect(store.keys("/quorate/queues/q/g/")).toEqual({});
  });

  test("with a long backlog does not block others during its backoff", async () => {
    for (let n = 0; n < 6; n++) await put(Array<string>(50).fill("blocked"), "order");
    await put(["other"]);
    await store.run((await take()).nack({ delay: "1m" }));
    expect(await takeAll()).toEqual(["other"]);
  });
});

describe("a repeated request", () => {
  test.each(["ack", "nack", "extend"])(
    "to %s gets the same response immediately, after compaction and after the deadline",
    async (action) => {
      await put(["a"], "order");
      const { receipt } = await take();
      const [first, second] = await store.run(Promise.all([0, 1].map(() => send("POST", `queues/q/${action}`, { receipt }))));
      expect(first!.status).toBeLessThan(300);
      expect(second).toEqual(first);
      await compact();
      const { revision } = store;
      for (const ms of [500, 15_000]) {
        await store.advance(ms);
        expect(await post(action, receipt)).toEqual(first);
      }
      expect(store.revision).toBe(revision);
    },
  );

  test("to ack succeeds after Quorate-Ack and compaction", async () => {
    await put(["a"]);
    const { receipt } = await take();
    await store.run(send("PUT", "kv/sent", {}, { "quorate-ack": receipt }));
    await compact();
    expect((await post("ack", receipt)).status).toBe(204);
  });

  test("that was too late stays refused after another consumer's ack and compaction", async () => {
    await put(["a"]);
    const { receipt } = await take();
    await store.advance(11_000);
    await store.run((await take()).ack());
    await compact();
    for (const action of ["ack", "nack", "extend"]) expect((await post(action, receipt)).status).toBe(409);
  });

  test.each([1, 100_000])("of the client adds, takes and acknowledges messages of %i bytes once", async (bytes) => {
    const client = store.client();
    client.network.fault = () => "twice";
    const twice = queue(client.q);
    const ids = await store.run(twice.putAll(["a".repeat(bytes), "b"]));
    const [message] = await store.run(twice.take());
    expect([message!.id, message!.value.length]).toEqual([ids[0], bytes]);
    await store.run(message!.extend("1m"));
    await store.run(message!.ack());
    expect(await store.run(queue().state())).toMatchObject({ visible: 1, inFlight: 0 });
    await put(["c".repeat(bytes), "d"]);
    const { messages } = await store.run(takeMessages(client.q, "q", { pop: true, max: 2 }));
    expect(messages.map(({ body }) => body.length)).toEqual([1, bytes]);
    expect(await takeAll()).toEqual(["d"]);
  });
});
