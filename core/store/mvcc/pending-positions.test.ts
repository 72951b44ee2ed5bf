import { expect, test } from "vitest";
import { PendingPositions } from "./pending-positions.ts";
import { HEAD_BYTES, POSITIONS, UNIT_BYTES, type VersionRef } from "./version-block.ts";

/** A tombstone is only a head, so this is the distance between the refs of adjacent ones. */
const TOMBSTONE_UNITS = HEAD_BYTES / UNIT_BYTES;

/** The refs of adjacent tombstones, from a position in a block on. */
function tombstones(count: number, block: number, position = 0): VersionRef[] {
  return Array.from({ length: count }, (_, n) => block * POSITIONS + position + n * TOMBSTONE_UNITS);
}

/** Returns a view of an array that counts how often it is read. That measures the cost of a search without a clock. */
function countReads<T>(array: T[]): { readonly view: T[]; reads(): number } {
  let reads = 0;
  const view = new Proxy(array, {
    get(target, property): unknown {
      reads++;
      return Reflect.get(target, property);
    },
  });
  return { view, reads: () => reads };
}

test("each of thousands of refs is replaced twice, without a search through the list", () => {
  const run = 1_250;
  // A longer version between two runs shifts the second one by part of a tombstone.
  const afterGap = run * TOMBSTONE_UNITS + 3;
  // The numbers of freed blocks are used again, so a later block can have lower refs.
  const refs = [2, 1].flatMap((block) => [...tombstones(run, block), ...tombstones(run, block, afterGap)]);
  const { view, reads } = countReads(refs);
  const positions = new PendingPositions(view);
  const forwards = [...refs.keys()];
  const order = [...forwards, ...forwards.toReversed()];
  const replacements = tombstones(order.length, 3);

  const found = order.map((position, n) => positions.replace(refs[position]!, replacements[n]!));

  expect(found).toEqual(order);
  // A search through the list would read thousands of refs each time.
  expect(reads() / order.length).toBeLessThan(10);
});

/** Ten refs that have been indexed, and a hole for one more. */
function indexedList(): { refs: VersionRef[]; positions: PendingPositions } {
  const refs = tombstones(10, 1);
  refs.length = 11;
  const positions = new PendingPositions(refs);
  positions.replace(refs[0]!, refs[0]!); // the first replacement builds the index
  return { refs, positions };
}

const [UNINDEXED, REPLACEMENT] = tombstones(2, 2) as [VersionRef, VersionRef];

test.each([
  { what: "has filled a hole since", position: 10 },
  { what: "compaction has moved since", position: 5 },
])("a ref that $what is found", ({ position }) => {
  const { refs, positions } = indexedList();
  refs[position] = UNINDEXED;

  expect(positions.replace(UNINDEXED, REPLACEMENT)).toBe(position);
  expect(refs[position]).toBe(REPLACEMENT);
});

test("a ref that has been replaced is no longer found", () => {
  const { refs, positions } = indexedList();
  const first = refs[0]!;
  positions.replace(first, REPLACEMENT);

  expect(() => positions.replace(first, UNINDEXED)).toThrow("not among its writes");
});
