import { Hono, type HonoRequest } from "hono";
import { Hono as Hono5 } from "hono-5";
import { routePath } from "hono/route";
import { expect, test } from "vitest";
import { hasUserHandlers, mountOf, mountable } from "./mountable.ts";

const IS_HONO_5 = Object.is(Hono, Hono5);

const newApp = () => mountable(async (request) => Response.json([mountOf(request), new URL(request.url).pathname, await request.text()]));
const echo = newApp();

test.each([
  ["/", ""],
  ["/store/", "/store"],
  ["/of/:tenant", "/of/a%2Fb"],
  ["/of/*/store", "/of/a/store"],
  ["/:year{[0-9]{4}}/store", "/2026/store"],
  ["/:tenant{[^/]+}/store", "/a%2Fb/store"],
  ["/:team{[a-z]+/[a-z]+}/store", "/a/b/store"],
  ["/:name{[a-z]+}/:key{[0-9]+}", "/a/1"],
])("an app mounted at %s gets the path below %j", async (route, mount) => {
  const app = new Hono().route(route, echo);
  for (const path of ["/v1/kv/a%2Fb", "/v1/kv/", "/v1/kv/%FF%0A//b", "/v1/locks/a%2Fb", "/ns/orders/v1/kv/a/b", "/v2/keys/a"])
    expect(await (await app.request(mount + path)).json()).toEqual([mount, path, ""]);
});

test("the outer app may be from another copy of Hono 5", async () => {
  const app = new Hono5().use((_, next) => next()).route("/of/:tenant", echo as unknown as Hono5);
  expect(await (await app.request("/of/a/v1/kv/b")).json()).toEqual(["/of/a", "/v1/kv/b", ""]);
});

test("a mounted app gets a body that middleware has read", async () => {
  const app = new Hono().use((context, next) => context.req.text().then(next)).route("/store", echo);
  expect(await (await app.request("/store/a", { method: "PUT", body: "Grüße" })).json()).toEqual(["/store", "/a", "Grüße"]);
});

const READERS = {
  text: (request) => request.text(),
  json: (request) => request.json(),
  formData: (request) => request.formData(),
  blob: (request) => request.blob(),
  "bytes, then text": (request) => request.arrayBuffer().then(() => request.text()),
  "text, then bytes": (request) => request.text().then(() => request.arrayBuffer()),
  "json of Hono 4.2": (request) => (request.bodyCache.json = request.raw.json()),
  raw: (request) => request.raw.text(),
} satisfies Record<string, (request: HonoRequest) => Promise<unknown>>;
const BOM = "\xef\xbb\xbf";

test.each([
  ["own", "text", "\xff\x00\x80", "kept"],
  ["own", "json", `${BOM}{ }`, "kept"],
  ["own", "formData", "a=1", "kept"],
  ["own", "raw", "a", "refused"],
  ["outer", "json", '[ "\xc3\xbc" ]', "kept"],
  ["outer", "blob", "\xff", "kept"],
  ["outer", "bytes, then text", "\xff", "kept"],
  ["outer", "text, then bytes", "\xff", "refused"],
  ["outer", "text", "\xf0\x90\x80", "refused"], // as long as its replacement character
  ["outer", "text", `${BOM}a`, "refused"],
  ["outer, without a length", "text", `${BOM}a`, "refused"],
  ["outer", "formData", "a=1", IS_HONO_5 ? "kept" : "refused"],
  ["outer", "json of Hono 4.2", "1e2", "refused"],
] as const)("after middleware (%s) has read %s, the body %j is %s", async (where, reader, sent, outcome) => {
  const received: Uint8Array[] = [];
  const own = mountable(async (request) => (received.push(new Uint8Array(await request.arrayBuffer())), new Response()));
  const outer = new Hono();
  (where === "own" ? (own as Hono) : outer).use((context, next) => READERS[reader](context.req).then(next));
  const body = Uint8Array.from(sent, (char) => char.charCodeAt(0));
  const headers = new Headers({ host: "localhost", "content-type": "application/x-www-form-urlencoded" });
  if (where === "outer") headers.set("content-length", String(body.length));
  const response = await outer.route("/store", own).request("/store/v1/kv/a", { method: "PUT", headers, body });
  expect([response.status, received]).toEqual(outcome === "kept" ? [200, [body]] : [500, []]);
  if (outcome === "refused") expect(await response.text()).toContain("c.req.arrayBuffer()");
});

test("v1 operations are routes, and middleware sees which one handled a request", async () => {
  const app = newApp();
  const matched: string[] = [];
  app.use(async (context, next) => {
    await next();
    // Hono 5 returns to the route of the middleware after `next()`.
    matched.push(routePath(context, context.req.routeIndex + Number(IS_HONO_5)));
  });
  for (const path of ["/v1/kv/a/b", "/ns/orders/v1/locks/a", "/v1/config/a/rollout", "/v1/config/a/b", "/health"]) await app.request(path);
  expect(matched).toEqual(["/v1/kv/:key{.*}", "/ns/:ns/v1/locks/:name", "/v1/config/:name/rollout", "/v1/config/:name/:key", "/*"]);
  expect(app.routes).toContainEqual(expect.objectContaining({ method: "POST", path: "/v1/txn" }));
});

test.each(["", "/store"])("handlers added after the first request run in order before the store at %j", async (mount) => {
  const app = newApp();
  await app.request("/v1/kv/a");
  expect(hasUserHandlers(app)).toBe(false);
  app.use((context, next) => (context.header("x-order", "first"), next()));
  expect(hasUserHandlers(app)).toBe(true);
  app.use((context, next) => (context.header("x-order", "second", { append: true }), next()));
  app.basePath("/v1").use("/locks/:name", async (context) => context.text(context.req.param("name"), 403));
  app.route(
    "/own",
    new Hono().get("/page", (context) => context.text("page")),
  );
  const served = mount === "" ? app : new Hono().route(mount, app);
  const get = async (path: string) => {
    const response = await served.request(mount + path);
    return [response.status, response.headers.get("x-order"), await response.text()];
  };
  expect(await get("/v1/kv/a")).toEqual([200, "first, second", JSON.stringify([mount, "/v1/kv/a", ""])]);
  expect(await get("/v1/locks/a")).toEqual([403, "first, second", "a"]);
  expect(await get("/own/page")).toEqual([200, "first, second", "page"]);
});

test("middleware can change a response whose headers are immutable", async () => {
  const app = mountable(() => Response.redirect("http://localhost/a"));
  app.use((context, next) => next().then(() => context.res.headers.set("x-added", "1")));
  expect((await app.request("/v1/kv/a")).headers.get("x-added")).toBe("1");
});
