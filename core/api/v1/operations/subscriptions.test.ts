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
    expect(all).toEqual([{ name: "s", source: { prefix: "a/" }, queue: "q", cursor, problem: null }]);
  }));

test.each([
  [{ source: { prefix: "/quorate/targets/" } }, "source.prefix"],
  [{ source: { topic: "t", service: "s" } }, "exactly one"],
  [{ source: { topic: "t" }, target: { url: "http://127.0.0.1/" } }, "cannot send requests"],
])("%j is refused, and nothing is stored", (body, cause) =>
  V1Cluster.run(async (cluster) => {
    const response = await cluster.request("PUT", PATH, body)(0);
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(cause)]);
    expect((await cluster.request("GET", PATH)(0)).status).toBe(404);
  }),
);
