import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { withEachFault } from "../../../test/support/recipes/each-fault.ts";
import { RecipeLab } from "../../../test/support/recipes/recipe-lab.ts";
import { ascii } from "../../bytes/bytes.ts";
import { errPermissionDenied } from "../../errors.ts";
import type { TxnRequest } from "../../store/command.ts";
import type { RecipeContext, Store } from "../client-port.ts";
import { putOp, txnOf } from "../requests.ts";
import { Sequence, reserve } from "../../../client/counters/counter.ts";
import { overlay } from "../../overlay.ts";
import { addToCounter, deleteCounter, readCounter, setCounter } from "./counter.ts";

let lab: RecipeLab;
beforeEach(async () => {
  lab = await RecipeLab.start();
});
afterEach(() => lab.close());

describe("adding", () => {
  test("returns the total", async () => {
    const { context } = lab.client();
    expect((await lab.run(addToCounter(context, "c", 2n))).value).toBe(2n);
    expect((await lab.run(addToCounter(context, "c", 3n))).value).toBe(5n);
    expect(lab.keys("/quorate/counters/").map(({ key, value }) => [key, value])).toEqual([["/quorate/counters/c", "5"]]);
  });

  test("by many clients at once gives each its own total", async () => {
    const clients = Array.from({ length: 8 }, () => lab.client());
    for (const client of clients) client.latencyMs = () => 3;
    const adds = clients.flatMap(({ context }) => Array.from({ length: 5 }, () => addToCounter(context, "c", 1n)));
    const totals = (await lab.run(Promise.all(adds))).map(({ value }) => value);
    expect(totals.toSorted((a, b) => Number(a - b))).toEqual(Array.from({ length: 40 }, (_, n) => BigInt(n + 1)));
  });

  test("with an idempotency key happens once, whichever calls are lost", async () => {
    const { runs } = await withEachFault(
      async (one, { context }) => {
        const add = (): Promise<unknown> => addToCounter(context, "c", 7n, { idempotencyKey: "k" });
        const first = await one.run(add());
        await one.run(addToCounter(one.client().context, "c", 1n));
        return [first, await one.run(add()), (await one.run(readCounter(context, "c"))).value].map((each) =>
          typeof each === "bigint" ? each : (each as { value: bigint }).value,
        );
      },
      (result) => expect(result).toEqual([7n, 7n, 8n]),
    );
    expect(runs).toBeGreaterThan(5);
  });

  test("without one reports an unknown outcome, and adds once or not at all", async () => {
    for (const fault of ["lose-reply", "lose-request"] as const) {
      const client = lab.client();
      await lab.run(addToCounter(client.context, "c", 1n));
      const { value } = await lab.run(readCounter(client.context, "c"));
      client.fault = ({ kind }) => (kind === "txn" ? fault : "none");
      await expect(lab.run(addToCounter(client.context, "c", 1n))).rejects.toMatchObject({ reason: "timeout" });
      client.fault = () => "none";
      const after = (await lab.run(readCounter(client.context, "c"))).value;
      expect(after - value).toBe(fault === "lose-reply" ? 1n : 0n);
      expect((await lab.run(addToCounter(client.context, "c", 1n))).value).toBe(after + 1n);
    }
  });

  test("never crosses a bound, even if the last known value is outdated", async () => {
    const [a, b] = [lab.client().context, lab.client().context];
    await lab.run(addToCounter(a, "c", 9n, { max: 10n }));
    await expect(lab.run(addToCounter(a, "c", 2n, { max: 10n }))).rejects.toMatchObject({ reason: "conflict", details: { bound: "max" } });
    await lab.run(addToCounter(b, "c", -5n));
    expect((await lab.run(addToCounter(a, "c", 2n, { max: 10n }))).value).toBe(6n);
    await expect(lab.run(addToCounter(a, "c", -7n, { min: 0n }))).rejects.toMatchObject({ details: { bound: "min" } });
    await lab.run(setCounter(a, "d", 2n ** 63n - 1n));
    await expect(lab.run(addToCounter(a, "d", 1n))).rejects.toMatchObject({ details: { bound: "max" } });
  });

  test("keeps the counter's own key within 64 bits, even if its shards make up for it", async () => {
    const { context } = lab.client();
    await lab.run(setCounter(context, "c", 2n ** 63n - 1n));
    await lab.run(addToCounter(context, "c", -5n, { shards: 2 }));
    await expect(lab.run(addToCounter(context, "c", 1n))).rejects.toMatchObject({ details: { bound: "max" } });
  });

  test("counts shards that were written since the last known value, also in the result of a repeat", async () => {
    const { context } = lab.client();
    await lab.run(addToCounter(context, "c", 1n));
    await lab.run(addToCounter(lab.client().context, "c", 10n, { shards: 2 }));
    const addOnce = async () => (await lab.run(addToCounter(context, "c", 100n, { idempotencyKey: "k" }))).value;
    expect([await addOnce(), await addOnce()]).toEqual([111n, 111n]);
  });

  test("with a key that was used adds nothing, even if the last known value is current", async () => {
    const { context } = lab.client();
    const addOnce = async () => (await lab.run(addToCounter(context, "c", 1n, { idempotencyKey: "k" }))).value;
    expect([await addOnce(), await addOnce()]).toEqual([1n, 1n]);
  });

  test("takes one transaction, even if another client has changed the counter", async () => {
    await lab.run(addToCounter(lab.client().context, "c", 1n));
    const { context, calls } = lab.client();
    expect((await lab.run(addToCounter(context, "c", 1n))).value).toBe(2n);
    expect(calls.map(({ kind }) => kind)).toEqual(["range", "txn"]);
  });

  test("fails if the value is not a number", async () => {
    const { context } = lab.client();
    await lab.txn(txnOf([], [putOp(ascii("/quorate/counters/c"), ascii("x"))]));
    await expect(lab.run(addToCounter(context, "c", 1n))).rejects.toMatchObject({ reason: "conflict" });
  });

  test("to shards increases their sum", async () => {
    const { context } = lab.client();
    for (let n = 0; n < 20; n++) await lab.run(addToCounter(context, "hot", 1n, { shards: 4 }));
    expect((await lab.run(readCounter(context, "hot"))).value).toBe(20n);
    expect(lab.keys("/quorate/counters/hot/").length).toBeGreaterThan(1);
    await expect(lab.run(addToCounter(context, "hot", 1n, { shards: 4, max: 5n }))).rejects.toMatchObject({ details: { field: "shards" } });
  });
});

describe("while another client keeps adding to shards", () => {
  /** A context in which `interfere` runs before each transaction. */
  function after(interfere: (request: TxnRequest) => Promise<unknown>): RecipeContext {
    const { context } = lab.client();
    const txn: Store["txn"] = async (request, options) => (await interfere(request), context.store.txn(request, options));
    return { ...context, store: overlay(context.store, { txn }) };
  }
  const addToShard = (): Promise<unknown> => addToCounter(lab.client().context, "c", 1n, { shards: 4 });

  test("an addition without bounds succeeds", async () => {
    expect((await lab.run(addToCounter(after(addToShard), "c", 100n))).value).toBeGreaterThan(100n);
  });

  test("an addition with a bound fails with contended, and changes nothing", async () => {
    await expect(lab.run(addToCounter(after(addToShard), "c", 1n, { max: 1_000n }))).rejects.toMatchObject({ reason: "contended" });
    expect(lab.keys().map(({ key }) => key)).not.toContain("/quorate/counters/c");
  });

  test("an addition with a bound notices that the shards were deleted", async () => {
    await lab.run(addToShard());
    let transactions = 0;
    // The first transaction reads the counter, and the second would add.
    const context = after(async () => ++transactions === 2 && deleteCounter(lab.client().context, "c"));
    await expect(lab.run(addToCounter(context, "c", -1n, { min: 0n }))).rejects.toMatchObject({ details: { bound: "min" } });
  });

  test("races for the counter's own key do not count towards contended", async () => {
    let races = 0;
    const context = after(async () => races++ < 20 && addToCounter(lab.client().context, "c", 1n));
    expect((await lab.run(addToCounter(context, "c", 1n, { max: 1_000n }))).value).toBe(21n);
  });

  test("a role that may only use the counter's own key can still add", async () => {
    await lab.run(addToShard());
    const narrow = after(async (request) => {
      if (JSON.stringify(request).includes("/counters/c/")) throw errPermissionDenied();
    });
    expect((await lab.run(addToCounter(narrow, "c", 5n))).value).toBe(5n);
  });
});

test("a counter is set once, even if the response is lost", async () => {
  await withEachFault(
    async (one, { context }) => {
      const set = await one.run(setCounter(context, "c", 5n, 0));
      return [set.value, (await one.run(setCounter(context, "c", 6n, set.revision))).value];
    },
    (values) => expect(values).toEqual([5n, 6n]),
  );
});

test("if two clients set a counter to the same value with the same condition, only one succeeds", async () => {
  const [mine, other] = [lab.client(), lab.client()];
  // The first transaction is lost before it is carried out; before the second one, another client sets the counter.
  let tries = 0;
  mine.fault = ({ kind }) => (kind === "txn" && tries++ === 0 ? "lose-request" : "none");
  const setting = setCounter(mine.context, "same", 5n, 0);
  await lab.run(setCounter(other.context, "same", 5n, 0));
  await expect(lab.run(setting)).rejects.toMatchObject({ reason: "conflict" });
});

test("setting a counter succeeds even if another client sets it afterwards, and a late attempt changes nothing", async () => {
  const [mine, other] = [lab.client(), lab.client()];
  let tries = 0;
  mine.fault = ({ kind }) => (kind === "txn" && tries++ === 0 ? "lose-reply" : "none");
  const setting = setCounter(mine.context, "told", 5n, 0);
  await lab.advance(1);
  await lab.run(setCounter(other.context, "told", 6n));
  expect((await lab.run(setting)).value).toBe(5n);
  tries = 0;
  mine.fault = ({ kind }) => (kind === "txn" && tries++ === 0 ? "late" : "none");
  await lab.run(setCounter(mine.context, "told", 7n));
  await lab.run(setCounter(mine.context, "told", 8n));
  await lab.advance(10_000);
  expect((await lab.run(readCounter(mine.context, "told"))).value).toBe(8n);
});

test("a counter is set only if it has not changed, and can be deleted", async () => {
  const { context } = lab.client();
  const { revision } = await lab.run(setCounter(context, "c", 5n, 0));
  await expect(lab.run(setCounter(context, "c", 6n, 0))).rejects.toMatchObject({ reason: "conflict" });
  expect((await lab.run(setCounter(context, "c", 6n, revision))).value).toBe(6n);
  await lab.run(deleteCounter(context, "c"));
  expect(await lab.run(readCounter(context, "c"))).toMatchObject({ value: 0n, modRevision: 0 });
});

test("blocks of a sequence never overlap, and its numbers increase", async () => {
  const contexts = Array.from({ length: 4 }, () => lab.client().context);
  const blocks = await lab.run(Promise.all(contexts.flatMap((context) => [1, 10, 3].map((count) => reserve(context, "ids", count)))));
  const all = blocks.flatMap(({ first, last }) => Array.from({ length: Number(last - first) + 1 }, (_, n) => first + BigInt(n)));
  expect(new Set(all).size).toBe(56);
  const sequence = new Sequence(contexts[0]!, "ids", { block: 5 });
  const taken: bigint[] = [];
  for (let n = 0; n < 12; n++) taken.push(await lab.run(sequence.next()));
  expect(taken.every((id, at) => id > (taken[at - 1] ?? 56n))).toBe(true);
});
