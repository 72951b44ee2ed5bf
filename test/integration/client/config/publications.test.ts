/** The last publications of a configuration: what is kept, what it can restore after a compaction, and who has access. */
import fc from "fast-check";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ascii } from "../../../../core/bytes/bytes.ts";
import { type Config, type FullClient, text } from "../../../../client/all.ts";
import { permissionOfEntry } from "../../../../core/tokens/role-entries.ts";
import { TestStore } from "../../../../testing/test-store.ts";
import { PASSWORD, signIn } from "../../../support/access/deployment.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";

const RECORDS = "/quorate/publications/";
const COMPACTED = { reason: "compacted" };

let store: TestStore;
let q: FullClient;
let app: Config<string>;

beforeEach(async () => {
  store = await startTestStore({ allow: ["config:app:manage"] });
  ({ q } = store.client());
  app = q.config("app", text);
});
afterEach(() => store[Symbol.asyncDispose]());

/** null deletes a key. */
const publish = (values: Readonly<Record<string, string | null>>): Promise<number> =>
  store.run(
    app.transact((changes) => {
      for (const [key, value] of Object.entries(values)) {
        if (value === null) changes.delete(key);
        else changes.set(key, value);
      }
    }),
  );
async function valuesAt(revision?: number): Promise<Record<string, string>> {
  const { entries } = await store.run(app.read(revision === undefined ? {} : { revision }));
  return Object.fromEntries(Array.from(entries, ([key, { value }]) => [key, value]));
}
const direct = (key: string): string => `/quorate/config/app/${key}`;
const history = () => store.run(app.history());
const records = (): string[] => Object.values(store.keys(RECORDS));

async function compact(): Promise<void> {
  await store.run(q.config("other").set("tick", store.time.now));
  await store.run(q.config("other").delete("tick"));
  await store.run(store.compact());
}

test("the last 20 publications are listed with author and time, and can be read and restored after a compaction", async () => {
  const revisions: number[] = [];
  for (let n = 0; n < 25; n++) revisions.push(await publish({ a: `${n}`, ...(n === 0 && { b: "first" }), ...(n === 24 && { b: null }) }));
  await compact();
  const listed = await history();
  expect(listed.map(({ revision }) => revision)).toEqual(revisions.slice(5).reverse());
  const time = expect.closeTo(q.host.clockMs(), -4) as number;
  expect(listed[0]).toEqual({ revision: revisions[24], time, by: { user: expect.any(String) }, set: ["a"], deleted: ["b"], kept: true });
  expect(records()).toHaveLength(20);
  expect(await store.run(app.get("a", { revision: revisions[7]! }))).toEqual({ value: "7", revision: revisions[7] });
  await expect(valuesAt(revisions[3])).rejects.toMatchObject(COMPACTED);
  await store.run(app.rollBack(revisions[5]! - 1));
  expect(await valuesAt()).toEqual({ a: "4", b: "first" });
});

test("after any publications and direct puts, a compacted state is read as it was, or refused because of a direct put", async () => {
  const key = fc.constantFrom("a", "b", ".c", "ü/");
  const value = fc.constantFrom("1", "", "\n", "é");
  const step = fc.oneof(
    { weight: 6, arbitrary: fc.dictionary(key, fc.option(value, { freq: 3 }), { minKeys: 1 }) },
    { weight: 1, arbitrary: fc.tuple(fc.constantFrom("a", "b"), value) },
  );
  let runs = 0;
  const property = fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 12 }), async (steps) => {
    await store.run(app.eraseHistory());
    const states = [await publish({ stays: `${runs++}` })].map((revision) => ({ revision, isDirect: false }));
    for (const one of steps) {
      const revision = Array.isArray(one) ? (await store.run(q.txn().put(direct(one[0]), one[1]).commit())).revision : await publish(one);
      states.push({ revision, isDirect: Array.isArray(one) });
    }
    const before = await Promise.all(states.map(({ revision }) => valuesAt(revision)));
    await compact();
    for (const [n, { revision }] of states.entries()) {
      const mayBeUnknown = states.slice(n + 1).some(({ isDirect }) => isDirect);
      const after = await valuesAt(revision).catch((error: unknown) => (mayBeUnknown ? before[n] : error));
      expect(after).toEqual(before[n]);
    }
  });
  await fc.assert(property, { numRuns: 15 });
});

test("a rollback without a revision undoes the last change, also one that was written directly or published again", async () => {
  await expect(store.run(app.rollBack())).rejects.toThrow("has no previous publication");
  await publish({ a: "good", b: "1" });
  await expect(store.run(app.rollBack())).rejects.toThrow("has no previous publication");
  await publish({ a: "bad" });
  for (let n = 0; n < 30; n++) await publish(n % 2 === 0 ? { a: "bad" } : { b: "1" });
  expect([(await history()).length, records().length]).toEqual([2, 4]);
  await compact();
  const options = { idempotencyKey: "once" };
  const first = await store.run(app.rollBack(undefined, options));
  expect([first.changed, await store.run(app.rollBack(undefined, options))]).toEqual([["a"], first]);
  expect(await valuesAt()).toEqual({ a: "good", b: "1" });

  await store.run(q.kv.delete(direct("b")));
  expect((await history())[0]).toMatchObject({ set: [], deleted: ["b"], kept: false });
  await store.run(app.rollBack());
  expect(await valuesAt()).toEqual({ a: "good", b: "1" });

  await store.run(q.kv.put(direct("a"), "direct"));
  await compact();
  expect((await history())[0]).toMatchObject({ time: 0, set: ["a"], kept: false });
  await expect(store.run(app.rollBack())).rejects.toMatchObject(COMPACTED);
});

test("a state is refused if one of its keys was deleted directly", async () => {
  const good = await publish({ a: "1", b: "1" });
  await store.run(q.kv.delete(direct("b")));
  await publish({ a: "2" });
  await compact();
  await expect(valuesAt(good)).rejects.toMatchObject(COMPACTED);
});

test("concurrent publications are all kept as they happened, and no more than 20", async () => {
  await publish({ same: "first" });
  const set = (key: string, value: string) => store.client().q.config("app", text).set(key, value);
  const revisions = await store.run(Promise.all(Array.from({ length: 10 }, (_, n) => set("same", `${n}`))));
  await compact();
  for (const [n, revision] of revisions.entries()) expect(await valuesAt(revision)).toEqual({ same: `${n}` });
  await store.run(Promise.all(Array.from({ length: 40 }, (_, n) => set(`key${n}`, "1"))));
  expect(records()).toHaveLength(20);
});

test("publications cost what they replace, up to 4 MiB", async () => {
  const large = (letter: string): string => letter.repeat(900_000);
  await publish({ large: large("a") });
  await publish({ small: "1" });
  expect(records().join("").length).toBeLessThan(400);
  for (const letter of "bcdefg") await publish({ large: large(letter) });
  expect(records()).toHaveLength(4);
  for (const key of "vwxyz") await publish({ [key]: large(key) });
  const revision = await publish({ v: null, w: null, x: null, y: null, z: null });
  await compact();
  expect(await history()).toMatchObject([{ revision, deleted: [..."vwxyz"], kept: false }]);
  await expect(store.run(app.rollBack())).rejects.toMatchObject(COMPACTED);
});

test("they are erased on request, and with the last key of the configuration", async () => {
  const secret = await publish({ password: "secret" });
  await publish({ password: "other" });
  await store.run(app.eraseHistory());
  expect([records(), (await history()).map(({ kept }) => kept)]).toEqual([[], [false, false]]);
  await compact();
  expect([await history(), await valuesAt()]).toEqual([[], { password: "other" }]);
  await expect(valuesAt(secret)).rejects.toMatchObject(COMPACTED);
  await publish({ password: "third" });
  await publish({ password: null });
  expect(records()).toEqual([]);
});

test("whoever may write a value gets a record, which only readers of the whole configuration see, and no publisher can change", async () => {
  const range = (type: "read" | "readwrite", key: string, end = "") => ({ type, key: ascii(key), end: ascii(end) });
  const roles = {
    root: [],
    narrow: [range("readwrite", direct("a")), range("read", direct(".schema"))],
    reader: [range("read", direct(""), "/quorate/config/app0")],
    publisher: [permissionOfEntry("config:app:publish")],
  };
  let base = "";
  await store[Symbol.asyncDispose]();
  store = await TestStore.startInNamespace("shop", {}, async (changeAuth, handler, url) => {
    for (const [name, permissions] of Object.entries(roles)) {
      await changeAuth({ op: "roleAdd", name });
      for (const permission of permissions) await changeAuth({ op: "roleGrant", name, permission });
      await changeAuth({ op: "userAdd", name, hash: PASSWORD });
      await changeAuth({ op: "userGrant", name, role: name });
    }
    await changeAuth({ op: "enable" });
    base = url;
    return { token: "", handler };
  });
  const send = (user: string, method: string, path: string, body?: unknown): Promise<Response> => {
    const init = { method, headers: user === "" ? {} : signIn(user), ...(body !== undefined && { body: JSON.stringify(body) }) };
    return store.run(store.client().network.fetch(base + path, init));
  };
  const statusOf = async (...request: Parameters<typeof send>): Promise<number> => (await send(...request)).status;

  for (const user of ["narrow", "publisher"]) expect(await statusOf(user, "PUT", "/v1/config/app/a", user)).toBe(200);
  const listed = await store.run((await send("reader", "GET", "/v1/config/app/.history")).json());
  expect(listed).toMatchObject({ publications: ["publisher", "narrow"].map((user) => ({ by: { user }, kept: true })) });
  const stored = store.keys(RECORDS);
  const record = `/v1/kv/${Object.keys(stored)[0]}`;
  const issued = await send("root", "POST", "/v1/tokens", { allow: [`kv:${direct("*")}:read,write`], ttl: "1h" });
  const { token: forValues } = (await store.run(issued.json())) as { token: string };
  const refused = [
    await statusOf("", "POST", `/v1/config/app/.history/erase?token=${forValues}`),
    await statusOf("", "POST", `/v1/config/app/rollback?token=${forValues}`, {}),
    await statusOf("narrow", "GET", "/v1/config/app/.history"),
    await statusOf("narrow", "GET", record),
    await statusOf("reader", "PUT", "/v1/config/app/a", 1),
    await statusOf("reader", "POST", "/v1/config/app/.history/erase"),
    await statusOf("publisher", "POST", "/v1/config/app/.history/erase"),
    await statusOf("publisher", "DELETE", record),
    await statusOf("publisher", "POST", "/v1/txn", { success: [{ op: "append", prefix: `${RECORDS}app/`, value: "{}" }] }),
  ];
  expect([refused, store.keys(RECORDS)]).toEqual([refused.map(() => 403), stored]);
});

test("records that were imported with other revisions are ignored, and replaced", async () => {
  await store[Symbol.asyncDispose]();
  store = await TestStore.start();
  ({ q } = store.client());
  app = q.config("app", text);
  await publish({ a: "1" });
  await store.run(q.kv.put(`${RECORDS}app/${"9".padEnd(9, "0").padStart(20, "0")}-90`, records()[0]!));
  expect(await history()).toHaveLength(1);
  await publish({ a: "2" });
  expect(records()).toHaveLength(1);
});
