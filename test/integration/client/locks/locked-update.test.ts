/** Reading with the grant of a lock and releasing it with the commit, in a namespace with a scoped token. All times are virtual. */
import { inspect } from "node:util";
import { describe, expect, expectTypeOf, test } from "vitest";
import type { Txn } from "../../../../client/keys/txn.ts";
import * as z from "zod";
import { type FullClient, type LockOptions, isUnknown, json } from "../../../../client/all.ts";
import { acquireLock, withLock } from "../../../../client/tiny.ts";
import { ZERO, ascii } from "../../../../core/bytes/bytes.ts";
import { SECRETS } from "../../../../core/recipes/push/target-keys.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";
import { signIn } from "../../../support/access/deployment.ts";
import { RecipeLab } from "../../../support/recipes/recipe-lab.ts";
import { V1Cluster } from "../../../support/members/v1-cluster.ts";

const entries = (cluster: V1Cluster): number => cluster.members[0]!.status().appliedIndex;
const leases = (cluster: V1Cluster): readonly string[] => cluster.members[0]!.store.leaseIds();
const holder = async (q: FullClient): Promise<string | undefined> => (await q.lockState("l")).holder?.lease;
const inCluster = (name: string, work: (cluster: V1Cluster, q: FullClient) => Promise<void>, rules?: number): void =>
  test(name, () => V1Cluster.run((cluster) => work(cluster, cluster.client()), rules));

function increment(q: FullClient, options?: LockOptions): Promise<number> {
  return q.withLock("l", { read: ["n"], ...options }, async (hold, { values }) => {
    const next = Number(values.n?.value ?? 0) + 1;
    await hold.txn().put("n", `${next}`).enqueue(q.queue("jobs"), `${next}`).commitAndRelease();
    return next;
  });
}

describe("a locked update", () => {
  inCluster("takes two requests and two log entries, also for waiters at followers", async (cluster, q) => {
    let requests = 0;
    const before = entries(cluster);
    const clients = [0, 1, 2, 1, 2].map((member) => cluster.client((deliver) => (requests++, deliver(member))));
    expect(new Set(await Promise.all(clients.map((one) => increment(one))))).toEqual(new Set([1, 2, 3, 4, 5]));
    // All three members find the lock free at the same time, and the tries of two of them fail.
    expect([requests, entries(cluster) - before, leases(cluster)]).toEqual([10, 10 + 2, []]);
    expect(await q.queue("jobs").take({ max: 9 })).toHaveLength(5);
  });

  for (const rules of [undefined, 6])
    inCluster(
      `takes effect once if each request is delivered twice (version ${rules ?? "latest"})`,
      async (cluster, q) => {
        const repeating = cluster.client(async (deliver) => (await deliver(1), deliver(2)));
        expect([await increment(repeating), await increment(repeating), leases(cluster)]).toEqual([1, 2, []]);
        expect(await q.queue("jobs").take({ max: 9 })).toHaveLength(2);
      },
      rules,
    );

  inCluster("works over plain HTTP", async (cluster, q) => {
    await q.kv.put("a b", "1");
    const grant = (await (await cluster.request("POST", "/v1/locks/l?read=a%20b&read=none")(1)).json()) as { guard: string };
    expect(grant).toMatchObject({ values: [{ key: "a b", value: "1" }] });
    const commit = async (body: object) =>
      (await cluster.request("POST", "/v1/txn?release", body, { "quorate-guard": grant.guard })(0)).json();
    expect(await commit({ compare: [{ key: "none" }] })).toMatchObject({ succeeded: false, released: false });
    expect(await commit({ success: [{ op: "put", key: "a", value: "2" }] })).toMatchObject({ released: true, results: [{ op: "put" }] });
    expect([await commit({}), leases(cluster)]).toMatchObject([{ code: "stale_holder" }, []]);
    for (const [path, field, body] of [
      ["/v1/txn?release", "quorate-guard", {}],
      ["/v1/locks/l?read=", "read"],
      ["/v1/locks/l?read=a&hold=connection", "read"],
    ] as const)
      expect(await (await cluster.request("POST", path, body)(0)).json()).toMatchObject({ status: 400, field });
  });

  test("works with recipes that run in the client", async () => {
    const lab = await RecipeLab.start();
    const { context } = lab.client();
    const append = () =>
      withLock(context, "l", { read: ["n"] }, (hold, { values }) =>
        hold
          .txn()
          .put("n", `${values.n?.value ?? ""}x`)
          .commitAndRelease(),
      );
    await lab.run(Promise.all([append(), append()]));
    await lab.advance(100);
    expect(lab.leases()).toEqual([]);
    expect((await lab.run(acquireLock(context, "l", { read: ["n"] }))).values.n?.value).toBe("xx");
    await lab.close();
  });
});

describe("read", () => {
  inCluster("has the last write of a holder that outlasts one long poll", async (cluster, q) => {
    const first = await q.lock("l", { read: [] });
    let requests = 0;
    const second = increment(cluster.client((deliver) => (requests++, deliver(1))));
    await cluster.time.sleep(70_000);
    await first.txn().put("n", "41").commitAndRelease();
    expect(await second).toBe(42);
    expect(requests).toBeGreaterThan(2);
  });

  inCluster("decodes typed keys, and releases the lock if it cannot", async (cluster, q) => {
    const ada = q.keys("users/", json(z.object({ age: z.int() }))).at("ä&d+a");
    await q.txn().put(ada, { age: 36 }).commit();
    await q.withLock("l", { read: { ada, other: "none" } }, async (_, { values }) => {
      expectTypeOf(values.ada!.value).toEqualTypeOf<{ age: number }>();
      expect(values).toMatchObject({ ada: { key: ada.key, value: { age: 36 } }, other: null });
    });
    const hold = (await q.tryLock("l", { read: [ada] }))!;
    expect([hold.values[ada.key]?.value.age, await q.tryLock("l", { read: [ada] })]).toEqual([36, null]);
    await hold.txn().put(ada.key, "{}").commitAndRelease();
    await expect(q.lock("l", { read: [ada] })).rejects.toMatchObject({ reason: "badValue" });
    expect(leases(cluster)).toEqual([]);
  });

  inCluster("returns large values, and keys that are too long for a URL", async (_, q) => {
    for (const read of [["a", "b", "c"], ["k".repeat(5_000)]]) {
      for (const key of read) await q.kv.put(key, "x".repeat(500_000));
      const sizes = await q.withLock("l", { read }, async ({ values }) => read.map((key) => values[key]?.value.length));
      expect(sizes).toEqual(read.map(() => 500_000));
    }
  });

  inCluster("is refused before the caller queues", async (cluster, q) => {
    await q.lock("l");
    const revision = await cluster.sync();
    await expect(q.lock("l", { read: ["n", "Private"], wait: "5s" })).rejects.toMatchObject({
      reason: "permissionDenied",
      details: { grant: "kv:Private:read" },
    });
    for (const read of ["n", [""], [undefined], null])
      await expect(q.lock("l", { read: read as never })).rejects.toMatchObject({ reason: "badField", details: { field: "read" } });
    expect(await cluster.sync()).toBe(revision);
  });

  test("does not reveal a secret to a reader of a wider range", () =>
    V1Cluster.run(
      async (cluster) => {
        const refusal = cluster.client().lock("l", { read: [`${SECRETS.key}jobs`] });
        await expect(refusal).rejects.toThrow("reading a secret needs");
        expect(leases(cluster)).toEqual([]);
      },
      { allow: ["kv:*:read"] },
    ));

  inCluster("releases the lock if the permission ends during the wait", async (cluster, q) => {
    const first = await q.lock("l");
    const waiting = cluster.request("POST", "/v1/locks/l?wait=20s&id=7&read=n", undefined, signIn("app"))(0);
    await cluster.time.sleep(1_000);
    await cluster.members[0]!.propose(
      { kind: "auth", change: { op: "roleRevoke", name: "app", key: ascii("/quorate0"), end: ZERO } },
      { auth: { user: "root", revision: cluster.members[0]!.store.auth.revision } },
    );
    await first.release();
    expect([(await waiting).status, leases(cluster)]).toEqual([403, []]);
  });
});

describe("commitAndRelease", () => {
  inCluster("keeps the lock if a comparison fails or a queue is full", async (cluster, q) => {
    const hold = await q.lock("l", { read: [] });
    const failed = await hold
      .txn()
      .ifPresent("n")
      .put("n", "1")
      .else((other) => other.get("n"))
      .commitAndRelease();
    expect(failed).toMatchObject({ succeeded: false, steps: [{ did: "get" }] });
    await cluster.request("PUT", "/v1/queues/jobs", { maxLength: 1 })(0);
    await expect(hold.txn().enqueue(q.queue("jobs"), "1").enqueue(q.queue("jobs"), "2").commitAndRelease()).rejects.toMatchObject({
      reason: "queueFull",
    });
    await cluster.time.sleep(60_000);
    expect(await holder(q)).toBe(hold.lease);
    expect((await hold.txn().put("n", "1", { ttl: "1h" }).commitAndRelease()).steps).toEqual([{ did: "put" }]);
    expect(leases(cluster)).toEqual([(await q.kv.get("n"))!.lease]);
  });

  inCluster("writes nothing if the lock was taken away", async (_, q) => {
    let refusal: unknown;
    const work = q.withLock("l", async (hold) => {
      await q.breakLock("l");
      refusal = await hold
        .txn()
        .put("n", "1")
        .else((other) => other.put("n", "2"))
        .commitAndRelease()
        .catch((error: unknown) => error);
    });
    await expect(work).rejects.toMatchObject({ reason: "sessionLost" });
    expect([refusal, await q.kv.get("n")]).toMatchObject([{ reason: "staleHolder" }, null]);
  });

  inCluster("reports no loss if the watch and a renewal overtake its response", async (cluster) => {
    const q = cluster.client(async (deliver) => {
      const response = await deliver(0);
      if ((await response.clone().text()).includes('"released"')) await cluster.time.sleep(4_000);
      return response;
    });
    const signal = await q.withLock("l", async (hold) => {
      await cluster.time.sleep(3_000, hold.signal);
      await hold.txn().put("n", "1").commitAndRelease({ signal: hold.signal });
      await cluster.time.sleep(60_000);
      return hold.signal;
    });
    expect(signal.aborted).toBe(false);
  });

  inCluster("retries after a lost response, and reports an unknown outcome if all are lost", async (cluster) => {
    let losses = 1;
    const q = cluster.client(async (deliver) => {
      const response = await deliver(0);
      if ((await response.clone().text()).includes('"released"') && losses-- > 0) throw new TypeError("fetch failed");
      return response;
    });
    expect(await increment(q)).toBe(1);
    losses = Infinity;
    await expect(increment(q)).rejects.toSatisfy(isUnknown);
    expect([await q.kv.get("n"), leases(cluster)]).toMatchObject([{ value: "2", version: 2 }, []]);
  });

  inCluster("returns the first result for an idempotency key, and leaves the next holder alone", async (_, q) => {
    const txn = (await q.lock("l", { read: [], id: "7" })).txn().append("log/", "1");
    const first = await txn.commitAndRelease({ idempotencyKey: "mine" });
    await q.lock("l", { id: "7" });
    expect([await txn.commitAndRelease({ idempotencyKey: "mine" }), await holder(q)]).toEqual([first, "7"]);
  });

  inCluster("keeps a shared lease, and an outer entry of the hold", async (cluster, q) => {
    const session = await q.session();
    await increment(q, { session });
    await q.lock("other", { session });
    await increment(q, { id: session.id });
    expect([await holder(q), leases(cluster)]).toEqual([undefined, [session.id]]);
    await q.withLock("l", async (hold) => {
      await hold.reenter().txn().put("n", "0").commitAndRelease();
      expect(await holder(q)).toBe(hold.lease);
    });
    expect(await holder(q)).toBeUndefined();
  });
});

describe("mistakes", () => {
  for (const method of ["commit", "commitAndRelease"] as const)
    inCluster(`the release waits for a ${method} that is not awaited`, async (cluster, q) => {
      const slow = { key: "n", encode: (value: string) => cluster.time.sleep(1_000).then(() => ascii(value)) };
      await q.withLock("l", async (hold) => void hold.txn().put(slow, "1", { ttl: "1h" })[method]());
      expect([(await q.kv.get("n"))?.value, await holder(q)]).toEqual(["1", undefined]);
    });

  inCluster("writes that are never committed are an error, and the lock is released", async (_, q) => {
    const uncommitted = { reason: "uncommitted", message: expect.stringMatching(/withLock\("l"\).*commit\(\).*discard\(\)/) };
    await expect(q.withLock("l", async (hold) => hold.txn().put("n", "1"))).rejects.toMatchObject(uncommitted);
    await expect(q.withLock("l", async (hold) => q.txn().ifHeld(hold).put("n", "1"))).rejects.toMatchObject(uncommitted);
    expect([await q.kv.get("n"), await holder(q)]).toEqual([null, undefined]);
  });

  inCluster("reads, requests and discarded writes need no commit", async (_, q) => {
    await q.withLock("l", async (hold) => [hold.txn().get("n"), hold.txn().delete("n").request(), hold.txn().delete("n").discard()]);
    await expect(q.withLock("l", async (hold) => hold.txn().delete("n").put("m", "1", { ttl: "0s" }))).rejects.toThrow("ttl");
    const txn = q.txn().put("n", "1");
    txn.discard();
    await expect(txn.commit()).rejects.toThrow("discarded");
  });

  inCluster("a chain that has thrown needs no commit, unless it is continued", async (_, q) => {
    const chains = [
      (txn: Txn) => txn.put("n", "1").put("m", "1", { ttl: "0s" }),
      (txn: Txn) => txn.put("n", "1").put("m", JSON.parse("{") as string),
      (txn: Txn) => txn.put("n", "1").else((branch) => branch.put("m", 5 as never)),
      (txn: Txn) => txn.put("n", "1").commit({ ttl: "1s" } as object),
    ];
    await q.withLock("l", async (hold) => {
      for (const chain of chains) for (const txn of [hold.txn(), q.txn().ifHeld(hold)]) expect(() => chain(txn)).toThrow();
    });
    const continued = q.withLock("l", async (hold) => {
      const txn = hold.txn();
      expect(() => chains[0]!(txn)).toThrow();
      txn.put("m", "1");
    });
    await expect(continued).rejects.toMatchObject({ reason: "uncommitted" });
    expect(await q.kv.get("n")).toBeNull();
  });

  inCluster("writes can be committed later if the lock was reentered", async (_, q) => {
    const later = await q.withLock("l", async (hold) => hold.reenter().txn().put("n", "1"));
    await later.commitAndRelease();
    expect([(await q.kv.get("n"))?.value, await holder(q)]).toEqual(["1", undefined]);
  });

  inCluster("a value that was not read is an error", async (_, q) => {
    const values = await q.withLock("l", { read: ["a"] }, async (hold) => hold.values);
    expect(() => Reflect.get(values, "n")).toThrow('"n" was not read');
    await expect(q.withLock("l", async (hold) => Reflect.get(hold.values as object, "n"))).rejects.toThrow('"n" was not read');
    expect([JSON.stringify(values), { ...values }, "n" in values]).toEqual(['{"a":null}', { a: null }, false]);
    expect(inspect(values)).toContain("{ a: null }");
    expect(values).toStrictEqual({ a: null });
    expect(values).toMatchObject({ a: null });
    expect(() => expect(values).toEqual({ a: 1 })).toThrow("to deeply equal");
  });

  inCluster("an idempotency key of an earlier hold is explained", async (_, q) => {
    const run = () => q.withLock("l", (hold) => hold.txn().put("n", "1").commitAndRelease({ idempotencyKey: "k" }));
    await run();
    await expect(run()).rejects.toMatchObject({ reason: "keyReused", message: expect.stringContaining("marker key") });
  });

  inCluster("a commit after the release says so", async (_, q) => {
    for (const commits of [true, false]) {
      const hold = await q.lock("l", { read: [] });
      const txn = hold.txn().put("n", "1");
      await (commits ? txn.commitAndRelease() : hold.release());
      await expect(txn.commitAndRelease()).rejects.toMatchObject({ reason: "staleHolder", message: "the lock was already released" });
      expect(() => hold.txn()).toThrow("the lock was already released");
    }
  });

  inCluster("a single typed key is refused", async (_, q) => {
    await expect(q.lock("l", { read: q.kv.at("a") as never })).rejects.toThrow("read must be a list");
  });

  inCluster("a corrupt value is reported with its key", async (_, q) => {
    await q.kv.put("users/a", "{");
    const read = { user: q.keys("users/", json()).at("a") };
    await expect(q.lock("l", { read })).rejects.toMatchObject({ reason: "badValue", message: expect.stringContaining('"users/a"') });
  });
});

test.each<[string, (q: FullClient, options: LockOptions) => Promise<unknown>]>([
  ["is invalid", (q, options) => q.lock("l", { ...options, owner: "x".repeat(300) })],
  ["may not read", (q, options) => q.lock("l", { ...options, read: ["Private"] })],
  ["may not read a long key", (q, options) => q.lock("l", { ...options, read: ["P".repeat(5_000)] })],
  ["was aborted before", (q, options) => q.lock("l", { ...options, signal: AbortSignal.abort() })],
  [
    "is aborted",
    (q, options) => {
      const stop = new AbortController();
      const call = q.lock("l", { ...options, signal: stop.signal });
      stop.abort();
      return call;
    },
  ],
])("a call that %s does not release what another process holds with the same session", async (_, fail) => {
  await using store = await startTestStore();
  const [one, other] = [store.client().q, store.client().q];
  const { lease } = await store.run(one.lock("l", { session: await store.run(one.session()) }));
  await expect(store.run(fail(other, { session: await store.run(other.resumeSession(lease)) }))).rejects.toThrow();
  await store.advance(1_000);
  expect(await store.run(holder(one))).toBe(lease);
});
