import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { startTestStore } from "../../test/helpers/deployed-test-store.ts";
import type { TestClient, TestStore } from "../../testing/test-store.ts";

let store: TestStore;
let client: TestClient;
beforeEach(async () => {
  store = await startTestStore({ allow: ["kv:..:read,write"] });
  client = store.client();
});
afterEach(() => store[Symbol.asyncDispose]());

describe("a key with a TTL", () => {
  test.each(["a", "a/b?c=%41#d", "größe", "..", "long ".repeat(1_000)])(
    "%.20s is stored under its exact name, and expires",
    async (key) => {
      await store.run(client.q.kv.put(key, "größer", { ttl: "10s" }));
      expect(store.keys()).toEqual({ [key]: "größer" });
      expect((await store.run(client.q.kv.get(key)))?.lease).not.toBeNull();
      await store.advance(20_000);
      expect([store.keys(), store.leases()]).toEqual([{}, []]);
    },
  );

  test("is written only under its condition", async () => {
    const { kv } = client.q;
    const first = await store.run(kv.put("a", "1", { ttl: "10s", ifRevision: 0 }));
    const conflict = { reason: "conflict", details: { revision: first } };
    await expect(store.run(kv.put("a", "2", { ttl: "10s", ifRevision: 0 }))).rejects.toMatchObject(conflict);
    await expect(store.run(kv.put("a", "2", { ttl: "10s", ifRevision: first + 7 }))).rejects.toMatchObject(conflict);
    await expect(store.run(kv.put("b", "2", { ttl: "10s", ifRevision: 1 }))).rejects.toMatchObject({ details: { revision: 0 } });
    await store.run(kv.put("a", "3", { ttl: "10s", ifRevision: first }));
    expect(store.keys()).toEqual({ a: "3" });
    expect(store.leases()).toHaveLength(1); // of the last write that happened
  });

  test("is written once with an idempotency key, whatever is lost", async () => {
    client.network.fault = ({ number }) => (number === 1 ? "loseReply" : "none");
    const put = () => store.run(client.q.kv.put("a", "1", { ttl: "10s", idempotencyKey: "one" }));
    expect(await put()).toBe(await put());
    expect(store.leases()).toHaveLength(1);
  });

  test("keeps its lease when it is updated, or gets a new TTL", async () => {
    const { kv } = client.q;
    await store.run(kv.put("a", "1", { ttl: "10s" }));
    const leaseOf = async (): Promise<string | null | undefined> => (await store.run(kv.get("a")))?.lease;
    const first = await leaseOf();
    await store.run(kv.update("a", (value) => `${value}2`));
    expect(await leaseOf()).toBe(first);
    await store.run(kv.update("a", (value) => `${value}3`, { ttl: "1m" }));
    await store.advance(20_000);
    expect(store.keys()).toEqual({ a: "123" });
  });
});
