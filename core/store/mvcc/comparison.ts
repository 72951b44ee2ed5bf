/** Evaluates the comparisons of transactions like etcd (`server/etcdserver/apply.go`). */
import { EMPTY } from "../../bytes/bytes.ts";
import { must } from "../../invariant.ts";
import { type Compare, type KeyValue, type LeaseId, NO_LEASE } from "../command.ts";
import type { VersionHead, VersionStore } from "../version-store-port.ts";

/** The current version of a key, with its value only if that is compared. */
type Compared = VersionHead & Partial<Pick<KeyValue, "value">>;

/**
 * Whether a comparison holds for every key in its range. For a missing key, all numbers are 0, and comparisons of the value are false.
 * @param keysMax maximum number of keys to scan
 */
export function holds(compare: Compare, store: VersionStore, keysMax = Infinity): boolean {
  if (store.allPass !== undefined)
    return store.allPass(compare, (order) => isInOrder(compare.operator, order), keysMax) ?? holdsFor(compare, undefined);
  if (compare.end === EMPTY) return holdsFor(compare, compare.target === "value" ? store.get(compare.key) : store.head(compare.key));
  let found = 0;
  for (const kv of store.scan(compare)) {
    if (!holdsFor(compare, kv)) return false;
    if (++found === keysMax) break;
  }
  return found > 0 || holdsFor(compare, undefined);
}

/** Whether a comparison holds for one key. @param kv undefined if it does not exist */
function holdsFor(compare: Compare, kv: Compared | undefined): boolean {
  if (kv === undefined && compare.target === "value") return false;
  return isInOrder(compare.operator, orderOf(compare, kv));
}

/** @param order see `orderOf` */
function isInOrder(operator: Compare["operator"], order: number): boolean {
  switch (operator) {
    case "equal":
      return order === 0;
    case "notEqual":
      return order !== 0;
    case "greater":
      return order > 0;
    case "less":
      return order < 0;
    case null:
      return true;
  }
}

/**
 * Negative, 0 or positive if the key's field is less than, equal to or greater than the given value. An unknown target is always equal, as
 * in etcd.
 */
function orderOf(compare: Compare, kv: Compared | undefined): number {
  const wanted = compare.value;
  switch (compare.target) {
    case "version":
      return (kv?.version ?? 0) - Number(wanted);
    case "create":
      return (kv?.createRevision ?? 0) - Number(wanted);
    case "mod":
      return (kv?.modRevision ?? 0) - Number(wanted);
    case "value": {
      const value = must(kv?.value, () => "cannot compare the value of a missing key");
      return value < String(wanted) ? -1 : value > String(wanted) ? 1 : 0;
    }
    case "lease":
      return leaseOrder(kv?.lease ?? NO_LEASE, String(wanted));
    case null:
      return 0;
  }
}

/** Orders two leases as numbers. */
export function leaseOrder(a: LeaseId, b: LeaseId): number {
  if (a === b) return 0;
  const [left, right] = [BigInt(a), BigInt(b)];
  return left < right ? -1 : left > right ? 1 : 0;
}
