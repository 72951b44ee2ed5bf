/** Stores of namespaces within a state machine. */
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { ascii } from "../bytes/bytes.ts";
import { oneKey, readOf } from "../recipes/requests.ts";
import type { StoreCommand } from "./command.ts";
import type { NamespaceChange } from "./namespace-change.ts";
import { recordsToRaise } from "./namespace-registry.ts";
import { StateMachine } from "./state-machine.ts";

class Log {
  readonly state = new StateMachine({ quotaBytes: 1e9 });
  #index = 0;

  constructor(rules = 3) {
    this.state.apply({ kind: "rules", rules, time: 0 }, this.#next());
  }

  #next() {
    return { index: ++this.#index, term: 1 };
  }

  change(change: NamespaceChange) {
    return this.state.apply({ kind: "namespaceChange", change, time: 1_000 * this.#index }, this.#next());
  }

  apply(name: string, command: StoreCommand, generation = 0) {
    const outcome = this.state.apply({ kind: "namespace", name, generation, command, time: 1_000 * this.#index }, this.#next());
    this.state.flush();
    return outcome;
  }
}

const put = (key: string): StoreCommand => ({
  ...{ kind: "put", key: ascii(key), value: ascii("v"), lease: "0" },
  ...{ prevKv: false, ignoreValue: false, ignoreLease: false },
});
const has = (state: StateMachine, key: string): boolean => state.range(readOf(oneKey(ascii(key)))).count === 1;

async function restored(from: StateMachine, state = new StateMachine({ quotaBytes: 1e9 })): Promise<StateMachine> {
  const frozen = from.freeze({ clusterId: "1", index: 99, term: 1 });
  await state.restore(
    (async function* () {
      yield* frozen.chunks();
    })(),
  );
  frozen.release();
  return state;
}

test("the first command creates a namespace; reading it changes nothing", () => {
  const { state } = new Log();
  const before = state.hash();
  expect(state.namespace("a").revision).toBe(1);
  expect([state.hash(), state.namespaces()]).toEqual([before, []]);
});

test("a snapshot has all namespaces, in whatever order they were created", async () => {
  const [one, other] = [new Log(), new Log()];
  one.apply("b", put("k"));
  one.apply("a", put("long".repeat(100_000)));
  other.state.namespace("a");
  other.apply("b", put("k"));
  other.apply("a", put("long".repeat(100_000)));
  expect(other.state.hash()).toBe(one.state.hash());
  const copy = await restored(one.state);
  expect(copy.hash()).toBe(one.state.hash());
  expect(copy.namespaces().map(([name, store]) => [name, store.revision])).toEqual([
    ["a", 2],
    ["b", 2],
  ]);
  expect([has(copy.namespace("b"), "k"), has(copy.namespace("a"), "k"), has(copy, "k")]).toEqual([true, false, false]);
  copy.raiseRevision(1_001);
  expect([copy.revision, copy.namespace("a").revision]).toEqual([1_001, 1_002]);
});

/** A snapshot that was written when namespaces were new. Never change it: every release has to read it. */
const RECORDED = [
  "AQAAABhjqhV0xARRU05QA8QBMQkCAf8CzQfQzlKsJ+UDAgAAAAA8DI6hAwAAAABLC743CQAAAFEkFMhWxAFhxEwBAAAAGDdonfbEBFFTTlADxAExAgIB/wLN",
  "A+jOGzu+mQMCAAAABq35clfEATc8wMADAAAAAEsLvjcGAAAACrD0LUgDAAABAM6uBvNyCQAAAAXWIdQRxAFixAAJAAAAau6xHRrEAWLEZQEAAAAYoK3yK8QE",
  "UVNOUAPEATEDAgL/As0H0M68PW8bAwIAAAAAPAyOoQMAAAAASwu+NwQAAAAKdt8JMcQBawIBAMQBdsAFAAAAA0Z/bi7NB9AGAAAACqFOCpcFAQEAAM5rAnK1",
  "BgAAAArEQbJpBgAAAADOozPPeQ==",
].join("");

test("a recorded snapshot with namespaces can be read", async () => {
  const state = new StateMachine({ quotaBytes: 1e9 });
  await state.restore(Readable.from([Buffer.from(RECORDED, "base64")]));
  expect(state.namespace("a").lease("7")).toMatchObject({ ttlSeconds: 60 });
  expect(state.namespaces().map(([name, store]) => [name, store.revision, has(store, "k")])).toEqual([
    ["a", 1, false],
    ["b", 2, true],
  ]);
});

test("a namespace that was only read adopts the state-machine version of a snapshot", async () => {
  const { state } = new Log();
  const frozen = state.freeze({ clusterId: "1", index: 1, term: 1 });
  const late = new StateMachine({ quotaBytes: 1e9 });
  late.namespace("a");
  await late.restore(Readable.from([...frozen.chunks()]));
  frozen.release();
  for (const one of [state, late]) one.apply({ kind: "namespace", name: "a", command: put("k"), time: 1 }, { index: 2, term: 1 });
  expect(late.hash()).toBe(state.hash());
});

test("a change in a namespace changes the hash that members compare", () => {
  const [one, other] = [new Log(), new Log()];
  one.apply("a", put("k"));
  other.apply("a", put("l"));
  expect(one.state.hash()).not.toBe(other.state.hash());
});

test("users of a namespace have no permissions in another one, nor in the default store", () => {
  const log = new Log();
  const auth = (change: object) => log.apply("a", { kind: "auth", change } as StoreCommand);
  auth({ op: "userAdd", name: "root", hash: null });
  auth({ op: "userGrant", name: "root", role: "root" });
  expect(auth({ op: "enable" }).ok).toBe(true);
  expect(log.apply("a", put("k"))).toMatchObject({ ok: false, error: { reason: "userEmpty" } });
  expect(log.apply("b", put("k")).ok).toBe(true);
  expect([log.state.auth.enabled, log.state.auth.userNames()]).toEqual([false, []]);
});

test("before state-machine version 3, every member refuses a command for a namespace", () => {
  const log = new Log(2);
  expect(log.apply("a", put("k"))).toMatchObject({ ok: false, error: { reason: "unsupported" } });
  expect(log.state.namespaces()).toEqual([]);
});

test("namespaces cannot be changed before state-machine version 8", () => {
  const log = new Log(7);
  log.apply("a", put("k"));
  expect(log.change({ op: "delete", name: "a" })).toMatchObject({ ok: false, error: { reason: "unsupported" } });
  expect(has(log.state.namespace("a"), "k")).toBe(true);
});

test("a command that was proposed before a deletion neither creates the namespace again nor reaches its successor", () => {
  const log = new Log(8);
  log.apply("a", put("old"));
  log.change({ op: "delete", name: "a" });
  expect([log.apply("a", put("late")).ok, log.state.namespaces()]).toEqual([false, []]);
  expect(log.apply("a", put("new"), 1)).toMatchObject({ ok: true, revision: 5 });
  expect(log.apply("a", put("late")).ok).toBe(false);
  expect(["old", "late", "new"].map((key) => has(log.state.namespace("a"), key))).toEqual([false, false, true]);
});

test("a snapshot drops the namespaces that were deleted since, and brings limits", async () => {
  const [leader, behind] = [new Log(8), new Log(8)];
  for (const log of [leader, behind]) for (const name of ["gone", "kept", "reused"]) log.apply(name, put("old"));
  for (const name of ["gone", "reused"]) leader.change({ op: "delete", name });
  leader.change({ op: "create", name: "reused", limits: {} });
  leader.change({ op: "update", name: "kept", limits: { maxWatches: 4 } });
  const dropped: string[] = [];
  behind.state.onNamespaceDropped((name) => dropped.push(name));
  const state = await restored(leader.state, behind.state);
  expect([dropped, state.hash()]).toEqual([["gone", "reused"], leader.state.hash()]);
  expect(state.namespaces().map(([name, store]) => [name, has(store, "old"), store.limits.maxWatches])).toEqual([
    ["kept", true, 4],
    ["reused", false, null],
  ]);
  expect(state.namespace("gone").revision).toBe(4);
});

test("limits are part of the hash", () => {
  const [one, other] = [new Log(8), new Log(8)];
  one.change({ op: "put", name: "a", limits: { maxLeases: 1 } });
  other.change({ op: "put", name: "a", limits: { maxLeases: 2 } });
  expect(one.state.hash()).not.toBe(other.state.hash());
});

test("raising the revisions of a restored cluster includes deleted names, which may have been used since the backup", () => {
  const log = new Log(8);
  log.apply("a", put("k"));
  log.change({ op: "delete", name: "a" });
  log.state.raiseRevision(log.state.revision + 1_000);
  expect(log.apply("a", put("k"), 1)).toMatchObject({ revision: 1_005 });
});

test("the floor of a restore applies only through minRevision, whether or not a member has loaded the namespace", () => {
  const [idle, busy] = [new Log(8), new Log(8)];
  for (const { state } of [idle, busy]) {
    state.state.registry.load(recordsToRaise([], state.rules, { bump: 1_000 }));
    state.raiseRevisions({ bump: 1_000 });
  }
  const loaded = ["created", "written"].map((name) => busy.state.namespace(name));
  for (const log of [idle, busy]) {
    log.change({ op: "create", name: "created", limits: {}, minRevision: log.state.state.registry.floorOf("created") });
    // As a member of 0.10 proposes and applies it.
    expect(log.apply("written", put("k"))).toMatchObject({ revision: 2 });
  }
  expect(busy.state.namespace("created")).toBe(loaded[0]);
  expect([loaded[0]!.revision, busy.state.hash()]).toEqual([1_001, idle.state.hash()]);
});

test("the command raise has the same result on a member that is being read", () => {
  const [idle, busy] = [new Log(8), new Log(8)];
  for (const log of [idle, busy]) {
    for (const name of ["kept", "kept", "deleted"]) log.apply(name, put("k"));
    log.change({ op: "delete", name: "deleted" });
  }
  busy.state.namespace("deleted");
  const frozen = busy.state.freeze({ clusterId: "1", index: 5, term: 1 });
  for (const { state } of [idle, busy]) {
    expect(state.apply({ kind: "raise", revision: 5_000, time: 0 }, { index: 5, term: 1 })).toMatchObject({ ok: true, revision: 5_000 });
    expect([state.namespace("kept").revision, state.namespace("deleted").revision]).toEqual([5_000, 5_000]);
    expect(has(state.namespace("kept"), "k")).toBe(true);
  }
  expect(() => [...frozen.chunks()]).toThrow("replaces the one that it was sending");
  frozen.release();
  busy.state.check();
  expect(busy.state.hash()).toBe(idle.state.hash());
});
