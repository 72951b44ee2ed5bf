import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { crc32 as zlibCrc32 } from "node:zlib";
import { BUFFER_COPIER } from "../../runtime-node/process/buffer-copier.ts";
import {
  type Bytes,
  PORTABLE_COPIER,
  ZERO,
  bytesFrom,
  copyOf,
  fromUint8Array,
  prefixEnd,
  successor,
  toUint8Array,
  useCopier,
  viewOf,
  writeBytes,
} from "./bytes.ts";
import { SlabAllocator } from "./slab-allocator.ts";
import { crc32, useCrc32 } from "./crc32.ts";
import { decode } from "@msgpack/msgpack";
import { MsgpackReader, MsgpackWriter } from "./msgpack.ts";

const raw = fc.oneof(fc.uint8Array({ maxLength: 40 }), fc.uint8Array({ maxLength: 400, max: 127 }));

test("byte strings and arrays are converted to each other without loss", () => {
  fc.assert(
    fc.property(raw, (data) => {
      expect(toUint8Array(fromUint8Array(data))).toEqual(data);
    }),
  );
  const long = Uint8Array.from({ length: 20_000 }, (_, at) => at % 256);
  expect(toUint8Array(fromUint8Array(long))).toEqual(long);
  expect(bytesFrom(long, 100, 103)).toBe("def");
});

describe.each([
  ["the portable copier", PORTABLE_COPIER],
  ["Buffer", BUFFER_COPIER],
])("with %s", (_, copier) => {
  beforeAll(() => useCopier(copier));
  afterAll(() => useCopier(PORTABLE_COPIER));

  test("strings of all lengths, with and without high bytes, are read as written, and leave their neighbours alone", () => {
    for (const memory of [viewOf(new ArrayBuffer(512)), new Uint8Array(new ArrayBuffer(600), 8, 512)]) {
      for (const filler of ["a", "\xff"]) {
        for (let length = 0; length <= 100; length++) {
          for (const text of [filler.repeat(length), `${"b".repeat(length)}\x80`, `\0${"c".repeat(length)}`] as Bytes[]) {
            memory.fill(7);
            writeBytes(text, memory, 5);
            expect(bytesFrom(memory, 5, 5 + text.length)).toBe(text);
            expect([memory[4], memory[5 + text.length]]).toEqual([7, 7]);
          }
        }
      }
    }
  });

  test.each([0, 47, 48, 700])("%i bytes become a plain array with its own buffer", (length) => {
    const expected = Uint8Array.from({ length }, (__, at) => at % 251);
    const array = copyOf(fromUint8Array(expected));
    expect(array).toStrictEqual(expected);
    expect(array.buffer.byteLength).toBe(length);
  });

  test("encoded data is a plain array, whose slices are copies", () => {
    for (const writer of [new MsgpackWriter(10_000), new MsgpackWriter(10), new MsgpackWriter(10, new SlabAllocator())]) {
      writer.bytes("b".repeat(200) as Bytes);
      expect(Object.getPrototypeOf(writer.finish())).toBe(Uint8Array.prototype);
    }
  });
});

test("successor() and prefixEnd() return the end of a range", () => {
  expect(successor("a" as Bytes)).toBe("a\0");
  expect(prefixEnd("ab" as Bytes)).toBe("ac");
  expect(prefixEnd("a\xff" as Bytes)).toBe("b");
  expect(prefixEnd("\xff\xff" as Bytes)).toBe(ZERO);
  expect(prefixEnd("" as Bytes)).toBe(ZERO);
});

test.each([undefined, zlibCrc32])("crc32() equals zlib's, for data in one or several chunks", (ofHost) => {
  useCrc32(ofHost);
  expect(crc32(new TextEncoder().encode("123456789"))).toBe(0xcbf43926);
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 1_000 }), fc.nat(1_000), (data, cut) => {
      expect(crc32(data)).toBe(zlibCrc32(data));
      expect(crc32(data.subarray(cut), crc32(data.subarray(0, cut)))).toBe(zlibCrc32(data));
    }),
  );
  useCrc32(undefined);
});

describe("MessagePack", () => {
  test("numbers are written in the shortest encoding and read back", () => {
    const forms: [number, string][] = [
      [0, "00"],
      [127, "7f"],
      [128, "cc80"],
      [255, "ccff"],
      [256, "cd0100"],
      [65535, "cdffff"],
      [65536, "ce00010000"],
      [2 ** 32 - 1, "ceffffffff"],
      [2 ** 32, "cf0000000100000000"],
      [Number.MAX_SAFE_INTEGER, "cf001fffffffffffff"],
      [-1, "ff"],
      [-32, "e0"],
      [-33, "d3ffffffffffffffdf"],
      [Number.MIN_SAFE_INTEGER, "d3ffe0000000000001"],
      [0.5, "cb3fe0000000000000"],
    ];
    for (const [value, hex] of forms) {
      const writer = new MsgpackWriter(1);
      writer.number(value);
      expect(Buffer.from(writer.finish()).toString("hex")).toBe(hex);
      expect(new MsgpackReader(Buffer.from(hex, "hex")).number()).toBe(value);
    }
  });

  test("another MessagePack library can read the output", () => {
    const all = String.fromCharCode(...Array.from({ length: 256 }, (_, code) => code)) as Bytes;
    const writer = new MsgpackWriter(8);
    writer.array(5);
    writer.nil();
    writer.boolean(true);
    writer.number(-70_000);
    writer.number(0.25);
    writer.bytes(all);
    const [nothing, yes, whole, part, bytes] = decode(writer.finish()) as [null, boolean, number, number, Uint8Array];
    expect([nothing, yes, whole, part]).toEqual([null, true, -70_000, 0.25]);
    expect(Buffer.from(bytes).toString("latin1")).toBe(all);
  });

  test("byte strings of every length class and with all 256 byte values are read back", () => {
    const all = String.fromCharCode(...Array.from({ length: 256 }, (_, code) => code));
    for (const text of ["", "a", all.slice(1), all, all.repeat(300)] as Bytes[]) {
      const writer = new MsgpackWriter(0);
      writer.bytes(text);
      const reader = new MsgpackReader(writer.finish());
      expect([reader.bytes(), reader.atEnd]).toEqual([text, true]);
    }
  });

  test("truncated data and values of the wrong type are rejected", () => {
    const writer = new MsgpackWriter(16);
    writer.array(2);
    writer.bytes("abcdefgh" as Bytes);
    writer.number(70_000);
    const data = writer.finish();
    for (let length = 0; length < data.length; length++) {
      const reader = new MsgpackReader(data.subarray(0, length));
      expect(() => [reader.array(), reader.bytes(), reader.number()]).toThrow(/malformed data/);
    }
    expect(() => new MsgpackReader(data).bytes()).toThrow("0x92 at byte 0 instead of a byte string");
    expect(() => new MsgpackReader(data).number()).toThrow("instead of a number");
    expect(() => new MsgpackReader(Uint8Array.of(0xcf, 255, 255, 255, 255, 255, 255, 255, 255)).number()).toThrow("beyond 2^53");
  });
});
