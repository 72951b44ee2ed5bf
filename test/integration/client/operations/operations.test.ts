/** Server-side operations with lost requests and responses: nothing happens twice, and nothing leaks. */
import { describe, expect, test } from "vitest";
import {
  acknowledge,
  acknowledgeConfig,
  breakLock,
  electionState,
  outcomeOf,
  queueForElection,
  rejectMessage,
  resumeHold,
  rollBackConfig,
  rwState,
  text,
  transferElection,
} from "../../../../client/tiny.ts";
import { configRollout } from "../../../../core/recipes/config/rollout.ts";
import { extendMessage, takeMessages } from "../../../../client/queues/queue-operations.ts";
import { type Fault, type TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";

const FAULTS: readonly Fault[] = ["loseReply", "loseRequest", "refuse", "twice", "halfReply"];

/** Calls `operation` with a new store for each request that it sends, and each fault of that request. @returns the results */
async function withEachFault<T>(
  operation: (store: TestStore, client: ReturnType<TestStore["client"]>) => Promise<T>,
  allow: readonly string[] = [],
): Promise<T[]> {
  const results: T[] = [];
  let requests = 1;
  for (let nth = 0; nth <= requests; nth++) {
    for (const fault of FAULTS) {
      await using store = await startTestStore({ allow });
      const client = store.client();
      let sent = 0;
      client.network.fault = () => (++sent === nth ? fault : "none");
      results.push(await operation(store, client));
      if (nth === 0) requests = sent;
    }
  }
  return results;
}

describe("if any request is lost, repeated or refused, or its reply is lost or cut", () => {
  test("work runs with a lock, which is released and not reported as lost", async () => {
    const results = await withEachFault(async (store, { q }) => {
      const done = await store.run(q.withLock("l", async (hold) => typeof hold.fence));
      const permit = await store.run(q.semaphore("s", 3).acquire());
      await store.run(permit.release());
      const leadership = await store.run(q.election("e").campaign("me"));
      await store.run(leadership.release());
      return { done, lost: [permit.signal.aborted, leadership.signal.aborted], leases: store.leases() };
    });
    for (const result of results) expect(result).toEqual({ done: "bigint", lost: [false, false], leases: [] });
  });

  test("a writer becomes a reader, and a candidate the leader, with one request each", async () => {
    const results = await withEachFault(async (store, { q, network }) => {
      const other = store.client().q;
      const writer = await store.run(other.rwlock("w").write());
      const reader = await store.run(q.rwlock("w").downgrade(writer.lease));
      await store.run(other.election("e").campaign("first"));
      const next = await store.run(queueForElection(store.client().q, "e", text.encode("next"), { wait: 0 }));
      await store.run(transferElection(q, "e", next.lease));
      const { leader } = await store.run(electionState(other, "e"));
      const { holders } = await store.run(rwState(other, "w"));
      const isSame = reader.fence === writer.fence && holders[0]?.lease === writer.lease;
      return { requests: network.requests.length, mode: holders[0]?.mode, isSame, leads: leader?.lease === next.lease };
    });
    expect(results[0]?.requests).toBe(2);
    for (const { requests: _, ...result } of results) expect(result).toEqual({ mode: "read", isSame: true, leads: true });
  });

  test("a hold continues in another process, and a writer as a reader, with one request each", async () => {
    const results = await withEachFault(async (store, { q, network }) => {
      const other = store.client().q;
      const [lock, writer] = [await store.run(other.lock("l")), await store.run(other.rwlock("w").write())];
      for (const { session } of [lock, writer]) session.detach();
      const taken = await store.run(resumeHold(q, lock.toJSON()));
      const reader = await store.run((await store.run(q.resumeWrite(writer.toJSON()))).downgrade());
      const requests = network.requests.length;
      const { holders } = await store.run(rwState(other, "w"));
      const isSame = taken.guardHeader === lock.guardHeader && reader.fence === writer.fence && holders[0]?.lease === writer.lease;
      await store.run(Promise.all([taken.release(), reader.release()]));
      return { requests, isSame, mode: holders[0]?.mode, left: [store.keys("/quorate/locks/"), store.leases()] };
    });
    expect(results[0]?.requests).toBe(3);
    for (const { requests: _, ...result } of results) expect(result).toEqual({ isSame: true, mode: "read", left: [{}, []] });
  });

  test("a lock is taken away from its holder, and not from the next one", async () => {
    const results = await withEachFault(async (store, { q }) => {
      const [first, second] = [await store.run(store.client().q.lock("l")), store.client().q.lock("l", { owner: "second" })];
      await store.advance(100);
      const former = await store.run(breakLock(q, "l"));
      const next = await store.run(second);
      return { isFirst: former?.fence === first.fence, holder: (await store.run(q.lockState("l"))).holder?.lease === next.lease };
    });
    for (const result of results) expect(result).toEqual({ isFirst: true, holder: true });
  });

  test("a counter and a task are set once", async () => {
    const results = await withEachFault(
      async (store, { q }) => {
        const set = await store.run(q.counter("c").set(5n));
        const again = await store.run(q.counter("c").set(7n, set.revision));
        const task = await store.run(q.task("t").direct("v1", 0));
        return [again.revision - set.revision, task.revision - again.revision, await store.run(q.counter("c").get())];
      },
      ["counters:c:manage"],
    );
    for (const result of results) expect(result).toEqual([1, 1, 7n]);
  });

  test("a value that expires is changed once", async () => {
    const results = await withEachFault(async (store, { q }) => {
      const add = (): Promise<number> => q.kv.update("n", (n) => `${Number(n) + 1}`, { ttl: "1m" });
      const added = await outcomeOf(store.run(add()));
      return [added.kind, store.keys("n")["n"], store.leases().length];
    });
    for (const result of results) expect(result).toEqual(["done", "1", 1]);
  });

  test("an instance is registered once, changed, and removed with its lease", async () => {
    const results = await withEachFault(async (store, { q }) => {
      const instance = await store.run(q.services.register("api", "1", { address: "10.0.0.1" }));
      await store.run(instance.update({ port: 80 }));
      const seen = (await store.run(store.client().q.services.list("api"))).map(({ id, port }) => [id, port]);
      const leases = store.leases().length;
      await store.run(instance.leave());
      return { seen, leases, left: [store.keys(), store.leases()] };
    });
    expect(results.length).toBeGreaterThanOrEqual(3 * 4);
    for (const result of results) expect(result).toEqual({ seen: [["1", 80]], leases: 1, left: [{}, []] });
  });

  test("two parties meet, and leave together", async () => {
    const results = await withEachFault(async (store, { q }) => {
      const theirs = store.client().q.rendezvous("r", 2).enter();
      const mine = await store.run(q.rendezvous("r", 2).enter());
      const both = [mine, await store.run(theirs)];
      await store.run(Promise.all(both.map((met) => met.leave())));
      return { rounds: both.map(({ generation }) => generation), left: [Object.keys(store.keys()), store.leases()] };
    });
    for (const result of results) expect(result).toEqual({ rounds: [1, 1], left: [["/quorate/rendezvous/r/gen"], []] });
  });

  test("messages get more time, or are returned once", async () => {
    const results = await withEachFault(async (store, { q }) => {
      await store.run(store.client().q.queue("jobs").putAll(["a", "b", "c"]));
      const [{ messages }] = [await store.run(takeMessages(store.client().q, "jobs", { max: 3, visibilityMs: 60_000 }))];
      const [a, b, c] = messages.map(({ receipt }) => receipt!);
      const longer = await store.run(extendMessage(q, "jobs", a!, 600_000));
      await store.run(rejectMessage(q, "jobs", b!, { delayMs: 0 }));
      await store.run(rejectMessage(q, "jobs", c!, { dead: true, reason: "x".repeat(2_000) }));
      await store.advance(120_000);
      const { visible, inFlight, dead } = await store.run(q.queue("jobs").state());
      await store.run(acknowledge(q, "jobs", longer));
      return [visible, inFlight, dead];
    });
    for (const result of results) expect(result).toEqual([1, 1, 1]);
  });

  test("a configuration is rolled back once, and its use reported", async () => {
    const results = await withEachFault(async (store, { q }) => {
      const other = store.client().q.config("app");
      const first = await store.run(other.set("a", 1));
      const second = await store.run(other.set("a", 2));
      const { changed } = await store.run(rollBackConfig(q, "app", first, { ifRevisions: { a: second } }));
      await store.run(acknowledgeConfig(q, "app", "b/1", second, { ttl: "10m" }));
      const { consumers } = await store.run(configRollout(q, "app"));
      return { changed, now: (await store.run(other.get("a")))?.value, uses: consumers.get("b/1") === second };
    });
    for (const result of results) expect(result).toEqual({ changed: ["a"], now: 1, uses: true });
  });

  test("a consumer processes and acknowledges each message", async () => {
    const results = await withEachFault(async (store, { q }) => {
      await store.run(store.client().q.queue("jobs").putAll(["a", "b", "c", "d", "e"]));
      const stop = new AbortController();
      const seen = new Set<string>();
      const late: unknown[] = [];
      const options = { concurrency: 2, signal: stop.signal, onError: (error: unknown) => void late.push(error) };
      const consuming = q.queue("jobs").consume(async ({ value }) => void seen.add(value), options);
      await store.advance(40_000); // if the reply to a take is lost, its messages come again after 30 s
      stop.abort();
      await store.run(consuming);
      const { visible, delayed, inFlight, dead } = await store.run(store.client().q.queue("jobs").state());
      return { seen: [...seen].toSorted().join(""), late, left: [visible, delayed, inFlight, dead] };
    });
    expect(results.length).toBeGreaterThan(3 * 4);
    for (const result of results) expect(result).toEqual({ seen: "abcde", late: [], left: [0, 0, 0, 0] });
  });
});

test.for(["none", "twice", "loseRequest", "loseReply"] as const)(
  "a lock that was taken away just before its release is reported as lost (fault: %s)",
  async (fault) => {
    await using store = await startTestStore();
    const other = store.client().q;
    for (const take of [(lease: string) => other.store.revoke(lease), () => breakLock(other, "l")]) {
      const { q, network } = store.client();
      let releases = 0;
      network.fault = ({ method }) => (method === "DELETE" && releases++ === 0 ? fault : "none");
      const work = q.withLock("l", async ({ lease }) => void (await take(lease)));
      await expect(store.run(work)).rejects.toMatchObject({ reason: "sessionLost" });
    }
  },
);

test("a lock is not reported as lost if it expires only while its release is on the way", async () => {
  await using store = await startTestStore();
  const { q, network } = store.client();
  const work = q.withLock("l", { ttl: "2s" }, async () => void (network.latencyMs = () => 2_200));
  await expect(store.run(work)).resolves.toBeUndefined();
});

test("a forced release that is repeated takes the lock only from the holder that is meant", async () => {
  await using store = await startTestStore();
  const { q, network } = store.client();
  const [first, second] = [await store.run(q.lock("l")), store.client().q.lock("l", { ttl: "1h" })];
  await expect.poll(async () => (await store.run(q.lockState("l"))).line).toHaveLength(1);
  network.fault = () => "twice";
  const headers = { "quorate-guard": first.guardHeader };
  const reply = await store.run(network.fetch("http://store.test/v1/locks/l?force", { method: "DELETE", headers }));
  expect(reply.status).toBe(409);
  expect((await store.run(q.lockState("l"))).holder?.lease).toBe((await store.run(second)).lease);
});
