import { expect, test } from "vitest";
import { type Gate, gate } from "../../test/helpers/gate.ts";
import { settle } from "../../test/helpers/stream-call.ts";
import { HEAVY_WAIT_MS_MAX, HeavyWrites, TURN_KEYS } from "./heavy-writes.ts";

function line() {
  const state = { now: 0, others: Promise.resolve(), started: [] as string[], refused: [] as string[] };
  const ends = new Map<string, Gate>();
  const heavy = new HeavyWrites({ clock: { monotonicMs: () => state.now }, pause: async () => {}, whenOthersDone: () => state.others });
  const run = (name: string, keys: number): void => {
    ends.set(name, gate());
    const propose = (): Promise<void> => (state.started.push(name), ends.get(name)!.promise);
    heavy.run(keys, propose).catch((error: { reason: string }) => state.refused.push(`${name} ${error.reason}`));
  };
  const end = (name: string): Promise<void> => (ends.get(name)!.resolve(), settle());
  const fail = (name: string): Promise<void> => (ends.get(name)!.reject({ reason: "leaderChanged" }), settle());
  return { state, run, end, fail };
}

test("commands go together until a turn is full, and the next turn begins when other writes are done", async () => {
  const { state, run, end, fail } = line();
  for (const name of "abcde") run(name, TURN_KEYS / 2);
  await end("a");
  expect(state.started).toEqual(["a", "b"]);
  const others = gate();
  state.others = others.promise;
  await fail("b");
  run("f", TURN_KEYS / 2);
  expect(state.started).toEqual(["a", "b"]);
  others.resolve();
  await settle();
  expect([state.started, state.refused]).toEqual([["a", "b", "c", "d"], ["b leaderChanged"]]);
});

test("small commands pass a line of large ones, but only a few in each turn", async () => {
  const { state, run, end } = line();
  for (const name of "abc") run(name, TURN_KEYS);
  for (const name of "xyz") run(name, TURN_KEYS / 10);
  await end("a");
  expect(state.started).toEqual(["a", "b", "x", "y"]);
});

test("a command that needs a whole turn is refused when it has waited too long, and smaller ones are not", async () => {
  const { state, run, end } = line();
  run("first", TURN_KEYS);
  run("late", TURN_KEYS);
  run("small", 1_000);
  state.now = HEAVY_WAIT_MS_MAX + 1;
  run("recent", TURN_KEYS);
  await end("first");
  expect([state.started, state.refused]).toEqual([["first", "small", "recent"], ["late tooManyRequests"]]);
});
