/** An earlier call on a handle never undoes a later one. The tests of the recipes' pages have further cases. */
import { expect, test } from "vitest";
import type { FullClient } from "../../client/all.ts";
import { TestStore } from "../../testing/test-store.ts";

type Call = () => Promise<unknown>;

const CASES: [title: string, expected: unknown, calls: (q: FullClient) => [first: Call, second: Call, read: Call]][] = [
  ["counter.set twice", 2n, (q, one = q.counter("a")) => [() => one.set(1n), () => one.set(2n), one.get]],
  ["counter.delete and add", 1n, (q, one = q.counter("a")) => [one.delete, one.add, one.get]],
  ["barrier.close and open", null, (q, one = q.barrier("a")) => [one.close, one.open, async () => (await one.state()).closed]],
  [
    "limiter.setRule twice",
    8,
    (q, one = q.limiter("a")) => [
      () => one.setRule({ limit: 1, per: "1h" }),
      () => one.setRule({ limit: 9, per: "1h" }),
      async () => (await one.take("ann")).remaining,
    ],
  ],
];

test.each(CASES)("%s, with a slow first request", async (_, expected, calls) => {
  await using store = await TestStore.start();
  const { q, network } = store.client();
  network.latencyMs = ({ number }) => (number === 1 ? 500 : 0);
  const [first, second, read] = calls(q);
  await store.run(Promise.all([first(), q.host.sleep(10).then(() => second())]));
  expect(await store.run(read())).toBe(expected);
});
