/** The keys of a lease that has very many, or very long ones. Sorting them, and checking the right to read each, can take a tenth of a second. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { LeaseId, Steps } from "../command.ts";
import { sortInSlices } from "../mvcc/sliced-sort.ts";
import type { AuthView } from "../auth/auth-store.ts";
import type { LeaseTable } from "../state-storage-port.ts";
import type { LeaseView } from "../store-view.ts";
import type { Right } from "./key-set.ts";

/** From this number on, the keys of a lease are listed in steps. */
export const MANY_LEASED_KEYS = 1_000;
/** The same for their length together. */
const MANY_BYTES = 256 * 1024;
/** Memory for a key while the list is sorted. The store has the name itself anyway. */
const KEY_BYTES = 32;

/** See `StoreView.lease`. */
export function viewOfLease(table: LeaseTable, id: LeaseId): LeaseView | undefined {
  const lease = table.get(id);
  if (lease === undefined) return undefined;
  if (table.keyCount(id) > MANY_LEASED_KEYS || (table.keyBytes?.(id) ?? 0) > MANY_BYTES) return new LateLease(lease, table);
  return { id: lease.id, ttlSeconds: lease.ttlSeconds, keys: table.keys(id) };
}

/** See `LeaseTable.keysToCheck`. */
export const fewKeysOf = (table: LeaseTable, id: LeaseId, right: Right): Bytes[] => table.keysToCheck?.(id, right) ?? table.keys(id, false);

/** A lease whose keys are only listed if somebody wants them. */
export class LateLease implements LeaseView {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** Whether keys were left out. Known when they were listed. */
  isPartial = false;
  /** Whether the lease had ended by then. It has no keys in that case. */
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
  toCheck(right: Right): readonly Bytes[] {
    return this.#isShown === undefined ? fewKeysOf(this.#table, this.id, right) : this.some();
  }

  /** Up to `max` of the keys in any order, which is much quicker. */
  some(max = Infinity): readonly Bytes[] {
    if (this.#isShown !== undefined) return this.#table.keys(this.id, false).filter(this.#isShown).slice(0, max);
    return this.#table.someKeys?.(this.id, max) ?? this.#table.keys(this.id, false).slice(0, max);
  }

  /** The same lease with some of its keys. */
  withKeys(isShown: (key: Bytes) => boolean): LateLease {
    return new LateLease(this, this.#table, (key) => this.#isShown?.(key) !== false && isShown(key));
  }

  /** Does in steps what reading `keys` would do at once. */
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

/** Cuts a list into parts of which each takes about a millisecond to check or to encode. */
export function* slicesOfKeys(keys: readonly Bytes[]): Generator<readonly Bytes[], void, void> {
  for (let [from, to] = [0, 0]; from < keys.length; from = to) {
    for (let bytes = 0; to < keys.length && to - from < MANY_LEASED_KEYS && bytes < MANY_BYTES; to++) bytes += keys[to]!.length;
    yield keys.slice(from, to);
  }
}

/** Up to `max` keys of a lease in any order; none if there is no such lease. */
export const someKeysOf = (lease: LeaseView | undefined, max: number): readonly Bytes[] =>
  lease instanceof LateLease ? lease.some(max) : (lease?.keys.slice(0, max) ?? []);

/** The keys of a lease that show whether a right covers all of them; none if there is no such lease. */
export const keysToCheck = (lease: LeaseView | undefined, right: Right): readonly Bytes[] =>
  lease instanceof LateLease ? lease.toCheck(right) : (lease?.keys ?? []);

/** The right of a user to write, as long as users and roles do not change. */
export const writerOf = (auth: AuthView, user: string): Right => ({
  name: `${auth.revision} ${user}`,
  covers: (range) => auth.permits(user, "write", range),
});
