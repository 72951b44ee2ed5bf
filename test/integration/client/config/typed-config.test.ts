/** A configuration with one schema, through every reader, on virtual time. */
import { Hono } from "hono";
import { afterEach, beforeEach, describe, expect, expectTypeOf, onTestFinished, test } from "vitest";
import * as z from "zod";
import { Config, type FullClient, type StandardSchema, bytes, json, setLogger, text } from "../../../../client/all.ts";
import { type ConfigOptions, config } from "../../../../client/hono/config.ts";
import type { TestNetwork, TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";

const Settings = z.object({ greeting: z.string().default("hello"), limit: z.int().default(10) });
const WithHost = Settings.extend({ host: z.string() });
const Bounds = Settings.extend({ min: z.int().default(0), max: z.int().max(100).default(100) });
const isOrdered = ({ min, max }: z.output<typeof Bounds>): boolean => min <= max;
const ID = "912345678901234567";
const twenty = (publication: (n: number) => object): object[] => Array.from({ length: 20 }, (_, n) => publication(n + 1));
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

async function forgetHistory(): Promise<void> {
  await store.run(q.config(name).eraseHistory());
  await store.run(store.compact());
}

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
  test("holds back a publication with an invalid value, says why once, and recovers", async () => {
    const read = open(Settings);
    expect(await read()).toEqual([{ greeting: "hello", limit: 10 }, false]);
    await publish({ greeting: "hi", limit: 5 });
    await publish({ greeting: "hey", limit: "many" });
    expect(await read()).toEqual([{ greeting: "hi", limit: 5 }, true]);
    await store.run(store.compact());
    expect(await read()).toEqual([{ greeting: "hi", limit: 5 }, true]);
    expect(warnings).toEqual([
      expect.stringMatching(/limit: .*expected number/),
      expect.stringContaining("earlier values replace greeting, limit"),
    ]);
    await publish({ limit: 3 });
    expect(await read()).toEqual([{ greeting: "hey", limit: 3 }, false]);
  });

  test("starts with the last valid value, also after many other changes", async () => {
    await publish({ greeting: "hi", limit: 1 });
    await publish({ greeting: 1 });
    for (let limit = 2; limit < 22; limit++) await publish({ limit });
    expect(await open(Settings)()).toEqual([{ greeting: "hi", limit: 21 }, true]);
  });

  test.for<[string, StandardSchema<unknown, object>, object[], object]>([
    ["a later change", Bounds, [{ greeting: "old", max: 5 }, { max: 500 }, { greeting: "new" }], { greeting: "new", max: 5 }],
    ["a later deletion", Bounds, [{ limit: 1, max: 5 }, { max: 500 }, { limit: undefined }], { limit: 10, max: 5 }],
    ["a new key of the same publication", Bounds, [{ max: 5 }, { greeting: "new", max: 500 }], { greeting: "new", max: 5 }],
    ["each key's own last valid value", Bounds, [{ limit: 1, max: 5 }, { max: 500 }, { limit: 2 }, { limit: "x" }], { limit: 2, max: 5 }],
    [
      "no part of a failed correction",
      Bounds,
      [
        { min: 1, max: 5 },
        { min: 2, max: 500 },
        { min: 3, max: 600 },
      ],
      { min: 1, max: 5 },
    ],
    ["the keys beside an unknown one", Settings.strict(), [{ limit: 1, other: 1 }, { limit: 2 }], { limit: 2 }],
    [
      "a change after a broken rule",
      Bounds.refine(isOrdered),
      [{ min: 1, max: 5 }, { min: 9 }, { limit: 2 }],
      { min: 1, max: 5, limit: 2 },
    ],
    [
      "the keys beside a rewritten invalid value",
      Bounds,
      [{ max: 5, limit: 0 }, ...twenty((limit) => ({ max: 500, limit }))],
      { max: 5, limit: 20 },
    ],
    [
      "the keys beside a rewritten broken rule",
      Bounds.refine(isOrdered),
      [{ min: 1, max: 5, limit: 0 }, ...twenty((limit) => ({ min: 9, max: 5, limit }))],
      { min: 1, limit: 20 },
    ],
    [
      "many changes after a broken rule",
      Bounds.refine(isOrdered),
      [{ min: 1, max: 5 }, { min: 9 }, ...twenty((limit) => ({ limit }))],
      { min: 1, limit: 20 },
    ],
    [
      "many new keys after a rule that was broken twice",
      Bounds.refine(isOrdered),
      [
        { min: 1, max: 5 },
        { min: 2 },
        { min: 9 },
        { min: 10 },
        ...["a", "b", "c", "d"].flatMap((key) => twenty((n) => ({ [key + n]: n }))),
      ],
      { min: 2, max: 5 },
    ],
    ["a new key beside a broken rule", Bounds.refine(isOrdered), [{ min: 1 }, { min: 200, limit: 2 }], { min: 1, limit: 2 }],
    [
      "the valid key that a broken rule names",
      Bounds.refine(isOrdered, { path: ["max"] }),
      [{ min: 1, max: 50, limit: 1 }, { max: 5, limit: 2 }, { min: 9 }, { min: 10 }],
      { min: 1, max: 5, limit: 2 },
    ],
  ])("while running and after a start, uses %s", async ([, schema, publications, values]) => {
    const running = open(schema);
    for (const publication of publications) {
      await running();
      await publish(publication);
    }
    expect(await running()).toMatchObject([values, true]);
    expect(await open(schema)()).toMatchObject([values, true]);
    await store.run(store.compact());
    if (publications.length <= 20) expect(await open(schema)()).toMatchObject([values, true]);
    await publish({ greeting: "last" });
    expect(await running()).toMatchObject([{ ...values, greeting: "last" }, true]);
  });

  test("does not start if the last valid value of a key contradicts a later setting", async () => {
    for (const values of [{ min: 1, max: 5 }, { max: 500 }, { min: 50 }]) await publish(values);
    await expect(open(Bounds.refine(isOrdered))()).rejects.toThrow(/max: |status 503/);
  });

  test.for([[], ["max"]].map((path) => ({ path })))("uses no defaults for a broken rule at $path without history", async (where) => {
    for (const values of [{ max: 5 }, { min: 9 }, { limit: 2 }]) await publish(values);
    await forgetHistory();
    await expect(open(Bounds.refine(isOrdered, where))()).rejects.toThrow(/does not match|status 503/);
  });

  test("keeps the digits of long IDs, and rounds only for a schema that converts them", async () => {
    const stored = { id: ID, ids: `[${ID},912345678901234600]`, [name]: "9223372036854775807" };
    for (const [key, value] of Object.entries(stored)) await store.run(q.config(name, text).set(key, value));
    const schema = z.object({ id: z.string(), ids: z.array(z.coerce.bigint().transform(String)), [name]: z.coerce.number() });
    expect(await open(schema)()).toEqual([{ id: ID, ids: [ID, "912345678901234600"], [name]: 2 ** 63 }, false]);
    await store.run(store.compact());
    await expect(open(z.object({ id: z.number() }))()).rejects.toThrow(/id: |status 503/);
  });

  test("starts with the state before a required key was deleted", async () => {
    await publish({ limit: 1 });
    await publish({ host: "a" });
    await store.run(store.compact());
    await publish({ host: "b" });
    await publish({ host: undefined });
    expect(await open(WithHost)()).toEqual([{ greeting: "hello", limit: 1, host: "b" }, true]);
    await publish({ limit: 2 });
    await store.run(store.compact());
    expect(await open(WithHost)()).toEqual([{ greeting: "hello", limit: 2, host: "b" }, true]);
  });

  test.for<[string, object[], boolean]>([
    ["the first value of a key is invalid", [{ greeting: 10_115 }], false],
    ["the valid value has been erased", [{ greeting: "hi" }, { greeting: 1 }], true],
    ["the first value of a key breaks a rule", [{ min: 200 }], false],
  ])("uses no default, and fails until that is corrected, if %s", async ([, publications, isCompacted]) => {
    for (const values of publications) await publish(values);
    if (isCompacted) await forgetHistory();
    const read = open(Bounds.refine(isOrdered));
    await expect(read()).rejects.toThrow(/publish valid ones|status 503/);
    await publish({ greeting: undefined, min: undefined });
    expect(await read()).toMatchObject([{ greeting: "hello", min: 0 }, false]);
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

test("after an invalid first value, only a running copy, and the middleware with allow, continue with the default", async () => {
  const failing = [READERS.read(Settings), READERS.middleware(Settings, {}), READERS.middleware({ limit: 10 } as never, {})];
  const continuing = [READERS.near(Settings), READERS.middleware(Settings, { onError: "allow" })];
  for (const read of [...failing, ...continuing]) await read();
  await publish({ limit: "many" });
  for (const read of failing) await expect(read()).rejects.toThrow(/limit: |status 503/);
  for (const read of continuing) expect(await read()).toMatchObject([{ limit: 10 }, true]);
});

test("the middleware reports invalid values", async () => {
  await publish({ greeting: 1 });
  await store.run(store.compact());
  const reported: string[] = [];
  const read = READERS.middleware(Settings, { onInvalid: (...given) => reported.push(...given) });
  await expect(read()).rejects.toThrow("503");
  expect(reported).toEqual(["greeting", "1"]);
});

test("with defaults in place of a schema, an invalid key keeps its last valid value too", async () => {
  const open = (): ReturnType<Reader> => READERS.middleware({ payments: true, limit: 1 } as never, {});
  await publish({ payments: false });
  await publish({ payments: "flase", limit: 2 });
  const running = open();
  expect((await running())[0]).toEqual({ payments: false, limit: 2 });
  await publish({ limit: 3 });
  await store.run(store.compact());
  expect((await running())[0]).toEqual({ payments: false, limit: 3 });
});

test("readers without a schema get a long ID as a string, and other values as they were written", async () => {
  const stored = `[${ID},-${ID},"a\\" ${ID}",0.${ID},${2 ** 60}]`;
  const value = [ID, `-${ID}`, `a" ${ID}`, `0.${ID}`, 2 ** 60];
  await store.run(q.config(name, text).set("ids", stored));
  await store.run(q.config(name, text).set("words", `room ${ID}`));
  expect(await store.run(q.config(name).get("ids"))).toMatchObject({ value });
  expect(await store.run(q.config(name, text).get("ids"))).toMatchObject({ value: stored });
  expect((await store.run(q.config(name, json(z.array(z.coerce.string()))).get("ids")))?.value[0]).toBe(ID);
  expect((await READERS.middleware({} as never, {})())[0]).toEqual({ ids: value, words: `room ${ID}` });
});

const IdAndCount = z.object({ id: z.string(), n: z.number() });
test.for<[string, string, z.ZodType, unknown]>([
  ["an object", `{"id":${2 ** 63},"n":${2 ** 63}}`, IdAndCount, { id: String(2 ** 63), n: 2 ** 63 }],
  ["a union", `{"id":${2 ** 63},"n":1}`, z.union([IdAndCount, z.null()]), { id: String(2 ** 63), n: 1 }],
  ["a bigint", `[${2 ** 63},${2 ** 63}]`, z.tuple([z.unknown(), z.coerce.bigint()]), [2 ** 63, 9223372036854776000n]],
  ["strings", `[${2 ** 63},${ID}]`, z.array(z.string()), [String(2 ** 63), ID]],
])("each long integer has the form that the schema of %s needs", async ([, stored, schema, value]) => {
  await store.run(q.config(name, text).set("d", stored));
  expect((await store.run(q.config(name, z.object({ d: schema })).read())).values).toEqual({ d: value });
  expect((await store.run(q.config(name, json(schema)).get("d")))?.value).toEqual(value);
});

test("the middleware starts in an outage only with allow, and if every key has a default", async () => {
  network.partition();
  await expect(READERS.middleware(Settings, {})()).rejects.toThrow("503");
  expect(await READERS.middleware(Settings, { onError: "allow" })()).toEqual([{ greeting: "hello", limit: 10 }, true]);
  await expect(READERS.middleware(WithHost, { onError: "allow" })()).rejects.toThrow("503");
});

test("a subscription skips invalid values, and yields other changes meanwhile", async () => {
  const valid = await publish({ limit: 1 });
  await publish({ limit: "x" });
  const updates = q.config(name, Settings).subscribe();
  expect((await store.run(updates.next())).value).toMatchObject({ values: { limit: 1 }, revision: valid, error: BAD_VALUE });
  await publish({ limit: "y" });
  await publish({ greeting: "hi" });
  // Acknowledging this revision must not complete the rollout of the invalid value.
  expect((await store.run(updates.next())).value).toMatchObject({ changed: ["greeting"], revision: valid, error: BAD_VALUE });
  const revision = await publish({ limit: 2 });
  expect((await store.run(updates.next())).value).toEqual({
    values: { greeting: "hi", limit: 2 },
    revision,
    changed: ["limit"],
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
