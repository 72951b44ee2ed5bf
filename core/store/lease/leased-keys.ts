/**
 * Writes keys and keeps the lease table consistent with them. All writes must go through this class (see the invariant in lease-table.ts).
 */
import { type Bytes, ZERO, standalone, successor } from "../../bytes/bytes.ts";
import { type KeyRange, type KeyValue, type LeaseGrant, type LeaseId, NO_LEASE } from "../command.ts";
import { assert, verify } from "../../invariant.ts";
import { costOfBytes } from "../mvcc/read-budget.ts";
import type { DeletedKeys, VersionHead, VersionStore } from "../version-store-port.ts";
import type { LeaseTable } from "../state-storage-port.ts";

/** From this many keys on (long keys count as several), the keys of a lease are deleted as a range, ... */
const MANY_KEYS = 1_000;
/** ... unless it has more unrelated keys than this per leased key. Skipping this many costs as much as sorting and finding one. */
const OTHERS_MAX = 8;

/** Up to this ratio of all keys and leases to deleted keys, scanning all leases is faster than looking up each key's lease. */
const FULL_SCAN_RATIO = 32;

const areMany = (keys: number, bytes: number): boolean => keys + costOfBytes(bytes) >= MANY_KEYS;

/** Removes a TTL of v2 that has lost its key. Leases of v3 clients stay, and so do TTLs to which such a client has attached another key. */
export function dropUnusedTtl(leases: LeaseTable, id: LeaseId): void {
  if (leases.get(id)?.v2 && leases.keyCount(id) === 0) leases.remove(id);
}

interface NewVersion {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly lease: LeaseId;
  readonly contentType: Bytes | undefined;
}

/** Deleted ranges whose keys are still attached, and the keys that were written meanwhile. */
interface Postponed {
  readonly ranges: KeyRange[];
  readonly written: Bytes[];
}

export class LeasedKeys {
  readonly #store: VersionStore;
  readonly #leases: LeaseTable;
  #postponed: Postponed | null = null;
  /** Leases that the current command may have left without keys; "any" after keys were detached in bulk. */
  #mayBeUnused: LeaseId[] | "any" = [];

  constructor(store: VersionStore, leases: LeaseTable) {
    this.#store = store;
    this.#leases = leases;
  }

  /** Grants a lease of a transaction. */
  grant({ id, ttlSeconds, isImplicit }: LeaseGrant): void {
    this.#leases.grant(id, ttlSeconds, null, isImplicit);
    if (isImplicit === true) this.#noteMayBeUnused(id);
  }

  /** Removes implicit leases without keys. Call at the end of a command, which may move a lease from one key to another. */
  removeUnusedLeases(): void {
    const ids = this.#mayBeUnused;
    if (ids.length === 0) return;
    this.#mayBeUnused = [];
    const leases = this.#leases;
    if (ids === "any") return leases.removeUnusedImplicit!();
    for (const id of ids) if (leases.get(id)?.isImplicit === true && leases.keyCount(id) === 0) leases.remove(id);
  }

  #noteMayBeUnused(lease: LeaseId): void {
    if (this.#mayBeUnused !== "any" && this.#mayBeUnused.at(-1) !== lease) this.#mayBeUnused.push(lease);
  }

  /** Writes a key. @param lease "0", or an existing lease @returns the new version */
  put(key: Bytes, value: Bytes, lease: LeaseId, contentType?: Bytes): KeyValue {
    return this.replace(this.#store.head(key), { key, value, lease, contentType });
  }

  /** Like `put`, for callers that have already read the current version. */
  replace(old: Pick<KeyValue, "lease"> | undefined, { key, value, lease, contentType }: NewVersion): KeyValue {
    if (old !== undefined && old.lease !== lease) this.#detach(old.lease, key);
    // Use the lease table's string, so that all keys of a lease share one object.
    const shared = lease === NO_LEASE ? NO_LEASE : (this.#leases.get(lease)?.id ?? lease);
    if (shared !== NO_LEASE) this.#leases.attach(shared, standalone(key));
    this.#postponed?.written.push(key);
    const written = this.#store.put(key, value, shared, contentType);
    assert(written.lease === shared, () => `a key was attached to lease ${shared}, but written with lease ${written.lease}`);
    return written;
  }

  /** Deletes a key. @returns the deleted version; undefined if the key does not exist */
  delete(key: Bytes): VersionHead | undefined {
    const old = this.#store.delete(key);
    if (old !== undefined) this.#detach(old.lease, key);
    return old;
  }

  #detach(lease: LeaseId, key: Bytes): void {
    if (lease === NO_LEASE) return;
    verify(() =>
      assert(this.#leases.isAttached(lease, key), () => `${JSON.stringify(key)} has lease ${lease}, but would have survived it`),
    );
    this.#leases.detach(lease, key);
    this.#noteMayBeUnused(lease);
  }

  /** See `VersionStore.deleteRange`. */
  deleteRange(range: KeyRange, includes?: (key: Bytes) => boolean): DeletedKeys {
    const deleted = this.#store.deleteRange(range, { includes });
    const emptied = this.#emptyLeases(deleted.leased);
    for (const { key, lease } of deleted.leased) if (!emptied.has(lease)) this.#detach(lease, key);
    return deleted;
  }

  /** Like `deleteRange`. @returns only the number of keys, which is quicker if they are a large part of the store */
  deleteAll(range: KeyRange): number {
    if (this.#postponed !== null) this.#postponed.ranges.push(range);
    else if (this.#countIfLarge([range]) === null) return this.deleteRange(range).count;
    else this.#detachRanges([range]);
    return this.#store.deleteRange(range, { wantsLeased: false }).count;
  }

  #detachRanges(ranges: readonly KeyRange[]): void {
    this.#leases.detachRanges!(ranges);
    this.#mayBeUnused = "any";
  }

  /** Runs `work`, which calls `deleteAll` for several ranges. If they have many keys, these are detached in one batch at the end. */
  deletingAll<T>(ranges: readonly KeyRange[], work: () => T): T {
    if (ranges.length < 2 || this.#countIfLarge(ranges) === null) return work();
    const postponed: Postponed = (this.#postponed = { ranges: [], written: [] });
    try {
      return work();
    } finally {
      this.#postponed = null;
      this.#detachRanges(postponed.ranges);
      // These may have been written after their range was deleted.
      for (const key of postponed.written) {
        const lease = this.#store.head(key)?.lease ?? NO_LEASE;
        if (lease !== NO_LEASE) this.#leases.attach(this.#leases.get(lease)!.id, key);
      }
    }
  }

  /**
   * Deletes the keys of a v2 directory, and the TTLs left without keys.
   * @param includes whether a key of the range belongs to the directory @param except a lease that the caller removes itself
   */
  deleteNodes(range: KeyRange, includes: (key: Bytes) => boolean, except: LeaseId | null): void {
    const all = this.#countIfLarge([range]);
    if (all === null) {
      for (const { lease } of this.deleteRange(range, includes).leased) if (lease !== except) dropUnusedTtl(this.#leases, lease);
      return;
    }
    const { count } = this.#store.deleteRange(range, { includes, wantsLeased: false });
    this.#leases.detachNodes!({ around: range, includes: count === all ? undefined : includes }, except);
    this.#mayBeUnused = "any";
  }

  /** @returns the number of keys in these ranges; null unless scanning all leases is faster than looking up each key's lease */
  #countIfLarge(ranges: readonly KeyRange[]): number | null {
    const [store, leases] = [this.#store, this.#leases];
    const count = leases.detachRanges === undefined ? 0 : ranges.reduce((sum, range) => sum + store.count(range), 0);
    return count < MANY_KEYS || store.keyCount + leases.size > FULL_SCAN_RATIO * count ? null : count;
  }

  /** Detaches in bulk the keys of large leases that lose all of them, which is much faster than one by one. @returns these leases */
  #emptyLeases(leased: DeletedKeys["leased"]): ReadonlySet<LeaseId> {
    const emptied = new Set<LeaseId>();
    const bytes = leased.reduce((sum, { key }) => sum + key.length, 0);
    if (!areMany(leased.length, bytes)) return emptied;
    const counts = new Map<LeaseId, number>();
    for (const { lease } of leased) counts.set(lease, (counts.get(lease) ?? 0) + 1);
    for (const [lease, count] of counts) {
      if (this.#leases.keyCount(lease) !== count || !areMany(count, this.#leases.keyBytes?.(lease) ?? 0)) continue;
      this.#leases.detachAll(lease);
      this.#noteMayBeUnused(lease);
      emptied.add(lease);
    }
    return emptied;
  }

  /** Deletes all keys of a lease, in byte order. */
  deleteOf(lease: LeaseId): void {
    const bytes = this.#leases.keyBytes?.(lease) ?? 0;
    const keys = this.#leases.detachAll(lease);
    const range = areMany(keys.length, bytes) ? rangeAround(keys) : null;
    const found = range === null ? Infinity : this.#store.count(range);
    if (range !== null && found <= keys.length * (1 + OTHERS_MAX)) {
      let attached: ReadonlySet<Bytes> | undefined;
      const includes = (key: Bytes): boolean => (attached ??= new Set(keys)).has(key);
      const which = found === keys.length ? {} : { includes, ofLease: lease }; // usually all keys of the range belong to the lease
      const { count } = this.#store.deleteRange(range, { ...which, wantsLeased: false });
      assert(count === keys.length, () => `lease ${lease} has ${keys.length} keys, but ${count} were deleted`);
      return;
    }
    for (const key of keys.sort()) {
      const old = this.#store.delete(key);
      assert(old?.lease === lease, () => `${JSON.stringify(key)} is deleted with lease ${lease}, but has lease ${old?.lease}`);
    }
  }

  /** Checks that each key is attached to exactly the lease that it names. O(n). @throws InvariantError */
  check(): void {
    let attached = 0;
    for (const { key, lease } of this.#store.scan({ key: ZERO, end: ZERO })) {
      if (lease === NO_LEASE) continue;
      attached++;
      const name = `key ${JSON.stringify(key)}`;
      assert(this.#leases.get(lease) !== undefined, () => `${name} has lease ${lease}, which does not exist`);
      assert(this.#leases.isAttached(lease, key), () => `${name} is not attached to its lease ${lease}`);
    }
    let listed = 0;
    for (const { id, isImplicit } of this.#leases.all()) {
      const count = this.#leases.keyCount(id);
      assert(count > 0 || isImplicit !== true, () => `the implicit lease ${id} has outlived its keys`);
      listed += count;
    }
    assert(listed === attached, () => `${listed} keys are attached to leases, but ${attached} keys have a lease`);
  }
}

/** The smallest range with all these keys. */
function rangeAround(keys: readonly Bytes[]): KeyRange {
  let first = keys[0]!;
  let last = first;
  for (const key of keys) {
    if (key > last) last = key; // usually, as most keys are written in order
    else if (key < first) first = key;
  }
  return { key: first, end: successor(last) };
}
