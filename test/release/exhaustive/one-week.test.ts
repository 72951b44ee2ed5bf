/**
 * An application uses every recipe for a week, with a new name, subject or key in each call. What that leaves in the store, and for how long,
 * must be what the table in the manual says.
 */
import { readFileSync } from "node:fs";
import { Hono } from "hono";
import { expect, onTestFinished, test } from "vitest";
import * as sdk from "../../support/recipes/sdk.ts";
import { VERSION_OVERHEAD_BYTES } from "../../../core/store/mvcc/version.ts";
import { KINDS } from "../../../core/tokens/verbs.ts";
import { idempotent } from "../../../client/hono/idempotent.ts";
import type { TestStore } from "../../../testing/test-store.ts";
import { startTestStore } from "../../support/recipes/deployed-test-store.ts";
import { secretOf } from "../../support/recipes/signed-delivery.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** The content type that names the caller of an idempotency record, which `TestStore.keys` omits. */
const OWNER_BYTES = 19;
/** The manual rounds up to this. */
const STEP_BYTES = 10;
const ttl = "10s";
const idempotencyKey = "order";
const secret = secretOf("app");

type Call = (q: sdk.FullClient, id: string, store: TestStore) => Promise<unknown>;

interface Use {
  readonly call: Call;
  /** The call that the manual names to delete what stays. */
  readonly remove?: Call;
}

const deleteUnder = (q: sdk.FullClient, prefix: string) => q.txn().deleteAll(prefix).commit();
const takeOne = async (q: sdk.FullClient, name: string) => (await q.queue(name).take())[0]!;
const purge = (q: sdk.FullClient, id: string) => q.queue(id).delete();

/** Makes another of the calls on each day. */
function inTurn(...calls: Call[]): Call {
  let turns = 0;
  return (...args) => calls[turns++ % calls.length]!(...args);
}

const PUBLICATION = "Publication of a configuration, without the replaced values";

/** By the first cell of their row in the manual. */
const KEEPING: Readonly<Record<string, Use>> = {
  "Idempotency key of a queue, topic, counter or configuration": {
    call: inTurn(
      async (q, id) => [await q.queue(id).put("", { idempotencyKey }), await purge(q, id)],
      async (q, id) => [await q.topic(id).publish("", { idempotencyKey }), await q.topic(id).delete()],
      async (q, id) => [await q.counter(id).add(1, { idempotencyKey }), await q.counter(id).delete()],
      async (q, id) => [await q.config(id).set("a", 1, { idempotencyKey }), await q.config(id).delete("a")],
    ),
  },
  "Idempotency key of a rate limit": {
    call: (q, id) => sdk.takeFromLimit(q, id, "a", { rule: { limit: 10, per: "1h" }, idempotencyKey }).then(() => sdk.deleteLimit(q, id)),
  },
  "Key of the `idempotent` middleware": {
    call: async (q, id) => {
      const app = new Hono().post("/", idempotent(q, { owner: () => "ada" }), (c) => c.body(null, 204));
      expect((await app.request("https://api.shop.example/", { method: "POST", headers: { "idempotency-key": id } })).status).toBe(204);
    },
  },
  "Message in a queue": { call: (q, id) => q.queue(id).put(""), remove: purge },
  "Delivery that was rejected or expired": {
    call: async (q, id) => {
      await q.queue(id).put("");
      await (await takeOne(q, id)).nack();
      await purge(q, id);
    },
  },
  "Extension of a delivery": {
    call: async (q, id) => {
      await q.queue(id).put("");
      const message = await takeOne(q, id);
      await message.extend("1m");
      await message.ack();
    },
  },
  "Settings of a queue": { call: (q, id) => q.queue(id).configure({ maxLength: 10 }), remove: purge },
  "Push target": { call: (q, id) => q.queue(id).pushTo({ url: "https://app.test/", secret }), remove: purge },
  "Push target with one dead letter": {
    call: async (q, id) => [
      await q.queue(id).pushTo({ url: "https://app.test/broken", secret, maxAttempts: 1 }),
      await q.queue(id).put(""),
    ],
    remove: purge,
  },
  Schedule: { call: (q, id) => q.schedules.put(id, { every: "30d", queue: id }), remove: (q, id) => q.schedules.delete(id) },
  Subscription: {
    call: (q, id) => q.subscriptions.put(id, { source: { dead: id }, queue: "reports" }),
    remove: (q, id) => q.subscriptions.delete(id),
  },
  "Event of a topic": { call: (q, id) => q.topic(id).publish("") },
  "Cursor of a topic's consumer": {
    call: async (q, id) => sdk.moveCursor(q, id, "a", 1, await sdk.readCursor(q, id, "a")),
    remove: (q, id) => sdk.deleteCursor(q, id, "a"),
  },
  "Counter or sequence": {
    call: inTurn(
      (q, id) => q.counter(id).add(1),
      (q, id) => q.sequence(id).next(),
    ),
    remove: (q, id) => q.counter(id).delete(),
  },
  "Configuration value": { call: (q, id) => q.config(id).set("a", 1), remove: (q, id) => q.config(id).delete("a") },
  [PUBLICATION]: { call: (q, id) => q.config(id).set("a", 1), remove: (q, id) => q.config(id).delete("a") },
  Semaphore: { call: async (q, id) => (await q.semaphore(id, 2).acquire()).release(), remove: (q, id) => q.semaphore(id).delete() },
  "Closed barrier": { call: (q, id) => q.barrier(id).close(), remove: (q, id) => q.barrier(id).open() },
  Rendezvous: {
    call: async (q, id) => (await q.rendezvous(id, 1).enter()).leave(),
    remove: (q, id) => deleteUnder(q, `/quorate/rendezvous/${id}/`),
  },
  Fence: { call: (q, id) => q.fence(id, 1n), remove: (q, id) => q.kv.delete(`/quorate/fences/${id}`) },
  "Task with one finished worker": {
    call: async (q, id) => {
      const session = await q.session({ ttl });
      await q.task(id, sdk.text).direct("", 0);
      await q.task(id, sdk.text).report("a", { state: "done" }, session);
      await session.end();
    },
    remove: (q, id) => q.task(id, sdk.text).delete(),
  },
};

/** Calls that must leave nothing, or a bounded amount. Those with a `ttl` and without an end stand for a process that crashes. */
const PASSING: Readonly<Record<string, Call>> = {
  locks: async (q, id) => [await q.withLock(id, async () => {}), (await q.lock(id, { ttl })).session.detach()],
  rwlocks: async (q, id) => (await (await q.rwlock(id).write()).downgrade()).release(),
  elections: async (q, id) => (await q.election(id, sdk.text).campaign("a")).release(),
  barriers: async (q, id) => [await q.barrier(id).close(), await q.barrier(id).open()],
  groups: async (q, id) => (await q.group(id).join("a", { id })).leave(),
  pools: async (q, id) => (await q.pool(id).join(id, { capacity: 1 })).leave(),
  services: async (q, id) => (await q.services.register(id, id, { address: "a.test" })).leave(),
  "members that crash": async (_, id, store) => {
    const entries = { groups: { data: 1 }, pools: { capacity: 1 }, services: { address: "a.test" } };
    for (const [kind, entry] of Object.entries(entries)) {
      const init = { method: "PUT", body: JSON.stringify(entry) };
      expect((await store.client().network.fetch(`http://store.test/v1/${kind}/${id}/a?ttl=${ttl}`, init)).ok).toBe(true);
    }
  },
  queues: async (q, id) => [await q.queue(id).put("", { group: id, itemName: id }), await (await takeOne(q, id)).ack()],
  "pushed messages": (q, id) => q.queue("pushed").put(id, { group: id }),
  "runs of a schedule": (q) => q.schedules.run("nightly"),
  config: (q, id) => q.config("app").acknowledge(id, 1),
  limits: (q, id) => q.limiter("api", { limit: 10, per: "1m" }).take(id),
  keys: async (q, id) => [await q.kv.put(id, "", { ttl, idempotencyKey: id })],
};

/** The kinds of recipes whose use always leaves something. */
const ONLY_KEEPING = ["topics", "tasks", "semaphores", "rendezvous", "schedules", "subscriptions", "counters", "fences"];

interface Row {
  readonly bytes: number;
  /** The shortest and the longest time; undefined if it stays until it is deleted. */
  readonly keptMs: readonly [number, number] | undefined;
}

function readManual(): Map<string, Row> {
  const page = readFileSync(new URL("../../../docs/reference/limits-and-errors.md", import.meta.url), "utf8");
  const section = page.split(/^#+ /m).find((text) => text.startsWith("What recipes keep"))!;
  const rows = section
    .split("\n")
    .filter((line) => line.startsWith("|"))
    .slice(2);
  return new Map(
    rows.map((line) => {
      const [, what, bytes, kept] = line.split("|").map((cell) => cell.trim());
      const [, from, to] = /^(\d+) to (\d+) hours$/.exec(kept!) ?? [];
      if (from === undefined) expect(kept).toMatch(/^Until /);
      return [what!, { bytes: Number(bytes), keptMs: from === undefined ? undefined : [Number(from) * HOUR_MS, Number(to) * HOUR_MS] }];
    }),
  );
}

/** The keys of the application's one job, the one checkpoint of a store, the one key for the lease of `idempotent`, and the records of at most 500 expired services. */
const BOUNDED =
  /^\/quorate\/((queues|targets)\/pushed(\/target|\/pushed\/\d+)?|schedules\/nightly|subscription-checkpoint|expired-services\/.*)$/;
const isBounded = (key: string): boolean => BOUNDED.test(key) || key.startsWith("idempotent/lease-");

function bytesOf(store: TestStore, keys: readonly string[]): number {
  const values = store.keys();
  const ownerBytes = (key: string): number => (/^\/quorate\/dedup\/.*\/[0-9a-f]{64}$/.test(key) ? OWNER_BYTES : 0);
  const withoutGrants = (value: string): string => value.replace(/"allow":\[\[.*\]\]/, "");
  return keys.reduce((sum, key) => sum + key.length + withoutGrants(values[key]!).length + ownerBytes(key) + VERSION_OVERHEAD_BYTES, 0);
}

async function start(): Promise<{ store: TestStore; q: sdk.FullClient }> {
  const managed = Object.keys(KINDS).filter((kind) => "manage" in KINDS[kind]!.verbs);
  const allow = [...managed.map((kind) => `${kind}:*:manage`), "kv:/quorate/fences/*:read,write", "kv:/quorate/rendezvous/*:read,write"];
  const store = await startTestStore({ allow });
  onTestFinished(() => store[Symbol.asyncDispose]());
  return { store, q: store.client().q };
}

let ids = 0;
/** Has the twelve characters that the manual assumes. */
const newId = (): string => `order-${String(++ids).padStart(6, "0")}`;

test("the week covers every recipe, and the manual has a row for each thing that stays", () => {
  expect(Object.keys(KINDS).filter((kind) => !(kind in PASSING) && !ONLY_KEEPING.includes(kind))).toEqual([]);
  expect([...readManual().keys()]).toEqual(Object.keys(KEEPING));
});

test("after a week, recipes have left only what the manual names, with its size, and calls delete that", async () => {
  const { store, q } = await start();
  const manual = readManual();
  const made: { what: string; id: string; keys: string[]; atMs: number }[] = [];
  const sizes: Record<string, number> = {};
  const wrong = new Set<string>();
  const advance = async (hours: number): Promise<void> => {
    for (let hour = 0; hour < hours; hour++) {
      await store.advance(HOUR_MS);
      const existing = store.keys();
      for (const { what, keys, atMs } of made) {
        const [shortest, longest] = manual.get(what)?.keptMs ?? [Infinity, Infinity];
        const ageMs = store.time.now - atMs;
        const exists = keys.some((key) => key in existing);
        if (exists ? ageMs > longest : ageMs < shortest)
          wrong.add(`${what} ${exists ? "exists" : "is gone"} after ${ageMs / HOUR_MS} hours`);
      }
    }
  };

  store.serve("https://app.test", ({ url }) => new Response(null, { status: url.endsWith("/broken") ? 500 : 200 }));
  await store.run(q.schedules.put("nightly", { cron: "0 3 * * *", queue: "pushed", target: { url: "https://app.test/", secret } }));
  for (let day = 0; day < 7; day++) {
    for (const call of Object.values(PASSING)) await store.run(call(q, newId(), store));
    await advance(1);
    for (const [what, { call }] of Object.entries(KEEPING)) {
      const [id, before, atMs] = [newId(), store.keys(), store.time.now];
      await store.run(call(q, id, store));
      await store.advance(1_000);
      // One call makes both a value and its publication.
      const isOfRow = (key: string): boolean => key.startsWith("/quorate/publications/") === (what === PUBLICATION);
      const keys = Object.keys(store.keys()).filter((key) => !(key in before) && !isBounded(key) && isOfRow(key));
      made.push({ what, id, keys, atMs });
      sizes[what] = Math.max(sizes[what] ?? 0, Math.ceil(bytesOf(store, keys) / STEP_BYTES) * STEP_BYTES);
    }
    // The calls of each day fall at another point in the lifetime of the shared leases.
    await store.advance(7 * MINUTE_MS);
    await advance(23);
  }
  await advance((3 * DAY_MS) / HOUR_MS);
  for (const { what, id } of made) await store.run(KEEPING[what]!.remove?.(q, id, store));
  await store.advance(HOUR_MS);
  expect(Object.keys(store.keys()).filter((key) => !isBounded(key))).toEqual([]);
  expect(store.leases()).toEqual([]);
  expect(sizes).toEqual(Object.fromEntries([...manual].map(([what, { bytes }]) => [what, bytes])));
  expect([...wrong]).toEqual([]);
});
