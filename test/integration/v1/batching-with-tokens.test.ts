/** Requests with equal permissions share log entries, and no request gains or loses a permission by that. */
import { describe, expect, test } from "vitest";
import { APP } from "../../support/access/deployment.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

type Headers = Record<string, string>;

const ALLOW = ["queues:q:take", "counters:c:add", "limits:l:take"];
const TAKE = "/v1/queues/q/take";
const REQUESTS = 60;

/** Fills the queue and stores the rule. Returns a function that issues tokens. */
async function prepare(cluster: V1Cluster): Promise<(allow: readonly string[]) => Promise<Headers>> {
  for (let n = 0; n < REQUESTS; n++) await cluster.request("POST", "/v1/queues/q", "job")(0);
  await cluster.request("PUT", "/v1/limits/l/.rule", { limit: 1_000, per: "1h" })(0);
  return async (allow) => {
    const reply = await cluster.request("POST", "/v1/tokens", { allow, ttl: "1h" })(0);
    expect(reply.status, await reply.clone().text()).toBe(201);
    const headers = { authorization: `Bearer ${((await reply.json()) as { token: string }).token}` };
    await cluster.request("GET", "/v1/queues/q", undefined, headers)(0); // verifies the signature, which takes real time
    return headers;
  };
}

/** Sends concurrent requests that use the tokens in turn. */
async function sendAll(cluster: V1Cluster, path: string, tokens: readonly Headers[]): Promise<number[]> {
  const replies = Array.from({ length: REQUESTS }, (_, n) => cluster.request("POST", path, undefined, tokens[n % tokens.length])(0));
  return (await Promise.all(replies)).map(({ status }) => status);
}

describe("concurrent requests", () => {
  test.each([1, 2])("for messages with %i token(s) share log entries", (count) =>
    V1Cluster.run(async (cluster) => {
      const issue = await prepare(cluster);
      const tokens = [await issue(ALLOW), await issue(ALLOW)].slice(0, count);
      const before = cluster.members[0]!.status().appliedIndex;
      expect(new Set(await sendAll(cluster, TAKE, tokens))).toEqual(new Set([200]));
      expect(cluster.members[0]!.status().appliedIndex - before).toBeLessThan(15);
    }),
  );

  test.each([TAKE, "/v1/counters/c", "/v1/limits/l/ann"])("to %s are each checked against their own token", (path) =>
    V1Cluster.run(async (cluster) => {
      const issue = await prepare(cluster);
      const statuses = await sendAll(cluster, path, [await issue(ALLOW), await issue(["queues:other:take"]), { authorization: "" }]);
      expect(statuses).toEqual(statuses.map((_, n) => [200, 403, 401][n % 3]));
    }),
  );
});

test("the history names the user and the token of combined takes", () =>
  V1Cluster.run(async (cluster) => {
    const issue = await prepare(cluster);
    await sendAll(cluster, TAKE, [await issue(ALLOW)]);
    const { store } = cluster.members[0]!;
    expect(store.origin(store.revision).author).toMatchObject({ user: APP, token: expect.stringMatching(/./) as string });
  }));

describe("concurrent takes of different subjects", () => {
  const takeAll = async (cluster: V1Cluster, takes: readonly (readonly [path: string, Headers])[]): Promise<number[]> => {
    const replies = takes.map(([path, headers]) => cluster.request("POST", `/v1/limits/l/${path}`, undefined, headers)(0));
    return (await Promise.all(replies)).map(({ status }) => status);
  };

  test("are each checked against their own token, also for their rule", () =>
    V1Cluster.run(
      async (cluster) => {
        const issue = await prepare(cluster);
        const tokens = [await issue(["limits:l:manage"]), await issue(ALLOW), await issue(["limits:other:take"])];
        const takesWith = (query: string) => [0, 1, 2, 0, 1, 2].map((token, n) => [`user${n}${query}`, tokens[token]!] as const);
        expect(await takeAll(cluster, takesWith(""))).toEqual([200, 200, 403, 200, 200, 403]);
        expect(await takeAll(cluster, takesWith("?limit=5000&per=1h"))).toEqual([200, 403, 403, 200, 403, 403]);
      },
      { allow: ["limits:l:manage"] },
    ));

  test("are allowed or denied singly if a token has only some of their keys", () =>
    V1Cluster.run(
      async (cluster) => {
        const issue = await prepare(cluster);
        const token = await issue(["kv:/quorate/limits/l/a*:read,write", "kv:/quorate/limits/l/.rule:read"]);
        const takes = ["ann", "bob", "abe", "cy"].map((subject) => [subject, token] as const);
        expect(await takeAll(cluster, takes)).toEqual([200, 403, 200, 403]);
      },
      { allow: ["kv:/quorate/limits/l/*:read,write"] },
    ));
});
