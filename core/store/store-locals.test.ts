import { expect, test } from "vitest";
import { StateMachine } from "./state-machine.ts";

const newStore = (): StateMachine => new StateMachine({ quotaBytes: 1e9 });
const newCache = (): object => ({});
const newUsage = (): object => ({});

test("each store has one instance for each factory", () => {
  const { locals } = newStore();
  expect(locals.get(newCache)).toBe(locals.get(newCache));
  expect(locals.get(newCache)).not.toBe(locals.get(newUsage));
  expect(locals.get(newCache)).not.toBe(newStore().locals.get(newCache));
});

test("a store whose state is replaced starts with empty caches", () => {
  const store = newStore();
  const before = store.locals.get(newCache);
  store.raiseRevision(100);
  expect(store.locals.get(newCache)).not.toBe(before);
});
