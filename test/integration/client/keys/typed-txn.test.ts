/** Transactions with typed values, TTLs and new messages, and writes that acknowledge a message, on three members. */
import { describe, expect, test } from "vitest";
import * as z from "zod";
import { type FullClient, json } from "../../../../client/all.ts";
import { V1Cluster } from "../../../support/members/v1-cluster.ts";

const user = json(z.object({ name: z.string() }));
const entries = (cluster: V1Cluster): number => cluster.members[0]!.status().appliedIndex;
const leases = (cluster: V1Cluster): readonly string[] => cluster.members[0]!.store.leaseIds();
const taken = async (q: FullClient, name: string): Promise<string[]> => (await q.queue(name).take({ max: 50 })).map(({ value }) => value);

describe("a typed transaction", () => {
  test("checks, puts with a TTL and enqueues in one log entry", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      const [users, mail] = [q.keys("users/", user), q.queue("mäil/1", user)];
      const before = entries(cluster);
      const { steps, revision } = await q
        .txn()
        .ifAbsent(users.at("ada"))
        .put(users.at("ada"), { name: "Ada" }, { ttl: "10s" })
        .enqueue(mail, { name: "last" }, { group: "é" })
        .enqueue(mail, { name: "first" }, { priority: 0 })
        .enqueue(mail, { name: "delayed" }, { delay: "5s" })
        .commit();
      expect(entries(cluster) - before).toBe(1);
      expect(await users.get("ada")).toMatchObject({ value: { name: "Ada" }, revision, lease: leases(cluster)[0] });
      const [first, last, ...others] = await mail.take({ max: 3 });
      expect([first?.value, last?.value, last?.group, others]).toEqual([{ name: "first" }, { name: "last" }, "é", []]);
      await cluster.time.sleep(12_000);
      const [delayed] = await mail.take();
      expect(steps).toMatchObject([{ did: "put" }, ...[last, first, delayed].map((one) => ({ did: "append", id: one!.id }))]);
      expect([await users.get("ada"), leases(cluster)]).toEqual([null, []]);
    }));

  test("grants only the leases of the branch that runs, and each ends with its key", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      const txn = q.txn().ifPresent("x").put("a", "1", { ttl: "1h" }).enqueue(q.queue("jobs"), "no");
      const { steps } = await txn.else((otherwise) => otherwise.put("b", "2", { ttl: "1h" })).commit();
      expect([steps, leases(cluster), await taken(q, "jobs")]).toEqual([[{ did: "put" }], [(await q.kv.get("b"))!.lease], []]);
      await q.kv.delete("b");
      expect(leases(cluster)).toEqual([]);
    }));

  test("refuses a value of another type, and sends nothing", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client(() => Promise.reject(new Error("sent")));
      // @ts-expect-error the name must be text
      await expect(q.txn().put(q.keys("users/", user).at("ada"), { name: 1 }).commit()).rejects.toMatchObject({ reason: "badValue" });
      // @ts-expect-error the message must be a user
      await expect(q.txn().enqueue(q.queue("mail", user), "Ada").commit()).rejects.toMatchObject({ reason: "badValue" });
      expect(() => q.txn().put("a", "1", { ttl: "5s" }).request()).toThrow("need commit()");
      expect(() => q.txn().put("a", "1", { ttl: 0 })).toThrow("at least 1s");
    }));
});

describe("enqueue in a transaction", () => {
  test("never exceeds maxLength, and writes nothing if the queue is full", () =>
    V1Cluster.run(
      async (cluster) => {
        const q = cluster.client();
        await q.txn().enqueue(q.queue("jobs"), "0").commit(); // the first member now remembers an unbounded queue
        await q.queue("jobs").configure({ maxLength: 4 });
        const add = (n: number) =>
          cluster.request("POST", "/v1/txn", {
            success: [
              { op: "put", key: `k/${n}`, value: "" },
              { op: "enqueue", queue: "jobs", value: "" },
            ],
          })(n % 3);
        const statuses = (await Promise.all([0, 1, 2, 3, 4, 5].map(add))).map(({ status }) => status);
        expect(statuses.toSorted((a, b) => a - b)).toEqual([200, 200, 200, 429, 429, 429]);
        expect([await q.keys("k/").count(), (await q.queue("jobs").state()).visible]).toEqual([3, 4]);
        const done = await q
          .txn()
          .ifPresent("x")
          .enqueue(q.queue("jobs"), "no")
          .else((otherwise) => otherwise.put("y", ""))
          .commit();
        expect(done).toMatchObject({ succeeded: false, steps: [{ did: "put" }] });
      },
      { allow: ["queues:*:manage"] },
    ));

  test("takes effect once if it is repeated at another member, after a second attempt that filled the queue", () =>
    V1Cluster.run(
      async (cluster) => {
        const q = cluster.client();
        await q.txn().enqueue(q.queue("jobs"), "one").commit();
        await q.queue("jobs").configure({ maxLength: 2 });
        const deliver = cluster.request(
          "POST",
          "/v1/txn",
          { success: [{ op: "enqueue", queue: "jobs", value: "two" }] },
          { "idempotency-key": "k" },
        );
        const first: unknown = await (await deliver(0)).json();
        expect(first).toMatchObject({ succeeded: true });
        expect(await (await deliver(1)).json()).toEqual(first);
        expect(await taken(q, "jobs")).toEqual(["one", "two"]);
      },
      { allow: ["queues:*:manage"] },
    ));

  test("waits for the condition of the queue, and opens it", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      const jobs = q.queue("jobs");
      await jobs.condition.set({ kind: "size", size: 2, mode: "latch", open: false });
      await q.txn().enqueue(jobs, "one").commit();
      expect(await taken(q, "jobs")).toEqual([]);
      await q.txn().enqueue(jobs, "two").commit();
      expect((await q.kv.get("/quorate/queues/jobs/condition"))!.value).toContain('"open":true');
      expect(await taken(q, "jobs")).toEqual(["one", "two"]);
    }));

  test("passes a message on exactly once with Quorate-Ack", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      await q.queue("in").put("one");
      const [{ receipt } = { receipt: "" }] = await q.queue("in").take();
      const deliver = cluster.request(
        "POST",
        "/v1/txn",
        { success: [{ op: "enqueue", queue: "out", value: "one" }] },
        { "quorate-ack": receipt },
      );
      expect(await (await deliver(0)).json()).toMatchObject({ results: [{ id: expect.any(String) }] });
      expect(await (await deliver(1)).json()).toMatchObject({ code: "receipt_expired" });
      expect([await taken(q, "out"), (await q.queue("in").state()).inFlight]).toEqual([["one"], 0]);
    }));

  test("keeps its position in a batch", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      const both = [
        q.txn().put("a", "1").enqueue(q.queue("jobs"), "").commit(),
        q.txn().put("a", "2").enqueue(q.queue("jobs"), "").commit(),
      ];
      const [first, second] = await Promise.all(both);
      expect(second!.revision).toBe(first!.revision + 1);
      const txns = [
        {
          success: [
            { op: "enqueue", queue: "jobs", value: "" },
            { op: "put", key: "a", value: "3" },
          ],
        },
        { success: [{ op: "put", key: "a", value: "4" }] },
      ];
      await cluster.request("POST", "/v1/batch", { txns })(0);
      expect((await q.kv.get("a"))!.value).toBe("4");
    }));
});

describe("a transaction that publishes", () => {
  const published = async (q: FullClient, name: string, after = 0) =>
    (await q.topic(name).read({ after })).events.map(({ revision, value }) => [revision, value]);

  test("adds its events at its revision, once, and only while it holds its lock", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      const [a, b] = [q.topic("ä/1"), q.topic("b", user)];
      const hold = await q.lock("leader");
      const commit = () =>
        q
          .txn()
          .ifHeld(hold)
          .enqueue(q.queue("jobs"), "")
          .publish(a, "built")
          .publish(b, { name: "Ada" })
          .commit({ idempotencyKey: "once" });
      const { revision } = await commit();
      expect((await commit()).revision).toBe(revision);
      const late = q.txn().ifHeld(hold).publish(a, "late");
      await hold.release();
      await expect(late.commit()).rejects.toMatchObject({ reason: "staleHolder" });
      expect([await published(q, "ä/1"), await published(q, "b")]).toEqual([[[revision, "built"]], [[revision, '{"name":"Ada"}']]]);
      expect(await published(q, "b", revision)).toEqual([]);
    }));

  test("follows a retention that was changed elsewhere, and grants a revoked lease again", () =>
    V1Cluster.run(async (cluster) => {
      const q = cluster.client();
      const publish = (value: string) => q.txn().put("k", value).publish(q.topic("a"), value).commit({ idempotencyKey: value });
      await publish("1");
      await cluster.request("DELETE", `/v1/leases/${leases(cluster)[0]}`)(1);
      expect(await published(q, "a")).toEqual([]);
      await publish("2");
      await cluster.request("PUT", "/v1/topics/a/retention", { maxCount: 1 })(1);
      const { revision, steps } = await publish("3");
      expect([await published(q, "a"), steps.map(({ did }) => did)]).toEqual([[[revision, "3"]], ["put", "append"]]);
      const unknownLease = q.txn().put("k", "", { lease: "7" }).publish(q.topic("a"), "4");
      await expect(unknownLease.commit()).rejects.toMatchObject({ reason: "leaseNotFound" });
    }));
});

const message = { op: "enqueue", queue: "jobs", value: "" };
const event = { op: "publish", topic: "news", value: "" };

test.each([
  [{ failure: [message] }, "only in `success`"],
  [{ success: [{ op: "txn", success: [message] }] }, "only in `success`"],
  [{ failure: [event] }, "only in `success`"],
  [{ success: [event, event] }, "at most one event to each topic"],
  [{ success: [{ ...message, delay: "400d" }] }, "at most 366d"],
  [{ success: [{ ...message, queue: "q".repeat(257) }] }, "256"],
  [{ success: [{ op: "put", key: "a", value: "", ttl: "5s", lease: "7" }] }, "must not be combined"],
])("POST /v1/txn refuses invalid body %#", (body, detail) =>
  V1Cluster.run(async (cluster) => {
    const problem: unknown = await (await cluster.request("POST", "/v1/txn", body)(0)).json();
    expect(problem).toMatchObject({ status: 400, detail: expect.stringContaining(detail) });
  }),
);

test.each([undefined, "1m"])("a put with `ack` and the TTL %s takes effect once", (ttl) =>
  V1Cluster.run(async (cluster) => {
    const q = cluster.client();
    await q.queue("jobs").put("one");
    const [ack] = await q.queue("jobs").take();
    await expect(q.kv.put("a", "0", { ack, ttl, ifRevision: 1 })).rejects.toMatchObject({ reason: "conflict" });
    await q.kv.put("a", "1", { ack, ttl });
    await expect(q.kv.put("a", "2", { ack, ttl })).rejects.toMatchObject({ reason: "receiptExpired" });
    expect([(await q.kv.get("a"))!.value, (await q.queue("jobs").state()).inFlight]).toEqual(["1", 0]);
  }),
);
