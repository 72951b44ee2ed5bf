import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BUFFER_COPIER } from "../../../runtime-node/process/buffer-copier.ts";
import { type Bytes, PORTABLE_COPIER, toUint8Array, useCopier } from "../../bytes/bytes.ts";
import type { KeyValue } from "../command.ts";
import { hashBytes, makeVersion, versionHash } from "./version.ts";
import { NO_REF } from "./version-block.ts";
import { VersionBlocks } from "./version-blocks.ts";
import { VersionRow } from "./version-row.ts";

const ALL = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code)).join("");

/** Hashes are stored, so they must never change. The longest strings are hashed in chunks. */
const RECORDED: readonly (readonly [text: string, hash: number])[] = [
  ["a".repeat(40_000), -2017785923],
  [ALL.repeat(150), -918201613],
  ["\xff".repeat(16_385), -1309788383],
  ["€\u{1f600}".repeat(9_000), 1740087615],
];

/** The version as a snapshot row, surrounded by other data. */
function rowOf({ key, value, lease, contentType, ...numbers }: KeyValue): VersionRow {
  const row = new VersionRow();
  row.within(toUint8Array(`before${key}${value}after` as Bytes).subarray(3));
  const keyEnd = 3 + key.length;
  return Object.assign(row, { ...numbers, lease, contentType, keyAt: 3, keyEnd, valueAt: keyEnd, valueEnd: keyEnd + value.length });
}

describe.each([
  ["the portable copier", PORTABLE_COPIER],
  ["Buffer", BUFFER_COPIER],
])("with %s", (_, copier) => {
  beforeAll(() => useCopier(copier));
  afterAll(() => useCopier(PORTABLE_COPIER));

  test("long strings have the hashes that are stored", () => {
    expect(RECORDED.map(([text]) => hashBytes(1, text))).toEqual(RECORDED.map(([, hash]) => hash));
  });

  test("a value has the same hash as an array and as a string", () => {
    const shifted = [0, 1, 2, 3, 4].map((letters) => `${"a".repeat(16_379 + letters)}${ALL.repeat(70)}`);
    for (const value of [
      "",
      "short",
      "\xff",
      ALL,
      "a".repeat(5_000),
      "a".repeat(40_001),
      `${"a".repeat(40_000)}\xff`,
      ...shifted,
    ] as Bytes[]) {
      const kv = makeVersion("k" as Bytes, value, 2, 3, 2, "0");
      expect(versionHash({ ...kv, value: toUint8Array(value) })).toBe(versionHash(kv));
    }
  });

  test("any version has the same hash when hashed in place", () => {
    const blocks = new VersionBlocks();
    const values = [
      "",
      "short",
      ALL,
      ...RECORDED.map(([text]) => text),
      "a".repeat(16_384),
      `${"a".repeat(20_001)}\x80`,
      "b".repeat(67),
    ] as Bytes[];
    for (const value of values) {
      for (const lease of ["0", "7587870000000000001"]) {
        for (const contentType of [undefined, "text/plain; charset=utf-8" as Bytes]) {
          if (/[^\0-\xff]/.test(value)) continue; // no byte string
          const kv = makeVersion(value.slice(0, 70) as Bytes, value, 2 ** 33 + 1, 2 ** 40 + 3, 2 ** 32 + 2, lease, contentType);
          const ref = blocks.add(kv, 0);
          expect(blocks.hash(ref)).toBe(versionHash(kv));
          expect(versionHash(blocks.read(ref))).toBe(versionHash(kv));
          const copied = blocks.addRow(rowOf(kv), NO_REF);
          expect(blocks.read(copied)).toEqual(kv);
          expect(blocks.hash(copied)).toBe(versionHash(kv));
        }
      }
    }
  });
});
