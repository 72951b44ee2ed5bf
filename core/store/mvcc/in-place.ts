/** Compares and measures the latest versions in place. Decoding them would be ten times slower, and far more for large values. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { type Compare, type KeyRange, NO_LEASE } from "../command.ts";
import { boundsOf } from "./key-range.ts";
import { leaseOrder } from "./comparison.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { POSITION_MASK, type VersionRef, compareFieldAt } from "./version-block.ts";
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
    const ref = tree.find(compare.key); // a write of the same key often follows
    return ref !== undefined && blocks.isLive(ref) ? test(orderAt(ref)) : undefined;
  }
  let [found, passes] = [0, true];
  tree.everyRun(boundsOf(compare), (run) => {
    for (let at = 0; at < run.length && passes && found < keysMax; at++, found++) passes = test(orderAt(run[at]!));
    return passes && found < keysMax;
  });
  return found > 0 ? passes : undefined;
}

function orderIn(blocks: VersionBlocks, { target, value }: Compare): (ref: VersionRef) => number {
  const number = target === "value" ? 0 : Number(value);
  switch (target) {
    case "version":
      return (ref) => blocks.version(ref) - number;
    case "create":
      return (ref) => blocks.createRevision(ref) - number;
    case "mod":
      return (ref) => blocks.modRevision(ref) - number;
    case "value":
      return (ref) => compareFieldAt(blocks.blockAt(ref), (ref & POSITION_MASK) << 1, target, String(value) as Bytes);
    case "lease": {
      // Neighbours mostly have the same lease.
      let [last, order] = [NO_LEASE, leaseOrder(NO_LEASE, String(value))];
      return (ref) => {
        const lease = blocks.lease(ref, last);
        if (lease !== last) [last, order] = [lease, leaseOrder(lease, String(value))];
        return order;
      };
    }
    case null:
      return () => 0;
  }
}

/** See `VersionStore.valueBytes`. */
export function valueBytesIn(range: KeyRange, { blocks, tree }: StoreParts, budget?: ReadBudget): number {
  if (range.end === EMPTY) {
    const ref = tree.get(range.key);
    return ref === undefined ? 0 : blocks.valueBytes(ref);
  }
  let bytes = 0;
  tree.everyRun(boundsOf(range), (run) => {
    for (const ref of run) {
      if (budget?.scan() === false) return false;
      bytes += blocks.valueBytes(ref);
    }
    return true;
  });
  return bytes;
}
