/** Caches, embedded apps and OpenAPI tools must all arrive at the namespace that a request names. */
import { Hono } from "hono";
import { afterAll, beforeAll, expect, test } from "vitest";
import { tempDir } from "../test/helpers/temp-dir.ts";
import { type RunningServer, startServer } from "./server.ts";

let server: RunningServer;
beforeAll(async () => {
  const namespaces = { namespaces: ["team"], "namespace-host-suffix": "store.test" };
  server = await startServer({ "data-dir": tempDir("selection"), "listen-client-urls": ["http://127.0.0.1:0"], ...namespaces });
  await server.serving;
  for (const name of ["default", "team"]) await server.app.request(`/ns/${name}/v1/kv/k`, { method: "PUT", body: name });
});
afterAll(() => server.close());

test.each([
  ["/v1/kv/k", "quorate-namespace"],
  ["/v1/services/web", "accept, quorate-namespace"],
])("the cacheable response of %s varies by namespace, even in the default one", async (path, vary) => {
  expect((await fetch(server.urls[0] + path)).headers.get("vary")).toBe(vary);
});

test("the embedded app selects the namespace by the host name in the URL", async () => {
  expect(await (await server.app.request("http://team.store.test/v1/kv/k")).text()).toBe("team");
});

test.each(["/store", "/store/ns/team"])("the OpenAPI document at %s names that path as its server", async (base) => {
  const url = `http://app.test${base}/v1/openapi.json`;
  const response = await new Hono().route("/store", server.app).request(url);
  const { servers } = (await response.json()) as { servers: { url: string }[] };
  expect(servers.map((one) => new URL(one.url, url).pathname)).toEqual([`${base}/`]);
});
