/**
 * The read replica for edge platforms with a real server: what it answers from its cache, what it requests, and that its answers are recent
 * enough.
 */
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { type GetOptions, closeBarrier, connect, openBarrier, waitAtBarrier } from "../../../client/tiny.ts";
import { type EdgeHandler, edgeReplica } from "../../../client/edge.ts";
import { workerdBinary } from "../../../runtime-worker/local/workerd.ts";
import { startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { type WorkerProcess, startWorker } from "../../support/workers/start-worker.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

let server: ServerProcess;
beforeAll(async () => void (server = await startQuorate()));
afterAll(() => server.stop());

const put = async (key: string, value: string): Promise<number> => {
  const reply = await fetch(`${server.url}/v1/kv/${key}`, { method: "PUT", body: value });
  return ((await reply.json()) as { revision: number }).revision;
};

describe("a read replica", () => {
  let edge: EdgeHandler;
  /** Requests that reached the store. */
  let asked: string[];
  let nowMs: number;
  beforeEach(() => {
    [asked, nowMs] = [[], 1_000_000];
    edge = edgeReplica({
      url: server.url,
      caller: "app",
      now: () => nowMs,
      fetch: (url, init) => {
        asked.push(`${init.method ?? "GET"} ${url.slice(server.url.length)}`);
        return fetch(url, init);
      },
    });
  });

  const get = (path: string, headers: Record<string, string> = {}) => edge(new Request(`http://edge.test${path}`, { headers }));
  const read = async (path: string, headers: Record<string, string> = {}) => {
    const reply = await get(path, headers);
    return [reply.status, await reply.text(), reply.headers.get("cache-status"), Number(reply.headers.get("quorate-revision"))] as const;
  };

  test("answers from its cache only if the cached value is recent enough", async () => {
    const first = await put("proved", "one");
    expect((await read("/v1/kv/proved")).slice(0, 3)).toEqual([200, "one", "quorate; fwd=stale"]);
    expect(await read("/v1/kv/proved", { "quorate-min-revision": String(first) })).toEqual([200, "one", "quorate; hit", first]);
    expect(asked).toHaveLength(1);
    const second = await put("proved", "two");
    // The cached value is old, but sufficient for this minimum revision.
    expect((await read("/v1/kv/proved", { "quorate-min-revision": String(first) }))[1]).toBe("one");
    expect(asked).toHaveLength(1);
    expect((await read("/v1/kv/proved", { "quorate-min-revision": String(second) })).slice(0, 2)).toEqual([200, "two"]);
    // Without a minimum revision, the read is linearizable.
    await put("proved", "three");
    expect((await read("/v1/kv/proved"))[1]).toBe("three");
    expect(asked).toHaveLength(3);
  });

  test("handles cross-origin requests as the store does, even on a cache hit", async () => {
    const revision = await put("private", "one");
    const known = { "quorate-min-revision": String(revision) };
    expect((await read("/v1/kv/private", known))[0]).toBe(200);
    expect((await read("/v1/kv/private", { ...known, origin: "https://evil.example" }))[0]).toBe(403);
    expect((await read("/v1/kv/private", { ...known, "sec-fetch-site": "cross-site" }))[0]).toBe(403);
    expect((await read("/v1/kv/private", known))[2]).toBe("quorate; hit");
  });

  test("evicts a value when the client loses permission to read it", async () => {
    const revision = await put("lost", "one");
    const send = async (path: string, body: object): Promise<Record<string, string>> =>
      (await (await fetch(server.url + path, { method: "POST", body: JSON.stringify(body) })).json()) as Record<string, string>;
    const { token } = await send("/v1/tokens", { allow: ["kv:lost:read"], ttl: "1m" });
    const headers = { authorization: `Bearer ${token}` };
    const known = { ...headers, "quorate-min-revision": String(revision) };
    expect((await read("/v1/kv/lost", headers))[0]).toBe(200);
    expect((await read("/v1/kv/lost", known))[2]).toBe("quorate; hit");
    await fetch(`${server.url}/v1/tokens/revoke`, { method: "POST", body: JSON.stringify({ token }) });
    expect((await read("/v1/kv/lost", headers))[0]).toBe(401);
    expect((await read("/v1/kv/lost", known))[0]).toBe(401);
  });

  test("asks the store again after maxAge if a read has credentials, whatever its minimum revision is", async () => {
    const revision = await put("revoked", "one");
    const given = await fetch(`${server.url}/v1/tokens`, {
      method: "POST",
      body: JSON.stringify({ allow: ["kv:revoked:read"], ttl: "1m" }),
    });
    const { token } = (await given.json()) as { token: string };
    const known = { authorization: `Bearer ${token}`, "quorate-min-revision": String(revision) };
    expect((await read("/v1/kv/revoked", known))[0]).toBe(200);
    await fetch(`${server.url}/v1/tokens/revoke`, { method: "POST", body: JSON.stringify({ token }) });
    nowMs += 2_001;
    expect((await read("/v1/kv/revoked", known))[0]).toBe(401);
  });

  test("updates the revision of a value that has not changed, without receiving it again", async () => {
    await put("same", "one");
    await read("/v1/kv/same");
    const later = await put("another", "x");
    expect((await read("/v1/kv/same"))[3]).toBeGreaterThanOrEqual(later);
    expect((await read("/v1/kv/same", { "quorate-min-revision": String(later) }))[2]).toBe("quorate; hit");
  });

  test("answers serializable reads from its cache for a short time", async () => {
    await put("moment", "one");
    await read("/v1/kv/moment?serializable");
    await put("moment", "two");
    nowMs += 1_900;
    expect((await read("/v1/kv/moment?serializable"))[1]).toBe("one");
    nowMs += 200;
    expect((await read("/v1/kv/moment?serializable"))[1]).toBe("two");
    expect(asked).toHaveLength(2);
    await put("moment", "three");
    nowMs -= 86_400_000; // the clock was set back
    expect((await read("/v1/kv/moment?serializable"))[1]).toBe("three");
  });

  test("answers 304 if the client has the current value, and does not cache errors", async () => {
    const revision = await put("known", "one");
    expect((await read("/v1/kv/known", { "if-none-match": `"${revision}"` })).slice(0, 2)).toEqual([304, ""]);
    expect((await read("/v1/kv/not-there"))[0]).toBe(404);
    await put("not-there", "created");
    expect((await read("/v1/kv/not-there"))[1]).toBe("created");
    expect((await read("/v1/kv/known?revision=none"))[0]).toBe(400);
  });

  test.each(["before", "behind"])("recognizes an ETag that a proxy %s it has marked as weak", async (where) => {
    const weakening = async (url: string, init: RequestInit): Promise<Response> => {
      const reply = await fetch(url, init);
      const headers = new Headers(reply.headers);
      if (reply.status === 200) headers.set("etag", `W/${headers.get("etag")}`);
      return new Response(reply.body, { status: reply.status, headers });
    };
    if (where === "behind") edge = edgeReplica({ url: server.url, caller: "app", now: () => nowMs, fetch: weakening });
    const known = { "if-none-match": `W/"${await put("weak", "one")}"` };
    expect((await read("/v1/kv/weak", known))[0]).toBe(304);
    expect((await read("/v1/kv/weak?wait=1ms", known))[0]).toBe(304);
  });

  test("forwards writes, streams and other protocols", async () => {
    const written = await edge(new Request("http://edge.test/v1/kv/through", { method: "PUT", body: "the edge" }));
    expect(written.status).toBe(201);
    expect((await read("/v1/kv/through"))[1]).toBe("the edge");
    const range = await edge(
      new Request("http://edge.test/v3/kv/range", { method: "POST", body: JSON.stringify({ key: btoa("through") }) }),
    );
    expect(await range.json()).toMatchObject({ count: "1" });
    const stream = await get("/v1/watch?prefix=through&after=1", { accept: "text/event-stream" });
    const { value } = await stream.body!.pipeThrough(new TextDecoderStream()).getReader().read();
    expect(value).toContain("event: open");
  });

  test("combines concurrent reads into one request, but not later ones", async () => {
    await put("crowd", "one");
    const burst = Array.from({ length: 50 }, () => read("/v1/kv/crowd"));
    const answers = await Promise.all(burst);
    expect(new Set(answers.map(([, text]) => text))).toEqual(new Set(["one"]));
    // One for the first read, and one for those that arrived during that request.
    expect(asked.length).toBeLessThanOrEqual(2);
  });

  test("recovers from a request that the store never answers", async () => {
    await put("swallowed", "one");
    let requests = 0;
    edge = edgeReplica({
      url: server.url,
      caller: "app",
      fetch: (url, init) => (++requests === 1 ? new Promise(() => {}) : fetch(url, init)),
    });
    void get("/v1/kv/swallowed");
    for (let n = 0; n < 2; n++) expect((await read("/v1/kv/swallowed")).slice(0, 2)).toEqual([200, "one"]);
  });

  test("lets the store reject an invalid wait time", async () => {
    expect((await get("/v1/kv/a?wait=abc", { "if-none-match": '"1"' })).status).toBe(400);
  });

  test("does not share cached values between tokens or namespaces", async () => {
    await put("secret", "one");
    await read("/v1/kv/secret?serializable", { authorization: "Bearer a" });
    await read("/v1/kv/secret?serializable", { authorization: "Bearer b" });
    await read("/v1/kv/secret?serializable", { "quorate-namespace": "a" });
    await read("/v1/kv/secret?serializable", { "quorate-namespace": "b" });
    expect(asked).toHaveLength(4);
  });

  test("answers the client's reads from its cache, and passes on its writes", async () => {
    const q = connect({ url: "http://edge.test", fetch: (url, init) => edge(new Request(url, init)) });
    const first = await q.kv.put("mine", "one");
    const get = async (options: GetOptions) => (await q.kv.get("mine", options))?.value;
    expect(await get({ serializable: true })).toBe("one");
    asked = [];
    await put("mine", "two");
    expect([await get({ serializable: true }), await get({ minRevision: first }), asked]).toEqual(["one", "one", []]);
    nowMs += 2_100;
    expect([await get({ serializable: true }), asked.length]).toEqual(["two", 1]);
    const third = await put("mine", "three");
    expect([await get({ minRevision: third }), await get({}), asked.length]).toEqual(["three", "three", 3]);
    // It has written, so its reads are never older.
    await q.kv.put("mine", "four");
    expect(await get({ serializable: true })).toBe("four");
    await expect(q.kv.put("mine", "five", { ifRevision: first })).rejects.toMatchObject({ reason: "conflict" });
  });

  test("passes on waits that depend on no version, such as those at a barrier", async () => {
    const q = connect({ url: "http://edge.test", fetch: (url, init) => edge(new Request(url, init)) });
    await closeBarrier(q, "gate");
    const waiting = waitAtBarrier(q, "gate", { wait: "50s" });
    const waits = (): number => asked.filter((one) => /^GET \/v1\/barriers\/gate\?wait=[1-9]/.test(one)).length;
    await untilTrue(async () => waits() > 0, { what: () => "the store is asked to wait" });
    await openBarrier(q, "gate");
    await waiting;
    expect(waits()).toBe(1);
  });

  test.each(["pools", "services"])("lets the store choose from %s for each client", async (kind) => {
    await fetch(`${server.url}/v1/${kind}/web/n1`, { method: "PUT", body: '{"address":"10.0.0.1"}' });
    const picks = await Promise.all([1, 2, 3].map(() => read(`/v1/${kind}/web/pick`)));
    expect([...picks.map(([status]) => status), asked.length]).toEqual([200, 200, 200, 3]);
  });

  test("removes the oldest values if the cache is full", async () => {
    const small = edgeReplica({
      url: server.url,
      caller: "app",
      bytesMax: 1_000,
      now: () => nowMs,
      fetch: (url, init) => (asked.push(url), fetch(url, init)),
    });
    const ask = (key: string) => small(new Request(`http://edge.test/v1/kv/${key}?serializable`)).then((reply) => reply.text());
    for (let n = 0; n < 12; n++) await put(`room${n}`, "x".repeat(100));
    for (let n = 0; n < 12; n++) await ask(`room${n}`);
    asked = [];
    await ask("room11");
    expect(asked).toEqual([]);
    await ask("room0");
    expect(asked).toHaveLength(1);
    await put("large", "x".repeat(500));
    await ask("large");
    await ask("large");
    expect(asked).toHaveLength(3);
  });

  test("combines waiting clients into one long poll", async () => {
    const revision = await put("awaited", "one");
    const headers = { "if-none-match": `"${revision}"` };
    const waiting = Array.from({ length: 100 }, () => read("/v1/kv/awaited?wait=20s", headers));
    await expect.poll(() => asked.length).toBe(1);
    await put("awaited", "two");
    expect(new Set((await Promise.all(waiting)).map(([status, text]) => `${status} ${text}`))).toEqual(new Set(["200 two"]));
    expect(asked).toEqual(["GET /v1/kv/awaited?wait=20000ms"]);
    expect((await read("/v1/kv/awaited?wait=1ms", { "if-none-match": `"${await put("awaited", "three")}"` }))[0]).toBe(304);
  });
});

describe.skipIf(workerdBinary() === undefined)("in workerd", () => {
  let worker: WorkerProcess;
  beforeAll(async () => void (worker = await startWorker(join(import.meta.dirname, "edge-worker.ts"), { QUORATE_URL: server.url })));
  afterAll(() => worker.stop());

  test("the client's reads are answered from the cache", async () => {
    const statuses: (string | null)[] = [];
    const q = connect({
      url: worker.url,
      fetch: async (url, init) => {
        const reply = await fetch(url, init);
        statuses.push(reply.headers.get("cache-status"));
        return reply;
      },
    });
    const revision = await put("near", "one");
    for (let n = 0; n < 3; n++) expect((await q.kv.get("near", { minRevision: revision }))?.value).toBe("one");
    expect(statuses).toEqual(["quorate; fwd=stale", "quorate; hit", "quorate; hit"]);
  });

  test("many requests share one poll and one read, even if the first of them is cancelled", async () => {
    const revision = await put("shared", "one");
    const headers = { "if-none-match": `"${revision}"` };
    const first = new AbortController();
    const given = fetch(`${worker.url}/v1/kv/shared?wait=20s`, { headers, signal: first.signal }).catch(() => "cancelled");
    await new Promise((resolve) => setTimeout(resolve, 200));
    const waiting = Array.from({ length: 30 }, () =>
      fetch(`${worker.url}/v1/kv/shared?wait=15s`, { headers }).then((reply) => reply.text()),
    );
    await new Promise((resolve) => setTimeout(resolve, 200));
    first.abort();
    expect(await given).toBe("cancelled");
    await put("shared", "two");
    expect(new Set(await Promise.all(waiting))).toEqual(new Set(["two"]));
    expect(await (await fetch(`${worker.url}/v1/kv/shared`)).text()).toBe("two");
  });
});
