/** Requests that a follower leaves to the leader: see core/api/v1/framework/at-leader.ts. */
import { expect, onTestFinished, test, vi } from "vitest";
import { COUNTER_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { attenuate } from "../../../core/tokens/scoped-token.ts";
import { APP, NAMESPACE, signIn } from "../../support/access/deployment.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";
import { MemoryTransport } from "../../support/members/memory-transport.ts";

const COUNTER = "/v1/counters/c";

/** Additions to a counter are forwarded only during the upgrade hold. */
const duringHold = (work: (cluster: V1Cluster) => Promise<void>): Promise<void> => V1Cluster.run(work, COUNTER_STATE_VERSION - 1);

async function issueToken(cluster: V1Cluster, entry: string): Promise<string> {
  const { token } = (await (await cluster.request("POST", "/v1/tokens", { allow: [entry], ttl: "1h" })(0)).json()) as { token: string };
  await cluster.sync();
  return token;
}

const totalOf = ({ lab }: V1Cluster): number => Number(lab.keys("/quorate/counters/c")[0]?.value ?? 0);
const spyOnLeader = ({ members }: V1Cluster) => vi.spyOn(members[0]!.forwarding!, "handler");

test("the leader gets no credentials, and names the caller as the author", () =>
  duringHold(async (cluster) => {
    const token = await issueToken(cluster, "counters:c:add");
    const handler = spyOnLeader(cluster);
    await cluster.request("POST", `${COUNTER}?token=${token}`)(1);
    await cluster.request("POST", COUNTER, undefined, { ...signIn(APP), "x-request-id": "r1" })(1);
    expect([handler.mock.calls.length, totalOf(cluster)]).toEqual([2, 2]);
    for (const secret of [token, signIn(APP).authorization]) expect(JSON.stringify(handler.mock.calls)).not.toContain(secret);
    const { store } = cluster.members[1]!;
    expect(store.origin(store.revision).author).toMatchObject({ user: APP, request: "r1" });
  }));

test("the scope of a token applies, and the refusal names the missing grant", () =>
  duringHold(async (cluster) => {
    const reply = await cluster.request("POST", `${COUNTER}?token=${await issueToken(cluster, "counters:c:read")}`)(1);
    expect([reply.status, await reply.text(), totalOf(cluster)]).toEqual([403, expect.stringContaining("counters:c:add"), 0]);
  }));

test("a guard applies", () =>
  duringHold(async (cluster) => {
    const hold = await cluster.client().lock("l");
    const add = cluster.request("POST", COUNTER, undefined, { "quorate-guard": hold.guardHeader });
    await add(1);
    await hold.release();
    expect([await (await add(1)).json(), totalOf(cluster)]).toMatchObject([{ code: "stale_holder" }, 1]);
  }));

test.each([
  ["an issued", async (issued: string) => issued],
  ["a derived", (issued: string) => attenuate(issued, { allow: ["counters:c:add"] })],
])("%s token is refused whose revocation the follower has not seen", (_, derive) =>
  duringHold(async (cluster) => {
    const token = await derive(await issueToken(cluster, "counters:c:add"));
    const add = cluster.request("POST", `${COUNTER}?token=${token}`);
    await add(1);
    await cluster.lag(1);
    await cluster.request("POST", "/v1/tokens/revoke", { token })(0);
    expect([(await add(1)).status, totalOf(cluster)]).toEqual([401, 1]);
  }),
);

test("a password is refused whose change the follower has not seen", () =>
  duringHold(async (cluster) => {
    const add = cluster.request("POST", COUNTER, undefined, signIn(APP));
    await add(1);
    await cluster.lag(1);
    const leader = cluster.members[0]!;
    const auth = { user: "root", revision: leader.store.auth.revision };
    await leader.propose({ kind: "auth", change: { op: "userPassword", name: APP, hash: "plain:new" } }, { auth });
    expect([(await add(1)).status, totalOf(cluster)]).toEqual([401, 1]);
  }));

test("a request for a deleted namespace does not reach its successor", () =>
  duringHold(async (cluster) => {
    await cluster.lag(1);
    const leader = cluster.lab.replica(cluster.lab.leader!);
    await leader.changeNamespace({ op: "delete", name: NAMESPACE });
    await leader.changeNamespace({ op: "put", name: NAMESPACE, limits: {} });
    const handler = (leader.namespace(NAMESPACE).forwarding.handler = vi.fn());
    expect((await cluster.request("POST", COUNTER)(1)).ok).toBe(false);
    expect(handler).not.toHaveBeenCalled();
  }));

test("the follower handles a request that the leader does not understand", () =>
  duringHold(async (cluster) => {
    const { handler } = cluster.members[0]!.forwarding!;
    spyOnLeader(cluster).mockImplementation((request, signal) => handler!({ ...(request as object), query: "newOption" }, signal));
    expect([(await cluster.request("POST", COUNTER)(1)).status, totalOf(cluster)]).toEqual([200, 1]);
  }));

test("the leader drops queued requests whose clients have left", () =>
  duringHold(async (cluster) => {
    cluster.lab.delayMs = () => 20;
    const leaving = new AbortController();
    const add = cluster.request("POST", COUNTER, { max: 100 });
    const adds = Promise.allSettled(Array.from({ length: 20 }, () => add(1, leaving.signal)));
    await cluster.time.sleep(10);
    leaving.abort();
    await adds;
    await cluster.time.sleep(2_000);
    expect(totalOf(cluster)).toBe(1);
  }));

test("a lost reply has an unknown outcome, and the follower does not repeat the request", () =>
  duringHold(async (cluster) => {
    cluster.lab.delayMs = () => 20;
    const adding = cluster.request("POST", COUNTER)(1);
    await cluster.time.sleep(70);
    cluster.lab.isolate(cluster.lab.leader!, 10_000);
    expect([await (await adding).json(), totalOf(cluster)]).toMatchObject([{ outcome: "unknown" }, 1]);
  }));

/** Sends a request again and again, with two callers so that the key is never idle. @returns what `work` returns, or "starved" */
async function whileBusy<T>(cluster: V1Cluster, send: () => Promise<Response>, work: () => Promise<T>): Promise<T | "starved"> {
  let isBusy = true;
  const callers = [1, 2].map(async () => {
    for (;;) {
      await send();
      if (!isBusy) return;
    }
  });
  const result = await Promise.race([work(), cluster.time.sleep(3_000).then(() => "starved" as const)]);
  isBusy = false;
  await Promise.all(callers);
  return result;
}

test("a transaction that stays at a follower can add to a bounded queue that is busy", () =>
  duringHold(async (cluster) => {
    await cluster.request("PUT", "/v1/queues/q", { maxLength: 1_000 })(1);
    cluster.lab.delayMs = () => 20;
    const enqueue = cluster.request("POST", "/v1/queues/q", "m");
    const txn = cluster.request("POST", "/v1/txn", {
      success: [
        { op: "get", key: "a" },
        { op: "enqueue", queue: "q", value: "m" },
      ],
    });
    expect(
      await whileBusy(
        cluster,
        () => enqueue(0),
        async () => (await txn(1)).status,
      ),
    ).toBe(200);
  }));

test.each([COUNTER, "/v1/limits/l/s?limit=1000&per=1h"])("a former leader finishes %s although its successor is busy", (path) =>
  duringHold(async (cluster) => {
    const send = cluster.request("POST", path);
    await send(0);
    cluster.lab.delayMs = () => 20;
    const leader = cluster.lab.replica(cluster.lab.leader!);
    leader.holdProposals(true);
    const pending = Promise.all([send(2), send(2)]);
    await cluster.time.sleep(50);
    await leader.reconfigure({ op: "moveLeader", id: cluster.members[1]!.memberId });
    expect(
      await whileBusy(
        cluster,
        () => send(1),
        async () => (await pending).map(({ status }) => status),
      ),
    ).toEqual([200, 200]);
  }),
);

test.each([
  ["the former leader", []],
  ["a follower", [{ op: "get", key: "a" }]],
])("requests that were queued at %s alternate with those at a new leader", (_, reads) =>
  duringHold(async (cluster) => {
    const producers = 12;
    await cluster.request("PUT", "/v1/queues/q", { maxLength: 1_000 })(1);
    await cluster.sync();
    cluster.lab.delayMs = () => 10;
    const enqueue = cluster.request("POST", "/v1/txn", { success: [...reads, { op: "enqueue", queue: "q", value: "m" }] });
    const leader = cluster.lab.replica(cluster.lab.leader!);
    leader.holdProposals(true);
    const queued = Array.from({ length: producers }, () => enqueue(2));
    await cluster.time.sleep(50);
    await leader.reconfigure({ op: "moveLeader", id: cluster.members[1]!.memberId });
    const later = Array.from({ length: 5 * producers }, () => enqueue(1));
    expect((await Promise.all(queued)).filter(({ ok }) => !ok)).toEqual([]);
    const stored = cluster.lab.keys("/quorate/queues/q/").length;
    await Promise.all(later);
    expect(stored).toBeLessThan(4 * producers);
  }),
);

test("a request may be queued at the leader for longer than a command", () =>
  duringHold(async (cluster) => {
    const call = vi.spyOn(MemoryTransport.prototype, "call");
    onTestFinished(() => call.mockRestore());
    await cluster.request("POST", COUNTER)(1);
    const [, , timeoutMs] = call.mock.calls.find(([, request]) => "request" in (request as object)) as unknown[];
    expect(timeoutMs).toBeGreaterThan(60_000);
  }));
