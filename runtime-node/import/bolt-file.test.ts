/** The reader finds what the writer wrote, whatever shape the tree of pages has. Real databases of etcd are read in etcd-database.test.ts. */
import { expect, test } from "vitest";
import { BucketBuilder, PageCounter, PageWriter, type Pages, endDatabase } from "../../core/api/etcd-file/bolt-writer.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { BoltFile } from "./bolt-file.ts";
import { InputFile } from "./input-file.ts";

function databaseOf(elements: readonly { key: Bytes; value: Bytes }[]): Buffer {
  const build = (pages: Pages): number => {
    const bucket = new BucketBuilder(pages);
    for (const element of elements) bucket.add(element);
    return endDatabase(pages, new Map([["b", bucket.finish()]]));
  };
  const counter = new PageCounter();
  const root = build(counter);
  const writer = new PageWriter(counter.next, root);
  expect(build(writer)).toBe(root);
  return Buffer.concat([...writer.finish()]);
}

// One element per leaf: a branch has up to 100 children, and must have more than one.
test.each([0, 1, 2, 99, 100, 101, 102, 103, 201, 202, 203])("a tree of %i leaves", (leaves) => {
  const value = "v".repeat(32_000) as Bytes;
  const keys = Array.from({ length: leaves }, (_, at) => String(at).padStart(8, "0") as Bytes);
  const file = new BoltFile(InputFile.of("it", databaseOf(keys.map((key) => ({ key, value })))));
  expect(Array.from(file.elements("b"), ({ key }) => key.toString())).toEqual(keys);
});

test("values larger than a page, between small ones", () => {
  const sizes = [1, 4_000, 70_000, 0, 300_000, 5, 4_064, 4_065];
  const elements = sizes.map((size, at) => ({ key: `k${at}` as Bytes, value: "x".repeat(size) as Bytes }));
  const file = new BoltFile(InputFile.of("it", databaseOf(elements)));
  expect(Array.from(file.elements("b"), ({ value }) => value.length)).toEqual(sizes);
});
