/**
 * Counts and limits the keys that the ranges and comparisons of one transaction look at. A transaction that writes is executed at once on every
 * member, and the comparisons of any other one are too, so nobody else is served in the meantime.
 */
import { EMPTY } from "../../bytes/bytes.ts";
import { errTooManyKeys } from "../../errors.ts";
import type { Compare, KeyRange, Operation, RangeRequest, TxnRequest } from "../command.ts";
import type { VersionStore } from "../version-store-port.ts";
import { isFiltered, planOf } from "./range-request.ts";
import { FEW_BYTES, FEW_KEYS, ReadBudget, fewKeys } from "./read-budget.ts";
import { holds } from "./comparison.ts";
import { VERSION_OVERHEAD_BYTES } from "./version.ts";

/** Takes about a twentieth of a second. Looking at all keys once is always allowed. */
const KEYS_MAX = 500_000;
/** Ranges up to this length need not be counted if they stop at such a limit, and are allowed on top ... */
const SHORT_KEYS = 1_000;
/** ... up to this number, which is all that a transaction has without nesting or a higher `--max-txn-ops`. */
const SHORT_RANGES = 3 * 128;
/** Comparing so many bytes takes about as long as looking at a key. */
const LOOK_BYTES = 128;
/** A search is tried out with so many keys, to see how long it takes. If it has not ended, ... */
const TRIAL_KEYS = 2_000;
/** ... one of an earlier revision counts as this many at least. It also passes over keys that were deleted. */
const UNKNOWN_KEYS = 25_000;

type Look = Compare | (RangeRequest & { readonly op: "range" });

const isRead = (look: Look): look is Extract<Look, RangeRequest> => "op" in look;

/**
 * @param isExecuted whether the operations are executed at once, and not only the comparisons
 * @throws QuorateError tooManyKeys
 */
export function checkEffort(request: TxnRequest, isExecuted: boolean, store: VersionStore): void {
  if (!hasRanges(request)) return;
  const branches = looksOf(request, isExecuted);
  const looks = looksIn(branches, () => 1);
  if (looks <= 1) return;
  // Counting takes time too, and is rarely necessary. There are at most this many versions.
  const isPast = looksIn(branches, (look) => Number(isRead(look) && look.revision > 0)) > 0;
  const versions = isPast ? store.sizeBytes() / VERSION_OVERHEAD_BYTES : store.keyCount;
  if (looksIn(branches, weightOf) * versions <= KEYS_MAX) return;
  const keysMax = Math.max(KEYS_MAX, store.keyCount);
  const searches = new ReadBudget(0, keysMax * branches.either.filter((branch) => branch.length > 0).length);
  const measured = new ReadBudget(0, keysMax);
  let shortOnes = 0;
  const keys = looksIn(branches, (look) => {
    const own = isRead(look) ? keysOf(look, store, searches) : comparedKeys(look, store, measured);
    if (own > SHORT_KEYS + 1) return own;
    if (++shortOnes <= SHORT_RANGES) return 0;
    return isRead(look) && !isSearch(look, store) ? Math.min(own, store.count(look)) : own;
  });
  if (keys > keysMax || searches.isTooLong) throw errTooManyKeys(Math.max(keys, keysMax + 1), keysMax, isExecuted);
}

/**
 * About how many keys a transaction that writes looks at. Quick to find out. 0 in a store in which counting takes as long as looking: that is
 * a database, whose host lets requests take turns.
 */
export function effortOf(request: TxnRequest, store: VersionStore): number {
  if (store.lookFor === undefined || !hasRanges(request)) return 0;
  return looksIn(looksOf(request, true), (look) => {
    if (!isRead(look)) return goesOn(look, store) ? keysOf(look, store) : 1;
    if (!isSearch(look, store)) return Math.min(keysOf(look, store), store.count(look));
    const trial = new ReadBudget(0, TRIAL_KEYS);
    store.lookFor!(look, trial);
    if (!trial.isTooLong) return TRIAL_KEYS - trial.looksLeft;
    return Math.max(store.count(look), look.revision > 0 ? UNKNOWN_KEYS : 0);
  });
}

/** Whether the reads of a request look at few keys, with small values. Finding out takes no longer than such reads. */
export function isLight(request: TxnRequest | RangeRequest, store: VersionStore): boolean {
  const [budget, values] = [fewKeys(), fewKeys()];
  let [bytes, parts] = [0, 0];
  const fits = (one: TxnRequest | RangeRequest): boolean => {
    if ("compare" in one) {
      if ((parts += one.compare.length + one.success.length + one.failure.length) > FEW_KEYS) return false;
      const isFew = (compare: Compare): boolean => !isRange(compare) || !goesOn(compare, store) || budget.look(keysOf(compare, store));
      const isFit = (operation: Operation): boolean => (operation.op !== "txn" && operation.op !== "range") || fits(operation);
      return one.compare.every(isFew) && one.success.every(isFit) && one.failure.every(isFit);
    }
    if (one.revision > 0 && !isKept(one, store)) return true; // it is refused
    if (store.keepRange !== undefined) {
      store.lookFor?.(one, budget);
      return !budget.isSpent && store.keepRange(one, values).kept === undefined; // reads no large value
    }
    if (isRange(one) && !budget.look(keysOf({ ...one, op: "range" }, store))) return false;
    for (const { value } of store.range(one, budget).kvs) bytes += value.length;
    return !budget.isSpent && bytes <= FEW_BYTES;
  };
  return fits(request);
}

/** Whether a comparison looks beyond its first key. The usual one, whether a range is empty, does not. */
const goesOn = (compare: Compare, store: VersionStore): boolean => holds(compare, store, 1);

/** Comparing a key with a long value takes as long as looking at several. */
const weightOf = (look: Look): number =>
  isRead(look) || look.target !== "value" ? 1 : 1 + Math.floor(String(look.value).length / LOOK_BYTES);

/** Like `keysOf`, but short values count as such, whatever they are compared with. @param measured limits the keys to find that out */
function comparedKeys(compare: Compare, store: VersionStore, measured: ReadBudget): number {
  const [count, weight] = [store.count(compare), weightOf(compare)];
  if (weight === 1 || store.valueBytes === undefined) return count;
  return Math.min(count * weight, count + Math.floor(store.valueBytes(compare, measured) / LOOK_BYTES));
}

/** Whether a transaction may look at more keys than it names. */
export const hasRanges = ({ compare, success, failure }: TxnRequest): boolean =>
  compare.some(isRange) || success.some(mayLook) || failure.some(mayLook);
const isRange = ({ end }: KeyRange): boolean => end !== EMPTY;
/** Nearly all transactions have no such operation. */
const mayLook = (operation: Operation): boolean => operation.op === "txn" || (operation.op === "range" && isRange(operation));
const isKept = ({ revision }: RangeRequest, store: VersionStore): boolean =>
  revision <= store.revision && revision >= store.compactedRevision;

/** The ranges that a transaction reads, and the transactions in it. */
interface Branches {
  readonly always: readonly Look[];
  readonly either: readonly (readonly (Look | Branches)[])[];
}

function looksOf({ compare, success, failure }: TxnRequest, isExecuted: boolean): Branches {
  const inBranch = (operations: readonly Operation[]): (Look | Branches)[] =>
    operations.flatMap((operation): (Look | Branches)[] => {
      if (operation.op === "txn") return [looksOf(operation, isExecuted)];
      return isExecuted && operation.op === "range" && isRange(operation) ? [operation] : [];
    });
  return { always: compare.filter(isRange), either: [inBranch(success), inBranch(failure)] };
}

/** Adds up a number for each range, in the branches in which the sum is larger. */
function looksIn({ always, either }: Branches, keysOfOne: (look: Look) => number): number {
  const sum = (parts: readonly (Look | Branches)[]): number =>
    parts.reduce((keys, part) => keys + ("either" in part ? looksIn(part, keysOfOne) : keysOfOne(part)), 0);
  return sum(always) + Math.max(...either.map(sum));
}

/** Whether only the read itself shows how many keys it looks at: it passes over those that a filter leaves out, or that did not exist then. */
const isSearch = (read: RangeRequest, store: VersionStore): boolean => (read.revision > 0 ? isKept(read, store) : isFiltered(read));

/** @param searches limits the keys that are looked at to find out. Without it, the result holds for the latest state only */
function keysOf(look: Look, store: VersionStore, searches?: ReadBudget): number {
  if (!isRead(look)) return store.count(look) * weightOf(look);
  if (searches !== undefined && store.lookFor !== undefined && isSearch(look, store)) {
    const before = searches.looksLeft;
    if (!searches.isTooLong) store.lookFor(look, searches);
    return before - searches.looksLeft;
  }
  const isPast = searches !== undefined && look.revision > 0 && isKept(look, store);
  if (look.countOnly && !isPast) return 1;
  const wanted = look.countOnly ? Infinity : planOf(look).wanted;
  if (wanted <= SHORT_KEYS + 1) return wanted;
  return Math.min(wanted, isPast ? store.count(look, look.revision) : store.count(look));
}
