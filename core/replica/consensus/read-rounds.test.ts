/** When reads are confirmed, also during the call that requests them. */
import { expect, test } from "vitest";
import { type QuorateError, errStopped, errTimeout } from "../../errors.ts";
import { ReadRounds } from "./read-rounds.ts";

/** @param meanwhile called while the request is being sent */
function begin(meanwhile: (reads: ReadRounds, ctx: string) => void) {
  let over: QuorateError | null = null;
  const reads: ReadRounds = new ReadRounds({
    requestIndex: (ctx) => {
      meanwhile(reads, ctx);
      return true;
    },
    name: () => "1.1",
    applied: () => 5,
    ticks: () => 0,
    electionTicks: 10,
    unanswered: errTimeout,
    over: () => over,
  });
  return { reads, end: (error: QuorateError) => reads.fail((over = error)) };
}

test("a read that is confirmed at once does not wait", () => {
  expect(begin((reads, ctx) => reads.confirmed(ctx, 5)).reads.join()).toBeUndefined();
});

test("a read during which the member fails does not count as confirmed", () => {
  const { reads, end } = begin(() => end(errStopped()));
  expect(() => reads.join()).toThrow(errStopped().message);
});

test("a read that begins while a request is in flight waits for the next one, whose read index cannot be older", async () => {
  const asked: string[] = [];
  const { reads } = begin((_, ctx) => void asked.push(ctx));
  const done: string[] = [];
  const [first, second] = ["first", "second"].map((name) => reads.join()!.then(() => done.push(name)));
  reads.confirmed(asked[0]!, 5);
  await first;
  expect(done).toEqual(["first"]);
  expect(asked).toHaveLength(2);
  reads.confirmed(asked[1]!, 5);
  await second;
  expect(done).toEqual(["first", "second"]);
});
