import { expect, test } from "vitest";
import type { Entry } from "../../core/raft/types.ts";
import { freeSparse } from "./entry-memory.ts";
import { NOT_NEEDED } from "./records.ts";

test("entries keep their data, and only the memory that they fill", () => {
  const [sparse, full, unused] = ["s", "f", "u"].map((letter) => Buffer.alloc(1_000, letter)) as [Buffer, Buffer, Buffer];
  const entries = [NOT_NEEDED, sparse.subarray(0, 700), full.subarray(0, 400), full.subarray(500, 900)].map((data, at): Entry => ({
    term: 1,
    index: at + 1,
    kind: "data",
    data,
  }));
  freeSparse([sparse.buffer, full.buffer, unused.buffer], entries);
  expect([sparse.length, full.length, unused.length]).toEqual([0, 1_000, 0]);
  expect(entries.map(({ data }) => Buffer.from(data).toString())).toEqual(["", "s".repeat(700), "f".repeat(400), "f".repeat(400)]);
  expect(entries[0]!.data).toBe(NOT_NEEDED);
});
