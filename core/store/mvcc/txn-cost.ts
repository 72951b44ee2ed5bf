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
const BYTES_PER_COST = 128;
/** The cost of a search is measured with a trial scan of this many keys. If that does not finish, ... */
const TRIAL_KEYS = 2_000;
/** ... a historical search costs at least this many, because it also scans deleted keys. */
const UNKNOWN_KEYS = 25_000;

type Scan = Compare | (RangeRequest & { readonly op: "range" });

const isRead = (scan: Scan): scan is Extract<Scan, RangeRequest> => "op" in scan;

/**
 * @param isExecuted whether the operations run synchronously, and not only the comparisons
 * @throws QuorateError tooManyKeys
 */
export function checkTxnCost(request: TxnRequest, isExecuted: boolean, store: VersionStore): void {
  if (!hasRanges(request)) return;
  const branches = scansOf(request, isExecuted);
  const scans = sumScans(branches, () => 1);
  if (scans <= 1) return;
  // Counting takes time too, and is rarely necessary. There are at most this many versions.
  const isPast = sumScans(branches, (scan) => Number(isRead(scan) && scan.revision > 0)) > 0;
  const versions = isPast ? store.sizeBytes() / VERSION_OVERHEAD_BYTES : store.keyCount;
  if (sumScans(branches, weightOf) * versions <= KEYS_MAX) return;
  const keysMax = Math.max(KEYS_MAX, store.keyCount);
  const searches = new ReadBudget(0, keysMax * branches.either.filter((branch) => branch.length > 0).length);
  const measured = new ReadBudget(0, keysMax);
  let shortOnes = 0;
  const keys = sumScans(branches, (scan) => {
    const cost = isRead(scan) ? keysOf(scan, store, searches) : comparedKeys(scan, store, measured);
    if (cost > SHORT_KEYS + 1) return cost;
    if (++shortOnes <= SHORT_RANGES) return 0;
    return isRead(scan) && !isSearch(scan, store) ? Math.min(cost, store.count(scan)) : cost;
  });
  if (keys > keysMax || searches.isTooLong) throw errTooManyKeys(Math.max(keys, keysMax + 1), keysMax, isExecuted);
}

/**
 * A fast estimate of the keys that a write transaction scans. 0 for SQL stores, where counting costs as much as scanning and the platform
 * schedules requests.
 */
export function txnCost(request: TxnRequest, store: VersionStore): number {
  if (store.chargeScan === undefined || !hasRanges(request)) return 0;
  return sumScans(scansOf(request, true), (scan) => {
    if (!isRead(scan)) return scansMore(scan, store) ? keysOf(scan, store) : 1;
    if (!isSearch(scan, store)) return Math.min(keysOf(scan, store), store.count(scan));
    const trial = new ReadBudget(0, TRIAL_KEYS);
    store.chargeScan!(scan, trial);
    if (!trial.isTooLong) return TRIAL_KEYS - trial.scanLeft;
    return Math.max(store.count(scan), scan.revision > 0 ? UNKNOWN_KEYS : 0);
  });
}

/** Whether a request reads only a few keys with small values. The check costs no more than such a read. */
export function isLight(request: TxnRequest | RangeRequest, store: VersionStore): boolean {
  const [budget, values] = [fewKeys(), fewKeys()];
  let [bytes, parts] = [0, 0];
  const fits = (one: TxnRequest | RangeRequest): boolean => {
    if ("compare" in one) {
      if ((parts += one.compare.length + one.success.length + one.failure.length) > FEW_KEYS) return false;
      const isFew = (compare: Compare): boolean => !isRange(compare) || !scansMore(compare, store) || budget.scan(keysOf(compare, store));
      const isFit = (operation: Operation): boolean => (operation.op !== "txn" && operation.op !== "range") || fits(operation);
      return one.compare.every(isFew) && one.success.every(isFit) && one.failure.every(isFit);
    }
    if (one.revision > 0 && !isRetained(one, store)) return true; // the request will fail
    if (store.keepRange !== undefined) {
      store.chargeScan?.(one, budget);
      return !budget.isSpent && store.keepRange(one, values).kept === undefined; // reads no large value
    }
    if (isRange(one) && !budget.scan(keysOf({ ...one, op: "range" }, store))) return false;
    for (const { value } of store.range(one, budget).kvs) bytes += value.length;
    return !budget.isSpent && bytes <= FEW_BYTES;
  };
  return fits(request);
}

/** Whether a comparison scans beyond its first key. The common check for an empty range does not. */
const scansMore = (compare: Compare, store: VersionStore): boolean => holds(compare, store, 1);

/** Comparing a key with a long value costs as much as scanning several. */
const weightOf = (scan: Scan): number =>
  isRead(scan) || scan.target !== "value" ? 1 : 1 + Math.floor(String(scan.value).length / BYTES_PER_COST);

/** Like `keysOf`, but short stored values are cheap even against a long operand. @param measured limits the keys measured */
function comparedKeys(compare: Compare, store: VersionStore, measured: ReadBudget): number {
  const [count, weight] = [store.count(compare), weightOf(compare)];
  if (weight === 1 || store.valueBytes === undefined) return count;
  return Math.min(count * weight, count + Math.floor(store.valueBytes(compare, measured) / BYTES_PER_COST));
}

/** Whether a transaction may scan more keys than it names. */
export const hasRanges = ({ compare, success, failure }: TxnRequest): boolean =>
  compare.some(isRange) || success.some(mayScan) || failure.some(mayScan);
const isRange = ({ end }: KeyRange): boolean => end !== EMPTY;
/** Nearly all transactions have no such operation. */
const mayScan = (operation: Operation): boolean =>
  operation.op === "txn" ? hasRanges(operation) : operation.op === "range" && isRange(operation);
const isRetained = ({ revision }: RangeRequest, store: VersionStore): boolean =>
  revision <= store.revision && revision >= store.compactedRevision;

/** The ranges that a transaction reads, and its nested transactions. */
interface Branches {
  readonly always: readonly Scan[];
  readonly either: readonly (readonly (Scan | Branches)[])[];
}

function scansOf({ compare, success, failure }: TxnRequest, isExecuted: boolean): Branches {
  const inBranch = (operations: readonly Operation[]): (Scan | Branches)[] =>
    operations
      .filter((one) => one.op === "txn" || (isExecuted && mayScan(one)))
      .map((one) => (one.op === "txn" ? scansOf(one, isExecuted) : (one as Scan)));
  return { always: compare.filter(isRange), either: [inBranch(success), inBranch(failure)] };
}

/** Sums a cost over all ranges, taking the more expensive branch of each transaction. */
function sumScans({ always, either }: Branches, keysOfOne: (scan: Scan) => number): number {
  const sum = (parts: readonly (Scan | Branches)[]): number =>
    parts.reduce((keys, part) => keys + ("either" in part ? sumScans(part, keysOfOne) : keysOfOne(part)), 0);
  return sum(always) + Math.max(...either.map(sum));
}

/** Whether the number of keys scanned is unknown in advance, because the read skips filtered keys or keys absent at its revision. */
const isSearch = (read: RangeRequest, store: VersionStore): boolean => (read.revision > 0 ? isRetained(read, store) : isFiltered(read));

/** @param searches budget for trial scans. Without it, the result holds only for the latest revision */
function keysOf(scan: Scan, store: VersionStore, searches?: ReadBudget): number {
  if (!isRead(scan)) return store.count(scan) * weightOf(scan);
  if (searches !== undefined && store.chargeScan !== undefined && isSearch(scan, store)) {
    const before = searches.scanLeft;
    if (!searches.isTooLong) store.chargeScan(scan, searches);
    return before - searches.scanLeft;
  }
  const isPast = searches !== undefined && scan.revision > 0 && isRetained(scan, store);
  if (scan.countOnly && !isPast) return 1;
  const wanted = scan.countOnly ? Infinity : planOf(scan).wanted;
  if (wanted <= SHORT_KEYS + 1) return wanted;
  return Math.min(wanted, isPast ? store.count(scan, scan.revision) : store.count(scan));
}
