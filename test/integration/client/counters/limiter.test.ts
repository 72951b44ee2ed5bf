/** What a limiter decides without the store: by its reservation, by a recent refusal, and by its fallback. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type FullClient, connect } from "../../../../client/all.ts";
import { takeFromLimit } from "../../../../client/tiny.ts";
import type { TestNetwork, TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";

const RULE = { limit: 10, per: "1s", burst: 4 };

let store: TestStore;
let q: FullClient;
let network: TestNetwork;
beforeEach(async () => {
  store = await startTestStore({ allow: ["limits:api:manage"] });
  ({ q, network } = store.client());
});
afterEach(() => store[Symbol.asyncDispose]());

const run = <T>(work: Promise<T>): Promise<T> => store.run(work);

describe("a reservation", () => {
  test("is used without requests, until it expires", async () => {
    const limiter = q.limiter("api", { limit: 10, per: "1s", burst: 20, reserve: 10, for: "2s" });
    const all = await run(Promise.all(Array.from({ length: 10 }, () => limiter.take("me"))));
    expect([all.every(({ ok }) => ok), all.at(-1)!.remaining, network.requests.length]).toEqual([true, 10, 1]);
    await run(limiter.take("me"));
    await store.advance(2_000);
    expect([(await run(limiter.take("me"))).ok, network.requests.length]).toEqual([true, 3]);
  });

  test.each([
    [6, 10, 96],
    [7, 8, 98],
  ])("keeps the rest of the last one: %i at a time, %i reserved", async (n, reserve, expected) => {
    const limiter = q.limiter("api", { limit: 100, per: "1d", reserve, for: "1m" });
    let tokens = 0;
    for (let sent = 0; sent < 20; sent++) if ((await run(limiter.take("me", n))).ok) tokens += n;
    expect([tokens, (await run(limiter.take("me", 100 - expected))).ok]).toEqual([expected, true]);
  });

  test("that expires before a retry does not shorten the time to wait", async () => {
    const limiter = q.limiter("api", { limit: 10, per: "10s", reserve: 10, for: "500ms" });
    await run(limiter.take("me", 6));
    await store.advance((await run(limiter.take("me", 6))).retryAfterMs);
    expect((await run(limiter.take("me", 6))).ok).toBe(true);
  });

  test("is kept if it was made during a slow reset", async () => {
    const limiter = q.limiter("api", { limit: 10, per: "1h", reserve: 10, for: "1m" });
    network.latencyMs = () => 100;
    const slow = limiter.reset("me");
    await store.advance(150); // carried out, but not yet reported
    network.latencyMs = () => 0;
    await run(Promise.all([limiter.take("me"), slow]));
    expect(await run(limiter.take("me"))).toMatchObject({ ok: true, remaining: 8 });
  });

  test("is not spent on an invalid amount", async () => {
    const limiter = q.limiter("api", { ...RULE, reserve: 5 });
    const { remaining } = await run(limiter.take("me"));
    for (const n of [-1, 0, 1.5, Number.NaN]) await expect(run(limiter.take("me", n))).rejects.toMatchObject({ details: { field: "n" } });
    expect(await run(limiter.take("me"))).toMatchObject({ remaining: remaining - 1 });
  });
});

describe("a refusal", () => {
  const HOURLY = { limit: 1, per: "1h" };
  const take = (rule: object = HOURLY, subject = "me") => run(q.limiter("api", rule).take(subject));
  const exhaust = async (rule?: object) => expect([(await take(rule)).ok, (await take(rule)).ok]).toEqual([true, false]);

  test("is repeated by every limiter of the process for a second", async () => {
    await exhaust();
    await store.advance(999);
    expect([await take(), network.requests.length]).toEqual([{ ok: false, remaining: 0, retryAfterMs: 3_599_001, by: "store" }, 2]);
    await store.advance(1);
    expect([(await take()).ok, network.requests.length]).toEqual([false, 3]);
  });

  test("ends with its time to wait", async () => {
    await exhaust({ limit: 1, per: "100ms" });
    await store.advance(100);
    expect((await take({ limit: 1, per: "100ms" })).ok).toBe(true);
  });

  test("does not apply to another subject or rule, or to the repeat of a take that was granted", async () => {
    const keyed = () => run(takeFromLimit(q, "api", "me", { rule: HOURLY, idempotencyKey: "k" }));
    await keyed();
    expect([await take(), await take(HOURLY, "you"), await take({ ...HOURLY, limit: 2 }), await keyed()].map(({ ok }) => ok)).toEqual([
      ...[false, true, true, true],
    ]);
  });

  test.each<[string, (other: ReturnType<FullClient["limiter"]>) => Promise<void>]>([
    ["reset", (other) => other.reset("me")],
    ["a new rule", (other) => other.setRule({ ...HOURLY, limit: 2 })],
    ["a deletion", (other) => other.delete().then(() => other.setRule(HOURLY))],
  ])("ends with %s by any client of the process", async (_, change) => {
    await run(q.limiter("api").setRule(HOURLY));
    await exhaust({});
    await run(change(store.client().q.limiter("api")));
    expect((await take({})).ok).toBe(true);
  });

  test("is not kept if a reset overtakes its response", async () => {
    await take();
    network.latencyMs = () => 100;
    const slow = q.limiter("api", HOURLY).take("me");
    await store.advance(150);
    await run(Promise.all([store.client().q.limiter("api").reset("me"), slow]));
    expect([(await slow).ok, (await take()).ok]).toEqual([false, true]);
  });

  test("is shared by clients with the same token and caller, and by no others", async () => {
    let requests = 0;
    const refusal = {
      code: "limited",
      status: 429,
      detail: "",
      outcome: "none",
      retryAfterMs: 5_000,
      remaining: 0,
      limit: 1,
      resetMs: 5_000,
    };
    const fetch = async () => (
      requests++,
      Response.json(refusal, { status: 429, headers: { "content-type": "application/problem+json" } })
    );
    const platform = {
      monotonicMs: () => 0,
      wallMs: () => 0,
      randomBytes: (count: number) => new Uint8Array(count),
      sleep: store.time.sleep.bind(store.time),
    };
    const unnamed = { token: undefined, caller: undefined };
    const counts = [];
    for (const given of [{}, {}, { token: "other" }, { caller: "other" }, unnamed, unnamed]) {
      await run(
        connect({ url: "http://store.test", token: "t", caller: "app", fetch, platform, ...given })
          .limiter("api", HOURLY)
          .take("me"),
      );
      counts.push(requests);
    }
    expect(counts).toEqual([1, 1, 2, 3, 4, 5]);
  });
});

describe("if the store does not respond", () => {
  beforeEach(() => void (network.fault = () => "refuse"));

  test.each([
    ["deny", { ok: false, retryAfterMs: 1_000, by: "error" }],
    ["allow", { ok: true, retryAfterMs: 0, by: "error" }],
  ] as const)("a limiter falls back to %s", async (onError, expected) => {
    const began = store.time.now;
    expect(await run(q.limiter("api", { ...RULE, onError }).take("me"))).toMatchObject(expected);
    expect(store.time.now - began).toBeLessThanOrEqual(1_100);
  });

  test("a limiter applies its local rule", async () => {
    const limiter = q.limiter("api", { ...RULE, onError: { local: { limit: 1, per: "1m", burst: 2 } } });
    const answers = [];
    for (let n = 0; n < 3; n++) answers.push((await run(limiter.take("me"))).ok);
    expect(answers).toEqual([true, true, false]);
    network.fault = () => "none";
    expect(await run(limiter.take("me"))).toMatchObject({ ok: true, by: "store" });
  });
});
