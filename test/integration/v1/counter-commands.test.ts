/** Additions to counters and takes from rate limits: as commands, during the upgrade hold, and across its end. */
import { describe, expect, test } from "vitest";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { COUNTER_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { signIn } from "../../support/access/deployment.ts";
import { type Deliver, V1Cluster } from "../../support/members/v1-cluster.ts";

const HOLD = COUNTER_STATE_VERSION - 1;
const VERSIONS = [HOLD, COUNTER_STATE_VERSION];

const requestId = (n: number): Record<string, string> => ({ "idempotency-key": REQUEST_ID_PREFIX + `${n}f`.padStart(24, "0") });
const ownKey = (n: number): Record<string, string> => ({ "idempotency-key": `order ${n}` });
const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
const ascending = (numbers: readonly number[]): number[] => numbers.toSorted((a, b) => a - b);

interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, number>>;
}

function deliverAll(requests: readonly Deliver[], member = 0): Promise<Answer[]> {
  return Promise.all(
    requests.map(async (deliver) => {
      const reply = await deliver(member);
      return { status: reply.status, body: (await reply.json()) as Answer["body"] };
    }),
  );
}

const statusesOf = (answers: readonly Answer[]): number[] => ascending(answers.map(({ status }) => status));
const lastIndex = (cluster: V1Cluster): number => cluster.members[0]!.status().appliedIndex;
const take = (cluster: V1Cluster, query: string, headers = {}): Deliver =>
  cluster.request("POST", `/v1/limits/api/ann?${query}`, undefined, headers);

async function endHold(cluster: V1Cluster): Promise<void> {
  await cluster.lab.replica(cluster.lab.leader!).propose({ kind: "rules", rules: COUNTER_STATE_VERSION });
}

describe.each([
  ["additions", "/v1/counters/c", (body: Answer["body"]) => body["value"]!],
  ["takes", "/v1/limits/api/ann?limit=1000&per=30d", (body: Answer["body"]) => 1_000 - body["remaining"]!],
])("%s", (_, path, totalIn) => {
  const totalsOf = (answers: readonly Answer[]): number[] => ascending(answers.map(({ body }) => totalIn(body)));
  const post = (cluster: V1Cluster, headers = {}): Deliver => cluster.request("POST", path, undefined, headers);

  test("at all members take one log entry each, and get their own totals", () =>
    V1Cluster.run(async (cluster) => {
      const before = lastIndex(cluster);
      const answers = await Promise.all(upTo(30).map((n) => deliverAll([post(cluster, requestId(n))], n % 3)));
      expect([totalsOf(answers.flat()), lastIndex(cluster) - before]).toEqual([upTo(30).map((n) => n + 1), 30]);
    }));

  test.each([
    ["request IDs", requestId],
    ["keys of the caller", ownKey],
  ])("with %s count once and get their first reply, before, while and after the hold ends", (__, headersOf) =>
    V1Cluster.run(async (cluster) => {
      const keyed = upTo(12).map((n) => post(cluster, headersOf(n)));
      const held = await deliverAll(keyed.slice(0, 4));
      expect(await deliverAll(keyed.slice(0, 4), 1)).toEqual(held);
      await cluster.lag(2);
      await endHold(cluster);
      const [first, lagging] = await Promise.all([deliverAll(keyed), deliverAll(keyed, 2)]);
      expect([first.slice(0, 4), lagging, await deliverAll(keyed, 1)]).toEqual([held, first, first]);
      expect(totalsOf([...first, ...(await deliverAll([post(cluster)]))])).toEqual(upTo(13).map((n) => n + 1));
    }, HOLD),
  );

  test("during the hold are exact even if each member writes by itself", () =>
    V1Cluster.run(async (cluster) => {
      cluster.stopForwarding();
      const answers = await Promise.all(upTo(12).map((n) => deliverAll([post(cluster)], n % 3)));
      expect(totalsOf(answers.flat())).toEqual(upTo(12).map((n) => n + 1));
    }, HOLD));

  test.each(VERSIONS)("need their guard, unless they are a repeat, at version %i", (version) =>
    V1Cluster.run(async (cluster) => {
      const { guard, lease } = (await (await cluster.request("POST", "/v1/locks/l?ttl=1h")(0)).json()) as Record<string, string>;
      const [once, again, plain] = [ownKey(1), requestId(1), {}].map((key) => post(cluster, { ...key, "quorate-guard": guard }));
      const first = await deliverAll([once!, again!]);
      await cluster.request("DELETE", `/v1/locks/l/${lease}`)(0);
      expect(await deliverAll([once!, again!, plain!], 1)).toMatchObject([...first, { status: 409, body: { code: "stale_holder" } }]);
      expect(totalsOf([...first, ...(await deliverAll([post(cluster)]))])).toEqual([1, 2, 3]);
    }, version),
  );

  test.each(VERSIONS)("are recognised as repeats in a full store, at version %i", (version) =>
    V1Cluster.run(async (cluster) => {
      const keyed = [post(cluster, ownKey(1)), post(cluster, requestId(1))];
      const first = await deliverAll(keyed);
      const answers = await cluster.whileFull(() => deliverAll([...keyed, post(cluster, ownKey(2))]));
      expect(answers).toMatchObject([...first, { body: { code: "no_space" } }]);
    }, version),
  );
});

describe.each(VERSIONS)("at version %i", (version) => {
  test("a flood writes only the takes that are granted, whose repeats get their first reply", () =>
    V1Cluster.run(async (cluster) => {
      await deliverAll([take(cluster, "limit=10&per=1h")]);
      const requests = upTo(30).map((n) => take(cluster, "limit=10&per=1h", requestId(n)));
      await cluster.sync();
      const before = lastIndex(cluster);
      const answers = await deliverAll(requests, 1);
      expect(statusesOf(answers)).toEqual(upTo(30).map((n) => (n < 9 ? 200 : 429)));
      const granted = (all: readonly Answer[]) => all.filter(({ status }) => status === 200);
      expect([granted(await deliverAll(requests, 2)), lastIndex(cluster) - before]).toEqual([granted(answers), 9]);
    }, version));

  test("a reply without a command needs the same verb as one with it", () =>
    V1Cluster.run(async (cluster) => {
      const issued = await cluster.request("POST", "/v1/tokens", { allow: ["limits:api:read", "counters:c:read"], ttl: "1h" })(0);
      const reader = { authorization: `Bearer ${((await issued.json()) as { token: string }).token}` };
      await cluster.request("PUT", "/v1/limits/api/.rule", { limit: 1, per: "1h" })(0);
      await deliverAll([take(cluster, "")]);
      const add = cluster.request("POST", "/v1/counters/c", { max: 0 }, reader);
      expect(statusesOf(await deliverAll([take(cluster, "", reader), add, take(cluster, "limit=2&per=1h")]))).toEqual([403, 403, 403]);
    }, version));

  test("a member that is behind does not refuse a subject that was reset", () =>
    V1Cluster.run(async (cluster) => {
      await deliverAll([take(cluster, "limit=1&per=1h")]);
      await cluster.lag(2);
      await cluster.request("DELETE", "/v1/limits/api/ann")(0);
      expect(statusesOf(await deliverAll([take(cluster, "limit=1&per=1h")], 2))).toEqual([200]);
    }, version));

  test("a short period does not refill a long one, also after the hold", () =>
    V1Cluster.run(async (cluster) => {
      const both = async () => statusesOf([...(await deliverAll([take(cluster, "limit=2&per=1d")])), ...(await short())]);
      const short = () => deliverAll([take(cluster, "limit=1&per=1s")]);
      const answers = [await both()];
      await cluster.time.sleep(120_000);
      answers.push(await both());
      await Promise.all([endHold(cluster), cluster.time.sleep(1_000)]);
      expect([...answers, await both()].flat()).toEqual([200, 200, 200, 200, 200, 429]);
    }, version));

  test("a stored rule that becomes slower keeps idle subjects", () =>
    V1Cluster.run(async (cluster) => {
      await cluster.request("PUT", "/v1/limits/api/.rule", { limit: 1, per: "1s" })(0);
      await deliverAll([take(cluster, "")]);
      await cluster.request("PUT", "/v1/limits/api/.rule", { limit: 1, per: "1h" })(0);
      await cluster.time.sleep(60_000);
      expect(statusesOf(await deliverAll([take(cluster, "")]))).toEqual([429]);
    }, version));

  test("an addition that a bound has refused stays refused when it is delivered again", () =>
    V1Cluster.run(async (cluster) => {
      const refused = cluster.request("POST", "/v1/counters/c", { add: -1, min: 0 }, requestId(1));
      const first = await deliverAll([refused]);
      await deliverAll([cluster.request("POST", "/v1/counters/c")]);
      expect([statusesOf(first), await deliverAll([refused], 1)]).toEqual([[409], first]);
    }, version));
});

test("the leader deletes idle subjects, whose limit is listed until then", () =>
  V1Cluster.run(async (cluster) => {
    const names = async () => (await deliverAll([cluster.request("GET", "/v1/limits")]))[0]!.body["names"];
    await deliverAll([take(cluster, "limit=1&per=1s")]);
    expect(await names()).toEqual(["api"]);
    await cluster.time.sleep(40_000);
    expect([await names(), cluster.members.map(({ store }) => store.counters.subjects.size)]).toEqual([[], [0, 0, 0]]);
  }));

test("an addition that its guard has refused stays refused when it is delivered again without one", () =>
  V1Cluster.run(async (cluster) => {
    for (const guard of [{ "quorate-guard": "/quorate/locks/l/1@1" }, {}]) {
      const answers = await deliverAll([cluster.request("POST", "/v1/counters/c", undefined, { ...requestId(1), ...guard })]);
      expect(answers).toMatchObject([{ status: 409, body: { code: "stale_holder" } }]);
    }
  }));

test("a take at a member that has missed the end of the hold is counted", () =>
  V1Cluster.run(async (cluster) => {
    const statusAt = async (member: number): Promise<number> => (await take(cluster, "limit=3&per=1d")(member)).status;
    await statusAt(2);
    cluster.stopForwarding();
    await cluster.lag(2);
    await endHold(cluster);
    expect([await statusAt(0), await statusAt(2), await statusAt(0)]).toEqual([200, 200, 429]);
  }, HOLD));

test.each(VERSIONS)("the total leaves out shards that the caller may not read, at version %i", (version) =>
  V1Cluster.run(async (cluster) => {
    const issued = await cluster.request(
      "POST",
      "/v1/tokens",
      { allow: ["kv:/quorate/counters/c:read,write"], ttl: "1h" },
      signIn("root"),
    )(0);
    const narrow = { authorization: `Bearer ${((await issued.json()) as { token: string }).token}` };
    await cluster.request("POST", "/v1/counters/c", { add: 100, shards: 2 })(0);
    expect(await (await cluster.request("POST", "/v1/counters/c", undefined, narrow)(0)).json()).toMatchObject({ value: 1 });
  }, version),
);

test("an addition keeps its author", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("POST", "/v1/counters/c", undefined, { "x-request-id": "r1" })(1);
    expect(cluster.members[0]!.store.origin(await cluster.sync()).author).toMatchObject({ request: "r1" });
  }));

test("an invalid amount or another rule does not affect concurrent decisions", () =>
  V1Cluster.run(async (cluster) => {
    const queries = ["limit=10", "limit=10", "limit=10&n=11", "limit=10&n=2", "limit=20", "limit=10"];
    const answers = await deliverAll(queries.map((query) => cluster.request("POST", `/v1/limits/api/ann?per=30d&${query}`)));
    expect(answers.map(({ status, body }) => body["remaining"] ?? status)).toEqual([9, 8, 400, 6, 15, 4]);
  }));

test("an incomplete rule in the query and impossible bounds are refused by name", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("PUT", "/v1/limits/l/.rule", { limit: 100, per: "1h" })(0);
    const requests = ["limit=1", "per=1s", "burst=1"].map((query) => cluster.request("POST", `/v1/limits/l/u?${query}`));
    requests.push(cluster.request("POST", "/v1/counters/c", { min: 5, max: 1 }));
    const problems = await Promise.all(requests.map(async (deliver) => (await deliver(0)).json()));
    expect(problems).toMatchObject(["per", "limit", "limit", "min"].map((field) => ({ status: 400, field })));
  }));
