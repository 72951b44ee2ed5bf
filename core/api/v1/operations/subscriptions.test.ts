import { expect, test } from "vitest";
import { V1Cluster } from "../../../../test/helpers/v1-cluster.ts";

const PATH = "/v1/subscriptions/s";

test("declaring a subscription again writes nothing, and another queue keeps its cursor", () =>
  V1Cluster.run(async (cluster) => {
    const declare = (more = {}) => cluster.request("PUT", PATH, { source: { prefix: "a/" }, ...more })(1);
    expect((await declare()).status).toBe(201);
    const cursor = await cluster.sync();
    expect((await declare()).status).toBe(200);
    expect(await cluster.sync()).toBe(cursor);
    await declare({ queue: "q" });
    const all = await (await cluster.request("GET", "/v1/subscriptions")(2)).json();
    expect(all).toEqual([{ name: "s", source: { prefix: "a/" }, queue: "q", cursor, by: "app", problem: null }]);
  }));

test.each([
  [{ source: { prefix: "/quorate/targets/" } }, "source.prefix"],
  [{ source: { topic: "t", service: "s" } }, "exactly one"],
  [{ source: { topic: "t" }, target: { url: "ftp://127.0.0.1/" } }, "http or https URL"],
])("%j is refused, and nothing is stored", (body, cause) =>
  V1Cluster.run(async (cluster) => {
    const response = await cluster.request("PUT", PATH, body)(0);
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(cause)]);
    expect((await cluster.request("GET", PATH)(0)).status).toBe(404);
  }),
);

test("one transaction declares source and target, and a repeat keeps the secret", () =>
  V1Cluster.run(async (cluster) => {
    const declare = cluster.request("PUT", PATH, { source: { topic: "t" }, target: { url: "http://127.0.0.1/" } });
    const revision = (await cluster.sync()) + 1;
    const first = await (await declare(0)).json();
    expect(first).toMatchObject({ cursor: revision, target: { queue: "s", revision }, secret: expect.stringMatching(/^whsec_/) });
    expect(await (await declare(1)).json()).toEqual(first);
    expect(await cluster.sync()).toBe(revision);
  }));
