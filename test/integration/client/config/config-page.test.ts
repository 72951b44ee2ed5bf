/** The statements of docs/recipes/config.md, through the public client on virtual time. */
import { Hono } from "hono";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import {
  type Config,
  type ConfigChanges,
  type ConfigUpdate,
  type FullClient,
  bytes,
  json,
  setLogger,
  text,
} from "../../../../client/all.ts";
import { config as middleware } from "../../../../client/hono/config.ts";
import type { TestNetwork, TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";

let store: TestStore;
let q: FullClient;
let network: TestNetwork;
let config: Config<unknown>;
/** The same configuration in another client. */
let other: Config<unknown>;
let warnings: string[];
beforeEach(async () => {
  store = await startTestStore({ allow: ["config:app:manage", "config:zod:manage"] });
  ({ q, network } = store.client());
  config = q.config("app");
  other = store.client().q.config("app");
  warnings = [];
  setLogger({ warn: (line) => warnings.push(line), info: () => {} });
});
afterEach(async () => {
  await store[Symbol.asyncDispose]();
  setLogger(undefined);
});

const PORTS = { type: "object", properties: { port: { type: "integer" } } };
const PRECONDITION_FAILED = { reason: "preconditionFailed" };
const SCHEMA_FAILED = { reason: "schemaFailed" };

const valuesOf = ({ entries }: Pick<ConfigUpdate<unknown>, "entries">): object =>
  Object.fromEntries([...entries].map(([key, { value }]) => [key, value]));
const stored = async (): Promise<object> => valuesOf(await store.run(other.read()));
const send = (path: string, init: RequestInit): Promise<Response> =>
  store.run(network.fetch(`http://store.test/v1/config/app${path}`, init));
const patch = async (body: object): Promise<number> => (await send("", { method: "PATCH", body: JSON.stringify(body) })).status;

/** @returns the states after the first, as they arrive */
async function subscribe(to: Pick<Config<unknown>, "subscribe"> = config): Promise<ConfigUpdate<unknown>[]> {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const updates = to.subscribe({ signal: stop.signal });
  await store.run(updates.next());
  const seen: ConfigUpdate<unknown>[] = [];
  void (async () => {
    for await (const update of updates) seen.push(update);
  })();
  await store.advance(10);
  return seen;
}

describe("Options", () => {
  test("ifRevision publishes only if the key was last changed at this revision, is absent, or exists", async () => {
    await expect(store.run(config.set("port", 0, { ifRevision: "any" }))).rejects.toMatchObject(PRECONDITION_FAILED);
    const first = await store.run(config.set("port", 1, { ifRevision: 0 }));
    await store.run(config.set("port", 2, { ifRevision: first }));
    await store.run(config.set("port", 3, { ifRevision: "any" }));
    for (const ifRevision of [0, first])
      await expect(store.run(config.delete("port", { ifRevision }))).rejects.toMatchObject(PRECONDITION_FAILED);
    expect(await stored()).toEqual({ port: 3 });
  });

  test("over HTTP, use If-Match, or if in a PATCH", async () => {
    const put = async (tag: string): Promise<number> =>
      (await send("/port", { method: "PUT", body: "1", headers: { "if-match": tag } })).status;
    expect([await put("*"), await put('"0"'), await put('"0"'), await put("*")]).toEqual([412, 200, 412, 200]);
    const first = await store.run(config.set("port", 1));
    expect([await put(`"${first}"`), await put(`"${first}"`)]).toEqual([200, 412]);
    const change = { set: { port: 2 }, if: { port: await store.run(config.set("port", 1)) } };
    expect([await patch(change), await patch(change)]).toEqual([200, 412]);
  });

  test("idempotencyKey makes a change safe to repeat for a day", async () => {
    const create = (): Promise<number> => store.run(config.set("port", 1, { ifRevision: 0, idempotencyKey: "k" }));
    const first = await create();
    await store.advance(86_000_000);
    expect(await create()).toBe(first);
  });

  test("revision reads the values as they were at this revision", async () => {
    const revision = await store.run(config.set("port", 1));
    await store.run(config.set("port", 2));
    expect(valuesOf(await store.run(config.read({ revision })))).toEqual({ port: 1 });
    expect(await store.run(config.get("port", { revision }))).toEqual({ value: 1, revision });
    expect(warnings).toEqual([]);
  });

  test("conflate sends only the newest state to a slow subscriber of an HTTP stream", async () => {
    const reader = (await send("?conflate", { headers: { accept: "text/event-stream" } })).body!.getReader();
    for (let port = 1; port <= 30; port++) await store.run(other.set("port", port));
    let received = "";
    while (!received.includes('"values":{"port":30}'))
      received += new TextDecoder().decode((await store.run(reader.read())).value as Uint8Array);
    await store.run(reader.cancel());
    expect(received).not.toContain('"values":{"port":29}');
  });

  test.each<[string, (options: never) => unknown]>([
    ["schema", (options) => q.config("app", options)],
    ["ttl", (options) => config.set("a", 1, options)],
    ["ifRevision", (options) => config.transact((changes) => changes.delete("a"), options)],
    ["idempotencyKey", (options) => config.transact((changes) => changes.delete("a", options))],
    ["ifRevision", (options) => config.rollBack(store.revision, options)],
    ["rev", (options) => config.get("a", options)],
    ["revision", (options) => config.subscribe(options).next()],
    ["conflate", (options) => config.near(options).close()],
    ["strict", (options) => config.setSchema(PORTS, options)],
    ["lease", (options) => config.acknowledge("w1", 1, options)],
    ["quorum", (options) => config.acknowledge("w1", 1).then(() => config.whenRolledOut(1, options))],
    ["ttl", (options) => void middleware(q, "app", {}, options)],
  ])("a call refuses %s, which it would not use (%#)", async (name, call) => {
    await expect(store.run((async () => call({ [name]: 1 } as never))())).rejects.toThrow(`has no option "${name}"`);
  });
});

describe("Guarantees", () => {
  test("values that are published together become visible together", async () => {
    const seen = await subscribe();
    const build = async (changes: ConfigChanges<unknown>): Promise<void> => {
      changes.set("host", "db");
      await q.host.sleep(100);
      changes.set("port", 1);
    };
    const failing = config.transact((changes) => build(changes).then(() => Promise.reject(new Error("no user"))));
    await expect(store.run(failing)).rejects.toThrow("no user");
    await store.run(config.transact(build));
    await store.advance(10);
    expect(seen.map(valuesOf)).toEqual([{ host: "db", port: 1 }]);
  });

  test("a change after the function of transact has returned throws", async () => {
    let late!: ConfigChanges<unknown>;
    await store.run(config.transact((changes) => (late = changes).set("host", "db")));
    expect(() => late.set("port", 1)).toThrow(/"port".*is not changed/);
  });

  test("a subscriber sees every state in order, or a reset if the history it needs has been compacted", async () => {
    const seen = await subscribe();
    for (const isCompacted of [false, true]) {
      network.partition();
      for (const port of [1, 2, 3]) await store.run(other.set("port", port));
      if (isCompacted) await store.run(store.compact());
      network.heal();
      await store.advance(10_000);
    }
    expect(seen.map(({ changed, entries }) => [changed, entries.get("port")?.value].join())).toEqual([
      "port,1",
      "port,2",
      "port,3",
      "reset,3",
    ]);
  });

  test.each<[string, (to: number) => Promise<unknown>]>([
    ["set", () => config.set("port", 1, { idempotencyKey: "k" })],
    ["delete", () => config.delete("port", { idempotencyKey: "k" })],
    ["rollBack", (to) => config.rollBack(to, { idempotencyKey: "k" })],
  ])("a %s that is retried with the same idempotency key takes effect once, and never overwrites a later change", async (_, change) => {
    const to = await store.run(other.set("host", "db"));
    const first = await store.run(change(to));
    await store.run(other.set("port", 2));
    expect(await store.run(change(to))).toEqual(first);
    expect(await stored()).toEqual({ host: "db", port: 2 });
  });

  test("if several clients publish a key with the same expected revision, only one succeeds", async () => {
    const ifRevision = await store.run(config.set("port", 1));
    const results = await store.run(Promise.allSettled([config, other].map((one) => one.set("port", 1, { ifRevision }))));
    expect(results.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
  });

  test.each<[string, (to: number) => Promise<unknown>]>([
    ["set", () => config.set("port", 1)],
    ["transact", () => config.transact((changes) => changes.delete("port"))],
    ["rollBack", (to) => config.rollBack(to)],
  ])("overlapping changes of a key take effect in the order of the calls: %s", async (_, change) => {
    const to = await store.run(other.set("port", 0));
    network.latencyMs = ({ number }) => (number === 1 ? 500 : 0);
    await store.run(Promise.all([change(to), config.set("port", 2)]));
    expect(await stored()).toEqual({ port: 2 });
  });

  test("a transact counts from the end of its function", async () => {
    const slow = config.transact((changes) => q.host.sleep(100).then(() => changes.set("a", 1)));
    await store.run(Promise.all([slow, config.set("a", 2)]));
    expect(await stored()).toEqual({ a: 1 });
  });

  test("a slow change delays only its key, and a signal ends the wait", async () => {
    const stuck = q.config("app", {
      ...text,
      encode: (value: string) => q.host.sleep(value === "slow" ? 30_000 : 0).then(() => text.encode(value)),
    });
    void stuck.set("a", "slow");
    await expect(store.run(stuck.set("a", "0", { signal: AbortSignal.abort(new Error("stop")) }))).rejects.toThrow("stop");
    void stuck.set("a", "1");
    await store.run(stuck.set("b", "1"));
    expect(await stored()).toEqual({ b: 1 });
    await store.advance(31_000);
    expect(await stored()).toEqual({ a: 1, b: 1 });
  });
});

describe("Failures", () => {
  test("if a condition or the schema is not met, the call publishes nothing", async () => {
    await store.run(config.setSchema(PORTS));
    const publish = (port: unknown, ifRevision: 0 | "any"): Promise<number> =>
      config.transact((changes) => {
        changes.set("host", "db");
        changes.set("port", port, { ifRevision });
      });
    await expect(store.run(publish(1, "any"))).rejects.toMatchObject(PRECONDITION_FAILED);
    await expect(store.run(publish("x", 0))).rejects.toMatchObject(SCHEMA_FAILED);
    expect(await patch({ set: { host: "db", port: "x" } })).toBe(422);
    expect(await stored()).toEqual({});
  });

  test("a value that cannot be decoded throws badValue, is left out by a subscription, and affects no other key", async () => {
    const numbers = q.config("app", json(z.number()));
    const seen = await subscribe(numbers);
    await store.run(q.config("app", text).set("size", "large"));
    await store.run(other.set("port", 1));
    await expect(store.run(numbers.get("size"))).rejects.toMatchObject({ reason: "badValue", details: { key: "size" } });
    const { entries } = await store.run(numbers.read());
    expect(() => entries.get("size")!.value).toThrow('the key "size" of the configuration "app"');
    expect(entries.get("port")!.value).toBe(1);
    expect(seen.map(valuesOf)).toEqual([{}, { port: 1 }]);
    expect(warnings).toEqual([expect.stringContaining('ignoring the key "size"')]);
  });

  test("a local copy and the middleware report a value that they ignore", async () => {
    await store.run(q.config("app", bytes).set("logo", Uint8Array.of(0xff)));
    const copy = config.near();
    await store.run(copy.ready);
    expect(copy.get("logo")).toBeUndefined();
    copy.close();
    const onInvalid = (name: string): Promise<void> => Promise.reject(new Error(name));
    const app = new Hono().get("/", middleware(q, "app", { logo: "none" }, { onInvalid, onError: "allow" }), (c) =>
      c.text(c.var.config.logo),
    );
    expect(await (await store.run(app.request("/"))).text()).toBe("none");
    expect(warnings).toEqual([expect.stringContaining('ignoring the key "logo"'), "quorate: onInvalid has failed: logo"]);
  });

  test("if the store is unreachable, a local copy keeps its values, and is stale", async () => {
    await store.run(config.set("port", 1));
    const settings = config.near();
    await store.run(settings.ready);
    expect([settings.stale, warnings]).toEqual([false, []]);
    network.partition();
    await store.advance(60_000);
    expect([settings.get("port"), settings.stale]).toEqual([1, true]);
    settings.close();
  });
});

test("get without a schema reads no other value", async () => {
  await store.run(config.transact((changes) => ["a", "a b", "other"].forEach((key) => changes.set(key, key))));
  const spies = [vi.spyOn(q.store, "range"), vi.spyOn(q.store, "txn")];
  for (const key of ["a", "a b", "missing"]) expect((await store.run(config.get(key)))?.value ?? "missing").toBe(key);
  const replies = JSON.stringify(spies.map((spy) => spy.mock.settledResults));
  expect(replies).toContain("a%20b");
  expect(replies).not.toContain("other");
});

describe("Validate values", () => {
  test("setSchema takes a Zod object", async () => {
    await store.run(config.setSchema(z.object({ port: z.number(), sale: z.stringbool() })));
    await store.run(config.set("sale", "yes"));
    await expect(store.run(config.set("port", "x"))).rejects.toMatchObject(SCHEMA_FAILED);
  });

  test.each([
    ["an unknown type", { properties: { port: { type: "int" } } }, "#/properties/port/type"],
    ["text", JSON.stringify(PORTS), "object"],
    ["keys without properties", PORTS.properties, '"properties"'],
    ["required", { ...PORTS, required: ["port"] }, '"required"'],
    ["maxProperties", { ...PORTS, maxProperties: 3 }, '"maxProperties"'],
  ])("a schema that would not be applied is refused: %s", async (_, schema, advice) => {
    const refusal = { reason: "badField", message: expect.stringContaining(advice) };
    await expect(store.run(config.setSchema(schema))).rejects.toMatchObject(refusal);
    const request = { method: "PUT", body: JSON.stringify(schema) };
    expect((await store.run(store.client().network.fetch("http://store/v1/config/app/.schema", request))).status).toBe(400);
  });

  test("check is reported as ignored without a schema", async () => {
    await store.run(q.config("app", { check: () => "wrong" }).set("port", 1));
    expect(warnings).toEqual([expect.stringContaining('"check" until it has a schema')]);
  });

  test("check may be async, and existing values are not checked", async () => {
    const check = (_schema: unknown, _key: string, value: unknown): Promise<string | null> => Promise.resolve(value === 1 ? "taken" : null);
    const checked = q.config("app", { check });
    const before = await store.run(config.set("old", 1));
    await store.run(config.setSchema(PORTS));
    await expect(store.run(checked.set("port", 1))).rejects.toThrow("port: taken");
    await store.run(checked.set("port", 2));
    expect((await store.run(checked.rollBack(before))).changed).toEqual(["port"]);
  });
});
