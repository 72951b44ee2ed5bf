/** Counts the requests that each client operation takes. */
import { afterEach, beforeEach, expect, test } from "vitest";
import type { TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";
import { countRequests } from "./request-counts.ts";

let store: TestStore;
beforeEach(async () => void (store = await startTestStore()));
afterEach(() => store[Symbol.asyncDispose]());

test("a lock is acquired, refused and released with one request each", async () => {
  const [one, other] = [store.client(), store.client()];
  const counted = async <T>(client: typeof one, work: () => Promise<T>): Promise<[T, string[]]> => {
    const before = client.network.requests.length;
    const result = await store.run(work());
    return [result, client.network.requests.slice(before).map(({ method, path }) => `${method} ${path}`)];
  };
  const [hold, acquired] = await counted(one, () => one.q.lock("a"));
  expect(acquired).toHaveLength(1);
  const [refused, tried] = await counted(other, () => other.q.tryLock("a"));
  expect([refused, tried.length]).toEqual([null, 1]);
  expect(store.leases()).toHaveLength(1);
  const waiting = counted(other, () => other.q.lock("a", { wait: "20s" }));
  await store.advance(5_000); // a longer wait also probes the store
  const [, released] = await counted(one, () => hold.release());
  const [next, waited] = await waiting;
  expect([released.length, waited.length]).toEqual([1, 1]);
  expect(next.fence).toBeGreaterThan(hold.fence);
  await store.run(next.release());
  expect(store.leases()).toEqual([]);
});

test("withLock watches its lock only if the function lasts, and fails after a forced release either way", async () => {
  const { q, network } = store.client();
  const brokenDuring = (ms: number): Promise<void> =>
    q.withLock("a", async ({ signal }) => {
      await store.client().q.breakLock("a");
      await q.host.sleep(ms, signal);
    });
  const watches = (): number => network.requests.filter(({ path }) => path.startsWith("/v1/watch")).length;
  await expect(store.run(brokenDuring(900))).rejects.toMatchObject({ reason: "sessionLost" });
  expect(watches()).toBe(0);
  await expect(store.run(brokenDuring(60_000))).rejects.toMatchObject({ reason: "sessionLost" });
  expect([watches(), store.time.now < 2_000]).toEqual([1, true]);
});

test("every operation takes one request, except that a wait at a closed barrier first identifies the closing", async () => {
  const counted = await countRequests();
  expect(counted.length).toBeGreaterThan(35);
  expect(counted.filter(({ requests }) => requests !== 1).map(({ code, requests }) => [code, requests])).toEqual([
    ["q.barrier(name).wait({ wait })", 2],
  ]);
});

test("following a group or a pool takes one read, and a watch from that revision", async () => {
  const { q, network } = store.client();
  const sent = (from: number): string[] => network.requests.slice(from).map(({ method, path }) => `${method} ${path.split(/\/\d|\?/)[0]}`);
  const member = await store.run(q.group("g").join("me"));
  await store.advance(100);
  expect(sent(0)).toEqual(["PUT /v1/registrations", "POST /v1/txn", "GET /v1/watch"]);
  const before = network.requests.length;
  const pool = await store.run(q.pool("p").open());
  await store.advance(100);
  expect(sent(before)).toEqual(["POST /v1/txn", "GET /v1/watch"]);
  pool.close();
  await store.run(member.leave());
});

test("a consumer acknowledges each message with the request that takes the next", async () => {
  const { q, network } = store.client();
  await store.run(q.queue("q").putAll(Array.from({ length: 20 }, (_, n) => `${n}`)));
  const before = network.requests.length;
  const stop = new AbortController();
  const seen: string[] = [];
  const consuming = q.queue("q").consume(async ({ value }) => void seen.push(value), { signal: stop.signal });
  await store.advance(1_000);
  expect([seen.length, (await store.run(store.client().q.queue("q").state())).inFlight]).toEqual([20, 0]);
  // The last one finds no further message, and is followed by one that waits.
  expect(network.requests.length - before).toBe(20 + 2);
  stop.abort();
  await store.run(consuming);
});

test.each([".", "..", "%2E", "a/..", ".left", "ä %"])("a lock, a queue and a limit can have the name %s", async (name) => {
  const { q } = store.client();
  const lock = await store.run(q.lock(name));
  expect((await store.run(q.lockState(name))).holder?.lease).toBe(lock.lease);
  await store.run(lock.release());
  await store.run(q.queue(name).put(name));
  expect((await store.run(q.queue(name).take())).map(({ value }) => value)).toEqual([name]);
  expect(await store.run(q.limiter(name, { limit: 1, per: "1m" }).take(name))).toMatchObject({ ok: true });
  expect(await store.run(q.limiter(name, { limit: 1, per: "1m" }).state(name))).toMatchObject({ remaining: 0 });
});

test("twenty concurrent clients take one request each, and none is refused below a limit", async () => {
  const clients = Array.from({ length: 20 }, () => store.client());
  const requests = (): number => clients.reduce((sum, { network }) => sum + network.requests.length, 0);
  await store.run(clients[0]!.q.queue("q").putAll(clients.map((_, n) => `${n}`)));
  const [before, { revision }] = [requests(), store];
  const taken = await store.run(Promise.all(clients.map(({ q }) => q.queue("q").take())));
  expect(taken.map(([message]) => Number(message?.value)).sort((a, b) => a - b)).toEqual(clients.map((_, n) => n));
  expect(requests() - before).toBe(20);
  // The store takes the first message alone, and batches all takes that arrived in the meantime into one write.
  expect(store.revision - revision).toBe(2);
  const limited = await store.run(Promise.all(clients.map(({ q }) => q.limiter("l", { limit: 20, per: "1m" }).take("me"))));
  expect(limited.every(({ ok }) => ok)).toBe(true);
  expect(requests() - before).toBe(40);
});
