/** The client's public API, tested with a real server over real connections. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { connect } from "../../../client/all.ts";
import { type Client, fromEnv, isUnknown, json, outcomeOf, text } from "../../../client/tiny.ts";
import { openStore } from "../../../client/connect.ts";
import { etcdWire } from "../../../client/etcd.ts";
import type { WatchStep } from "../../../client/keys/keys.ts";
import { type Bytes, ascii } from "../../../core/bytes/bytes.ts";
import { oneKey, readOf } from "../../../core/recipes/requests.ts";
import { freePort } from "../../support/host/free-port.ts";
import { type DeployedServer, startDeployed } from "../../support/servers/start-deployed.ts";

let server: DeployedServer;
let q: Client;
beforeAll(async () => void (server = await startDeployed({ allow: ["kv:*:read"] })));
afterAll(() => server.stop());
let at = 0;
let prefix = "";
beforeEach(() => {
  q = connect(server.client);
  prefix = `test/${at++}/`;
});

async function take<T>(steps: AsyncIterable<WatchStep<T>>, count: number): Promise<string[]> {
  const seen: string[] = [];
  for await (const step of steps) {
    if (step.kind === "reset") seen.push(`reset ${step.entries.map(({ key, value }) => `${key}=${String(value)}`).join()}`);
    else for (const one of step.changes) seen.push(one.type === "put" ? `${one.key}=${String(one.entry.value)}` : `-${one.key}`);
    if (seen.length >= count) break;
  }
  return seen;
}

describe("keys", () => {
  test("can be written, read and deleted", async () => {
    const keys = q.keys(prefix);
    expect(await keys.get("ä")).toBeNull();
    const revision = await keys.put("ä", "ü\u0000");
    expect(await keys.get("ä")).toEqual({ key: "ä", value: "ü\u0000", revision, created: revision, version: 1, lease: null });
    expect(await q.kv.get(`${prefix}ä`)).toMatchObject({ key: `${prefix}ä`, value: "ü\u0000" });
    expect([await keys.delete("ä"), await keys.delete("ä")]).toEqual([true, false]);
    expect((await keys.get("ä", { atRevision: revision }))?.value).toBe("ü\u0000");
  });

  test("can be written and deleted only at an expected revision", async () => {
    const keys = q.keys(prefix);
    const first = await keys.put("a", "1", { ifRevision: 0 });
    await expect(keys.put("a", "2", { ifRevision: 0 })).rejects.toMatchObject({ reason: "conflict", details: { revision: first } });
    const second = await keys.put("a", "2", { ifRevision: first });
    await expect(keys.delete("a", { ifRevision: first })).rejects.toMatchObject({ reason: "conflict", details: { revision: second } });
    expect(await keys.delete("a", { ifRevision: second })).toBe(true);
    await expect(keys.put("a", "3", { ifRevision: second })).rejects.toMatchObject({ details: { revision: 0 } });
  });

  test("can be updated concurrently without losing a change", async () => {
    const counter = q.keys(prefix, json<number>());
    await Promise.all(Array.from({ length: 10 }, () => counter.update("n", (n) => (n ?? 0) + 1)));
    expect((await counter.get("n"))?.value).toBe(10);
  });

  test("can have a schema, which is checked when writing and reading", async () => {
    const users = q.keys(prefix, json(z.object({ name: z.string(), age: z.coerce.number().default(7) })));
    await users.put("ada", { name: "Ada" });
    expect((await users.get("ada"))?.value).toEqual({ name: "Ada", age: 7 });
    await expect(users.put("bob", { name: 1 as unknown as string })).rejects.toMatchObject({ reason: "badValue" });
    expect(await users.count()).toBe(1);
    await q.kv.put(`${prefix}eve`, '{"name":true}');
    await expect(users.get("eve")).rejects.toThrow(/does not match its schema: name: /);
    await q.kv.put(`${prefix}eve`, "{");
    await expect(users.get("eve")).rejects.toThrow(/not valid JSON/);
  });

  test("are listed in pages at a single revision", async () => {
    const keys = q.keys(prefix);
    for (const key of ["a", "b", "c", "d", "e"]) await keys.put(key, key);
    const seen: string[] = [];
    for await (const { key } of keys.list({ pageSize: 2 })) {
      seen.push(key);
      if (key === "a") await keys.delete("e");
    }
    expect(seen).toEqual(["a", "b", "c", "d", "e"]);
    expect((await keys.all()).entries.map(({ key }) => key)).toEqual(["a", "b", "c", "d"]);
    expect(await keys.count()).toBe(4);
    expect((await q.kv.all()).entries.length).toBeGreaterThanOrEqual(4);
  });

  test("are deleted after their TTL, or with their session", async () => {
    const keys = q.keys(prefix);
    await keys.put("a", "1", { ttl: "2s" });
    const all = connect(server.client);
    const session = await all.session({ ttl: "5s" });
    await keys.put("b", "2", { lease: session });
    const ends = take(keys.watch(), 3);
    expect((await keys.get("b"))?.lease).toBe(session.id);
    await session.end();
    expect(await ends).toEqual(["reset a=1,b=2", "-b", "-a"]);
  });

  test("can be watched, with the current state first, or from a revision on", async () => {
    const keys = q.keys(prefix, text);
    const first = await keys.put("a", "1");
    const gone = new AbortController();
    const all = take(keys.watch({ signal: gone.signal }), 4);
    const later = take(keys.watch({ after: first }), 3);
    // This watch may find more than the first key in the current state.
    await q.txn().put(`${prefix}b`, "2").put(`${prefix}c`, "3").commit();
    await keys.delete("a");
    expect(await later).toEqual(["b=2", "c=3", "-a"]);
    gone.abort();
    expect((await all)[0]).toMatch(/^reset /);
  });
});

describe("transactions", () => {
  test("execute one of two branches", async () => {
    const [a, b] = [`${prefix}a`, `${prefix}b`];
    const make = () =>
      q
        .txn()
        .ifAbsent(a)
        .put(a, "1")
        .put(b, new Uint8Array([255]))
        .list(prefix)
        .else((branch) => branch.get(a).delete(b));
    const first = await make().commit();
    expect(first).toMatchObject({ succeeded: true, steps: [{ did: "put" }, { did: "put" }, { did: "get" }] });
    expect(first.steps[2]).toMatchObject({ found: [{ key: a, text: "1", revision: first.revision }, { key: b }] });
    const second = await make().commit();
    expect(second).toMatchObject({ succeeded: false, steps: [{ found: [{ text: "1" }] }, { did: "delete", deleted: 1 }] });
    expect((await q.txn().ifPresent(a).ifValue(a, "1").ifRevision(a, first.revision).deleteAll(prefix).commit()).steps).toEqual([
      { did: "delete", deleted: 1 },
    ]);
  });

  test("guarded by a released lock change nothing, and fail", async () => {
    const all = connect(server.client);
    const [first, key] = [await all.lock(prefix, { ttl: "5s" }), `${prefix}guarded`];
    expect((await q.txn().ifHeld(first).put(key, "1").commit()).succeeded).toBe(true);
    const stale = () => q.txn().ifHeld(first).put(key, "2");
    const [alone, besides, other] = [stale(), stale().ifPresent(key), stale().else((branch) => branch.get(key))];
    const unmet = await q.txn().ifHeld(first).ifAbsent(key).put(key, "2").commit();
    expect(unmet.succeeded).toBe(false); // the lock is held, but another condition is not met
    await first.release();
    await expect(alone.commit()).rejects.toMatchObject({ reason: "staleHolder" });
    await expect(besides.commit()).rejects.toMatchObject({ reason: "staleHolder" });
    expect(await other.commit()).toMatchObject({ succeeded: false, steps: [{ found: [{ text: "1" }] }] });
    expect(() => q.txn().ifHeld(first)).toThrow(/session is lost/);
    expect((await q.kv.get(key))?.value).toBe("1");
  });
});

describe("recipes as methods", () => {
  test("locks exclude each other, wake the next client, and are released automatically", async () => {
    const [one, other] = [connect(server.client), connect(server.client)];
    const hold = await one.lock(prefix, { ttl: "5s", owner: "one" });
    expect(await other.tryLock(prefix)).toBeNull();
    expect((await other.lockState(prefix)).holder).toMatchObject({ owner: "one", fence: hold.fence });
    const waiting = other.lock(prefix, { ttl: "5s" });
    await hold.release();
    {
      await using next = await waiting;
      expect(next.fence).toBeGreaterThan(hold.fence);
    }
    expect(await one.withLock(prefix, { ttl: "5s" }, async (held) => held.signal.aborted)).toBe(false);
  });

  test("all kinds of recipes work", async () => {
    const [a, b] = [connect(server.client), connect(server.client)];
    const name = prefix;
    const readers = [await a.rwlock(name).read({ ttl: "5s" }), await b.rwlock(name).read({ ttl: "5s" })];
    const writing = a.rwlock(name).write({ ttl: "5s" });
    for (const reader of readers) await reader.release();
    await (await writing).release();
    await using permits = await a.semaphore(name, 2).acquire(2, { ttl: "5s" });
    expect([await b.semaphore(name, 2).tryAcquire(1, { ttl: "5s" }), await b.semaphore(name).available()]).toEqual([null, 0]);
    await a.barrier(name).close();
    const passed = b.barrier(name).wait();
    expect(await a.barrier(name).open()).toBe(true);
    await passed;
    const parties = await Promise.all([a, b].map((q) => q.rendezvous(name, 2).enter({ ttl: "5s" })));
    expect(new Set(parties.map(({ generation }) => generation)).size).toBe(1);
    await Promise.all(parties.map((party) => party.leave()));
    await using both = await a.locks([`${name}x`, `${name}y`], { ttl: "5s" });
    expect(both.holds).toHaveLength(2);
    expect([await a.fence(name, permits.fence), await a.fence(name, permits.fence - 1n)]).toMatchObject([
      { accepted: true },
      { accepted: false },
    ]);
    const done = new AbortController();
    let led = 0n;
    await b.runAsLeader(name, async (leadership) => ((led = leadership.term), done.abort()), { data: "b", ttl: "5s", signal: done.signal });
    expect([led > 0n, await a.election(name).leader()]).toEqual([true, null]);
  });

  test("all subscribers of a topic receive the same events, and consumers continue where they stopped", async () => {
    const [a, b] = [connect(server.client), connect(server.client)];
    const news = a.topic(prefix, json<{ n: number }>());
    for (const n of [1, 2, 3]) await news.publish({ n });
    const twice = await Promise.all([4, 4].map((n) => news.publish({ n }, { idempotencyKey: "four" })));
    expect(twice[0]).toBe(twice[1]);
    const follow = async (count: number) => {
      const seen: number[] = [];
      for await (const message of b.topic(prefix, json<{ n: number }>()).subscribe({ consumer: "c" })) {
        if (message.kind === "reset") throw new Error("unexpected reset: no events were removed");
        seen.push(message.value.n);
        await message.ack();
        if (seen.length === count) break;
      }
      return seen;
    };
    expect([await follow(2), await follow(2)]).toEqual([
      [1, 2],
      [3, 4],
    ]);
    const stale = [news.subscribe({ consumer: "d" }), news.subscribe({ consumer: "d" })];
    const [one, two] = (await Promise.all(stale.map((events) => events.next()))).map(({ value }) => value!);
    if (one?.kind !== "event" || two?.kind !== "event") throw new Error("expected events");
    await one.ack();
    await expect(two.ack()).rejects.toMatchObject({ reason: "conflict" });
    for (const events of stale) await events.return();
  });

  test("tasks show which workers are active, and which were lost", async () => {
    const all = connect(server.client);
    const task = all.task(prefix);
    await task.direct("move");
    const [lost, done] = [await all.session({ ttl: "5s" }), await all.session({ ttl: "5s" })];
    await task.report("a", { state: "running", percent: 10 }, lost);
    await task.report("b", { state: "done" }, done);
    await Promise.all([lost.end(), done.end()]);
    const { spec, workers } = await task.state();
    expect([spec, workers.map(({ worker, state }) => `${worker} ${state}`).toSorted()]).toEqual(["move", ["a lost", "b done"]]);
  });

  test("a lock can be passed to another process", async () => {
    const [one, other] = [connect(server.client), connect(server.client)];
    const hold = await one.lock(prefix, { ttl: "5s" });
    const resumed = await other.resume(JSON.parse(JSON.stringify(hold)));
    expect(resumed.fence).toBe(hold.fence);
    await resumed.release();
    expect((await one.lockState(prefix)).holder).toBeNull();
    await hold.release();
  });
});

describe("concurrent calls", () => {
  test("are combined into one request for reads and one for writes, each with its own result", async () => {
    const sent: string[] = [];
    const asked = (url: string, init: RequestInit) => {
      sent.push(url.slice(server.url.length));
      return fetch(url, init);
    };
    const keys = connect({ ...server.client, fetch: asked }).keys(prefix);
    await Promise.all(["a", "b", "c"].map((key) => keys.put(key, key)));
    expect(sent.splice(0)).toEqual(["/v1/batch"]);
    const outcomes = await Promise.allSettled([
      keys.get("a"),
      keys.put("a", "2", { ifRevision: 1 }),
      keys.get("b"),
      keys.put("d", "4"),
      keys.get("c", { atRevision: 2 ** 40 }),
    ]);
    expect(sent.splice(0)).toEqual(["/v1/batch", "/v1/batch"]);
    expect(outcomes).toMatchObject([
      { value: { value: "a" } },
      { reason: { reason: "conflict" } },
      { value: { value: "b" } },
      { value: expect.any(Number) },
      { reason: { reason: "futureRevision" } },
    ]);
    await keys.get("a");
    expect(sent).toEqual(["/v1/txn"]);
  });

  test("do not all fail if one has a string instead of bytes", async () => {
    const [bad, good] = await Promise.allSettled(["ключ", "a"].map((key) => q.store.range(readOf(oneKey(key as Bytes)))));
    expect([bad?.status, good?.status]).toEqual(["rejected", "fulfilled"]);
  });

  test.each([
    ["done", true],
    ["unknown", false],
  ])("if a batch is lost, reads are repeated and writes are %s (store recognizes repeats: %s)", async (written, recognizesRepeats) => {
    const lost = new Set<unknown>();
    const asked = async (url: string, init: RequestInit) => {
      const original = await fetch(url, init);
      const reply = new Response(original.body, original);
      if (!recognizesRepeats) reply.headers.delete("quorate-repeats");
      if (lost.size === lost.add(init.body).size) return reply; // it is a repetition
      throw new TypeError("cut");
    };
    const keys = connect({ ...server.client, fetch: asked }).keys(prefix);
    const outcomes = await Promise.all(
      [keys.get("a"), keys.get("b"), keys.put("a", "1"), keys.put("b", "2")].map((one) => outcomeOf<unknown>(one)),
    );
    expect(outcomes.map(({ kind }) => kind)).toEqual(["done", "done", written, written]);
    for (const key of ["a", "b"]) expect(await q.keys(prefix).get(key)).toMatchObject({ version: 1 });
  });

  test("if the answer to a batch is invalid, all outcomes are unknown", async () => {
    for (const body of ['{"results":[{},{}]}', '{"results":[]}', "{}", "[]"]) {
      const { kv } = connect({ url: "http://x", retry: { attempts: 1 }, caller: "app", fetch: async () => new Response(body) });
      const outcomes = await Promise.all(["a", "b"].map((key) => outcomeOf(kv.put(key, "1"))));
      expect(outcomes).toMatchObject([{ kind: "unknown" }, { kind: "unknown" }]);
    }
  });

  test("are divided into several batches if there are too many", async () => {
    let requests = 0;
    const keys = connect({ ...server.client, fetch: (url, init) => (requests++, fetch(url, init)) }).keys(prefix);
    const values = Array.from({ length: 300 }, (_, n) => `${n}`);
    await Promise.all(values.map((value) => keys.put(value, value)));
    expect([requests, await keys.count()]).toEqual([3, 300]);
  });
});

describe("serializable reads", () => {
  test("are at least as recent as what the client has already seen", async () => {
    const asked: (string | null)[] = [];
    const watched = (url: string, init: RequestInit) => {
      asked.push(new Headers(init.headers).get("quorate-min-revision"));
      return fetch(url, init);
    };
    const { kv } = connect({ ...server.client, fetch: watched });
    const revision = await kv.put(`${prefix}a`, "1");
    expect((await kv.get(`${prefix}a`, { serializable: true }))?.value).toBe("1");
    expect(asked).toEqual([null, `${revision}`]);
    await expect(kv.get("a", { serializable: true, minRevision: revision + 1000 })).rejects.toMatchObject({ reason: "behind" });
    // Simultaneous calls share a request.
    const revisions = await Promise.all(["b", "c"].map((key) => kv.put(prefix + key, "1")));
    await kv.get(`${prefix}b`, { serializable: true });
    expect(asked.at(-1)).toBe(`${Math.max(...revisions)}`);
  });

  test("work after a response that did not come from the store", async () => {
    for (const body of ["{}", "[]", '{"results":[{},{}]}']) {
      let answers = 0;
      const { kv } = connect({ ...server.client, fetch: async (url, init) => (answers++ === 0 ? new Response(body) : fetch(url, init)) });
      await Promise.all(["a", "b"].map((key) => kv.get(key)));
      expect(await kv.get(`${prefix}none`, { serializable: true })).toBeNull();
    }
  });

  test("are repeated as linearizable reads if an etcd member is behind", async () => {
    const asked: unknown[] = [];
    const member = async (_url: string, { body }: RequestInit) => {
      const { serializable } = JSON.parse(body as string) as { readonly serializable: boolean };
      asked.push(serializable);
      return Response.json({ header: { revision: serializable && asked.length > 1 ? "4" : "5" } });
    };
    const { kv } = connect({ url: "http://x", wire: etcdWire(), fetch: member });
    await kv.get("a");
    expect((await kv.all({ serializable: true })).revision).toBe(5);
    expect(asked).toEqual([false, true, false]);
    await expect(kv.get("a", { minRevision: 6 })).rejects.toMatchObject({ reason: "futureRevision" });
  });
});

describe("connect()", () => {
  test("opens no connection, and validates the URL", () => {
    expect(connect("http://127.0.0.1:1").kv.prefix).toBe("");
    for (const url of ["", "localhost:2379", "ftp://x"]) expect(() => connect(url)).toThrow(/^url must be/);
    expect(() => connect({ endpoints: [] })).toThrow(/^url or endpoints must be/);
    expect(() => connect(undefined as unknown as string)).toThrow(/^url or endpoints must be/);
    expect(() => connect({ url: "http://127.0.0.1:1", namespace: "orders" })).toThrow(/^namespace must be in url/);
  });

  test("distinguishes failed writes from those with an unknown outcome", async () => {
    const nobody = connect({ url: `http://127.0.0.1:${await freePort()}`, retry: { attempts: 2 } });
    expect(await outcomeOf(nobody.kv.put("a", "1"))).toMatchObject({ kind: "failed", error: { reason: "unreachable" } });
    const lost = connect({ ...server.client, fetch: async (url, init) => (await fetch(url, init), Promise.reject(new TypeError("cut"))) });
    const outcome = await outcomeOf(lost.kv.put(`${prefix}a`, "1"));
    expect(outcome).toMatchObject({ kind: "unknown", error: { reason: "connectionLost" } });
    expect(outcome.kind === "unknown" && isUnknown(outcome.error)).toBe(true);
    expect((await q.kv.get(`${prefix}a`))?.version).toBe(1);
  });

  test("handles errors of proxies, and an unknown outcome reported by the server", async () => {
    const answered = (status: number, body: string) =>
      connect({ url: "http://x", retry: { attempts: 2 }, fetch: async () => new Response(body, { status }) }).kv;
    for (const body of ["<html>bad gateway</html>", "", "{}"]) {
      expect(await outcomeOf(answered(502, body).put("a", "1"))).toMatchObject({ kind: "unknown", error: { reason: "connectionLost" } });
    }
    const problem = (outcome: string) => JSON.stringify({ status: 500, code: "storage_failed", detail: "no", outcome });
    expect((await outcomeOf(answered(500, problem("unknown")).put("a", "1"))).kind).toBe("unknown");
    expect((await outcomeOf(answered(500, problem("none")).put("a", "1"))).kind).toBe("failed");
    await expect(answered(200, '{"succeeded":true,"resu').get("a")).rejects.toMatchObject({ reason: "connectionLost" });
  });

  test("a call can be aborted, and rejects with the signal's reason", async () => {
    const gone = new AbortController();
    const stuck = connect({
      ...server.client,
      fetch: (_url, { signal }) => new Promise((_, reject) => signal!.addEventListener("abort", () => reject(new Error("aborted")))),
    });
    const asked = stuck.kv.get("a", { signal: gone.signal });
    gone.abort(new Error("mine"));
    await expect(asked).rejects.toThrow("mine");
    const slow = connect({
      ...server.client,
      retry: { attemptMs: 20, attempts: 2 },
      fetch: (_url, { signal }) => new Promise((_, reject) => signal!.addEventListener("abort", () => reject(signal!.reason as Error))),
    });
    await expect(slow.kv.get("a")).rejects.toMatchObject({ reason: "timeout", message: "the store has not answered in time" });
  });

  test("fromEnv() reads one or more URLs, and the token", async () => {
    const sent: string[] = [];
    const asked = async (url: string, init: RequestInit) => {
      sent.push(`${url} ${new Headers(init.headers).get("authorization")}`);
      throw Object.assign(new TypeError("no"), { code: "ECONNREFUSED" });
    };
    const env = { QUORATE_URL: "http://a:1/, http://b:2", QUORATE_TOKEN: "t" };
    await expect(fromEnv(env, { fetch: asked, retry: { attempts: 2 } }).kv.get("x")).rejects.toMatchObject({ reason: "unreachable" });
    expect(sent.map((one) => one.replace("/v1/txn", "")).toSorted()).toEqual(["http://a:1 Bearer t", "http://b:2 Bearer t"]);
    expect(() => fromEnv({})).toThrow(/^QUORATE_URL must be/);
  });

  test("fromEnv() sends no token if its option is undefined, instead of that of the app", async () => {
    const sent: (string | null)[] = [];
    const fetch = async (_url: string, init: RequestInit): Promise<Response> => {
      sent.push(new Headers(init.headers).get("authorization"));
      return new Response("", { status: 403 });
    };
    const q = fromEnv({ QUORATE_URL: "http://a:1", QUORATE_TOKEN: "app" }, { fetch, token: undefined });
    await expect(q.kv.get("x")).rejects.toThrow("403");
    expect(sent).toEqual([null]);
  });

  test("operations that need append are refused for etcd, and send nothing", async () => {
    const asked: string[] = [];
    const fetch = async (url: string): Promise<Response> => {
      asked.push(url);
      return new Response("404 page not found\n", { status: 404 });
    };
    const q = connect({ url: "http://x", wire: etcdWire(), fetch });
    const operations = [
      () => q.semaphore("a", 2).acquire(),
      () => q.semaphore("a", 2).tryAcquire(),
      () => q.rwlock("a").read(),
      () => q.rwlock("a").write(),
      () => q.queue("a").put("1"),
      () => q.queue("a").take(),
      () => q.topic("a").publish("1"),
    ];
    for (const operation of operations) await expect(operation()).rejects.toMatchObject({ reason: "unsupported" });
    expect(asked).toEqual([]);
  });

  test("a wire of another protocol is refused", () => {
    const wire = { range: () => ({}), txn: () => ({}) };
    expect(() => connect({ url: server.url, wire: wire as never })).toThrow("wire must be the result of etcdWire()");
  });

  test.each(["", "<h1>Sign in</h1>"])("a proxy's page is not accepted as an etcd response: %j", async (page) => {
    const { store } = connect({ url: "http://x", wire: etcdWire(), retry: { attempts: 1 }, fetch: async () => new Response(page) });
    await expect(store.grant("7", 5)).rejects.toMatchObject({ reason: "connectionLost" });
    await expect(store.revoke("7")).rejects.toMatchObject({ reason: "connectionLost" });
  });

  test("fromEnv() takes the context of an edge function, whose method works only there", () => {
    class Context {
      #count = 0;
      waitUntil(work: Promise<unknown>): void {
        if (work instanceof Promise) this.#count++;
      }
      get count(): number {
        return this.#count;
      }
    }
    const context = new Context();
    const { host } = fromEnv({ QUORATE_URL: "http://a:1" }, context);
    host.background(Promise.resolve());
    expect([context.count, host.carriesOn]).toEqual([1, true]);
    expect(fromEnv({ QUORATE_URL: "http://a:1" }).host.carriesOn).toBe(false);
  });

  test("an unset token counts as no token, even in untyped code", async () => {
    const sent: (string | null)[] = [];
    const fetch = async (_url: string, { headers }: RequestInit): Promise<Response> => {
      sent.push(new Headers(headers).get("authorization"));
      return Response.json({ succeeded: true, results: [{ op: "get", kvs: [], count: 0, more: false }], revision: 3 });
    };
    for (const token of [null, undefined, () => null, () => undefined] as never[])
      await connect({ url: "http://x", token, fetch }).kv.get("a");
    expect(sent).toEqual([null, null, null, null]);
  });

  test("an invalid number of attempts does not cause endless retries", async () => {
    const { kv } = connect({ url: "http://x", retry: { attempts: NaN }, fetch: async () => new Response("", { status: 502 }) });
    await expect(kv.get("a")).rejects.toMatchObject({ reason: "connectionLost" });
  });

  test("a token that is no longer valid is replaced once", async () => {
    const tokens = ["old", "new"];
    let asked = 0;
    const reply = (headers: RequestInit["headers"]) =>
      new Headers(headers).get("authorization") === "Bearer new"
        ? Response.json({ succeeded: true, results: [{ op: "get", kvs: [], count: 0, more: false }], revision: 3 })
        : Response.json({ code: "invalid_auth_token", detail: "no", status: 401 }, { status: 401 });
    const of = (token: () => string) => connect({ url: "http://x", token, fetch: async (_url, { headers }) => reply(headers) });
    expect(await of(() => tokens[asked++]!).kv.get("a")).toBeNull();
    expect(asked).toBe(2);
    await expect(of(() => "bad").kv.get("a")).rejects.toMatchObject({ reason: "invalidAuthToken" });
  });

  test("a watch gets a new token when an etcd says in its stream that the token is no longer valid", async () => {
    let asked = 0;
    const event = { kv: { key: btoa("a"), create_revision: "2", mod_revision: "2", version: "1" } };
    const refused = {
      canceled: true,
      created: true,
      cancel_reason: "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token",
    };
    const watch = (valid: string) =>
      connect({
        url: "http://x",
        wire: etcdWire(),
        token: () => `${++asked}`,
        fetch: async (_url, { headers }) => {
          const result = new Headers(headers).get("authorization") === valid ? { events: [event] } : refused;
          return new Response(`${JSON.stringify({ result })}\n`);
        },
      }).store.watch({ ...oneKey(ascii("a")), startRevision: 1 });
    const iterator = watch("2")[Symbol.asyncIterator]();
    expect((await iterator.next()).value).toMatchObject({ revision: 2 });
    await iterator.return!();
    expect(asked).toBe(2);
    await expect(watch("none")[Symbol.asyncIterator]().next()).rejects.toMatchObject({ reason: "invalidAuthToken" });
    expect(asked).toBe(4);
  });

  test("concurrent calls share one token, and replace it together when it is no longer valid", async () => {
    let asked = 0;
    let valid = "Bearer 1";
    const { store } = openStore({
      url: "http://x",
      token: async () => `${++asked}`,
      fetch: async (_url, { headers }) =>
        new Headers(headers).get("authorization") === valid
          ? new Response("{}")
          : Response.json({ code: "invalid_auth_token", detail: "no", status: 401 }, { status: 401 }),
    });
    const calls = () =>
      Promise.all(Array.from({ length: 5 }, () => store.call({ method: "GET", path: "/", repeatable: true, decode: String })));
    await calls();
    expect(asked).toBe(1);
    valid = "Bearer 2";
    await calls();
    expect(asked).toBe(2);
  });
});
