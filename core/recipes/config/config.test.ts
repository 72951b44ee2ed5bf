import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { withEachFault } from "../../../test/support/recipes/each-fault.ts";
import { RecipeLab } from "../../../test/support/recipes/recipe-lab.ts";
import { ascii } from "../../bytes/bytes.ts";
import { overlay } from "../../overlay.ts";
import { type ConfigSnapshot, configKey, publishConfig, readConfig, readConfigEntry, setConfigSchema } from "./config.ts";
import { type ConfigStep, NearConfig, newestConfig, subscribeConfig } from "./config-changes.ts";
import { rollBackConfig } from "./rollback.ts";
import { putOp, txnOf } from "../requests.ts";
import { acknowledgeConfig, configRollout, whenRolledOut } from "./rollout.ts";
import { type Steps, unsliced } from "../../flow/steps.ts";

let lab: RecipeLab;
beforeEach(async () => {
  lab = await RecipeLab.start();
});
afterEach(() => lab.close());

const context = () => lab.client().context;
type Values = Readonly<Record<string, string | null>>;
const changes = (values: Values, ifRevision?: number) =>
  Object.entries(values).map(([key, value]) => ({ key, value: value === null ? null : ascii(value), ifRevision }));
const publish = async (values: Values, ifRevision?: number, options = {}): Promise<number> =>
  (await lab.run(publishConfig(context(), "app", changes(values, ifRevision), options))).revision;
const valuesOf = ({ entries }: ConfigSnapshot) => Object.fromEntries([...entries].map(([key, { value }]) => [key, value]));
const now = async (revision?: number) => valuesOf(await lab.run(readConfig(context(), "app", { revision })));

function subscribed(client = lab.client(), options = {}): ConfigStep[] {
  const steps: ConfigStep[] = [];
  void (async () => {
    for await (const step of subscribeConfig(client.context, "app", options)) steps.push(step);
  })();
  return steps;
}

test("a single value is read without the others", async () => {
  const revision = await publish({ a: "1", b: "2", c: "3" });
  const { host, store } = context();
  let keysRead = 0;
  const counting = overlay(store, {
    range: async (request, options) => {
      const found = await store.range(request, options);
      keysRead += found.kvs.length;
      return found;
    },
  });
  const { entry } = await lab.run(readConfigEntry({ host, store: counting }, "app", "b"));
  expect([entry, keysRead]).toEqual([{ value: "2", revision }, 1]);
});

describe("publishing", () => {
  test("several values makes one revision, which subscribers see as a whole", async () => {
    const steps = subscribed();
    const revision = await publish({ a: "1", b: "2" });
    await publish({ a: null, c: "3" });
    await lab.advance(0);
    expect(steps.map(valuesOf)).toEqual([{}, { a: "1", b: "2" }, { b: "2", c: "3" }]);
    expect(steps.map(({ changes: what }) => (what === "reset" ? what : [...what]))).toEqual([
      "reset",
      [
        ["a", "1"],
        ["b", "2"],
      ],
      [
        ["a", null],
        ["c", "3"],
      ],
    ]);
    expect(await now(revision)).toEqual({ a: "1", b: "2" });
  });

  test("with a condition succeeds for only one of several clients", async () => {
    const seen = await publish({ a: "1" }, 0);
    const both = await lab.run(Promise.allSettled(["2", "3"].map((value) => publishConfig(context(), "app", changes({ a: value }, seen)))));
    expect(both.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
    await expect(publish({ a: "1" }, 0)).rejects.toMatchObject({ reason: "preconditionFailed", details: { etag: expect.any(String) } });
    await expect(publish({ b: "1", a: "1" }, 0)).rejects.toMatchObject({ reason: "preconditionFailed" });
    expect(await now()).not.toHaveProperty("b");
  });

  test("validates values with the schema, which cannot change in between", async () => {
    const check = (schema: unknown, key: string, value: unknown) =>
      typeof value === (schema as { properties: Record<string, { type: string }> }).properties[key]?.type ? null : "no";
    await lab.run(setConfigSchema(context(), "app", { properties: { a: { type: "number" } } }));
    await expect(publish({ a: "1" })).rejects.toMatchObject({ reason: "schemaFailed" });
    await expect(publish({ a: '"x"' }, undefined, { check })).rejects.toMatchObject({ reason: "schemaFailed", details: { field: "a" } });
    await expect(publish({ a: "x" }, undefined, { check })).rejects.toMatchObject({ reason: "schemaFailed" });
    await publish({ a: "1" }, undefined, { check });
    const client = lab.client();
    let calls = 0;
    client.latencyMs = () => (calls++ === 2 ? 100 : 0); // the write is slow
    const slow = publishConfig(client.context, "app", changes({ a: "2" }), { check });
    await lab.advance(50);
    await lab.run(setConfigSchema(context(), "app", { properties: { a: { type: "string" } } }));
    await expect(lab.run(slow)).rejects.toMatchObject({ reason: "schemaFailed" });
    expect(await now()).toEqual({ a: "1" });
    await lab.run(setConfigSchema(context(), "app", null));
    await publish({ a: "x" });
  });

  test("accepts names that are special elsewhere, and rejects invalid ones", async () => {
    await publish({ ".schema": "1", "a/b": "2" });
    expect(await now()).toEqual({ ".schema": "1", "a/b": "2" });
    await expect(publish({ rollout: "1" })).rejects.toMatchObject({ details: { field: "key" } });
    await expect(publish({})).rejects.toMatchObject({ details: { field: "changes" } });
  });

  test("a late retry does not restore old values", async () => {
    const client = lab.client();
    client.fault = ({ kind, number }) => (kind === "txn" && number === 3 ? "late" : "none");
    await lab.run(publishConfig(client.context, "app", changes({ a: "old" })));
    await publish({ a: "new" });
    await lab.advance(5_000);
    expect(await now()).toEqual({ a: "new" });
  });

  test("any call can be lost: values are published once, also with a condition", async () => {
    const { runs } = await withEachFault(
      async (one, client) => {
        const first = await one.run(publishConfig(client.context, "app", changes({ a: "1" }, 0), { idempotencyKey: "1" }));
        await one.run(publishConfig(client.context, "app", changes({ a: "2", b: "1" }), { idempotencyKey: "2" }));
        const { changed } = await one.run(rollBackConfig(client.context, "app", first.revision, { idempotencyKey: "3" }));
        const writes = one.history.flatMap(({ events }) => events).filter(({ kv }) => kv.key.startsWith("/quorate/config/"));
        return { values: valuesOf(await one.run(readConfig(client.context, "app"))), changed, writes: writes.length };
      },
      (result) => expect(result).toEqual({ values: { a: "1" }, changed: ["a", "b"], writes: 5 }),
    );
    expect(runs).toBeGreaterThan(3 * 6);
  });
});

describe("rolling back", () => {
  test("publishes the old values as a new revision, also after a compaction", async () => {
    const old = await publish({ a: "1", b: "1" });
    await publish({ a: "2", b: null, c: "1" });
    const { revision, changed } = await lab.run(rollBackConfig(context(), "app", old));
    expect([changed.toSorted(), await now(), await now(revision - 1)]).toEqual([["a", "b", "c"], { a: "1", b: "1" }, { a: "2", c: "1" }]);
    expect(await lab.run(rollBackConfig(context(), "app", old))).toMatchObject({ changed: [] });
    await lab.compact();
    await lab.run(rollBackConfig(context(), "app", revision - 1));
    expect(await now()).toEqual({ a: "2", c: "1" });
  });

  test("to a revision that is gone names one that still has its values", async () => {
    const write = async (value: string) =>
      (await lab.run(context().store.txn(txnOf([], [putOp(configKey("app", "a"), ascii(value))])))).revision;
    const [older, good] = [await write("0"), await write("1")];
    const { revision: oldest } = await lab.run(publishConfig(context(), "other", changes({ a: "1" })));
    await publish({ a: "2" });
    await lab.compact();
    const back = (to: number) => lab.run(rollBackConfig(context(), "app", to));
    await expect(back(good)).rejects.toThrow(`Use revision ${oldest}, which has the same values`);
    await expect(back(older)).rejects.toThrow(`The oldest available revision is ${oldest}, and has newer values`);
    await back(oldest);
    expect(await now()).toEqual({ a: "1" });
  });

  test("happens only from the expected state, if one is given", async () => {
    const old = await publish({ a: "1" });
    const kept = await publish({ a: "2", b: "1" });
    const back = (ifRevisions: Readonly<Record<string, number>>) => lab.run(rollBackConfig(context(), "app", old, { ifRevisions }));
    for (const other of [{}, { a: kept }, { a: kept, b: old }, { a: kept, b: kept, c: kept }])
      await expect(back(other)).rejects.toMatchObject({ reason: "preconditionFailed" });
    expect(await now()).toEqual({ a: "2", b: "1" });
    await back({ a: kept, b: kept });
    expect(await now()).toEqual({ a: "1" });
  });

  test("keeps what others publish at the same time", async () => {
    const old = await publish({ a: "1" });
    await publish({ a: "2" });
    const client = lab.client();
    let calls = 0;
    client.latencyMs = () => (calls++ > 3 ? 50 : 0);
    const rolling = rollBackConfig(client.context, "app", old);
    await lab.advance(20);
    const other = await publish({ b: "1" });
    const { revision } = await lab.run(rolling);
    expect(revision).toBeGreaterThan(other);
    expect(await now()).toEqual({ a: "1" });
    expect(await now(other)).toEqual({ a: "2", b: "1" });
  });
});

describe("a subscription", () => {
  test("continues where it was, or resets if the history is compacted", async () => {
    const first = await publish({ a: "1" });
    await publish({ a: "2" });
    await publish({ a: "3" });
    const steps = subscribed(lab.client(), { after: first });
    await lab.advance(0);
    expect(steps.map(valuesOf)).toEqual([{ a: "2" }, { a: "3" }]);
    await lab.compact();
    const late = subscribed(lab.client(), { after: first });
    await lab.advance(0);
    expect(late.map(({ changes: what }) => what)).toEqual(["reset"]);
  });

  test("misses nothing when it is disconnected", async () => {
    const client = lab.client();
    const steps = subscribed(client);
    await publish({ a: "0" });
    client.cutOff();
    for (let n = 1; n < 4; n++) await publish({ a: `${n}` });
    await lab.advance(10_000);
    expect(steps).toHaveLength(2);
    client.reconnect();
    await lab.advance(1_000);
    expect(steps.map((step) => valuesOf(step)["a"])).toEqual([undefined, "0", "1", "2", "3"]);
  });

  test("gives slow readers the latest state", async () => {
    await publish({ a: "0" });
    const seen: unknown[] = [];
    const { host, store } = context();
    void (async () => {
      for await (const snapshot of newestConfig({ host, store }, "app")) {
        seen.push(valuesOf(snapshot)["a"]);
        await host.sleep(1_000);
      }
    })();
    for (let n = 1; n < 10; n++) await publish({ a: `${n}` });
    await lab.advance(5_000);
    expect([seen[0], seen.at(-1), seen.length]).toEqual(["0", "9", 2]);
  });

  test("can keep a local copy, which never goes back", async () => {
    const client = lab.client();
    const near = new NearConfig(client.context, "app");
    expect(near.current).toBeUndefined();
    await publish({ a: '{"x":1}' });
    await lab.advance(0);
    expect([near.get("a"), near.get("b")]).toEqual([{ x: 1 }, undefined]);
    client.cutOff();
    await publish({ a: "2" });
    await lab.advance(60_000);
    expect(near.get("a")).toEqual({ x: 1 });
    client.reconnect();
    expect(valuesOf((await lab.run(near.newerThan(near.current!.revision)))!)).toEqual({ a: "2" });
    near.close();
    expect(await lab.run(near.newerThan(1_000))).toBeUndefined();
  });
});

describe("a rollout", () => {
  test("is not complete before a consumer has reported", async () => {
    const revision = await publish({ a: "1" });
    const rollout = whenRolledOut(context(), "app", revision);
    expect(await lab.run(whenRolledOut(context(), "app", revision, { wait: "1s" }))).toBeNull();
    await lab.run(acknowledgeConfig(context(), "app", "x", revision));
    expect([...(await lab.run(rollout))!.consumers]).toEqual([["x", revision]]);
  });

  test("is complete when all consumers use it, and drops consumers that stop reporting", async () => {
    const old = await publish({ a: "1" });
    const revision = await publish({ a: "2" });
    for (const one of ["x", "y"]) await lab.run(acknowledgeConfig(context(), "app", one, old, { ttl: "10s" }));
    const all = whenRolledOut(context(), "app", revision);
    expect(await lab.run(whenRolledOut(context(), "app", revision, { wait: "1s" }))).toBeNull();
    const steps = subscribed();
    await lab.advance(0);
    await lab.run(acknowledgeConfig(context(), "app", "x", revision, { ttl: "10m" }));
    await lab.run(acknowledgeConfig(context(), "app", "x", old, { ttl: "10m" })); // it arrives late
    expect([...(await lab.run(whenRolledOut(context(), "app", revision, { atLeast: 1 })))!.consumers]).toContainEqual(["x", revision]);
    expect(steps).toHaveLength(1); // no subscriber is woken
    await lab.advance(40_000);
    expect([...(await lab.run(all))!.consumers]).toEqual([["x", revision]]);
    expect([...(await lab.run(configRollout(context(), "app"))).consumers.keys()]).toEqual(["x"]);
  });

  test("any acknowledgement can be lost", async () => {
    await withEachFault(
      async (one, client) => {
        await one.run(acknowledgeConfig(client.context, "app", "x", 5));
        await one.run(acknowledgeConfig(client.context, "app", "x", 7));
        return [...(await one.run(configRollout(client.context, "app"))).consumers];
      },
      (result) => expect(result).toEqual([["x", 7]]),
    );
  });
});

test("schema validation runs only when the host schedules it", async () => {
  const { store, host } = context();
  const steps: string[] = [];
  const inTurns = <T>(entries: number, work: Steps<T>): Promise<T> => {
    steps.push(`scheduled with ${entries}`);
    return Promise.resolve(unsliced(work));
  };
  const check = (): null => (steps.push("check"), null);
  await lab.run(setConfigSchema(context(), "app", {}));
  await lab.run(publishConfig({ store, host: overlay(host, { inTurns }) }, "app", changes({ a: "1" }), { check }));
  expect(steps).toEqual(["scheduled with Infinity", "check"]);
});
