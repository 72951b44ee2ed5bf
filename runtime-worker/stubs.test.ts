/** The Worker and the binding client, with objects that fail as those of the platform do. */
import { Hono } from "hono";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { addToCounter, connect, fromEnv } from "../client/tiny.ts";
import { platform } from "../client/host.ts";
import { ascii } from "../core/bytes/bytes.ts";
import { oneKey } from "../core/recipes/requests.ts";
import { fromContext } from "../client/hono/hono.ts";
import { TestStore } from "../testing/test-store.ts";
import { fetchStore } from "./package.ts";

const RETRYABLE = { retryable: true };
const OVERLOADED = { retryable: true, overloaded: true };

/** A binding whose first requests fail with these flags. Like the platform's, a stub stays broken. */
function failing(...failures: object[]) {
  const sent: { id: unknown; options: unknown; body: string }[] = [];
  const within = (jurisdiction: string) => ({
    jurisdiction: within,
    idFromName: (name: string) => `${jurisdiction}:${name}`,
    get: (id: unknown, options?: unknown) => {
      let failure: object | undefined;
      return {
        fetch: async (input: Request | string, init?: RequestInit): Promise<Response> => {
          sent.push({ id, options, body: await new Request(input, init).text() });
          failure ??= failures.shift();
          if (failure !== undefined) throw Object.assign(new Error("failed"), failure);
          return Response.json({ id: "1", ttl: 5, remaining: 5 });
        },
      };
    },
  });
  return { sent, env: { NAMESPACES: within(""), DIRECTORY: within("") } };
}

const request = (path: string, init?: RequestInit): Request => new Request(`https://store.example${path}`, init);
const always = (failure: object): object[] => Array.from({ length: 20 }, () => failure);

describe("the Worker", () => {
  beforeEach(() => void vi.spyOn(console, "error").mockImplementation(() => {}));
  afterEach(() => void vi.restoreAllMocks());

  test.each([
    ["/v1/kv/a", { method: "GET" }, ""],
    ["/ns/a/v3/kv/range", { method: "POST", body: '{"key":"YQ=="}' }, '{"key":"YQ=="}'],
    ["/admin/namespaces", { headers: { authorization: "Bearer secret" } }, ""],
  ])("retries the read %s with a new stub", async (path, init, body) => {
    const { env, sent } = failing(RETRYABLE, RETRYABLE);
    expect((await fetchStore(request(path, init), Object.assign(env, { ADMIN_TOKEN: "secret" }))).status).toBe(200);
    expect(sent.map((one) => one.body)).toEqual([body, body, body]);
  });

  test.each([
    ["a read that keeps failing", "GET", RETRYABLE, 3, { outcome: "none" }],
    ["a read that is not retryable", "GET", {}, 1, { outcome: "none" }],
    ["a read of an overloaded object", "GET", OVERLOADED, 1, { outcome: "none", overloaded: true }],
    ["a write", "PUT", RETRYABLE, 1, { outcome: "unknown" }],
  ])("responds to %s with a 503 that pages can read", async (_, method, failure, attempts, fields) => {
    const { env, sent } = failing(...always(failure));
    const headers = { origin: "https://app.example" };
    const reply = await fetchStore(request("/ns/a/v1/kv/a", { method, headers }), Object.assign(env, { CORS: headers.origin }));
    expect(await reply.json()).toMatchObject({ status: 503, code: "unavailable", ...fields });
    expect(Object.fromEntries(reply.headers)).toMatchObject({
      "access-control-allow-origin": headers.origin,
      "access-control-expose-headers": expect.stringContaining("retry-after"),
      vary: "origin",
    });
    expect(sent).toHaveLength(attempts);
  });

  test("answers a preflight that its object does not, for allowed origins only", async () => {
    const env = { ...failing(...always(OVERLOADED)).env, CORS: "https://app.example" };
    const allowed = async (origin: string) => {
      const { status, headers } = await fetchStore(request("/v1/kv/a", { method: "OPTIONS", headers: { origin } }), env);
      return [status, headers.get("access-control-allow-origin")];
    };
    expect(await allowed("https://app.example")).toEqual([204, "https://app.example"]);
    expect(await allowed("https://other.example")).toEqual([204, null]);
  });

  test.each(["URL", "binding"])("lets a client by %s retry a write whose object was reset, and applies it once", async (way) => {
    await using store = await TestStore.start();
    const { network } = store.client();
    network.fault = ({ number }) => (number === 1 ? "loseReply" : "none");
    const fetch = async (input: Request | string, init?: RequestInit): Promise<Response> => {
      const sent = new Request(input, init);
      const url = sent.url.replace("/ns/default", "");
      return store.run(network.fetch(url, { method: sent.method, headers: sent.headers, body: await sent.text() }));
    };
    const binding = { idFromName: (name: string) => name, get: () => ({ fetch }) };
    const env = { ...failing().env, NAMESPACES: binding };
    const q = connect(
      way === "URL" ? { url: "https://store.example", fetch: (url, init) => fetchStore(new Request(url, init), env) } : { binding },
    );

    expect(await addToCounter(q, "c", 1n)).toMatchObject({ value: 1n });
    expect(network.requests).toHaveLength(2);
  });

  test("makes its clients stop at an overloaded object", async () => {
    const { env, sent } = failing(...always(OVERLOADED));
    const q = connect({ url: "https://store.example", fetch: (url, init) => fetchStore(new Request(url, init), env) });
    await expect(q.kv.get("a")).rejects.toMatchObject({ reason: "unavailable", details: { overloaded: true } });
    expect(sent).toHaveLength(1);
  });
});

describe("a client with a binding", () => {
  test("retries a read with a new stub", async () => {
    const { env, sent } = failing(RETRYABLE);
    expect(await connect({ binding: env.NAMESPACES }).store.remaining("1")).toBe(5);
    expect(sent).toHaveLength(2);
  });

  test("does not retry at an overloaded object, and neither do recipes", async () => {
    const { env, sent } = failing(...always(OVERLOADED));
    const q = connect({ binding: env.NAMESPACES });
    await expect(q.kv.get("a")).rejects.toMatchObject({ details: { overloaded: true } });
    await expect(addToCounter(q, "c", 1n)).rejects.toMatchObject({ details: { overloaded: true } });
    expect(sent).toHaveLength(2);
  });

  test("resumes a watch of an overloaded object only after seconds", async () => {
    const stop = new AbortController();
    const { env, sent } = failing(...always(OVERLOADED));
    let pauseMs = 0;
    const sleep = (ms: number, signal?: AbortSignal): Promise<void> => {
      if (sent.length > 0) [pauseMs] = [ms, stop.abort()];
      return platform.sleep(ms, signal);
    };
    const { store } = connect({ binding: env.NAMESPACES, platform: { ...platform, sleep } });
    const watch = store.watch({ ...oneKey(ascii("a")), startRevision: 1, signal: stop.signal });
    expect(await watch[Symbol.asyncIterator]().next()).toMatchObject({ done: true });
    expect(pauseMs).toBeGreaterThanOrEqual(2_500);
  });

  test.each([
    ["eu", "weur"],
    ["us", "apac-ne"],
    ["fedramp-high", "apac-se"],
  ])("reaches the same object as the Worker, with JURISDICTION %s and LOCATION_HINT %s", async (JURISDICTION, LOCATION_HINT) => {
    const { env: bindings, sent } = failing();
    const env = { ...bindings, JURISDICTION, LOCATION_HINT };
    await fetchStore(request("/v1/kv/a"), env);
    await fromEnv(env).store.remaining("1");
    await new Hono().get("/", async (c) => c.json(await fromContext(c).store.remaining("1"))).request("/", {}, env);
    const expected = { id: `${JURISDICTION}:default`, options: { locationHint: LOCATION_HINT }, body: "" };
    expect(sent).toEqual([expected, expected, expected]);
  });

  test("is not used if the Worker has QUORATE_URL", async () => {
    const fetch = vi.fn(async (_url: string) => Response.json({ remaining: 7 }));
    expect(await fromEnv({ ...failing().env, QUORATE_URL: "https://other.example" }, { fetch }).store.remaining("1")).toBe(7);
  });

  test("refuses an unknown jurisdiction or location", () => {
    expect(() => fromEnv({ ...failing().env, JURISDICTION: "mars" })).toThrow(/jurisdiction is "mars"; expected one of eu/);
    expect(() => fromEnv({ ...failing().env, LOCATION_HINT: "moon" })).toThrow(/locationHint is "moon".*LOCATION_HINT/);
  });
});
