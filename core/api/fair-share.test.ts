import { expect, test } from "vitest";
import { FairShare } from "./fair-share.ts";

test("shares that are parts of a whole get no more than that between two breaks, and lose no message", async () => {
  const turns: number[] = [0];
  const pause = (): Promise<void> => new Promise((resolve) => setTimeout(() => resolve(void turns.push(0))));
  const whole = new FairShare(pause, 5);
  const send = async (share: FairShare): Promise<void> => {
    for (let count = 0; count < 10; count++) {
      if (!share.take()) await share.wait();
      turns.push(turns.pop()! + 1);
    }
  };
  await Promise.all(Array.from({ length: 4 }, () => send(new FairShare(pause, 3, whole))));
  expect([Math.max(...turns), turns.reduce((sum, count) => sum + count)]).toEqual([5, 40]);
});
