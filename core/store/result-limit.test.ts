import { expect, test, vi } from "vitest";
import { ResultLimit } from "./result-limit.ts";
import { MemorySessionTable } from "./sessions.ts";

const CHARS_MAX = 100_000;

function start() {
  const [quiet, busy] = [new MemorySessionTable(), new MemorySessionTable()];
  const tables = vi.fn(() => [quiet, busy]);
  return { quiet, busy, tables, limit: new ResultLimit(CHARS_MAX, tables) };
}

const store = (table: MemorySessionTable, chars: number): void =>
  table.add({ client: `c${table.size}`, sequence: 1, usedAt: 0, revision: 1, outcome: "x".repeat(chars) });

test("the largest table is evicted, and few writes visit the other tables, even at the limit", () => {
  const { quiet, busy, tables, limit } = start();
  store(quiet, 1_000);
  for (let n = 0; n < 20_000; n++) {
    store(busy, 10);
    limit.enforce(busy);
  }
  expect(quiet.chars).toBe(1_000);
  expect(quiet.chars + busy.chars).toBeLessThanOrEqual(CHARS_MAX);
  expect(quiet.chars + busy.chars).toBeGreaterThan(0.99 * CHARS_MAX);
  expect(tables.mock.calls.length).toBeLessThan(300);
});

test("results from a snapshot count, even in a table without writes", () => {
  const { quiet, busy, limit } = start();
  limit.enforce(busy);
  store(quiet, CHARS_MAX + 1);
  limit.invalidate();
  limit.enforce(busy);
  expect(quiet.chars).toBe(0);
});
