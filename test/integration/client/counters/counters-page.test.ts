/** The counters and sequences of docs/recipes/limits.md, through the public client. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { type FullClient, outcomeOf } from "../../../../client/all.ts";
import { readCounter } from "../../../../client/tiny.ts";
import { reserve } from "../../../../client/counters/counter.ts";
import type { TestNetwork, TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";

const HOUR_MS = 3_600_000;
const CONFLICT = { reason: "conflict" };

let store: TestStore;
let q: FullClient;
let network: TestNetwork;
let counter: ReturnType<FullClient["counter"]>;
beforeEach(async () => {
  store = await startTestStore({ allow: ["counters:c:manage"] });
  ({ q, network } = store.client());
  counter = q.counter("c");
});
afterEach(() => store[Symbol.asyncDispose]());

const run = <T>(work: Promise<T>): Promise<T> => store.run(work);
const together = <T>(length: number, call: (at: number) => Promise<T>): Promise<T[]> =>
  run(Promise.all(Array.from({ length }, (_, at) => call(at))));
const numbersFrom = (first: number, length: number): bigint[] => Array.from({ length }, (_, at) => BigInt(first + at));
const lastChange = async (): Promise<number> => (await run(readCounter(q, "c"))).modRevision;

describe("Options", () => {
  test("min, max: the bounds of an addition's result", async () => {
    expect(await run(counter.add(3n, { min: 3n, max: 3n }))).toBe(3n);
  });

  test("for a day, a repeat with this key adds nothing and returns the original total", async () => {
    await run(counter.add(5n, { shards: 4 }));
    expect(await run(counter.add(1n, { idempotencyKey: "k" }))).toBe(6n);
    await run(counter.add());
    await store.advance(24 * HOUR_MS - 1_000);
    expect([await run(counter.add(1n, { idempotencyKey: "k" })), await run(counter.get())]).toEqual([6n, 7n]);
  });

  test("shards: spreads a busy counter over up to 256 keys", async () => {
    await together(10, () => counter.add(1n, { shards: 256 }));
    expect(Object.keys(store.keys("/quorate/counters/c/")).length).toBeGreaterThan(1);
    await expect(run(counter.add(1n, { shards: 257 }))).rejects.toMatchObject({ reason: "badField" });
  });

  test("an addition then returns one shard's total, and a read returns the sum", async () => {
    await run(counter.set(10n));
    expect([await run(counter.add(1n, { shards: 4 })), await run(counter.get())]).toEqual([1n, 11n]);
  });

  test.each(["min", "max"])("it cannot be combined with %s", async (bound) => {
    await expect(run(counter.add(1n, { shards: 2, [bound]: 0n }))).rejects.toMatchObject({ details: { field: "shards" } });
  });

  test("block: how many numbers a sequence reserves with each request, 100 by default", async () => {
    await run(q.sequence("c").next());
    await run(q.sequence("c", { block: 7 }).next());
    expect([network.requests.length, await run(counter.get())]).toEqual([2, 107n]);
  });

  test.each([false, true])("ifRevision: sets a counter only if its last change has this revision; set before: %s", async (isSet) => {
    if (isSet) await run(counter.set(0n));
    for (const shards of [4, 4, 1, 4]) {
      const outdated = await lastChange();
      await run(counter.add(5n, { shards }));
      await expect(run(counter.set(0n, outdated))).rejects.toMatchObject(CONFLICT);
    }
    await expect(run(counter.set(0n, store.revision + 1))).rejects.toMatchObject(CONFLICT);
    await run(counter.set(1n, await lastChange()));
    expect(await run(counter.get())).toBe(1n);
  });
});

describe("Guarantees", () => {
  test.each([1, 4])("without shards, each addition returns the total directly after it; earlier shards: %i", async (shards) => {
    await run(counter.add(5n, { shards }));
    expect(new Set(await together(8, () => store.client().q.counter("c").add()))).toEqual(new Set(numbersFrom(6, 8)));
  });

  test.each([1, 4])("an addition never crosses its min or max; earlier shards: %i", async (shards) => {
    await run(counter.add(5n, { shards }));
    await together(10, () => counter.add(1n, { max: 8n }).catch(String));
    expect(await run(counter.get())).toBe(8n);
    await together(10, () => counter.add(-1n, { min: 0n }).catch(String));
    expect(await run(counter.get())).toBe(0n);
  });

  test.each([1, 16])("an addition that is repeated with the same idempotency key is applied only once; shards: %i", async (shards) => {
    await together(8, () => counter.add(1n, { shards, idempotencyKey: "k" }));
    expect(await run(counter.get())).toBe(1n);
  });

  test("a sequence never returns the same number twice, even if calls overlap", async () => {
    const sequences = [1, 3, 100].map((block) => store.client().q.sequence("c", { block }));
    expect(new Set(await together(60, (at) => sequences[at % 3]!.next())).size).toBe(60);
  });

  test("overlapping calls get their numbers in order, and waste none", async () => {
    const sequence = q.sequence("c", { block: 3 });
    expect(await together(20, () => sequence.next())).toEqual(numbersFrom(1, 20));
  });

  test("reserved blocks do not overlap", async () => {
    const blocks = await together(8, () => reserve(q, "c", 10));
    expect(new Set(blocks.map(({ first }) => first)).size).toBe(8);
    await expect(store.run((async () => reserve(q, "c", 10, { shards: 4 } as object))())).rejects.toThrow('no option "shards"');
  });
});

describe("Failures", () => {
  test.each([
    ["max", 1n],
    ["min", -1n],
  ])("an addition that would cross its %s changes nothing, and fails with conflict", async (bound, n) => {
    await expect(run(counter.add(n, { [bound]: 0n }))).rejects.toMatchObject({ ...CONFLICT, details: { bound } });
    expect(await lastChange()).toBe(0);
  });

  test("if the outcome stays unknown, your own retry without an idempotency key could add twice", async () => {
    network.fault = () => "loseReply";
    expect(await run(outcomeOf(counter.add()))).toMatchObject({ kind: "unknown" });
    network.fault = () => "none";
    expect(await run(counter.add())).toBe(2n);
  });

  test("the rest of a block is lost when its process ends", async () => {
    await run(q.sequence("c").next());
    expect(await run(store.client().q.sequence("c").next())).toBe(101n);
  });

  test("a block can also be lost if its reservation takes more than 5 seconds", async () => {
    ({ q, network } = store.client({ retry: { attemptMs: 20_000 } }));
    const sequence = q.sequence("c");
    network.latencyMs = ({ number }) => (number === 1 ? 2_600 : 0);
    expect(await together(2, () => sequence.next())).toEqual([102n, 101n]);
  });

  test("a running sequence logs a warning when its numbers go back", async () => {
    using warn = vi.spyOn(console, "warn").mockReturnValue();
    const sequence = q.sequence("c", { block: 1 });
    await together(3, () => sequence.next());
    await run(counter.set(1n));
    expect(await together(2, () => sequence.next())).toEqual([2n, 3n]);
    expect(warn.mock.calls).toEqual([[expect.stringContaining('the sequence "c" has gone back to 2 after reaching 3')]]);
  });

  test.each(["/quorate/counters/c", "/quorate/counters/c/1"])(
    "if %s holds no number, the error names it, and set repairs it",
    async (key) => {
      await run(q.kv.put(key, "oops"));
      for (const call of [counter.get, counter.add, () => q.sequence("c").next()]) {
        await expect(run(call())).rejects.toMatchObject({ ...CONFLICT, message: expect.stringContaining(key), details: { key } });
      }
      await run(counter.set(1n));
      expect(await run(counter.add())).toBe(2n);
    },
  );
});
