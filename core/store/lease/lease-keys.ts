/** Lists the keys of a lease with many or long keys. Sorting them and checking read access to each can take 100 ms. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { LeaseId } from "../command.ts";
import { sortInSlices } from "../mvcc/sliced-sort.ts";
import type { AuthView } from "../auth/auth-store.ts";
import type { LeaseTable } from "../state-storage-port.ts";
import type { LeaseView } from "../store-view.ts";
import type { AccessCheck } from "./key-set.ts";
import type { Steps } from "../../flow/steps.ts";

/** From this number on, the keys of a lease are listed in steps. */
export const MANY_LEASED_KEYS = 1_000;
/** The corresponding threshold for their total length. */
const MANY_BYTES = 256 * 1024;
/** Memory per key while sorting, excluding the key itself, which the store already holds. */
const KEY_BYTES = 32;

/** See `StoreView.lease`. */
export function viewOfLease(table: LeaseTable, id: LeaseId): LeaseView | undefined {
  const lease = table.get(id);
  if (lease === undefined) return undefined;
  if (table.keyCount(id) > MANY_LEASED_KEYS || (table.keyBytes?.(id) ?? 0) > MANY_BYTES) return new LazyLease(lease, table);
  return { id: lease.id, ttlSeconds: lease.ttlSeconds, keys: table.keys(id) };
}

/** See `LeaseTable.keysToCheck`. */
export const fewKeysOf = (table: LeaseTable, id: LeaseId, access: AccessCheck): Bytes[] =>
  table.keysToCheck?.(id, access) ?? table.keys(id, false);

/** A lease whose keys are listed on demand. */
export class LazyLease implements LeaseView {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** Whether keys were filtered out. Valid after listing. */
  isPartial = false;
  /** Whether the lease was gone when its keys were listed. It has no keys in that case. */
  hasEnded = false;
  readonly #table: LeaseTable;
  readonly #isShown: ((key: Bytes) => boolean) | undefined;
  #keys: readonly Bytes[] | undefined;

  /** @param isShown default: all keys */
  constructor({ id, ttlSeconds }: Omit<LeaseView, "keys">, table: LeaseTable, isShown?: (key: Bytes) => boolean) {
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.#table = table;
    this.#isShown = isShown;
  }

  get keys(): readonly Bytes[] {
    for (const _ of this.list());
    return this.#keys!;
  }

  /** See `LeaseTable.keysToCheck`. */
  toCheck(access: AccessCheck): readonly Bytes[] {
    return this.#isShown === undefined ? fewKeysOf(this.#table, this.id, access) : this.some();
  }

  /** Up to `max` of the keys in any order, which is much quicker. */
  some(max = Infinity): readonly Bytes[] {
    if (this.#isShown !== undefined) return this.#table.keys(this.id, false).filter(this.#isShown).slice(0, max);
    return this.#table.someKeys?.(this.id, max) ?? this.#table.keys(this.id, false).slice(0, max);
  }

  /** A view of this lease with filtered keys. */
  withKeys(isShown: (key: Bytes) => boolean): LazyLease {
    return new LazyLease(this, this.#table, (key) => this.#isShown?.(key) !== false && isShown(key));
  }

  /** Computes `keys` incrementally. */
  *list(): Steps {
    if (this.#keys !== undefined) return;
    const [table, isShown] = [this.#table, this.#isShown];
    yield table.keyCount(this.id) * KEY_BYTES;
    this.hasEnded = table.get(this.id) === undefined;
    let all = table.keys(this.id, false);
    const bytesEach = (table.keyBytes?.(this.id) ?? 0) / Math.max(1, all.length);
    if (isShown !== undefined) {
      const shown: Bytes[] = [];
      for (const slice of slicesOfKeys(all)) {
        shown.push(...slice.filter(isShown));
        yield;
      }
      this.isPartial = shown.length < all.length;
      all = shown;
    }
    this.#keys = yield* sortInSlices(all, (a, b) => (a < b ? -1 : 1), bytesEach);
  }
}

/** Splits a list into slices that each take about a millisecond to check or encode. */
export function* slicesOfKeys(keys: readonly Bytes[]): Generator<readonly Bytes[], void, void> {
  for (let [from, to] = [0, 0]; from < keys.length; from = to) {
    for (let bytes = 0; to < keys.length && to - from < MANY_LEASED_KEYS && bytes < MANY_BYTES; to++) bytes += keys[to]!.length;
    yield keys.slice(from, to);
  }
}

/** Up to `max` keys of a lease in any order; none if there is no such lease. */
export const someKeysOf = (lease: LeaseView | undefined, max: number): readonly Bytes[] =>
  lease instanceof LazyLease ? lease.some(max) : (lease?.keys.slice(0, max) ?? []);

/** The keys whose check decides access to all keys of a lease; none if the lease does not exist. */
export const keysToCheck = (lease: LeaseView | undefined, access: AccessCheck): readonly Bytes[] =>
  lease instanceof LazyLease ? lease.toCheck(access) : (lease?.keys ?? []);

/** The write access of a user as the state machine checks it, valid until users or roles change. */
export const writeAccessOf = (auth: AuthView, user: string): AccessCheck => ({
  name: `${auth.revision} ${user}`,
  covers: (range) => auth.permitsByRanges(user, "write", range),
});
