/** Round trips between distant members, counted on virtual time. Clients and disks have no delay. */
import { randomBytes } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { type FullClient, connect } from "../../../client/all.ts";
import { LATEST_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { STARTED_AT } from "../../../testing/memory-member.ts";
import { VirtualTime } from "../../../testing/virtual-time.ts";
import { LabCluster } from "../../support/members/lab-cluster.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";
import { Lab } from "../../simulation/sdk/lab.ts";
import { FUNCTION_URL } from "../../simulation/sdk/members.ts";

const TRIP_MS = 40;
const IDLE_MS = 10 * TRIP_MS;
const RULE = { limit: 100_000, per: "1h" } as const;

/** The client of one member. */
interface Caller {
  readonly q: FullClient;
  /** @returns the status */
  readonly send: (method: string, path: string, body?: unknown) => Promise<number>;
}

/** @param n differs for each call @returns whether the result is right */
type Action = (caller: Caller, n: number) => Promise<boolean>;

const succeeds = (call: Promise<unknown>): Promise<boolean> => call.then(() => true);

const ACTIONS = {
  read: async ({ send }) => (await send("GET", "/v1/kv/absent")) === 404,
  put: ({ q }) => succeeds(q.kv.put("k", "v")),
  "rate limit": async ({ q }) => (await q.limiter("own", RULE).take("all")).ok,
  "rate limit with a stored rule": async ({ q }) => (await q.limiter("stored").take("all")).ok,
  "rate limit that repeats the stored rule": async ({ q }) => (await q.limiter("stored", RULE).take("all")).ok,
  "rate limit without a request ID": async ({ send }) => (await send("POST", "/v1/limits/stored/all")) === 200,
  "exhausted rate limit": async ({ send }) => (await send("POST", "/v1/limits/used/all")) === 429,
  "addition to a counter": ({ q }) => succeeds(q.counter("c").add(1)),
  "addition with a bound": ({ q }) => succeeds(q.counter("c").add(1, { max: 1_000n })),
  enqueue: ({ q }) => succeeds(q.queue("open").put("m")),
  "enqueue with a maximum length": ({ q }) => succeeds(q.queue("bounded").put("m")),
  "enqueue in a transaction": ({ q }) => succeeds(q.txn().enqueue(q.queue("bounded"), "m").commit()),
  "enqueue in a batch": async ({ send }) => {
    const txns = [{ success: [{ op: "enqueue", queue: "bounded", value: "m" }] }];
    return (await send("POST", "/v1/batch", { txns })) === 200;
  },
  "change of a configuration": async ({ send }, n) => (await send("PUT", "/v1/config/app/n", n)) === 200,
  "new fencing token": async ({ send }, n) => (await send("POST", "/v1/fences/f", { fence: n })) === 200,
  "locked update": ({ q }) => succeeds(q.withLock("l", { read: ["n"] }, (hold) => hold.txn().put("n", "1").commitAndRelease())),
  "lock and release": async ({ q }) => succeeds((await q.lock("l")).release()),
  "lock and release with a chosen ID": async ({ send }, n) =>
    (await send("POST", `/v1/locks/l?id=${70 + n}`)) === 201 && (await send("DELETE", `/v1/locks/l/${70 + n}`)) === 204,
} satisfies Record<string, Action>;

type Name = keyof typeof ACTIONS;
const NAMES = Object.keys(ACTIONS) as Name[];
const TWO_WRITES: readonly Name[] = ["locked update", "lock and release", "lock and release with a chosen ID"];

/** @returns a caller for the leader, and one for each follower */
async function prepare(cluster: V1Cluster): Promise<Caller[]> {
  const q = cluster.client();
  await cluster.request("PUT", "/v1/limits/stored/.rule", RULE)(0);
  await cluster.request("PUT", "/v1/limits/used/.rule", { limit: 1, per: "1h" })(0);
  await q.limiter("used").take("all");
  expect((await cluster.request("PUT", "/v1/queues/bounded", { maxLength: 1_000 })(0)).status).toBe(200);
  await cluster.sync();
  cluster.lab.delayMs = () => TRIP_MS / 2;
  return [0, 1, 2].map((member) => ({
    q: cluster.client((deliver, signal) => deliver(member, signal)),
    send: async (...request) => (await cluster.request(...request)(member)).status,
  }));
}

async function countTrips(time: VirtualTime, call: () => Promise<boolean>): Promise<number> {
  const startMs = time.now;
  expect(await call()).toBe(true);
  return (time.now - startMs) / TRIP_MS;
}

test.each(NAMES)("%s: one round trip for each write at the leader, and two at a follower", (name) =>
  V1Cluster.run(async (cluster) => {
    const action: Action = ACTIONS[name];
    const trips: number[] = [];
    for (const [member, caller] of (await prepare(cluster)).entries()) {
      await action(caller, 2 * member); // grants shared leases, and reads settings
      await cluster.time.sleep(IDLE_MS);
      trips.push(await countTrips(cluster.time, () => action(caller, 2 * member + 1)));
    }
    expect(trips).toEqual(TWO_WRITES.includes(name) ? [2, 4, 4] : [1, 2, 2]);
  }),
);

test.each(NAMES.filter((name) => /limit|addition|enqueue /.test(name)))("%s: a busy leader does not hold up its followers", (name) =>
  V1Cluster.run(async (cluster) => {
    const action: Action = ACTIONS[name];
    const callers = await prepare(cluster);
    for (const caller of callers) await action(caller, 0);
    const trips: number[] = [];
    const keepCalling = async (caller: Caller): Promise<void> => {
      for (let n = 0; n < 20; n++) trips.push(await countTrips(cluster.time, () => action(caller, n)));
    };
    await Promise.all(callers.map(keepCalling));
    // The way to the leader, and at most one write for each caller.
    expect(Math.max(...trips)).toBeLessThanOrEqual(1 + callers.length);
  }),
);

test.each([
  ["a backlog", 0],
  ["a burst that it has waited for", IDLE_MS],
])("a consumer at each member gets its share of %s", (_, idleMs) =>
  V1Cluster.run(async (cluster) => {
    const callers = await prepare(cluster);
    const filled = cluster.time.sleep(idleMs).then(() => callers[0]!.send("POST", "/v1/queues/q/batch", { messages: Array(50).fill("m") }));
    if (idleMs === 0) await filled;
    const drain = async ({ send }: Caller): Promise<number> => {
      let count = 0;
      while ((await send("POST", "/v1/queues/q/take?wait=2s")) === 200) count++;
      return count;
    };
    const counts = await Promise.all(callers.map(drain));
    expect(counts.reduce((sum, count) => sum + count)).toBe(50);
    expect(Math.min(...counts)).toBeGreaterThanOrEqual(8);
  }),
);

test("a consumer at the leader starts its handler two round trips after the enqueue began", () =>
  V1Cluster.run(async (cluster) => {
    const { q } = (await prepare(cluster))[0]!;
    const stopped = new AbortController();
    let onMessage = (): void => {};
    const consuming = q.queue("jobs").consume(async () => onMessage(), { signal: stopped.signal });
    const deliver = async (): Promise<boolean> =>
      succeeds(Promise.all([new Promise<void>((resolve) => (onMessage = resolve)), q.queue("jobs").put("m")]));
    await deliver();
    await cluster.time.sleep(IDLE_MS);
    const trips = await countTrips(cluster.time, deliver);
    stopped.abort();
    await consuming;
    expect(trips).toBe(2);
  }));

test("a message is pushed two round trips after the enqueue began", async () => {
  const time = new VirtualTime();
  onTestFinished(() => time.close());
  const cluster = await LabCluster.start(time, 1);
  await time.run(cluster.replica(cluster.leader!).propose({ kind: "rules", rules: LATEST_STATE_VERSION }));
  cluster.delayMs = () => TRIP_MS / 2;
  const lab = new Lab(time, cluster, { seed: 2, workload: "round trips" });
  const queue = connect({
    url: "http://leader.test",
    caller: "app",
    fetch: async (url, init) => lab.servers[cluster.leader!].handle(new Request(url, init)),
    platform: {
      monotonicMs: () => time.now,
      wallMs: () => STARTED_AT + time.now,
      sleep: (ms, signal) => time.sleep(ms, signal),
      randomBytes,
    },
  }).queue("jobs");
  let onMessage = (): void => {};
  lab.receiver = () => {
    onMessage();
    return new Response(null, { status: 204 });
  };
  const deliver = (): Promise<boolean> => succeeds(Promise.all([new Promise<void>((resolve) => (onMessage = resolve)), queue.put("m")]));
  await time.run(queue.pushTo({ url: FUNCTION_URL }).then(deliver));
  await time.advance(IDLE_MS);
  expect(await time.run(countTrips(time, deliver))).toBe(2);
});
