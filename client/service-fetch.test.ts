import { afterEach, beforeEach, expect, test } from "vitest";
import type { ServiceInfo } from "../core/recipes/registry/services.ts";
import { unlessAborted } from "../core/recipes/scope.ts";
import { startTestStore } from "../test/helpers/deployed-test-store.ts";
import type { TestClient, TestStore } from "../testing/test-store.ts";
import type { ServiceFetchOptions } from "./service-fetch.ts";

type Answer = (init: RequestInit) => Response | Promise<Response>;

let store: TestStore;
let client: TestClient;
let sent: string[];
let answers: Record<string, Answer>;
beforeEach(async () => {
  store = await startTestStore();
  [client, sent, answers] = [store.client(), [], {}];
});
afterEach(() => store[Symbol.asyncDispose]());

async function announce(instances: Record<string, Partial<ServiceInfo>>): Promise<void> {
  for (const [id, info] of Object.entries(instances))
    await store.run(client.q.services.announce("api", id, { url: `http://${id}/base/`, ...info }));
}

function fetch(url: string, init: RequestInit): Response | Promise<Response> {
  const { host } = new URL(url);
  sent.push(host);
  return answers[host]?.(init) ?? new Response(url);
}

const call = (method = "GET", options: ServiceFetchOptions = {}, url = "/"): Promise<Response> =>
  store.run(client.q.services.fetch("api", { fetch, zone: "eu", ...options })(url, { method }));

const failWith =
  (code: string, syscall: string): Answer =>
  () =>
    Promise.reject(new TypeError("fetch failed", { cause: Object.assign(new Error(code), { code, syscall }) }));

test("picks healthy instances by weight from one read of the list", async () => {
  await announce({ big: { weight: 9 }, small: {}, off: { weight: 0 }, weak: { status: "warning" }, gone: { status: "draining" } });
  const before = client.network.requests.length;
  for (let count = 0; count < 100; count++) await call();
  expect(new Set(sent)).toEqual(new Set(["big", "small"]));
  expect(sent.filter((id) => id === "big").length).toBeGreaterThan(75);
  expect(client.network.requests.length - before).toBe(1);
  await expect(call("GET", { tag: "v2" })).rejects.toMatchObject({ reason: "nothingThere" });
});

test("uses only the path and query of the URL", async () => {
  await announce({ one: {} });
  expect(await (await call("GET", {}, "https://other/../a%2Fb?c=d")).text()).toBe("http://one/base/a%2Fb?c=d");
});

test.each<[string, string, Answer, string[]]>([
  ["GET", "a reset", failWith("ECONNRESET", "read"), ["near", "far"]],
  ["GET", "503", () => new Response(null, { status: 503 }), ["near", "far"]],
  ["GET", "no response", ({ signal }) => unlessAborted(new Promise(() => {}), signal!), ["near", "far"]],
  ["POST", "a refused connection", failWith("ECONNREFUSED", "connect"), ["near", "far"]],
  ["POST", "a reset", failWith("ECONNRESET", "read"), ["near"]],
  ["POST", "a lost route", failWith("EHOSTUNREACH", "read"), ["near"]],
  ["POST", "503", () => new Response(null, { status: 503 }), ["near"]],
])("%s after %s is retried only if that is safe, and the instance is avoided for a while", async (method, _, answer, tried) => {
  await announce({ near: { zone: "eu" }, far: {} });
  answers = { near: answer };
  const [result] = await Promise.allSettled([call(method)]);
  expect(result.status === "fulfilled" && result.value.ok).toBe(tried.includes("far"));
  answers = {};
  await call(method);
  await store.advance(10_000);
  await call(method);
  expect(sent).toEqual([...tried, "far", "near"]);
});

test("uses the last list for a bounded time without the store, and leaves nothing running", async () => {
  await announce({ one: {} });
  await call();
  client.network.partition();
  await store.advance(60_000);
  const startMs = store.time.now;
  for (let count = 0; count < 5; count++) await call();
  expect(store.time.now - startMs).toBeLessThanOrEqual(1_000);
  const before = client.network.requests.length;
  await store.advance(300_000);
  expect(client.network.requests.length).toBe(before);
  await expect(call()).rejects.toMatchObject({ code: "unavailable" });
  client.network.heal();
  expect((await call()).ok).toBe(true);
});

test("refuses a duration without a unit", () => {
  expect(() => client.q.services.fetch("api", { maxAge: "5" })).toThrow("maxAge must be a duration with a unit");
});
