/** Compares and measures the latest versions where they are. Reading them would take ten times as long, and any time for large values. */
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
  const { from, to } = boundsOf(compare);
  const cursor = tree.seek(from);
  let found = 0;
  for (let place = cursor.step(true); place !== undefined && (to === null || cursor.key < to); place = cursor.step(true)) {
    if (!blocks.isLive(place)) continue;
    if (!test(orderAt(place))) return false;
    if (++found === keysMax) break;
  }
  return found > 0 ? true : undefined;
}

function orderIn(blocks: VersionBlocks, { target, value }: Compare): (place: Place) => number {
  switch (target) {
    case "version":
      return (place) => blocks.version(place) - Number(value);
    case "create":
      return (place) => blocks.createRevision(place) - Number(value);
    case "mod":
      return (place) => blocks.modRevision(place) - Number(value);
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
  const { from, to } = boundsOf(range);
  const cursor = tree.seek(from);
  let bytes = 0;
  for (let place = cursor.step(true); place !== undefined && (to === null || cursor.key < to); place = cursor.step(true)) {
    if (!blocks.isLive(place)) continue;
    if (looks?.look() === false) break;
    bytes += blocks.valueBytes(place);
  }
  return bytes;
}
