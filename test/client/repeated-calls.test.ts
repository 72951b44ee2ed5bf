/** Runs the calls of the client that write behind proxies that deliver every request twice, and compares with a run without one. */
import { describe, expect, test } from "vitest";
import * as sdk from "../../client/all.ts";
import { type Deliver, V1Cluster } from "../helpers/v1-cluster.ts";

const { text } = sdk;
const ttl = "10m";
const failure = (call: Promise<unknown>): Promise<unknown> => call.catch((error: sdk.QuorateError) => error.reason);

/** Each returns what its caller has seen. */
const PROGRAMS: Readonly<Record<string, (q: sdk.FullClient) => Promise<unknown>>> = {
  keys: async ({ kv }) => [
    await kv.put("a", "100", { ifRevision: 0 }),
    await failure(kv.put("a", "other", { ifRevision: 0 })),
    await kv.update("a", (value) => `${Number(value) - 10}`),
    (await kv.get("a"))?.value,
    await kv.delete("a"),
    await kv.put("b", "1", { idempotencyKey: "mine" }),
  ],
  "keys with a TTL": async ({ kv }) => [
    await kv.put("a", "1", { ttl }),
    await kv.update("a", (value) => `${value}!`, { ttl }),
    await failure(kv.put("a", "2", { ttl, ifRevision: 0 })),
    await kv.put("b", "1", { ttl, idempotencyKey: "mine" }),
    await kv.put("..", "1", { ttl }),
  ],
  "large values": async ({ kv }) => [
    await kv.put("a", "x".repeat(70_000), { ttl }),
    await failure(kv.put("a", "1", { ifRevision: 0 })),
    await kv.put("a", "2", { ttl }),
  ],
  transactions: async (q) => [
    (await q.txn().append("log/", "1").commit()).revision,
    (await Promise.all(["a", "b"].map((key) => q.kv.put(key, "1", { ifRevision: 0 })))).sort(),
  ],
  sessions: async (q) => {
    const session = await q.session({ ttl });
    return [await q.kv.put("a", "1", { lease: session }), await session.end()];
  },
  counters: async (q) => {
    const counter = q.counter("c");
    return [
      await counter.add(2, { max: 2n }),
      await failure(counter.add(1, { max: 2n })),
      await counter.add(1, { idempotencyKey: "mine" }),
      await counter.delete(),
      (await counter.set(1n, 0)).revision,
      await q.sequence("s").next(),
    ];
  },
  fences: async (q) => [(await q.fence("f", 5n)).accepted, (await q.fence("f", 4n)).accepted],
  barriers: async (q) => {
    const barrier = q.barrier("b");
    return [(await barrier.close()).before, await barrier.open(), (await barrier.close({ ttl })).before, await barrier.open()];
  },
  groups: async (q) => {
    const member = await q.group("g").join("first", { id: "1", ttl });
    return [member.incarnation, await member.update("second"), await member.leave()];
  },
  pools: async (q) => (await q.pool("p").join("1", { capacity: 2 }, { ttl })).leave(),
  services: async (q) => {
    const instance = await q.services.register("api", "1", { address: "api.test" }, { ttl });
    return [await instance.update({ port: 80 }), await instance.leave()];
  },
  config: async (q) => {
    const { revision } = await sdk.publishConfig(q, "app", [{ key: "a", value: text.encode("1"), ifRevision: 0 }]);
    return [
      revision,
      await sdk.acknowledgeConfig(q, "app", "me", revision),
      await sdk.setConfigSchema(q, "app", { type: "object" }),
      await sdk.setConfigSchema(q, "app", null),
    ];
  },
  tasks: async (q) => {
    const task = q.task("t");
    const session = await q.session({ ttl });
    return [await task.direct("v1", 0), await task.report("w", { state: "running" }, session), await task.forget("w"), await task.delete()];
  },
  locks: async (q) => [
    await q.withLock("l", async ({ fence }) => [fence, await q.tryLock("l")], { ttl }),
    await (await q.locks(["a", "b"], { ttl })).release(),
    await (await q.lock("shared", { session: await q.session({ ttl }) })).release(),
    (await q.lock("broken", { ttl })).fence,
    (await sdk.breakLock(q, "broken")) !== null,
  ],
  "read-write locks": async (q) => (await (await q.rwlock("w").write({ ttl })).downgrade()).release(),
  semaphores: async (q) => [await (await q.semaphore("s", 1).acquire(1, { ttl })).release(), await sdk.setSemaphoreLimit(q, "s", 2)],
  elections: async (q) => {
    const leadership = await q.election("e").campaign("first", { ttl });
    await leadership.proclaim(text.encode("second"));
    const next = await sdk.queueForElection(q, "e", text.encode("next"), { wait: 0, ttl });
    await sdk.transferElection(q, "e", next.lease);
    return sdk.releaseCandidature(q, "e", next.lease);
  },
  rendezvous: async (q) => (await q.rendezvous("r", 1).enter({ ttl })).leave(),
  queues: async (q) => {
    const queue = q.queue("q");
    const ids = [await queue.put("a"), await queue.putAll(["b", "c"])];
    const [first, second] = await queue.take({ max: 2 });
    await first!.extend("5m");
    await first!.ack();
    await second!.nack({ dead: true });
    await queue.condition.set({ kind: "manual", open: true, mode: "latch" });
    return [ids, first!.id, await queue.dead.redrive(), await queue.dead.purge(), await sdk.removeGate(q, "q")];
  },
  "a hundred messages": async (q) => {
    for (const batch of "ab") await q.queue("q").putAll(Array.from({ length: 50 }, (_, n) => batch + n));
    return (await q.queue("q").take({ max: 100 })).length;
  },
  schedules: async ({ schedules }) => [
    await schedules.put("s", { every: "1h", queue: "q" }),
    await schedules.run("s"),
    await schedules.delete("s"),
  ],
  topics: async (q) => {
    const number = await q.topic("t").publish("a");
    return [number, await sdk.moveCursor(q, "t", "me", number, await sdk.readCursor(q, "t", "me")), await sdk.deleteCursor(q, "t", "me")];
  },
  limits: async (q) => {
    const limiter = q.limiter("l", { limit: 2, per: "1h" });
    return [(await limiter.take("me")).remaining, (await limiter.take("me")).remaining, await sdk.resetLimit(q, "l", "me")];
  },
};

/** @param late requests to deliver again when the program has ended */
type Proxy = (deliver: Deliver, cluster: V1Cluster, late: Deliver[]) => Promise<Response>;

const PROXIES: Readonly<Record<string, Proxy>> = {
  "one after the other": (deliver) => deliver(0).then(() => deliver(1)),
  "at the same time": async (deliver) => (await Promise.all([deliver(0), deliver(1)]))[1],
  "again after compaction, in a full store": (deliver, cluster) => deliver(1).then(() => cluster.whileFull(() => deliver(2))),
  "again at the end": (deliver, _, late) => (late.unshift(deliver), deliver(1)),
};

function observe(program: (typeof PROGRAMS)[string], proxy: Proxy): Promise<object> {
  return V1Cluster.run(async (cluster) => {
    const late: Deliver[] = [];
    const seen = await program(cluster.client((deliver) => proxy(deliver, cluster, late)));
    for (const deliver of late) await deliver(2);
    return { seen, revision: await cluster.sync(), keys: cluster.lab.keys().length };
  });
}

describe.each(Object.entries(PROGRAMS))("%s", (_, program) => {
  let once: Promise<object> | undefined;

  test.each(Object.entries(PROXIES))("delivered %s", async (_name, proxy) => {
    const expected = await (once ??= observe(program, (deliver) => deliver(0)));
    expect(await observe(program, proxy)).toEqual(expected);
  });
});
