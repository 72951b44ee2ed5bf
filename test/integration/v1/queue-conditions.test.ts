/** Conditions that watch keys outside of their queue: who may set them, and what shows that they hold it. */
import { expect, test } from "vitest";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

/** Sends requests to a follower, with a token that has only these grants. */
async function callerWith(cluster: V1Cluster, ...allow: string[]) {
  const { token } = (await (await cluster.request("POST", "/v1/tokens", { allow, ttl: "1h" })(0)).json()) as { token: string };
  return async (method: string, path: string, body?: unknown) => {
    const reply = await cluster.request(method, `/v1/${path}`, body, { authorization: `Bearer ${token}` })(1);
    return { status: reply.status, body: (reply.status === 204 ? undefined : await reply.json()) as unknown };
  };
}

const CONDITIONS = [
  { gate: { kind: "key", key: "index/ä" }, grant: "kv:index/*:read", named: "kv:index/", meet: "kv/index/%C3%A4" },
  { gate: { kind: "members", group: "crew", size: 1 }, grant: "groups:crew:read", named: "groups:crew:read", meet: "groups/crew/a?ttl=1m" },
];

test.each(CONDITIONS)("only whoever sets a $gate.kind condition needs to read what it watches", ({ gate, grant, named, meet }) =>
  V1Cluster.run(async (cluster) => {
    const manager = await callerWith(cluster, "queues:q:manage");
    expect(await manager("PUT", "queues/q/condition", gate)).toMatchObject({
      status: 403,
      body: { detail: expect.stringContaining(named) },
    });
    const [key, value] = ["/quorate/queues/q/condition", JSON.stringify(gate)];
    expect(await manager("PUT", `kv/${key}`, value)).toMatchObject({ status: 403 });
    expect(await manager("POST", "txn", { success: [{ op: "put", key, value }] })).toMatchObject({ status: 403 });

    expect(await (await callerWith(cluster, "queues:q:manage", grant))("PUT", "queues/q/condition", gate)).toMatchObject({ status: 200 });
    await manager("POST", "queues/q", "work");
    const consumer = await callerWith(cluster, "queues:q:take");
    expect(await consumer("GET", "queues/q")).toMatchObject({ body: { held: { kind: gate.kind, have: 0, need: 1 } } });
    expect(await consumer("POST", "queues/q/take")).toMatchObject({ status: 204 });
    const waiting = consumer("POST", "queues/q/take?wait=20s");
    await cluster.time.sleep(5_000);
    await cluster.request("PUT", `/v1/${meet}`, {})(0);
    expect(await waiting).toMatchObject({ status: 200, body: [{ body: "work" }] });
    expect((await consumer("GET", "queues/q")).body).not.toHaveProperty("held");
  }),
);

test("a producer and a consumer may open a condition that waits for a delayed message", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.client().queue("q").condition.set({ kind: "has", item: "go", mode: "latch", open: false });
    await (
      await callerWith(cluster, "queues:q:put")
    )("POST", "queues/q?item=go&delay=5s", "work");
    const consumer = await callerWith(cluster, "queues:q:take");
    expect(await consumer("POST", "queues/q/take?wait=20s")).toMatchObject({ status: 200, body: [{ body: "work" }] });
  }));

test("the state, the list of queues and the incident report say how far a condition is from opening", () =>
  V1Cluster.run(async (cluster) => {
    const queue = cluster.client().queue("q");
    await queue.condition.set({ kind: "size", size: 3, mode: "latch", open: false });
    await queue.put("one");
    const held = { kind: "size", have: 1, need: 3, waitsFor: "2 more visible messages (1 of 3)" };
    const reader = await callerWith(cluster, "queues:q:read");
    expect((await queue.state()).held).toEqual(held);
    expect((await reader("GET", "queues?details")).body).toMatchObject({ details: [{ held }] });
    expect((await reader("GET", "incident")).body).toMatchObject({
      heldQueues: { first: [{ name: "q", behind: 1, waitsFor: held.waitsFor }] },
    });
  }));
