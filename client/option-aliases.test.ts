/** Renamed options and exports work under both their current and their deprecated names. */
import { Hono, type MiddlewareHandler } from "hono";
import { afterEach, beforeEach, describe, expect, expectTypeOf, test, vi } from "vitest";
import { startTestStore } from "../test/helpers/deployed-test-store.ts";
import type { TestClient, TestStore } from "../testing/test-store.ts";
import * as sdk from "./client.ts";
import { config, exclusive, idempotent } from "./hono/hono.ts";
import { rateLimitStore } from "./stores/rate-limiter.ts";

let store: TestStore;
let client: TestClient;
beforeEach(async () => {
  store = await startTestStore();
  client = store.client();
});
afterEach(() => store[Symbol.asyncDispose]());

async function post(middleware: MiddlewareHandler, handler = (): void => {}): Promise<Response> {
  const app = new Hono().post("/", middleware, (c) => (handler(), c.text("done")));
  return app.request("/", { method: "POST", headers: { "idempotency-key": "a" } });
}

describe.each([{ timeout: "300ms" }, { patience: "300ms" }, { timeout: "300ms", patience: "1m" }])("%j", (options) => {
  test.each<[string, () => Promise<unknown>]>([
    ["Limiter", () => client.q.limiter("a", { limit: 1, per: "1s", ...options }).take("me")],
    ["config", () => post(config(client.q, "a", {}, options))],
    ["exclusive", () => post(exclusive(client.q, "a", options))],
    [
      "rateLimitStore",
      () => {
        const limits = rateLimitStore(client.q, "a", options);
        limits.init({ limit: 1, windowMs: 1_000, skipFailedRequests: false, skipSuccessfulRequests: false });
        return limits.increment("me");
      },
    ],
  ])("is the timeout of %s", async (_, call) => {
    client.network.partition();
    await store.run(call());
    expect(store.time.now).toBeCloseTo(300, -2);
  });

  test("is how long idempotent waits to save a response", async () => {
    await store.run(post(idempotent(client.q, { ...options, owner: () => "ada" }), () => client.network.partition()));
    expect(store.time.now).toBeCloseTo(300, -2);
  });
});

test.each(["timeout", "patience"])("an invalid %s is rejected by its own name", (name) => {
  expect(() => client.q.limiter("a", { [name]: "soon" })).toThrow(name);
});

test.each(["retention", "keep"])("%s is how long idempotent replays a response", async (name) => {
  const [middleware, handler] = [idempotent(client.q, { owner: () => "ada", [name]: "10s" }), vi.fn<() => void>()];
  for (const ms of [0, 9_000, 60_000]) {
    await store.advance(ms);
    await store.run(post(middleware, handler));
  }
  expect(handler).toHaveBeenCalledTimes(2);
});

test.each(["shouldStore", "keeps"])("%s decides whether idempotent stores a response", async (name) => {
  await store.run(post(idempotent(client.q, { owner: () => "ada", [name]: () => false })));
  expect(store.keys("idempotent/")).toEqual({});
});

test.each(["shouldRetry", "isPassing"])("%s decides whether a recipe retries", async (name) => {
  const range = vi.spyOn(client.q.store, "range").mockRejectedValueOnce(new Error("once"));
  await store.run(sdk.barrierState(client.q, "a", { [name]: () => true }));
  expect(range).toHaveBeenCalledTimes(2);
});

test("deprecated exports equal their replacements", () => {
  expect(sdk.untilWorthIt).toBe(sdk.waitForMessages);
  expectTypeOf<sdk.TurnOptions>().toEqualTypeOf<sdk.AcquireOptions>();
  expectTypeOf<sdk.Flying>().toEqualTypeOf<sdk.InFlightMessage>();
  expectTypeOf<sdk.Act>().toEqualTypeOf<sdk.AllowedRequest>();
});

test.each([
  [0, "at least 1ms"],
  [NaN, "it is NaN"],
  [Infinity, "it is Infinity"],
])("the timeout %d is rejected", (timeout, message) => {
  expect(() => client.q.limiter("a", { timeout: timeout as never })).toThrow(message);
});

test("a limiter with a patience of 0 still sends its request", async () => {
  client.network.latencyMs = () => 10;
  expect(await store.run(client.q.limiter("a", { limit: 1, per: "1s", patience: 0 }).take("me"))).toMatchObject({ by: "store" });
});
