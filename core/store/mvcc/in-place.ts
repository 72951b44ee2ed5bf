/** Compares and measures the latest versions in place. Decoding them would be ten times slower, and far more for large values. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { type Compare, type KeyRange, NO_LEASE } from "../command.ts";
import { boundsOf } from "./key-range.ts";
import { leaseOrder } from "./comparison.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { POSITION_MASK, type Place, compareFieldAt } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** See `VersionStore.allPass`. */
export function allPass(
  compare: Compare,
  { blocks, tree }: StoreParts,
  test: (order: number) => boolean,
  keysMax: number,
): boolean | undefined {
  const orderAt = orderIn(blocks, compare);
  if (compare.end === EMPTY) {
    const place = tree.find(compare.key); // a write of the same key often follows
    return place !== undefined && blocks.isLive(place) ? test(orderAt(place)) : undefined;
  }
  let [found, passes] = [0, true];
  tree.everyRun(boundsOf(compare), (run) => {
    for (let at = 0; at < run.length && passes && found < keysMax; at++, found++) passes = test(orderAt(run[at]!));
    return passes && found < keysMax;
  });
  return found > 0 ? passes : undefined;
}

function orderIn(blocks: VersionBlocks, { target, value }: Compare): (place: Place) => number {
  const number = target === "value" ? 0 : Number(value);
  switch (target) {
    case "version":
      return (place) => blocks.version(place) - number;
    case "create":
      return (place) => blocks.createRevision(place) - number;
    case "mod":
      return (place) => blocks.modRevision(place) - number;
    case "value":
      return (place) => compareFieldAt(blocks.blockAt(place), (place & POSITION_MASK) << 1, target, String(value) as Bytes);
    case "lease": {
      // Neighbours mostly have the same lease.
      let [last, order] = [NO_LEASE, leaseOrder(NO_LEASE, String(value))];
      return (place) => {
        const lease = blocks.lease(place, last);
        if (lease !== last) [last, order] = [lease, leaseOrder(lease, String(value))];
        return order;
      };
    }
    case null:
      return () => 0;
  }
}

/** See `VersionStore.valueBytes`. */
export function valueBytesIn(range: KeyRange, { blocks, tree }: StoreParts, looks?: ReadBudget): number {
  if (range.end === EMPTY) {
    const place = tree.get(range.key);
    return place === undefined ? 0 : blocks.valueBytes(place);
  }
  let bytes = 0;
  tree.everyRun(boundsOf(range), (run) => {
    for (const place of run) {
      if (looks?.look() === false) return false;
      bytes += blocks.valueBytes(place);
    }
    return true;
  });
  return bytes;
}
