/** A confirmed revocation also holds at a member that has not applied it yet: see core/replica/access-checks.ts. */
import { expect, test } from "vitest";
import { attenuate } from "../../../core/tokens/scoped-token.ts";
import { KINDS } from "../../../core/tokens/verbs.ts";
import { APP, signIn } from "../../support/access/deployment.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";
import type { SampleServer } from "../../support/v1/sample.ts";
import { SAMPLES } from "../../support/v1/samples.ts";

const EVERYTHING = ["kv:*:read,write", ...Object.entries(KINDS).map(([kind, { verbs }]) => `${kind}:*:${Object.keys(verbs).join()}`)];
const bearer = (token: string): Record<string, string> => ({ authorization: `Bearer ${token}` });

async function issueToken(cluster: V1Cluster, user = APP, allow = ["kv:a:read,write"]): Promise<string> {
  const reply = await cluster.request("POST", "/v1/tokens", { allow, ttl: "1h" }, signIn(user))(0);
  expect(reply.status).toBe(201);
  return ((await reply.json()) as { token: string }).token;
}

async function revoke(cluster: V1Cluster, body: object | undefined, path = "/v1/tokens/revoke"): Promise<void> {
  expect((await cluster.request("POST", path, body, signIn("root"))(0)).status).toBe(204);
}

/** Lets a follower verify a token first, because virtual time does not wait for that. */
async function lagWith(cluster: V1Cluster, token: string): Promise<void> {
  await cluster.request("GET", "/v1/kv/a", undefined, bearer(token))(1);
  await cluster.sync();
  cluster.lab.delayMs = (_, to) => (to === cluster.members[1]!.memberId ? 30 : 1);
}

test("no operation writes with a revoked token", () =>
  V1Cluster.run(async (cluster) => {
    const server: SampleServer = {
      call: async (...request) => JSON.parse((await (await cluster.request(...request)(0)).text()) || "{}") as Record<string, unknown>,
    };
    const accepted: string[] = [];
    for (const sample of SAMPLES.filter(({ method, status }) => method !== "GET" && status < 400)) {
      const { path, body, headers } = await sample.request(server);
      const token = await issueToken(cluster, "root", EVERYTHING);
      await lagWith(cluster, token);
      await revoke(cluster, { token });
      const { appliedIndex } = cluster.members[0]!.status();
      const { ok } = await cluster.request(sample.method, path, body, { ...headers, ...bearer(token) })(1);
      const hasWritten = cluster.members[0]!.status().appliedIndex > appliedIndex;
      const hasSucceeded = ok && sample.path !== "/v1/batch"; // its errors are in the body
      if (hasWritten || hasSucceeded) accepted.push(`${sample.method} ${sample.path}`);
      cluster.lab.delayMs = () => 1;
      await Promise.all(cluster.lab.leases().map((lease) => cluster.members[0]!.keepAlive(lease)));
      // Later samples build on this one.
      await (await cluster.request(sample.method, path, body, headers)(0)).text();
    }
    expect(accepted).toEqual([]);
  }));

test.each<[string, (cluster: V1Cluster, token: string, parent: string) => Promise<void>]>([
  ["by itself", (cluster, token) => revoke(cluster, { token })],
  ["with its parent", (cluster, _, parent) => revoke(cluster, { token: parent })],
  ["with those of its user", (cluster) => revoke(cluster, { user: APP })],
  ["with all others", (cluster) => revoke(cluster, undefined, "/v1/tokens/void")],
])("a derived token that was revoked %s writes nothing", (_, end) =>
  V1Cluster.run(async (cluster) => {
    const parent = await issueToken(cluster);
    const token = await attenuate(parent, { allow: ["kv:a:read,write"] });
    await lagWith(cluster, token);
    await end(cluster, token, parent);
    const reply = await cluster.request("PUT", "/v1/kv/a", "v", bearer(token))(1);
    expect([reply.status, await reply.json(), cluster.lab.keys("a")]).toMatchObject([401, { outcome: "none" }, []]);
  }),
);

test("a token for one request is refused for another, also after the member has verified it", () =>
  V1Cluster.run(async (cluster) => {
    const token = await attenuate(await issueToken(cluster), { act: { method: "GET", path: "/v1/kv/a" } });
    const statusOf = async (method: string): Promise<number> =>
      (await cluster.request(method, "/v1/kv/a", undefined, bearer(token))(0)).status;
    expect([await statusOf("GET"), await statusOf("DELETE")]).toEqual([404, 401]);
  }));

test("a new leader that has not applied a revocation yet refuses the token", () =>
  V1Cluster.run(async (cluster) => {
    const token = await issueToken(cluster);
    const put = cluster.request("PUT", "/v1/kv/a", "v", bearer(token));
    await Promise.all([put(1), put(2)]);
    cluster.lab.delayMs = () => 50;
    const { store } = cluster.members[0]!;
    const revision = await cluster.sync();
    const revoking = cluster.request("POST", "/v1/tokens/revoke", { token })(0);
    while (store.revision === revision) await cluster.time.sleep(1);
    cluster.lab.isolate(cluster.lab.leader!, 60_000);
    while (cluster.members.slice(1).some((member) => member.status().leaderId === cluster.members[0]!.memberId))
      await cluster.time.sleep(1);
    expect((await Promise.all([put(1), put(2)])).map(({ status }) => status)).toEqual([401, 401]);
    await revoking;
  }));

test("a valid token writes at a lagging member while others are revoked continuously", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.lag(1);
    const revokeOne = async (): Promise<void> => revoke(cluster, { token: await issueToken(cluster) });
    await revokeOne();
    let status: number | undefined;
    void cluster
      .request(
        "PUT",
        "/v1/kv/a",
        "v",
      )(1)
      .then((reply) => (status = reply.status));
    for (let count = 0; count < 20; count++) await cluster.time.sleep(100).then(revokeOne);
    expect([status, cluster.lab.keys("a")]).toMatchObject([201, [{ version: 1 }]]);
  }));

test("credentials that only the follower can check are checked again before the leader handles a forwarded request", () =>
  V1Cluster.run(async (cluster) => {
    const token = await issueToken(cluster);
    await cluster.lag(1);
    const { store, forwarding } = cluster.members[1]!;
    const { revision } = store;
    await revoke(cluster, { token });
    const check = (): void => {
      if (store.revision > revision) throw new Error("revoked");
    };
    await expect(forwarding!.send({ release: "none" }, 0, new AbortController().signal, check)).rejects.toThrow("revoked");
  }));
