/** Deleting queues, topics, semaphores and rate limits, and reading and resetting the limit of a subject. */
import { describe, expect, test } from "vitest";
import { type FullClient, text } from "../../../client/all.ts";
import {
  acknowledge,
  deleteLimit,
  deleteQueue,
  enqueue,
  limitState,
  setLimit,
  setRetention,
  setSemaphoreLimit,
  takeFromLimit,
} from "../../../client/tiny.ts";
import { limitRule } from "../../../core/recipes/counters/limit.ts";
import { moveCursor, readCursor, readRetention } from "../../../core/recipes/queues/topic.ts";
import { readEvents } from "../../../client/queues/topic-operations.ts";
import { takeMessages } from "../../../client/queues/queue-operations.ts";
import { ascii } from "../../../core/bytes/bytes.ts";
import { keysUnder, readOf } from "../../../core/recipes/requests.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const RULE = { limit: 3, per: "3h" };
const HOUR_MS = 3_600_000;
/** Long enough for a request to arrive and wait, and for records that are written after a reply. */
const SETTLE_MS = 100;

interface Kind {
  readonly prefix: string;
  /** Writes keys of every sort that the kind has. */
  readonly fill: (q: FullClient, name: string) => Promise<unknown>;
  readonly remove: (q: FullClient, name: string) => Promise<void>;
}

const KINDS: Readonly<Record<string, Kind>> = {
  queue: {
    prefix: "/quorate/queues/",
    fill: async (q, name) => {
      const queue = q.queue(name, { visibility: "1h" });
      await queue.configure({ maxLength: 100 });
      await queue.condition.set({ kind: "has", item: "go", open: false, mode: "latch" });
      await queue.put("dead", { itemName: "go" });
      await queue.put("in flight", { group: "g" });
      await (await queue.take({ max: 2 }))[0]!.nack({ dead: true });
      await queue.put("delayed", { delay: "1h" });
      await queue.put("visible");
    },
    remove: (q, name) => deleteQueue(q, name),
  },
  topic: {
    prefix: "/quorate/topics/",
    fill: async (q, name) => {
      await setRetention(q, name, { maxAgeMs: HOUR_MS, maxCount: 10 });
      await moveCursor(q, name, "mail", await q.topic(name).publish("event"), { modRevision: 0 });
    },
    remove: (q, name) => q.topic(name).delete(),
  },
  semaphore: {
    prefix: "/quorate/sem/",
    fill: async (q, name) => {
      (await q.semaphore(name, 3).acquire(3, { ttl: "1h" })).session.detach();
      await setSemaphoreLimit(q, name, 1);
    },
    remove: (q, name) => q.semaphore(name).delete({ force: true }),
  },
  limit: {
    prefix: "/quorate/limits/",
    fill: async (q, name) => {
      await setLimit(q, name, RULE);
      for (const subject of ["ann", ".rule"]) await takeFromLimit(q, name, subject);
    },
    remove: (q, name) => q.limiter(name).delete(),
  },
};

function runAsOperator(work: (cluster: V1Cluster) => Promise<void>): Promise<void> {
  return V1Cluster.run(work, { allow: Object.keys(KINDS).map((kind) => `${kind}s:*:manage`) });
}

async function keysOf(q: FullClient, prefix: string): Promise<string[]> {
  return (await q.store.range(readOf(keysUnder(ascii(prefix))))).kvs.map(({ key }) => key);
}

async function logIndex(cluster: V1Cluster): Promise<number> {
  await cluster.time.sleep(SETTLE_MS);
  await cluster.sync();
  return cluster.members[0]!.status().appliedIndex;
}

/** A client whose every write arrives a second time, after `between`. */
function repeatingClient(cluster: V1Cluster, between: () => Promise<unknown>): FullClient {
  return cluster.client(async (deliver) => {
    await deliver(0);
    await between();
    return deliver(1);
  });
}

describe.each(Object.entries(KINDS))("deleting a %s", (_, { prefix, fill, remove }) => {
  test("removes all its keys in one log entry, and none of a similar name", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      for (const name of ["a/b", "a0", "a-"]) await fill(q, name);
      const others = await keysOf(q, prefix);
      await fill(q, "a");
      const before = await logIndex(cluster);
      await remove(q, "a");
      expect((await logIndex(cluster)) - before).toBe(1);
      expect(await keysOf(q, prefix)).toEqual(others);
      await remove(q, "a");
    }));

  test("works in a full store", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      await fill(q, "a");
      await cluster.whileFull(() => remove(q, "a"));
      expect(await keysOf(q, prefix)).toEqual([]);
    }));

  test("a second time by a repeated request spares the next one of that name", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      await fill(q, "a");
      let next: string[] = [];
      const refill = async (): Promise<void> => {
        expect(await keysOf(q, prefix)).toEqual([]);
        await fill(q, "a");
        next = await keysOf(q, prefix);
      };
      await remove(repeatingClient(cluster, refill), "a");
      expect(next).not.toEqual([]);
      expect(await keysOf(q, prefix)).toEqual(next);
    }));
});

describe("after a queue is deleted", () => {
  test("an old receipt neither brings its message back nor affects a new one", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      const queue = q.queue("a");
      await queue.put("old", { group: "g" });
      const [old] = await queue.take();
      await deleteQueue(q, "a");
      const [id] = await queue.putAll(["new", "newer"], { group: "g" });
      expect(await queue.take()).toMatchObject([{ id, value: "new", deliveries: 1 }]);
      expect(id! > old!.id).toBe(true);
      const uses = [() => old!.extend("1m"), () => old!.nack(), () => q.txn().acknowledge(old!).put("effect", "1").commit()];
      for (const use of uses) await expect(use()).rejects.toMatchObject({ reason: "receiptExpired" });
      await acknowledge(q, "a", old!.receipt);
      expect(await queue.take()).toEqual([]); // the group is still blocked
      expect(await queue.state()).toMatchObject({ visible: 1, inFlight: 1, delayed: 0, dead: 0 });
    }));

  test("a waiting consumer gets the next message, without the former limit and condition", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      const queue = q.queue("a");
      await queue.configure({ maxLength: 1 });
      await queue.condition.set({ kind: "manual", open: false, mode: "latch" });
      await queue.put("old");
      const waiting = queue.take({ wait: "20s" });
      await cluster.time.sleep(SETTLE_MS);
      await deleteQueue(q, "a");
      await queue.putAll(["new", "newer"]);
      expect(await waiting).toMatchObject([{ value: "new" }]);
    }));

  test("a retry of an earlier put adds no message", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      const put = () => enqueue(q, "a", [text.encode("once")], { idempotencyKey: "k" });
      const ids = await put();
      await deleteQueue(q, "a");
      expect(await put()).toEqual(ids);
      expect((await takeMessages(q, "a")).messages).toEqual([]);
    }));
});

test("after a topic is deleted, numbers keep increasing, and readers learn what they have missed", () =>
  runAsOperator(async (cluster) => {
    const q = cluster.client();
    const topic = q.topic("a");
    await setRetention(q, "a", { maxAgeMs: HOUR_MS, maxCount: 2 });
    const [read, unread] = [await topic.publish("read"), await topic.publish("unread")];
    const cursor = await moveCursor(q, "a", "mail", read, { modRevision: 0 });
    const subscription = topic.subscribe({ after: unread });
    const delivered = subscription.next();
    await cluster.time.sleep(SETTLE_MS);
    await topic.delete();
    const next = await topic.publish("1");
    for (const value of "23") await topic.publish(value);
    expect(next).toBeGreaterThan(unread);
    expect((await delivered).value).toMatchObject({ kind: "event", revision: next });
    await subscription.return();
    expect(await readEvents(q, "a", { after: read })).toMatchObject({ reset: true, events: [..."123"].map((value) => ({ value })) });
    expect((await readEvents(q, "a", { after: unread })).reset).toBeUndefined();
    await expect(moveCursor(q, "a", "mail", next, cursor)).rejects.toMatchObject({ reason: "conflict" });
    expect(await readCursor(q, "a", "mail")).toEqual({ after: 0, modRevision: 0 });
    expect((await readRetention(q, "a")).retention.maxCount).toBeNull();
  }));

describe("a semaphore in use", () => {
  test("is deleted only once its permits are released", () =>
    runAsOperator(async (cluster) => {
      const semaphore = cluster.client().semaphore("a", 2);
      const hold = await semaphore.acquire();
      await expect(semaphore.delete()).rejects.toMatchObject({ reason: "held" });
      expect(await semaphore.available()).toBe(1);
      await hold.release();
      await semaphore.delete();
      expect(await keysOf(cluster.client(), "/quorate/sem/")).toEqual([]);
    }));

  test("is deleted by force: holders and waiters lose their entries, but not a shared session", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      const session = await q.session({ ttl: "1h" });
      await q.kv.put("mine", "1", { lease: session });
      const old = await q.semaphore("a", 1).acquire(1, { session });
      const guarded = q.txn().ifHeld(old).put("effect", "1");
      const lost = new Promise((resolve) => old.signal.addEventListener("abort", () => resolve(old.signal.reason)));
      const waiting = q.semaphore("a").acquire(1, { wait: "20s" });
      const ended = waiting.catch((error: unknown) => error);
      await cluster.time.sleep(SETTLE_MS);
      await q.semaphore("a").delete({ force: true });
      expect([await lost, await ended]).toMatchObject([{ reason: "sessionLost" }, { reason: "sessionLost" }]);
      const next = await q.semaphore("a", 5).acquire(5, { session });
      expect(next.fence).toBeGreaterThan(old.fence);
      await expect(guarded.commit()).rejects.toMatchObject({ reason: "staleHolder" });
      await old.release();
      expect(await keysOf(q, "/quorate/sem/a/h/")).toEqual([next.key]);
      expect(await q.kv.get("mine")).not.toBeNull();
      await session.end();
    }));
});

describe("the limit of a subject", () => {
  test("is read without a log entry, and as the next take finds it", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      const limiter = q.limiter("a", { ...RULE, burst: 2 });
      expect(await limiter.state("ann")).toMatchObject({ remaining: 2, limit: 3, retryAfterMs: 0, resetMs: 0 });
      await limiter.take("ann");
      const before = await logIndex(cluster);
      for (const _ of "12") expect(await limiter.state("ann")).toMatchObject({ remaining: 1, retryAfterMs: 0 });
      expect(await logIndex(cluster)).toBe(before);
      expect(await limiter.take("ann")).toMatchObject({ ok: true, remaining: 0 });
      const { remaining, retryAfterMs, resetMs } = await limiter.state("ann");
      expect([remaining, Math.round(retryAfterMs / 60_000), Math.round(resetMs / 60_000)]).toEqual([0, 60, 120]);
      expect(await limitState(q, "a", "ann", { rule: { ...RULE, limit: 10 } })).toMatchObject({ remaining: 8, limit: 10 });
    }));

  test.each(["ann", ".rule", ".", "..", "a/b ü"])("%j is reset alone, in one log entry, and only once", (subject) =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      await setLimit(q, "a", RULE);
      const limiter = q.limiter("a");
      const left = () => Promise.all([subject, "other"].map(async (one) => (await limiter.state(one)).remaining));
      for (const one of [subject, "other"]) await limiter.take(one, 3);
      expect([await left(), (await limiter.take(subject)).ok]).toEqual([[0, 0], false]);
      const before = await logIndex(cluster);
      await limiter.reset(subject);
      expect([(await logIndex(cluster)) - before, await left()]).toEqual([1, [3, 0]]);
      const repeating = repeatingClient(cluster, () => limiter.take(subject));
      await repeating.limiter("a").reset(subject);
      expect(await left()).toEqual([2, 0]);
    }),
  );

  test("has no reserved tokens left after a reset or a deletion", () =>
    runAsOperator(async (cluster) => {
      const limiter = cluster.client().limiter("a", { ...RULE, reserve: 3, for: "1h" });
      const allowed = async () => (await Promise.all([..."123456"].map(() => limiter.take("ann")))).filter(({ ok }) => ok).length;
      for (const clear of [() => limiter.reset("ann"), () => limiter.delete()]) {
        await limiter.reset("ann");
        await limiter.take("ann");
        await clear();
        expect(await allowed()).toBe(3);
      }
    }));

  test("has no rule once that is deleted", () =>
    runAsOperator(async (cluster) => {
      const q = cluster.client();
      await setLimit(q, "a", RULE);
      await takeFromLimit(q, "a", "ann", { n: 3 });
      await deleteLimit(q, "a");
      expect(await limitRule(q, "a")).toBeNull();
      for (const use of [takeFromLimit, limitState]) await expect(use(q, "a", "ann")).rejects.toMatchObject({ reason: "conflict" });
      await setLimit(q, "a", RULE);
      expect(await takeFromLimit(q, "a", "ann")).toMatchObject({ ok: true, remaining: 2 });
    }));
});

test("a path whose last segment is empty, as from an unset variable, deletes nothing", () =>
  runAsOperator(async (cluster) => {
    const q = cluster.client();
    for (const { fill } of Object.values(KINDS)) await fill(q, "a");
    await setSemaphoreLimit(q, "idle", 1);
    const before = cluster.lab.keys("/quorate/");
    for (const path of ["queues/a/", "topics/a/", "semaphores/idle/", "limits/a/"]) {
      expect((await cluster.request("DELETE", `/v1/${path}`)(0)).ok, path).toBe(false);
    }
    expect(cluster.lab.keys("/quorate/")).toEqual(before);
  }));
