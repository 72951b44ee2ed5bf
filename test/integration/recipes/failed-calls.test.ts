/** A call that has failed neither holds nor waits for anything, and takes nothing from other calls. */
import { describe, expect, test } from "vitest";
import { type AcquireOptions, type FullClient, Session } from "../../../client/all.ts";
import { acquireLock, queueForElection } from "../../../client/tiny.ts";
import * as recipes from "../../../client/operations/recipes-here.ts";
import { ascii } from "../../../core/bytes/bytes.ts";
import { keysUnder, readOf } from "../../../core/recipes/requests.ts";
import { unlessAborted } from "../../../core/recipes/scope.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";
import { BUSY_MS_MAX } from "../../simulation/busy.ts";
import { ARRIVES_AFTER_OUTAGE, ENDINGS, FailingClient, SETTLE_MS } from "./failed-calls.ts";

/** No lease expires during a test, so only a clean-up removes an entry. */
const ttl = "1h";
const timeout = BUSY_MS_MAX;

type Call = (q: FullClient, name: string, options: AcquireOptions) => Promise<unknown>;

const ACQUISITIONS: Readonly<Record<string, Call>> = {
  lock: (q, name, options) => q.lock(name, options),
  "lock with read": (q, name, options) => acquireLock(q, name, { ...options, read: ["a"] }),
  "several locks": (q, name, options) => q.locks([`${name}a`, `${name}b`], options),
  rwlock: (q, name, options) => q.rwlock(name).write(options),
  semaphore: (q, name, options) => q.semaphore(name, 1).acquire(1, options),
  election: (q, name, options) => q.election(name).campaign("me", options),
};
const OTHERS: Readonly<Record<string, Call>> = {
  "complete rendezvous": (q, name, options) => q.rendezvous(name, 1).enter(options),
  "incomplete rendezvous": (q, name, options) => q.rendezvous(name, 2).enter(options),
};
const REGISTRATIONS: Readonly<Record<string, Call>> = {
  service: (q, name, { signal }) => q.services.register(name, "1", { address: "shop.test" }, { ttl, signal }),
  group: (q, name, { signal }) => q.group(name).join("me", { ttl, signal }),
  pool: (q, name, { signal }) => q.pool(name).join("1", {}, { ttl, signal }),
};

interface Case {
  readonly recipe: string;
  readonly call: Call;
  readonly session: string;
  /** Whether another client holds the resource, so that the call waits. */
  readonly isTaken: boolean;
}

const CASES: readonly Case[] = [
  ...["own", "shared"].flatMap((session) => [
    ...Object.entries(ACQUISITIONS).flatMap(([recipe, call]) => [false, true].map((isTaken) => ({ recipe, call, session, isTaken }))),
    ...Object.entries(OTHERS).map(([recipe, call]) => ({ recipe, call, session, isTaken: false })),
  ]),
  ...Object.entries(REGISTRATIONS).map(([recipe, call]) => ({ recipe, call, session: "own", isTaken: false })),
];

/** The keys of a name that have a lease, except the records of those who have left a registry. */
function listEntries({ members }: V1Cluster, name: string): string[] {
  const { kvs } = members[0]!.store.range(readOf(keysUnder(ascii("/quorate/"))));
  return kvs.filter(({ key, lease }) => key.includes(`/${name}`) && lease !== "0" && !key.includes("/left/")).map(({ key }) => key);
}

describe.each(["server", "client"])("with recipes in the %s", (place) => {
  function startClient(cluster: V1Cluster): FailingClient {
    const client = new FailingClient(cluster);
    if (place === "client") Object.assign(client.q.store, { recipes });
    return client;
  }

  /** Ends a call at each of its requests in turn. @returns how many of these calls have failed */
  async function endAtEachRequest(
    cluster: V1Cluster,
    id: string,
    { recipe, call, session: kind, isTaken }: Case,
    how: string,
  ): Promise<number> {
    const [client, other] = [startClient(cluster), cluster.client()];
    const session = kind === "shared" ? await Session.open(client.q, { ttl }) : undefined;
    let failures = 0;
    for (let request = 1; ; request++) {
      const name = `call${id}-${request}-`;
      if (isTaken) await call(other, name, { ttl });
      const before = listEntries(cluster, name);
      const options = { ...(session ? { session } : { ttl }), wait: "3s", signal: client.endAt(request, ENDINGS[how]!) } as const;
      const [{ status }] = await Promise.allSettled([call(client.q, name, options)]);
      if (!client.hasEnded) return failures;
      if (status === "fulfilled") continue;
      failures++;
      await cluster.time.sleep(SETTLE_MS);
      session?.check();
      const label = `${recipe}, ${kind} session, ${isTaken ? "taken" : "free"}, request ${request}: ${how}`;
      expect.soft(listEntries(cluster, name), label).toEqual(before);
    }
  }

  // The cases run concurrently, because the idle time of a cluster costs more than the calls.
  test("no entry of a failed call remains", { timeout }, () =>
    V1Cluster.run(async (cluster) => {
      const runs = CASES.map(async (one, number) => {
        // A plain transaction cannot be cancelled, and the lease that it needs still exists.
        const hows = Object.keys(ENDINGS).filter((how) => place === "server" || one.session === "own" || how !== ARRIVES_AFTER_OUTAGE);
        const failures = await Promise.all(hows.map((how, at) => endAtEachRequest(cluster, `${number}-${at}`, one, how)));
        expect.soft(Math.max(...failures), `failed calls of ${one.recipe}`).toBeGreaterThan(0);
      });
      await Promise.all(runs);
    }),
  );

  test("a failed call keeps the candidature of an earlier one", { timeout }, () =>
    V1Cluster.run(async (cluster) => {
      // In sequence, so that the candidature has the last revision that the client has seen, which is the boundary.
      for (const [at, [how, ending]] of Object.entries(ENDINGS).entries()) {
        const [client, name] = [startClient(cluster), `call${at}`];
        await cluster.client().election(name).campaign("other", { ttl });
        const session = await Session.open(client.q, { ttl });
        const { key } = await queueForElection(client.q, name, ascii("me"), { session, wait: 0 });
        const again = queueForElection(client.q, name, ascii("me"), { session, wait: "3s", signal: client.endAt(1, ending) });
        await expect(again).rejects.toBeInstanceOf(Error);
        await cluster.time.sleep(SETTLE_MS);
        expect.soft(listEntries(cluster, name), how).toContain(key);
      }
    }),
  );

  test("a pending clean-up does not remove the candidature of the session's next call", { timeout }, () =>
    V1Cluster.run(async (cluster) => {
      const client = startClient(cluster);
      await cluster.client().election("e").campaign("other", { ttl });
      const session = await Session.open(client.q, { ttl });
      const ending = ENDINGS["aborted at the start of an outage"]!;
      const startedAt = cluster.time.now;
      const first = queueForElection(client.q, "e", ascii("me"), { session, signal: client.endAt(1, ending) });
      await expect(first).rejects.toThrow("aborted");
      await cluster.time.sleep(startedAt + ending.outageMs + 300 - cluster.time.now);
      const { key } = await queueForElection(client.q, "e", ascii("me"), { session, wait: 0 });
      await cluster.time.sleep(SETTLE_MS);
      expect(listEntries(cluster, "e/")).toContain(key);
    }),
  );
});

test("a request that never took effect does not release what another process has acquired with the session since", { timeout }, () =>
  V1Cluster.run(async (cluster) => {
    const [client, other] = [new FailingClient(cluster), cluster.client()];
    const session = await Session.open(client.q, { ttl });
    const signal = client.endAt(1, { aborts: true, arrivesMs: 10_000, outageMs: 3_000 });
    await expect(client.q.lock("a", { session, signal })).rejects.toThrow("aborted");
    const { key } = await other.lock("a", { session: await other.resumeSession(session.id) });
    await cluster.time.sleep(SETTLE_MS);
    expect(listEntries(cluster, "a/")).toEqual([key]);
  }),
);

test("no entry remains of a waiting call that its caller aborts", { timeout }, () =>
  V1Cluster.run(
    async (cluster) => {
      const { time } = cluster;
      const caller = new AbortController();
      const waiting = CASES.filter(({ isTaken, recipe }) => isTaken || recipe === "incomplete rendezvous");
      const starts = waiting.map(async ({ recipe, call, session, isTaken }, number) => {
        const [q, name] = [cluster.client((deliver, signal) => unlessAborted(deliver(0, signal), signal)), `call${number}-`];
        if (isTaken) await call(cluster.client(), name, { ttl });
        const before = listEntries(cluster, name);
        const lease = session === "shared" ? { session: await Session.open(q, { ttl }) } : { ttl };
        const ended = call(q, name, { ...lease, signal: caller.signal }).catch((error: unknown) => error);
        return { label: `${recipe}, ${session} session`, name, before, ended };
      });
      const calls = await Promise.all(starts);
      await time.sleep(1_000);
      for (const { label, name, before } of calls) expect(listEntries(cluster, name), label).not.toEqual(before);

      caller.abort();
      for (const { label, ended } of calls) expect(await ended, label).toBe(caller.signal.reason);
      await time.sleep(SETTLE_MS);
      for (const { label, name, before } of calls) expect.soft(listEntries(cluster, name), label).toEqual(before);
    },
    { isOpen: true },
  ),
);

test("a value that cannot be decoded does not release the hold of an earlier call with the same ID", { timeout }, () =>
  V1Cluster.run(async (cluster) => {
    const q = cluster.client();
    await q.kv.put("a", "1");
    const { key } = await q.lock("a", { ttl, id: "7" });
    const unreadable = { key: "a", encode: () => ascii(""), decode: () => Promise.reject(new Error("unreadable")) };
    await expect(acquireLock(q, "a", { ttl, id: "7", read: [unreadable] })).rejects.toThrow("unreadable");
    expect(listEntries(cluster, "a/")).toEqual([key]);
  }),
);
