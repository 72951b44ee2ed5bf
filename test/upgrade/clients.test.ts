/**
 * Clients of the first release and of this build use the same store concurrently. The first release runs all recipes in the client, this
 * build uses server-side operations, and both use the same keys.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type * as everything from "../../client/all.ts";
import { type FullClient, breakLock, connectAll, putSchedule, scheduleStatus } from "../../client/all.ts";
import type { Platform } from "../../client/host.ts";
import { oneKey } from "../../core/recipes/requests.ts";
import { TestStore } from "../../testing/test-store.ts";
import { FIRST_RELEASE, NEEDS_HISTORY, hasRelease, unpackRelease } from "../helpers/release.ts";

const platformOf = (time: TestStore["time"]): Platform => ({
  monotonicMs: () => time.now,
  wallMs: () => Date.UTC(2026, 0) + time.now,
  sleep: (ms, signal) => time.sleep(ms, signal),
  randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
});

const INFO = { address: "10.0.0.1" };

describe.skipIf(!hasRelease(FIRST_RELEASE))(`clients of the first release and of this build (${NEEDS_HISTORY})`, () => {
  let store: TestStore;
  let release: string;
  let [old, now]: FullClient[] = [];
  beforeAll(async () => {
    release = unpackRelease(FIRST_RELEASE);
    const path = join(release, "client", "all.ts");
    const first = (await import(/* @vite-ignore */ pathToFileURL(path).href)) as typeof everything;
    store = await TestStore.start();
    old = first.connectAll({ url: "http://store.test", fetch: store.client().network.fetch, platform: platformOf(store.time) });
    now = store.client().q;
  });
  afterAll(() => store[Symbol.asyncDispose]());

  test.each(["theirs", "ours"])("see each other's instances, and do not take them away (%s)", async (whose) => {
    const [one, other] = whose === "theirs" ? [old!, now!] : [now!, old!];
    const instance = await store.run(one.services.register(whose, "1", { ...INFO, port: 1 }));
    await store.run(instance.update({ port: 2 }));
    await store.advance(60_000);
    expect(await store.run(other.services.list(whose))).toMatchObject([{ ...INFO, id: "1", port: 2, status: "passing" }]);
    await expect(store.run(other.services.register(whose, "1", INFO))).rejects.toMatchObject({ reason: "conflict" });
    expect(instance.signal.aborted).toBe(false);
    await store.run(instance.leave());
    expect([await store.run(other.services.list(whose)), store.leases()]).toEqual([[], []]);
  });

  test("are members of one group, nodes of one pool, and parties of one rendezvous", async () => {
    const members = await store.run(Promise.all([old!.group("g").join("old", { id: "a" }), now!.group("g").join("now", { id: "b" })]));
    const nodes = await store.run(Promise.all([old!.pool("p").join("a", { capacity: 1 }), now!.pool("p").join("b", { capacity: 1 })]));
    await store.advance(1_000);
    for (const client of [old!, now!]) {
      expect((await store.run(client.group("g").view())).members.map(({ data }) => data)).toEqual(["old", "now"]);
      const pool = await store.run(client.pool("p").open());
      expect(pool.nodes.map(({ id }) => id)).toEqual(["a", "b"]);
      pool.close();
    }
    await store.run(Promise.all([...members, ...nodes].map((one) => one.leave())));
    const met = await store.run(Promise.all([old!, now!].map((client) => client.rendezvous("r", 2).enter())));
    expect(met.map(({ generation }) => generation)).toEqual([1, 1]);
    await store.run(Promise.all(met.map((one) => one.leave())));
    expect(store.leases()).toEqual([]);
  });

  test("wait at the barrier that the other one has closed", async () => {
    for (const [closes, waits] of [
      [old!, now!],
      [now!, old!],
    ] as const) {
      const { session } = await store.run(closes.barrier("b").close({ ttl: "10s" }));
      await store.advance(30_000); // the session is renewed
      await expect(store.run(waits.barrier("b").wait({ wait: "1s" }))).rejects.toMatchObject({ reason: "held", code: "aborted" });
      const passed = waits.barrier("b").wait();
      await store.run(session!.end());
      await store.run(passed);
    }
  });

  test("this build tells its user to upgrade a store of the first release", async () => {
    const path = join(release, "testing", "test-store.ts");
    const first = (await import(/* @vite-ignore */ pathToFileURL(path).href)) as { readonly TestStore: typeof TestStore };
    await using theirs = await first.TestStore.start();
    const q = connectAll({ url: "http://store.test", fetch: theirs.client().network.fetch, platform: platformOf(theirs.time) });
    const lock = await theirs.run(q.lock("l", { read: [] }));
    await theirs.run(putSchedule(q, "s", { everyMs: 60_000, queue: "q", body: "", catchUp: "none" }));
    const calls: Record<string, () => Promise<unknown>> = {
      "lock with read": () => q.lock("other", { read: ["n"] }),
      commitAndRelease: () => lock.txn().put("n", "1").commitAndRelease(),
      resume: () => q.resume(lock.toJSON()),
      renew: () => lock.renew(),
      breakLock: () => breakLock(q, "l"),
      release: () => lock.release(),
      "queue state": () => q.queue("q").state(),
      "schedule status": () => scheduleStatus(q, "s"),
      "an unknown route": () => q.queue("q").target.attempts(),
      watch: () =>
        q.store
          .watch({ ...oneKey(lock.key), startRevision: 1 })
          [Symbol.asyncIterator]()
          .next(),
    };
    for (const [name, call] of Object.entries(calls)) await expect(theirs.run(call()), name).rejects.toThrow("upgrade it first");
    expect([await theirs.run(q.kv.get("n")), (await theirs.run(q.lockState("l"))).holder?.lease]).toEqual([null, lock.lease]);
  });
});
