import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { DenseBodies } from "./dense-bodies.ts";

test("a body is read when the one before was refused, or used, or has waited for long", async () => {
  const timers = new Set<() => void>();
  const bodies = new DenseBodies((_, call) => (timers.add(call), () => void timers.delete(call)));
  const read: string[] = [];
  const answers: ((reply: string) => void)[] = [];
  const run = (body: string) =>
    bodies.run(
      async () => (read.push(body), body === "invalid" ? Promise.reject(new Error(body)) : body),
      () => new Promise<string>((answer) => answers.push(answer)),
    );
  const [invalid, quick, slow] = ["invalid", "quick", "slow", "last"].map(run);
  await expect(invalid).rejects.toThrow("invalid");
  await nextTurn();
  expect(read).toEqual(["invalid", "quick"]);
  answers[0]!("done");
  expect(await quick).toBe("done");
  await nextTurn();
  expect([read.at(-1), timers.size]).toEqual(["slow", 1]);
  for (const call of [...timers]) call();
  await nextTurn();
  expect(read.at(-1)).toBe("last");
  answers[1]!("late");
  expect(await slow).toBe("late");
});
