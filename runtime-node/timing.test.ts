import { expect, onTestFinished, test, vi } from "vitest";
import { pause, randomBytes } from "./timing.ts";

test("tasks that work in slices take turns, with one slice in each round of the event loop", async () => {
  let round = 0;
  let counting = true;
  const count = (): void => {
    round++;
    if (counting) setImmediate(count);
  };
  setImmediate(count);
  const slices: [task: string, round: number][] = [];
  const work = async (task: string): Promise<void> => {
    for (let slice = 0; slice < 3; slice++) {
      await pause();
      slices.push([task, round]);
    }
  };
  await Promise.all(["a", "b", "c"].map(work));
  counting = false;
  expect(slices.map(([task]) => task).join("")).toBe("abcabcabc");
  expect(new Set(slices.map(([, at]) => at)).size).toBe(9);
});

test("lines take turns, however many wait in each", async () => {
  const order: string[] = [];
  await Promise.all([..."aaabbc"].map((line) => pause(line).then(() => order.push(line))));
  expect(order.join("")).toBe("abcaba");
});

test("after a long slice, others have several rounds", async () => {
  const real = performance.now.bind(performance);
  let addedMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => real() + addedMs);
  onTestFinished(() => clock.mockRestore());
  await pause();
  addedMs += 50;
  let rounds = 0;
  setImmediate(() => (rounds++, setImmediate(() => rounds++)));
  setTimeout(() => rounds++, 1);
  await pause();
  expect(rounds).toBe(3);
});

test("random bytes are never the same, and do not change later", () => {
  const sizes = [...Array.from({ length: 500 }, (_, n) => 12 + (n % 37)), 1_024, 5_000];
  const all = sizes.map((size) => randomBytes(size)).map((bytes) => ({ bytes, first: bytes.join() }));
  expect(all.map(({ bytes }) => bytes.length)).toEqual(sizes);
  expect(all.filter(({ bytes, first }) => bytes.join() !== first || /(^|,)(0,){7}0/.test(first))).toEqual([]);
  expect(new Set(all.map(({ bytes }) => bytes.slice(-12).join())).size).toBe(sizes.length);
});
