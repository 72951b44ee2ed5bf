/**
 * Counts and limits the keys that the ranges and comparisons of a transaction scan. Write transactions run synchronously on every member,
 * and the comparisons of read-only ones are synchronous too, so both block all other requests.
 */
import { EMPTY } from "../../bytes/bytes.ts";
import { errTooManyKeys } from "../../errors.ts";
import type { Compare, KeyRange, Operation, RangeRequest, TxnRequest } from "../command.ts";
import type { VersionStore } from "../version-store-port.ts";
import { isFiltered, planOf } from "./range-request.ts";
import { FEW_BYTES, FEW_KEYS, ReadBudget, fewKeys } from "./read-budget.ts";
import { holds } from "./comparison.ts";
import { VERSION_OVERHEAD_BYTES } from "./version.ts";

/** Takes about 50 ms. One scan of all keys is always allowed. */
const KEYS_MAX = 500_000;
/** Ranges up to this length are exempt, and need no counting if their limit bounds them, ... */
const SHORT_KEYS = 1_000;
/** ... up to this many, the most that a transaction can have without nesting or a higher `--max-txn-ops`. */
const SHORT_RANGES = 3 * 128;
/** Comparing this many bytes costs about as much as scanning a key. */
const LOOK_BYTES = 128;
/** The cost of a search is measured with a trial scan of this many keys. If that does not finish, ... */
const TRIAL_KEYS = 2_000;
/** ... a historical search costs at least this many, because it also scans deleted keys. */
const UNKNOWN_KEYS = 25_000;

type Look = Compare | (RangeRequest & { readonly op: "range" });

const isRead = (look: Look): look is Extract<Look, RangeRequest> => "op" in look;

/**
 * @param isExecuted whether the operations run synchronously, and not only the comparisons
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
 * A fast estimate of the keys that a write transaction scans. 0 for SQL stores, where counting costs as much as scanning and the platform
 * schedules requests.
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

/** Whether a request reads only a few keys with small values. The check costs no more than such a read. */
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
    if (one.revision > 0 && !isKept(one, store)) return true; // the request will fail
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

/** Whether a comparison scans beyond its first key. The common check for an empty range does not. */
const goesOn = (compare: Compare, store: VersionStore): boolean => holds(compare, store, 1);

/** Comparing a key with a long value costs as much as scanning several. */
const weightOf = (look: Look): number =>
  isRead(look) || look.target !== "value" ? 1 : 1 + Math.floor(String(look.value).length / LOOK_BYTES);

/** Like `keysOf`, but short stored values are cheap even against a long operand. @param measured limits the keys measured */
function comparedKeys(compare: Compare, store: VersionStore, measured: ReadBudget): number {
  const [count, weight] = [store.count(compare), weightOf(compare)];
  if (weight === 1 || store.valueBytes === undefined) return count;
  return Math.min(count * weight, count + Math.floor(store.valueBytes(compare, measured) / LOOK_BYTES));
}

/** Whether a transaction may scan more keys than it names. */
export const hasRanges = ({ compare, success, failure }: TxnRequest): boolean =>
  compare.some(isRange) || success.some(mayLook) || failure.some(mayLook);
const isRange = ({ end }: KeyRange): boolean => end !== EMPTY;
/** Nearly all transactions have no such operation. */
const mayLook = (operation: Operation): boolean => operation.op === "txn" || (operation.op === "range" && isRange(operation));
const isKept = ({ revision }: RangeRequest, store: VersionStore): boolean =>
  revision <= store.revision && revision >= store.compactedRevision;

/** The ranges that a transaction reads, and its nested transactions. */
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

/** Sums a cost over all ranges, taking the more expensive branch of each transaction. */
function looksIn({ always, either }: Branches, keysOfOne: (look: Look) => number): number {
  const sum = (parts: readonly (Look | Branches)[]): number =>
    parts.reduce((keys, part) => keys + ("either" in part ? looksIn(part, keysOfOne) : keysOfOne(part)), 0);
  return sum(always) + Math.max(...either.map(sum));
}

/** Whether the number of keys scanned is unknown in advance, because the read skips filtered keys or keys absent at its revision. */
const isSearch = (read: RangeRequest, store: VersionStore): boolean => (read.revision > 0 ? isKept(read, store) : isFiltered(read));

/** @param searches budget for trial scans. Without it, the result holds only for the latest revision */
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
