/** Short programs that together make the calls of the client that write. Tests run them under different conditions and compare. */
import * as sdk from "../../../support/recipes/sdk.ts";

const { text } = sdk;
const ttl = "10m";
const failure = (call: Promise<unknown>): Promise<unknown> => call.catch((error: sdk.QuorateError) => error.reason);

/** Each returns what its caller has seen. */
export const PROGRAMS: Readonly<Record<string, (q: sdk.FullClient) => Promise<unknown>>> = {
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
  "required and retired services": async ({ services }) => [
    await services.require("api", { min: 2 }),
    await services.retire("api"),
    await services.stopRequiring("api"),
    await failure(services.retire("unknown")),
  ],
  config: async (q) => {
    const { revision } = await sdk.publishConfig(q, "app", [{ key: "a", value: text.encode("1"), ifRevision: 0 }]);
    return [
      revision,
      await sdk.acknowledgeConfig(q, "app", "me", revision),
      await sdk.setConfigSchema(q, "app", { properties: { other: { type: "string" } } }),
      await sdk.setConfigSchema(q, "app", null),
    ];
  },
  "config history": async (q) => {
    const config = q.config("rolled-back");
    for (const limit of [1, 2]) await config.set("limit", limit);
    const { changed } = await config.rollBack();
    const history = (await config.history()).map(({ set, kept }) => [set, kept]);
    await config.eraseHistory();
    return [changed, history, (await config.get("limit"))?.value, (await config.history()).some(({ kept }) => kept)];
  },
  tasks: async (q) => {
    const task = q.task("t");
    const session = await q.session({ ttl });
    return [await task.direct("v1", 0), await task.report("w", { state: "running" }, session), await task.forget("w"), await task.delete()];
  },
  locks: async (q) => [
    await q.withLock("l", { ttl }, async ({ fence }) => [fence, await q.tryLock("l")]),
    await (await q.locks(["a", "b"], { ttl })).release(),
    await (await q.lock("shared", { session: await q.session({ ttl }) })).release(),
    (await q.lock("broken", { ttl })).fence,
    (await sdk.breakLock(q, "broken")) !== null,
  ],
  "locked updates": (q) =>
    q.withLock("u", { read: ["n"], ttl }, async (hold, { values }) => [values, await hold.txn().put("n", "1").commitAndRelease()]),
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
  "a topic with a maximum count": async (q) => {
    await sdk.setRetention(q, "t", { maxAgeMs: 3_600_000, maxCount: 2 });
    for (const event of "abcde") await q.topic("t").publish(event);
    return q.keys("/quorate/topics/t/e/").count();
  },
  "a bounded queue with groups": async (q) => {
    const queue = q.queue("q", { visibility: ttl });
    await queue.configure({ maxLength: 3 });
    for (const group of "aab") await queue.put(group, { group });
    const takeOne = async (): Promise<string | undefined> => (await queue.take())[0]?.value;
    return [await failure(queue.put("too many")), await takeOne(), await takeOne(), await takeOne()];
  },
};

/** What programs need in addition to the application's token. The client sends these administrative calls as plain transactions. */
export const PROGRAM_ENTRIES: Readonly<Record<string, readonly string[]>> = {
  "keys with a TTL": ["kv:..:read,write"],
  counters: ["counters:c:manage"],
  config: ["config:app:manage"],
  "config history": ["config:rolled-back:manage"],
  tasks: ["tasks:t:manage"],
  semaphores: ["semaphores:s:manage"],
  schedules: ["schedules:s:manage"],
  limits: ["limits:l:manage"],
  "a topic with a maximum count": ["topics:t:manage"],
  "a bounded queue with groups": ["queues:q:manage"],
};
