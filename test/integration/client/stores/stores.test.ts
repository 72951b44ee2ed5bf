/** The stores with the libraries that they are for, and a Quorate store in memory. */
import { type Context, Hono } from "hono";
import { rateLimiter } from "hono-rate-limiter";
import { Keyv } from "keyv";
import { Keyv as Keyv5 } from "keyv-5";
import { createStorage } from "unstorage";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { openTestEnv } from "../../../../client/test-env.ts";
import { setLogger } from "../../../../client/tiny.ts";
import { errPermissionDenied } from "../../../../core/errors.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";
import { type TestClient, TestStore } from "../../../../testing/test-store.ts";
import { keyvStore } from "../../../../client/stores/keyv.ts";
import { rateLimitStore } from "../../../../client/stores/rate-limiter.ts";
import nitroDriver, { unstorageDriver } from "../../../../client/stores/unstorage.ts";

let store: TestStore;
let client: TestClient;
beforeEach(async () => {
  store = await startTestStore({ allow: ["limits:*:manage"] });
  client = store.client();
});
afterEach(() => store[Symbol.asyncDispose]());

test("a store for a library must have a prefix, because the library can clear it", () => {
  expect(() => keyvStore(client.q, "")).toThrow("prefix");
  expect(() => unstorageDriver(client.q, "")).toThrow("prefix");
});

describe("Keyv", () => {
  test("gets, sets, deletes and lists", async () => {
    const keyv = new Keyv({ store: keyvStore(client.q, "cache/") });
    await store.run(keyv.set("a", { n: 1 }));
    await store.run(keyv.set("b", "text"));
    expect(await store.run(keyv.get("a"))).toEqual({ n: 1 });
    expect(await store.run(keyv.getMany(["b", "none", "a"]))).toEqual(["text", undefined, { n: 1 }]);
    expect(await store.run(keyv.has("none"))).toBe(false);
    const listed = async (): Promise<unknown[]> => {
      const all: unknown[] = [];
      for await (const entry of keyv.iterator()) all.push(entry);
      return all;
    };
    expect(await store.run(listed())).toEqual([
      ["a", { n: 1 }],
      ["b", "text"],
    ]);
    expect(await store.run(keyv.delete("a"))).toBe(true);
    expect(await store.run(keyv.delete("a"))).toBe(false);
    expect(Object.keys(store.keys())).toEqual(["cache/b"]);
  });

  test("lets values expire, also after more than an hour", async () => {
    const keyv = new Keyv({ store: keyvStore(client.q, "cache/") });
    await store.run(keyv.set("a", 1, 3_700_000));
    await store.advance(3_600_000);
    expect(await store.run(keyv.get("a"))).toBe(1);
    await store.advance(200_000);
    expect(store.keys("cache/")).toEqual({});
  });

  test("clears one namespace, and only its own keys", async () => {
    const [one, other] = ["one", "other"].map((namespace) => new Keyv({ store: keyvStore(client.q, "cache/"), namespace }));
    await store.run(client.q.kv.put("cache", "not of Keyv"));
    await store.run(one!.set("a", 1));
    await store.run(other!.set("a", 2));
    await store.run(one!.clear());
    expect(await store.run(one!.get("a"))).toBeUndefined();
    expect(await store.run(other!.get("a"))).toBe(2);
    await store.run(new Keyv({ store: keyvStore(client.q, "cache/") }).clear());
    expect(store.keys()).toEqual({ cache: "not of Keyv" });
  });

  test("keeps the keys of a namespace under its name and two colons", async () => {
    await store.run(client.q.kv.put("cache/pages::pages:old", '{"value":1}'));
    await store.run(client.q.kv.put("cache/pages:drafts::a", '{"value":2}'));
    const keyv = new Keyv({ store: keyvStore(client.q, "cache/"), namespace: "pages" });
    await store.run(keyv.set("new", 3));
    expect(await store.run(keyv.get("pages:old"))).toBe(1);
    const entries = keyv.iterator();
    expect((await store.run(entries.next())).value).toEqual(["new", 3]);
    expect((await store.run(entries.next())).value).toEqual(["pages:old", 1]);
    expect(store.keys()).toHaveProperty(["cache/pages::new"]);
    await store.run(keyv.clear());
    expect(Object.keys(store.keys())).toEqual(["cache/pages:drafts::a"]);
  });

  test("keeps the last of several values that setMany has for one key", async () => {
    const keyv = new Keyv({ store: keyvStore(client.q, "cache/") });
    await store.run(
      keyv.setMany([
        { key: "a", value: 1, ttl: 60_000 },
        { key: "a", value: 2 },
      ]),
    );
    expect(await store.run(keyv.get("a"))).toBe(2);
  });

  test("does not clear the keys of a longer prefix", async () => {
    await store.run(client.q.kv.put("user-sessions/a", "1"));
    const warn = vi.fn();
    setLogger({ warn, info: () => {} });
    onTestFinished(() => setLogger(undefined));
    await expect(store.run(keyvStore(client.q, "user").clear())).rejects.toThrow("end the prefix with /");
    expect(warn).toHaveBeenCalledWith(expect.stringContaining("end the prefix with /"));
    expect(store.keys()).toEqual({ "user-sessions/a": "1" });
  });

  test("refuses a second namespace on one store object", () => {
    const shared = keyvStore(client.q, "cache/");
    const open = (namespace: string): Keyv => new Keyv({ store: shared, namespace });
    expect([open("one").namespace, open("one").namespace]).toEqual(["one", "one"]);
    expect(() => open("two")).toThrow("its own keyvStore()");
  });

  test("gets an error when the store does not respond", async () => {
    const errors: unknown[] = [];
    const keyv = new Keyv({ store: keyvStore(client.q, "cache/") });
    keyv.on("error", (error) => errors.push(error));
    client.network.partition();
    expect(await store.run(keyv.get("a"))).toBeUndefined();
    expect(errors).toHaveLength(1);
  });
});

describe("Keyv 5", () => {
  const entriesOf = async (keyv: Keyv5): Promise<unknown[]> => {
    const all: unknown[] = [];
    for await (const entry of keyv.iterator!(undefined)) all.push(entry);
    return all;
  };

  test("iterates over its own namespace", async () => {
    const [user, users] = ["user", "users"].map((namespace) => new Keyv5({ store: keyvStore(client.q, "cache/"), namespace }));
    await store.run(Promise.all([user!.set("a:b", 1), users!.set("c", 2)]));
    expect(await store.run(entriesOf(user!))).toEqual([["a:b", 1]]);
  });

  test("refuses to iterate if two namespaces share a store object", async () => {
    const shared = keyvStore(client.q, "cache/");
    const [one] = ["one", "two"].map((namespace) => new Keyv5({ store: shared, namespace }));
    await store.run(one!.set("a", 1));
    await expect(store.run(entriesOf(one!))).rejects.toThrow("its own keyvStore()");
  });
});

test.each([-1, 0, 8e12, Number.MAX_SAFE_INTEGER, Infinity])("Keyv 5 and 6 treat a TTL of %d as they do in memory", async (ttl) => {
  const outcome = async (keyv: Keyv | Keyv5): Promise<unknown[]> => [
    await keyv.set("a", 1),
    await keyv.set("a", 2, ttl),
    await (keyv as Keyv).get("a"),
  ];
  expect(await store.run(outcome(new Keyv5({ store: keyvStore(client.q, "five/") })))).toEqual(await outcome(new Keyv5()));
  expect(await store.run(outcome(new Keyv({ store: keyvStore(client.q, "six/") })))).toEqual(await outcome(new Keyv()));
});

test.each([Keyv5, Keyv] as (typeof Keyv)[])(
  "Keyv treats many items as it does in memory, with one request for each call (%#)",
  async (Class) => {
    const names = Array.from({ length: 50 }, (_, n) => `${n}`);
    const outcome = async (keyv: Keyv): Promise<unknown[]> => [
      await keyv.setMany(names.map((key) => ({ key, value: key }))),
      await keyv.deleteMany([...names.slice(25), "none"]),
      await keyv.getMany(names),
      await keyv.clear(),
      await keyv.has("0"),
    ];
    const stored = await store.run(outcome(new Class({ store: keyvStore(client.q, "cache/"), namespace: "pages" })));
    expect(stored).toEqual(await outcome(new Class({ namespace: "pages" })));
    expect(client.network.requests).toHaveLength(5);
  },
);

describe("unstorage", () => {
  test("refuses a prefix without a separator, unless the program asks for the items under it", async () => {
    expect(() => nitroDriver({ base: "user" })).toThrow(/^base: write "user\/".*barePrefix: true/);
    expect(() => unstorageDriver(client.q, "café")).toThrow('prefix: write "café/"');
    expect([nitroDriver({ base: "user:" }).name, nitroDriver({ base: "user", barePrefix: true }).name]).toEqual(["quorate", "quorate"]);
    await store.run(client.q.kv.put("userann", "stored"));
    const storage = createStorage({ driver: unstorageDriver(client.q, "user", { barePrefix: true }) });
    expect([await store.run(storage.getKeys()), await store.run(storage.getItem("ann"))]).toEqual([["ann"], "stored"]);
  });

  test.each([0, -1, Infinity])("keeps an item with a TTL of %d", async (ttl) => {
    await store.run(createStorage({ driver: unstorageDriver(client.q, "s/", { ttl: "1m" }) }).setItem("a", "1", { ttl }));
    await store.advance(120_000);
    expect(store.keys()).toEqual({ "s/a": "1" });
  });

  test("has a default export for Nitro, which reads the environment on first use", async () => {
    expect(() => nitroDriver({} as never)).toThrow("base: must be");
    const storage = createStorage().mount("cache", nitroDriver({ base: "nitro/", ttl: 60 }));
    await store[Symbol.asyncDispose]();
    store = await TestStore.start({ fromEnv: true });
    // An ended store leaves `fromEnv` closed, also for the next file in this process.
    onTestFinished(() => void delete openTestEnv().target);
    await store.run(storage.setItem("cache:a", "1"));
    await store.advance(50_000);
    expect(store.keys()).toEqual({ "nitro/a": "1" });
    await store.advance(20_000);
    expect(store.keys()).toEqual({});
  });

  test("gets, sets, lists and clears, also bytes", async () => {
    const storage = createStorage({ driver: unstorageDriver(client.q, "sessions/") });
    await store.run(storage.setItem("users:ada", { age: 36 }));
    await store.run(storage.setItemRaw("users:raw", new Uint8Array([0, 255])));
    await store.run(storage.setItem("other", "x"));
    expect(await store.run(storage.getItem("users:ada"))).toEqual({ age: 36 });
    expect([...((await store.run(storage.getItemRaw("users:raw"))) as Uint8Array)]).toEqual([0, 255]);
    expect(await store.run(storage.hasItem("none"))).toBe(false);
    expect(await store.run(storage.getItem("none"))).toBeNull();
    expect(await store.run(storage.getKeys())).toEqual(["other", "users:ada", "users:raw"]);
    expect(await store.run(storage.getKeys("users"))).toEqual(["users:ada", "users:raw"]);
    await store.run(storage.removeItem("other"));
    await store.run(client.q.kv.put("sessions", "not of unstorage"));
    await store.run(storage.clear());
    expect(store.keys()).toEqual({ sessions: "not of unstorage" });
  });

  test("lists more keys than fit into one page", async () => {
    const names = Array.from({ length: 1_100 }, (_, n) => `${n}`.padStart(4, "0"));
    await store.run(Promise.all(names.map((name) => client.q.kv.put(`many/${name}`, ""))));
    expect(await store.run(createStorage({ driver: unstorageDriver(client.q, "many/") }).getKeys())).toEqual(names);
  });

  test("lets items expire", async () => {
    const storage = createStorage({ driver: unstorageDriver(client.q, "sessions/", { ttl: "10m" }) });
    await store.run(storage.setItem("a", "1"));
    await store.run(storage.setItem("b", "1", { ttl: 10 }));
    await store.advance(20_000);
    expect(await store.run(storage.getKeys())).toEqual(["a"]);
    await store.advance(600_000);
    expect(store.keys()).toEqual({});
  });

  test("watches what other clients do", async () => {
    const storage = createStorage({ driver: unstorageDriver(client.q, "sessions/") });
    const other = createStorage({ driver: unstorageDriver(store.client().q, "sessions/") });
    const seen: string[] = [];
    const unwatch = await store.run(storage.watch((event, key) => void seen.push(`${event} ${key}`)));
    await store.run(other.setItem("a:b", "1"));
    await store.run(other.removeItem("a:b"));
    await store.advance(1_000);
    expect(seen).toEqual(["update a:b", "remove a:b"]);
    await store.run(unwatch() as Promise<void>);
    await store.run(other.setItem("c", "1"));
    await store.advance(1_000);
    expect(seen).toHaveLength(2);
  });

  test("a watch reports the keys that have vanished with their history", async () => {
    const [driver, other] = [unstorageDriver(client.q, "sessions/"), unstorageDriver(store.client().q, "sessions/")];
    const seen: string[] = [];
    await store.run(other.setItem("old", "1"));
    await store.run(driver.watch((event, key) => seen.push(`${event} ${key}`)));
    await store.run(other.setItem("new", "1"));
    await store.advance(1_000);
    client.network.fault = () => "unreachable";
    client.network.breakConnections();
    await store.run(other.clear());
    await store.run(other.setItem("kept", "1"));
    await store.run(store.compact());
    client.network.fault = () => "none";
    await store.advance(5_000);
    driver.dispose();
    expect(seen).toEqual(["update new", "remove old", "remove new", "update kept"]);
  });

  test.each(["refusal", "callback"])("a watch logs the error of a %s and continues, unless it has onError", async (cause) => {
    const [warn, onError] = [vi.fn(), vi.fn()];
    setLogger({ warn, info: () => {} });
    onTestFinished(() => setLogger(undefined));
    const refuse = (): never => {
      throw errPermissionDenied();
    };
    if (cause === "refusal") vi.spyOn(client.q.store, "watch").mockImplementationOnce(refuse).mockImplementationOnce(refuse);
    const watches = [{}, { onError }].map((options) => ({
      driver: unstorageDriver(client.q, "sessions/", options),
      callback: vi.fn(async () => cause === "callback" && refuse()),
    }));
    for (const { driver, callback } of watches) await store.run(driver.watch(callback));
    for (const key of ["a", "b"]) {
      await store.run(client.q.kv.put(`sessions/${key}`, "1"));
      await store.advance(6_000);
    }
    for (const { driver } of watches) driver.dispose();
    expect(watches.map(({ callback }) => callback.mock.calls.length)).toEqual([2, cause === "refusal" ? 0 : 1]);
    expect(warn).toHaveBeenCalledWith(expect.stringMatching(/sessions.*permission denied/));
    expect(onError).toHaveBeenCalledOnce();
  });
});

describe("hono-rate-limiter", () => {
  interface Choices {
    readonly limit?: number | (() => number);
    readonly keyGenerator?: () => string;
    readonly skipFailedRequests?: boolean;
  }
  const limited = (limits = rateLimitStore(client.q, "api"), choices: Choices = {}): Hono => {
    const keyGenerator = (c: Context): string => c.req.header("user") ?? "";
    const limiter = rateLimiter({ windowMs: 60_000, limit: 3, keyGenerator, store: limits, ...choices });
    return new Hono().use(limiter).get("/", (c) => c.text("ok"));
  };
  const send = (app: Hono, user = "ada"): Promise<Response> => store.run((async () => app.request("/", { headers: { user } }))());

  test("decides with one request, for all instances together", async () => {
    const [one, other] = [limited(), limited(rateLimitStore(store.client().q, "api"))];
    const replies = [await send(one), await send(other), await send(one), await send(other)];
    expect(replies.map(({ status }) => status)).toEqual([200, 200, 200, 429]);
    expect(replies.map(({ headers }) => headers.get("ratelimit-remaining"))).toEqual(["2", "1", "0", "0"]);
    expect(Number(replies[3]!.headers.get("retry-after"))).toBeGreaterThan(15);
    expect(client.network.requests).toHaveLength(2);
    expect((await send(one, "bob")).status).toBe(200);
    await store.advance(20_000);
    expect((await send(one)).status).toBe(200);
    expect((await send(one)).status).toBe(429);
  });

  test("tells allowed requests when the whole limit is available again", async () => {
    vi.setSystemTime(Date.now());
    onTestFinished(() => void vi.useRealTimers());
    const app = limited();
    expect([await send(app), await send(app)].map(({ headers }) => headers.get("ratelimit-reset"))).toEqual(["20", "40"]);
  });

  test("treats a numeric key as its text", async () => {
    expect((await send(limited(undefined, { keyGenerator: () => 42 as never }))).status).toBe(200);
    expect((await send(limited(), "42")).headers.get("ratelimit-remaining")).toBe("1");
  });

  test("can reset a key", async () => {
    const limits = rateLimitStore(client.q, "api");
    const app = limited(limits);
    for (let n = 0; n < 3; n++) await send(app);
    expect((await send(app)).status).toBe(429);
    await store.run(limits.resetKey("ada"));
    expect((await send(app)).status).toBe(200);
  });

  test("follows onError during an outage", async () => {
    client.network.partition();
    expect((await send(limited())).status).toBe(429);
    expect((await send(limited(rateLimitStore(client.q, "api", { onError: "allow" })))).status).toBe(200);
  });

  test("shares a store only between limiters with the same limit", async () => {
    const limits = rateLimitStore(client.q, "api");
    const [one, other] = [limited(limits), limited(limits)];
    expect(() => limited(limits, { limit: 1 })).toThrow("its own rateLimitStore()");
    const replies = [await send(one), await send(other), await send(one), await send(other)];
    expect(replies.map(({ status }) => status)).toEqual([200, 200, 200, 429]);
  });

  test("refuses options that it cannot serve when the program starts", () => {
    expect(() => limited(undefined, { limit: () => 3 })).toThrow("limit: must be a number");
    expect(() => limited(undefined, { skipFailedRequests: true })).toThrow("not supported");
  });
});
