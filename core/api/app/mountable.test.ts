import { Hono } from "hono";
import { expect, test } from "vitest";
import { mountOf, mountable } from "./mountable.ts";

const echo = mountable(async (request) => Response.json([mountOf(request), new URL(request.url).pathname, await request.text()]));

test.each([
  ["/", ""],
  ["/store/", "/store"],
  ["/of/:tenant", "/of/a%2Fb"],
  ["/of/*/store", "/of/a/store"],
  ["/:year{[0-9]{4}}/store", "/2026/store"],
  ["/:tenant{[^/]+}/store", "/a%2Fb/store"],
  ["/:team{[a-z]+/[a-z]+}/store", "/a/b/store"],
])("an app mounted at %s gets the path below %j", async (route, mount) => {
  const response = await new Hono().route(route, echo).request(`${mount}/v1/kv/a%2Fb`);
  expect(await response.json()).toEqual([mount, "/v1/kv/a%2Fb", ""]);
});

test("a mounted app gets a body that middleware has read", async () => {
  const app = new Hono().use((context, next) => context.req.text().then(next)).route("/store", echo);
  expect(await (await app.request("/store/a", { method: "PUT", body: "Grüße" })).json()).toEqual(["/store", "/a", "Grüße"]);
});
