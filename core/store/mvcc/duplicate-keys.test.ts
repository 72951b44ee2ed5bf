import { expect, test } from "vitest";
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { putOp, txnOf } from "../../recipes/requests.ts";
import type { Operation } from "../command.ts";
import { checkDuplicates } from "./duplicate-keys.ts";

const KEYS = ["\0", "a", "b", "c", "d", "e"] as Bytes[];
const RANGES = KEYS.slice(1).flatMap((key) => KEYS.map((end) => ({ op: "delete", key, end, prevKv: false }) as const));

function isRefused(success: readonly Operation[]): boolean {
  try {
    checkDuplicates(txnOf([], success));
    return false;
  } catch {
    return true;
  }
}

test("a put is a duplicate if any deleted range has its key, however the ranges overlap", () => {
  const some = RANGES.filter(({ key, end }) => key < end || end === "\0");
  const wrong: unknown[] = [];
  for (const ranges of RANGES.flatMap((a) =>
    some.flatMap((b) => [
      [a, b, RANGES[3]!],
      [RANGES[23]!, b, a],
      [a, b],
    ]),
  )) {
    for (const key of KEYS.slice(1)) {
      const isDuplicate = ranges.some((range) => key >= range.key && key < range.end);
      if (isRefused([{ op: "txn", ...txnOf([], ranges) }, putOp(key, EMPTY)]) !== isDuplicate) wrong.push({ ranges, key });
    }
  }
  expect(wrong).toEqual([]);
});
