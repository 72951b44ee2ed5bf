import { describe, expect, test } from "vitest";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { type Message, MessageReader } from "./message-reader.ts";

const MESSAGE = Buffer.from("00000000056162636465", "hex");
const BYTES_MAX = 100;

const readerOf = (held: MemoryBudget): MessageReader => new MessageReader(BYTES_MAX, "", held);

test("a message that arrives byte by byte is read, and refused as soon as its length is known to be too large", () => {
  const reader = readerOf(new MemoryBudget(100));
  const read = (bytes: Buffer): Message[] => [...bytes].flatMap((byte) => [...reader.read(Buffer.of(byte))]);
  expect(read(Buffer.concat([MESSAGE, MESSAGE]))).toEqual(["abcde", "abcde"]);
  expect(() => read(Buffer.of(0, 0, 0, 0, BYTES_MAX + 1))).toThrow("larger than max");
});

test.each([1, 3])("%i compressed messages stay compressed, and are copied out of the receive buffer", (count) => {
  const chunk = Buffer.from("01000000026162".repeat(count), "hex");
  const messages = new MessageReader(BYTES_MAX, "gzip", new MemoryBudget(0)).read(chunk);
  chunk.fill(0);
  expect([messages.length, ...messages]).toEqual([count, ...Array.from({ length: count }, () => Buffer.from("ab"))]);
});

describe("memory for incomplete messages", () => {
  test("is counted until they are complete or discarded", () => {
    const held = new MemoryBudget(6);
    const reader = readerOf(held);
    for (let at = 0; at < 3; at++) {
      expect(reader.read(MESSAGE.subarray(0, 4))).toHaveLength(0);
      expect(held.tryReserve(3)).toBe(false);
      expect(reader.read(MESSAGE.subarray(4, 6))).toHaveLength(0);
      expect(held.tryReserve(1)).toBe(false);
      reader.release();
    }
    expect(held.tryReserve(6)).toBe(true);
  });

  test("is not needed for complete messages", () => {
    const reader = readerOf(new MemoryBudget(0));
    expect([...reader.read(Buffer.concat([MESSAGE, MESSAGE]))]).toEqual(["abcde", "abcde"]);
  });

  test("has a limit for a group of readers, and one for all", () => {
    const all = new MemoryBudget(20);
    const [one, other] = [new MemoryBudget(12, all), new MemoryBudget(100, all)];
    readerOf(one).read(MESSAGE.subarray(0, 9));
    expect(() => readerOf(one).read(MESSAGE.subarray(0, 9))).toThrow("etcdserver: too many requests");
    readerOf(other).read(MESSAGE.subarray(0, 9));
    expect(() => readerOf(other).read(MESSAGE.subarray(0, 9))).toThrow("etcdserver: too many requests");
    expect([one.tryReserve(2), other.tryReserve(2)]).toEqual([true, false]);
  });

  test("holds only the bytes of the message", () => {
    const socketBuffer = Buffer.alloc(64 * 1024);
    MESSAGE.copy(socketBuffer);
    const reader = readerOf(new MemoryBudget(100));
    reader.read(socketBuffer.subarray(0, 7));
    socketBuffer.fill(0xff);
    expect(reader.read(MESSAGE.subarray(7))).toEqual(["abcde"]);
  });
});
