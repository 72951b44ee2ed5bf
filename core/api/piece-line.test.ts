import { expect, test } from "vitest";
import { gate } from "../../test/helpers/gate.ts";
import { PieceLine, UNKNOWN_BYTES } from "./piece-line.ts";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Makes texts of pieces with these lengths, all at once. @returns the largest number that were in the making together */
async function mostAtOnce(line: PieceLine, texts: number, lengths: readonly number[]): Promise<number> {
  let [now, most] = [0, 0];
  const make = async (): Promise<void> => {
    const turns = line.open();
    for (const [at, length] of lengths.entries()) {
      await turns.next(turn);
      if (at === 0) most = Math.max(most, ++now);
      turns.made(length);
    }
    now--;
  };
  await Promise.all(Array.from({ length: texts }, make));
  return most;
}

test.each([
  ["large pieces", [UNKNOWN_BYTES, UNKNOWN_BYTES, 10], 4, 10],
  ["large pieces behind a small head", [10, 10, UNKNOWN_BYTES, 10], 4, 10],
  ["many small pieces", Array.from({ length: 100 }, () => UNKNOWN_BYTES / 16), 32, 70],
])("A test.¶@param x y", async (_, lengths, least, most) => {
  const found = await mostAtOnce(new PieceLine(4 * UNKNOWN_BYTES), 200, lengths);
  expect(found).toBeGreaterThanOrEqual(least);
  expect(found).toBeLessThanOrEqual(most);
});

test("-", async () => {
  const line = new PieceLine(UNKNOWN_BYTES);
  const begun: string[] = [];
  await Promise.all([..."aaaab"].map(async (name) => line.open(name).next(() => turn().then(() => begun.push(name)))));
  expect(begun.join("")).toBe("aabaa");
});

test("a text that is given up, fails, or waits for its client holds up no other", async () => {
  const line = new PieceLine(UNKNOWN_BYTES);
  const stalled = line.open();
  await stalled.next(turn);
  stalled.made(10 * UNKNOWN_BYTES);
  await expect(line.open().next(() => Promise.reject(new Error("planted")))).rejects.toThrow("planted");
  expect(await mostAtOnce(line, 3, [UNKNOWN_BYTES])).toBe(1);
});

test("texts begin in the order in which they came", async () => {
  const line = new PieceLine(UNKNOWN_BYTES);
  const first = gate();
  const order: number[] = [];
  const all = [
    Promise.resolve(line.open().next(() => first.promise)),
    ...[0, 1, 2].map(async (n) => line.open().next(() => order.push(n))),
  ];
  await turn();
  expect(order).toEqual([]);
  first.resolve();
  await Promise.all(all);
  expect(order).toEqual([0, 1, 2]);
});

test("while the host has a backlog, texts that have begun go on, and others wait", async () => {
  let backlog: Promise<void> | undefined;
  const line = new PieceLine(10 * UNKNOWN_BYTES, { wait: () => backlog, made: () => {} });
  const [begun, sent, made] = [line.open(), gate(), [] as string[]];
  await begun.next(turn);
  backlog = sent.promise;
  const other = line.open().next(() => made.push("other"));
  await begun.next(() => turn().then(() => made.push("begun")));
  await turn();
  expect(made).toEqual(["begun"]);
  backlog = undefined;
  sent.resolve();
  await other;
  expect(made).toEqual(["begun", "other"]);
});

test("the host is told of the beginning of a text", () => {
  const told: number[] = [];
  const turns = new PieceLine(1, { wait: () => undefined, made: (bytes) => told.push(bytes) }).open();
  for (const length of [10, UNKNOWN_BYTES, 20]) turns.made(length);
  expect(told).toEqual([10, UNKNOWN_BYTES]);
});
