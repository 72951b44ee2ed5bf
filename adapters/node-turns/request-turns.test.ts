import { performance } from "node:perf_hooks";
import { setImmediate as turnOfLoop } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { BEGINNING_MS, RequestTurns, TURN_REQUESTS } from "./request-turns.ts";

let nowMs = 0;
beforeEach(() => void vi.spyOn(performance, "now").mockImplementation(() => nowMs));
afterEach(() => void vi.restoreAllMocks());

/** So many puts have come from one address. */
function crowd(count: number, msEach = 0) {
  const turns = new RequestTurns();
  const begun: unknown[] = [];
  const arrive = (name: unknown, remoteAddress = "one", kind = "put"): void => {
    if (turns.take()) begun.push(name);
    else turns.wait({ remoteAddress }, kind, () => (begun.push(name), queueMicrotask(() => (nowMs += msEach))));
  };
  for (let n = 0; n < count; n++) arrive(n);
  return { begun, arrive };
}

test("a crowd begins in order, a part in each turn, and later requests begin at once again", async () => {
  const count = 2 * TURN_REQUESTS + 1;
  const { begun, arrive } = crowd(count);
  expect(begun).toHaveLength(TURN_REQUESTS);
  await turnOfLoop();
  expect(begun).toHaveLength(2 * TURN_REQUESTS);
  await turnOfLoop();
  arrive(count);
  expect(begun).toEqual(Array.from({ length: count + 1 }, (_, n) => n));
});

test("fewer begin if they take long after an await, and a newcomer does not pass those of its line", async () => {
  const { begun, arrive } = crowd(TURN_REQUESTS + 3, BEGINNING_MS / 2);
  await turnOfLoop();
  arrive("new");
  expect(begun).toHaveLength(TURN_REQUESTS + 2);
  await turnOfLoop();
  expect(begun.slice(-2)).toEqual([TURN_REQUESTS + 2, "new"]);
});

test.each([
  ["other", "put"],
  ["one", "range"],
])("a request from address %s of the kind %s passes the crowd", async (address, kind) => {
  const { begun, arrive } = crowd(2 * TURN_REQUESTS - 1);
  arrive("lone", address, kind);
  await turnOfLoop();
  expect(begun.indexOf("lone")).toBe(TURN_REQUESTS + 1);
});
