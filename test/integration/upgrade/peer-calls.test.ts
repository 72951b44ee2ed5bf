/** A leader must keep understanding the calls in the fixture, because followers of earlier releases send them. Bytes are hexadecimal there. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

type Calls = Record<
  "addition" | "cancellation" | "checkedRenewal" | "time" | "timeWithClock" | "shortage" | "loan" | "endOfLoan",
  object
> & {
  readonly revocation: { readonly proposeIf: string };
};

const calls = JSON.parse(readFileSync(new URL("../../support/releases/peer-calls.json", import.meta.url), "utf8")) as Calls;

const run = (work: (cluster: V1Cluster) => Promise<void>): Promise<void> => V1Cluster.run(work, { isOpen: true });

test("a forwarded request and its cancellation", () =>
  run(async ({ lab }) => {
    const reply = { status: 200, body: expect.stringContaining('"value":5') };
    expect(await lab.callLeader(calls.addition)).toMatchObject({ reply, index: expect.any(Number) });
    expect(await lab.callLeader(calls.cancellation)).toBe(true);
  }));

test("a revocation with the expected keys of its lease", () =>
  run(async (cluster) => {
    const call = { ...calls.revocation, proposeIf: Buffer.from(calls.revocation.proposeIf, "hex") };
    await cluster.request("POST", "/v1/locks/a?id=77")(0);
    await expect(cluster.lab.callLeader({ ...call, leaseKeys: [] })).rejects.toMatchObject({ details: { isLeaseShared: true } });
    await cluster.lab.callLeader(call);
    expect(cluster.lab.leases()).toEqual([]);
  }));

test("a renewal whose credentials were checked before the leader's term", () =>
  run(async (cluster) => {
    const { term } = cluster.members[0]!;
    await cluster.request("POST", "/v1/locks/a?id=77&ttl=30s")(0);
    const refusal = { reason: "behind", details: { accessIndex: expect.any(Number), term } };
    await expect(cluster.lab.callLeader(calls.checkedRenewal)).rejects.toMatchObject(refusal);
    expect(await cluster.lab.callLeader({ ...calls.checkedRenewal, checked: { index: 1, term } })).toBe(30);
  }));

test.each(["time", "timeWithClock"] as const)("the poll %s", (name) =>
  run(async ({ lab, members }) => {
    const nowMs = members[0]!.time();
    const near = expect.closeTo(nowMs, -3) as number;
    expect(await lab.callLeader(calls[name])).toMatchObject({ dueMs: near, timeMs: near });
  }),
);

test("the report of a shortage", () =>
  run(async ({ lab }) => {
    expect(await lab.callLeader(calls.shortage)).toEqual({ shortOf: [], dataBytes: expect.any(Number) });
  }));

test.each([
  ["until the follower ends it", true, 0],
  ["for a second if the follower has failed", false, 1],
])("a loan pauses the takes of a queue %s", (_, isEnded, seconds) =>
  run(async (cluster) => {
    await cluster.lab.callLeader(calls.loan);
    const startMs = cluster.time.now;
    await Promise.all([cluster.request("POST", "/v1/queues/q/take")(0), isEnded && cluster.lab.callLeader(calls.endOfLoan)]);
    expect(Math.round((cluster.time.now - startMs) / 1_000)).toBe(seconds);
  }),
);
