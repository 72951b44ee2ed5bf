import { expect, test } from "vitest";
import { SlabAllocator } from "./slab-allocator.ts";
import { MsgpackReader, MsgpackWriter } from "./msgpack.ts";
import { ascii } from "./bytes.ts";

const filler = (length: number) => ascii("x".repeat(length));

function written(common: SlabAllocator, guess: number, length: number): Uint8Array<ArrayBuffer> {
  const writer = new MsgpackWriter(guess, common);
  writer.number(0.5);
  writer.bytes(filler(length));
  return writer.finish();
}

test("small results share a buffer, and do not overwrite each other", () => {
  const common = new SlabAllocator();
  const results = Array.from({ length: 3_000 }, (_, n) => written(common, 32, n % 100));
  expect(new Set(results.map(({ buffer }) => buffer)).size).toBeLessThan(5);
  for (const [n, data] of results.entries()) {
    const reader = new MsgpackReader(data);
    expect([reader.number(), reader.bytes()]).toEqual([0.5, filler(n % 100)]);
  }
});

test("a result that is larger than guessed gets a buffer of about its size", () => {
  const data = written(new SlabAllocator(), 32, 100_000);
  expect(new MsgpackReader(data.subarray(9)).bytes()).toBe(filler(100_000));
  expect(data.buffer.byteLength).toBeLessThan(130_000);
});

test("a large result does not retain a slab", () => {
  const data = written(new SlabAllocator(), 20_000, 19_900);
  expect(data.buffer.byteLength).toBe(20_000);
});
