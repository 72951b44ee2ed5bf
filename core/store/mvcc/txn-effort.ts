/**
 * Limits the keys that the ranges and comparisons of one transaction look at. A transaction that writes is executed at once on every member,
 * and the comparisons of any other one are too, so nobody else is served in the meantime.
 */
import { EMPTY } from "../../bytes/bytes.ts";
import { errTooManyKeys } from "../../errors.ts";
import type { Compare, KeyRange, Operation, TxnRequest } from "../command.ts";
import type { VersionStore } from "../version-store-port.ts";
import { holdsFor } from "./transaction.ts";
import { VERSION_OVERHEAD_BYTES } from "./version.ts";

/** Takes about a tenth of a second. Looking at all keys once is always allowed. */
const KEYS_MAX = 500_000;
/** Requests that look at more keys at once take turns. */
export const HEAVY_KEYS = 10_000;

interface Look extends KeyRange {
  /** 0 for the latest state. */
  readonly revision: number;
  readonly compare?: Compare;
}

/**
 * @param isExecuted whether the operations are executed at once, and not only the comparisons
 * @throws QuorateError tooManyKeys
 */
export function checkEffort(request: TxnRequest, isExecuted: boolean, store: VersionStore): void {
  if (!mayBeLong(request)) return;
  const looks = looksOf(request, isExecuted);
  if (looks.length <= 1) return;
  // Counting takes time too, and is rarely necessary. There are at most this many versions.
  const isPast = looks.some(({ revision }) => revision > 0);
  const versions = isPast ? store.sizeBytes() / VERSION_OVERHEAD_BYTES : store.keyCount;
  if (looks.length * versions <= KEYS_MAX) return;
  const keysMax = Math.max(KEYS_MAX, store.keyCount);
  let keys = 0;
  for (const look of looks) keys += keysIn(look, store);
  if (keys > keysMax) throw errTooManyKeys(keys, keysMax);
}

/** Whether a transaction looks at so many keys that it has to take turns with its like. @param isExecuted see `checkEffort` */
export function isHeavy(request: TxnRequest, isExecuted: boolean, store: VersionStore): boolean {
  if (!mayBeLong(request)) return false;
  const looks = looksOf(request, isExecuted);
  if (looks.length * store.keyCount <= HEAVY_KEYS) return false;
  let keys = 0;
  // Counting at an earlier revision would take as long as the transaction.
  for (const look of looks) if (look.compare === undefined || goesOn(look.compare, store)) keys += store.count(look);
  return keys > HEAVY_KEYS;
}

/** Whether a comparison looks beyond its first key. The usual one, whether a range is empty, does not. */
function goesOn(compare: Compare, store: VersionStore): boolean {
  for (const first of store.scan(compare)) return holdsFor(compare, first);
  return false;
}

const mayBeLong = ({ compare, success, failure }: TxnRequest): boolean =>
  compare.some(isRange) || success.some(mayLook) || failure.some(mayLook);
const isRange = ({ end }: KeyRange): boolean => end !== EMPTY;
/** Nearly all transactions have no such operation. */
const mayLook = (operation: Operation): boolean => operation.op === "txn" || (operation.op === "range" && isRange(operation));

/** The ranges that a transaction reads completely, in the longer branch. */
function looksOf({ compare, success, failure }: TxnRequest, isExecuted: boolean): Look[] {
  const compared = compare.filter(isRange).map((one): Look => ({ key: one.key, end: one.end, revision: 0, compare: one }));
  const inBranch = (operations: readonly Operation[]): Look[] =>
    operations.flatMap((operation) => {
      if (operation.op === "txn") return looksOf(operation, isExecuted);
      const isRead = isExecuted && operation.op === "range" && isRange(operation) && !isQuick(operation);
      return isRead ? [operation] : [];
    });
  const [left, right] = [inBranch(success), inBranch(failure)];
  return [...compared, ...(left.length > right.length ? left : right)];
}

/** Whether a range stops at its limit, or only counts keys, which the store does without looking at them. */
function isQuick({ countOnly, revision, limit, sortOrder, sortTarget }: Extract<Operation, { op: "range" }>): boolean {
  return (countOnly && revision <= 0) || (limit > 0 && limit <= 1_000 && (sortTarget === "key" || sortOrder === "none"));
}

function keysIn({ key, end, revision }: Look, store: VersionStore): number {
  const isKept = revision > 0 && revision <= store.revision && revision >= store.compactedRevision;
  return isKept ? store.count({ key, end }, revision) : store.count({ key, end });
}
