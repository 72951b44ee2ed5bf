/** A configuration with one schema, through every reader, on virtual time. */
import { Hono } from "hono";
import { afterEach, beforeEach, describe, expect, expectTypeOf, onTestFinished, test } from "vitest";
import * as z from "zod";
import { Config, type FullClient, type StandardSchema, bytes, setLogger, text } from "../../client/all.ts";
import { type ConfigOptions, config } from "../../quorate-client/hono/config.ts";
import type { TestNetwork, TestStore } from "../../testing/test-store.ts";
import { startTestStore } from "../helpers/deployed-test-store.ts";

const Settings = z.object({ greeting: z.string().default("hello"), limit: z.int().default(10) });
const WithHost = Settings.extend({ host: z.string() });
const BAD_VALUE = { reason: "badValue" };

let store: TestStore;
let q: FullClient;
let network: TestNetwork;
let warnings: string[];
/** Each test has its own, because a warning is logged once in a process. */
let name: string;
beforeEach(async ({ task }) => {
  store = await startTestStore({ allow: ["config:*:manage"] });
  ({ q, network } = store.client());
  name = task.id;
  warnings = [];
  setLogger({ warn: (line) => warnings.push(line), info: () => {} });
});
afterEach(async () => {
  await store[Symbol.asyncDispose]();
  setLogger(undefined);
});

/** Publishes without a check. undefined deletes a key. */
const publish = (values: object): Promise<number> =>
  store.run(
    q.config(name).transact((changes) => {
      for (const [key, value] of Object.entries(values)) {
        if (value === undefined) changes.delete(key);
        else changes.set(key, value);
      }
    }),
  );

type Reader = (schema: StandardSchema<unknown, object>, options?: ConfigOptions) => () => Promise<[values: unknown, isStale: unknown]>;

const READERS = {
  read: (schema) => {
    const settings = q.config(name, schema);
    return async () => {
      const { values, error } = await store.run(settings.read());
      return [values, error !== undefined];
    };
  },
  near: (schema) => {
    const copy = q.config(name, schema).near();
    onTestFinished(() => copy.close());
    return async () => {
      await store.advance(6_000);
      await store.run(copy.ready);
      return [copy.current?.values, copy.stale];
    };
  },
  middleware: (schema, options) => {
    const app = new Hono().get("/", config(q, name, schema, options), (c) => c.text(JSON.stringify([c.var.config, c.var.configStale])));
    return async () => {
      await store.advance(6_000);
      const response = await store.run(Promise.resolve(app.request("/")));
      if (!response.ok) throw new Error(`status ${response.status}`);
      return (await response.json()) as [unknown, unknown];
    };
  },
} satisfies Record<string, Reader>;

describe.each<[string, Reader]>(Object.entries(READERS))("%s", (_, open) => {
  test("keeps the whole last valid state, says why once, and recovers", async () => {
    const read = open(Settings);
    expect(await read()).toEqual([{ greeting: "hello", limit: 10 }, false]);
    await publish({ greeting: "hi" });
    await publish({ greeting: "hey", limit: "many" });
    expect(await read()).toEqual([{ greeting: "hi", limit: 10 }, true]);
    await store.run(store.compact());
    expect(await read()).toEqual([{ greeting: "hi", limit: 10 }, true]);
    expect(warnings).toEqual([expect.stringMatching(/limit: .*expected number/)]);
    await publish({ limit: 3 });
    expect(await read()).toEqual([{ greeting: "hey", limit: 3 }, false]);
  });

  test("starts with the last valid state, also after many other changes", async () => {
    await publish({ greeting: "hi", limit: 1 });
    await publish({ greeting: 1 });
    for (let limit = 2; limit < 22; limit++) await publish({ limit });
    expect(await open(Settings)()).toEqual([{ greeting: "hi", limit: 1 }, true]);
  });

  test("starts with the state before a required key was deleted", async () => {
    await publish({ limit: 1 });
    await publish({ host: "a" });
    await store.run(store.compact());
    await publish({ host: "b" });
    await publish({ host: undefined });
    expect(await open(WithHost)()).toEqual([{ greeting: "hello", limit: 1, host: "b" }, true]);
  });

  test("without history, replaces only the invalid values by defaults, and says so", async () => {
    await publish({ greeting: 1, limit: 2 });
    await store.run(store.compact());
    expect(await open(Settings)()).toEqual([{ greeting: "hello", limit: 2 }, true]);
    expect(warnings.at(-1)).toContain("defaults replace");
  });

  test("fails until a required key is published", async () => {
    const read = open(WithHost);
    await expect(read()).rejects.toThrow(/host: |status 503/);
    await publish({ host: "a" });
    expect(await read()).toMatchObject([{ host: "a" }, false]);
  });

  test("takes plain text and async schemas, and survives a transform that throws", async () => {
    await store.run(q.config(name, text).set("url", "http://a"));
    await store.run(q.config(name, bytes).set("other", Uint8Array.of(0xff)));
    const validate = async (input: unknown) => ({ value: { host: new URL((input as { url: string }).url).host } });
    const read = open({ "~standard": { version: 1, vendor: "test", validate } });
    expect(await read()).toEqual([{ host: "a" }, false]);
    await publish({ url: "?" });
    expect(await read()).toEqual([{ host: "a" }, true]);
  });
});

test("the middleware uses no defaults for invalid values with deny, and reports them", async () => {
  await publish({ greeting: 1 });
  await store.run(store.compact());
  const reported: string[] = [];
  const read = READERS.middleware(Settings, { onError: "deny", onInvalid: (...given) => reported.push(...given) });
  await expect(read()).rejects.toThrow("503");
  expect(reported).toEqual(["greeting", "1"]);
});

test("the middleware starts in an outage only if every key has a default", async () => {
  network.partition();
  expect(await READERS.middleware(Settings, {})()).toEqual([{ greeting: "hello", limit: 10 }, true]);
  await expect(READERS.middleware(WithHost, {})()).rejects.toThrow("503");
});

test("a subscription skips invalid states, and lists their changes with the next valid one", async () => {
  const valid = await publish({ limit: 1 });
  await publish({ limit: "x" });
  const updates = q.config(name, Settings).subscribe();
  expect((await store.run(updates.next())).value).toMatchObject({ values: { limit: 1 }, revision: valid, error: BAD_VALUE });
  await publish({ greeting: "hi" });
  const revision = await publish({ limit: 2 });
  expect((await store.run(updates.next())).value).toEqual({
    values: { greeting: "hi", limit: 2 },
    revision,
    changed: ["limit", "greeting"],
  });
  await store.run(updates.return());
});

test("writes fill a configuration key by key, and cannot make it invalid", async () => {
  const Range = z.object({ min: z.int(), max: z.int() }).refine(({ min, max }) => min <= max, "min exceeds max");
  const range = q.config(name, Range);
  // @ts-expect-error the key has another type
  await expect(store.run(range.set("min", "1"))).rejects.toMatchObject(BAD_VALUE);
  const incomplete = await store.run(range.set("min", 1));
  await store.run(range.set("max", 2));
  await expect(store.run(range.set("min", 3))).rejects.toThrow("min exceeds max");
  await expect(store.run(range.delete("max"))).rejects.toMatchObject(BAD_VALUE);
  const [, revision] = await store.run(Promise.all([range.set("max", 9), range.set("min", 8)]));
  expect(await store.run(range.get("min"))).toEqual({ value: 8, revision });
  await expect(store.run(range.read({ revision: incomplete }))).rejects.toMatchObject(BAD_VALUE);
});

test("each key has its own type, and a copy has no values before it is ready", async () => {
  const copy = q.config(name, Settings).near();
  expect(() => copy.get("limit")).toThrow("ready");
  await store.run(copy.ready);
  expectTypeOf(copy.get("greeting")).toEqualTypeOf<string>();
  expectTypeOf(copy.get("limit")).toEqualTypeOf<number>();
  new Hono().use(config(q, name, Settings)).get("/", (c) => c.text(c.var.config.greeting));
  copy.close();
});

test("a Zod codec of text is still the codec of each value", () => {
  const codec = z.codec(z.string(), z.number(), { decode: Number, encode: String });
  expect(q.config(name, codec as never)).toBeInstanceOf(Config);
});

test("the default revision of a rollout is that of a deletion, but not of a schema", async () => {
  const rollout = async (): Promise<unknown> => (await store.run(network.fetch(`http://store.test/v1/config/${name}/rollout`, {}))).json();
  await store.run(q.config(name).acknowledge("w1", await publish({ a: 1, b: 2 })));
  expect(await rollout()).toMatchObject({ done: true });
  for (const key of ["b", "a"]) {
    const target = await publish({ [key]: undefined });
    expect(await rollout()).toMatchObject({ target, done: false });
    await store.run(q.config(name).acknowledge("w1", target));
    await store.run(q.config(name).setSchema({}));
    await store.run(q.config(name).setSchema(null));
    expect(await rollout()).toMatchObject({ target, done: true });
  }
});
