import { expect, test } from "vitest";
import { KeyedBatcher, type SendBatch } from "./keyed-batcher.ts";

test("queued requests are batched in order, one that does not fit goes alone, and an error fails only its batch", async () => {
  const batcher = new KeyedBatcher<number, number>();
  const send: SendBatch<number, number> = async (take) => {
    const batch = take((item) => item < 10);
    if (batch[0]!.item === 10) throw new Error("planted");
    for (const { resolve } of batch) resolve(batch.length);
  };
  expect(await Promise.all([1, 2, 3, 10, 4].map((item) => batcher.submit("a", item, send).catch(() => 0)))).toEqual([1, 2, 2, 0, 1]);
});

test("a sender that fails before it takes a batch is not called forever", async () => {
  await expect(new KeyedBatcher().submit("a", 1, () => Promise.reject(new Error("planted")))).rejects.toThrow("planted");
});
