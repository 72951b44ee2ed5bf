/**
 * Leases in memory: the replicated part, without clocks. Only the leader knows deadlines (Gray and Cheriton, "Leases", 1989; etcd separates
 * the two in the same way). TTLs of the v2 API are leases with a `v2` field, granted by the v2 tree with ids of its own.
 *
 * To save memory, a single attached key, which is the usual case, is stored as a string, and several keys as a `KeySet`.
 * Invariant: a key is attached to a lease if and only if its current version names that lease (maintained by `LeasedKeys`).
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errLeaseExists, errLeaseNotFound, errLeaseTtlTooLarge } from "../../errors.ts";
import { assert, must, InvariantError } from "../../invariant.ts";
import { type KeyRange, type LeaseId, NO_LEASE } from "../command.ts";
import { leaseHash } from "../hash.ts";
import type { RangeUnion } from "../mvcc/range-union.ts";
import type { LeaseTable, V2Expiry, Lease, LeaseListener } from "../state-storage-port.ts";
import { type Attached, DeletedRanges, detachWithin } from "./deleted-ranges.ts";
import { KeySet, type AccessCheck } from "./key-set.ts";
import { LeaseMap } from "./lease-map.ts";
import { type Page, PagedList } from "./paged-list.ts";
import { isInSharedSpan } from "./shared-lease-ids.ts";

/** The longest TTL in seconds, as in etcd. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;

/** First id of leases granted by the state machine itself (2^62). Clients rarely choose such ids. */
export const INTERNAL_IDS_FROM = 0x4000_0000_0000_0000n;

/** Whether `unusedId` can have chosen an id, as it does for the TTLs of v2. */
export const mayBeInternalId = (id: LeaseId): boolean => BigInt(id) >> 53n === INTERNAL_IDS_FROM >> 53n;

/** Up to this many keys per lease, repeating an access check is as cheap as caching it. */
const CHECKED_EACH_TIME = 8;

/** The `Lease` fields are immutable, because a snapshot in progress shares the row. */
interface Row extends Lease, Attached {
  /** null once it is removed. */
  page: Page<Row> | null;
  /** The row's share of the table's hash. Cached, because a single command may remove 100,000 leases. */
  hash: number;
}

/** Implements `LeaseTable` in memory. */
export class MemoryLeaseTable implements LeaseTable {
  #rows = new LeaseMap<Row>();
  /** In the order in which they were granted, which is part of the hash in snapshots. */
  #list = new PagedList<Row>();
  #deleted = new DeletedRanges();
  /** Leases removed in bulk. Deleting them from `#rows` is the slowest part, so it is deferred. */
  #dropped: (readonly LeaseId[])[] = [];
  #sweeping: Iterator<void> | null = null;
  #v2Count = 0;
  #implicitCount = 0;
  #sharedCount = 0;
  /** Sum of the hashes of all leases, modulo 2^32. */
  #hash = 0;
  #listener: LeaseListener | null = null;

  listen(listener: LeaseListener): void {
    this.#listener = listener;
  }

  get hash(): number {
    return this.#hash;
  }

  get size(): number {
    return this.#list.length;
  }

  get v2Count(): number {
    return this.#v2Count;
  }

  countShared(): number {
    return this.#sharedCount;
  }

  get(id: LeaseId): Lease | undefined {
    return this.#row(id);
  }

  #row(id: LeaseId): Row | undefined {
    const row = this.#rows.get(id);
    return row?.page === null ? undefined : row;
  }

  /** Like `#row`, but applies pending deletions first, for callers that read or change the keys. */
  #withKeys(id: LeaseId): Row | undefined {
    const row = this.#row(id);
    if (row !== undefined) this.#deleted.catchUp(row);
    return row;
  }

  all(): Lease[] {
    return this.#list.toArray();
  }

  grant(id: LeaseId, ttlSeconds: number, v2: V2Expiry | null, isImplicit = false): Lease {
    if (id === NO_LEASE) throw errLeaseNotFound();
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw errLeaseTtlTooLarge();
    const row: Row = { id, ttlSeconds, remainingMs: null, v2, isImplicit, keys: null, caughtUpTo: 0, page: null, hash: 0 };
    if (!this.#add(row)) throw errLeaseExists();
    this.#listener?.granted(id, ttlSeconds);
    return row;
  }

  /** Adds a lease from a snapshot, before a listener is set. @returns false if the id already exists */
  add({ id, ttlSeconds, remainingMs, v2, isImplicit = false }: Lease): boolean {
    const isPart = remainingMs !== null && remainingMs < ttlSeconds * 1000;
    return this.#add({
      id,
      ttlSeconds,
      remainingMs: isPart ? remainingMs : null,
      v2,
      isImplicit,
      keys: null,
      caughtUpTo: 0,
      page: null,
      hash: 0,
    });
  }

  #add(row: Row): boolean {
    if (this.#row(row.id) !== undefined) return false;
    this.#rows.set(row.id, row);
    this.#list.push(row);
    row.hash = leaseHash(row) | 0;
    this.#hash = (this.#hash + row.hash) >>> 0;
    if (row.v2 !== null) this.#v2Count++;
    if (row.isImplicit === true) this.#implicitCount++;
    if (isInSharedSpan(row.id)) this.#sharedCount++;
    return true;
  }

  unusedId(seed: number): LeaseId {
    for (let id = INTERNAL_IDS_FROM + BigInt(seed); ; id++) {
      const text = id.toString();
      if (this.#row(text) === undefined) return text;
    }
  }

  remove(id: LeaseId): void {
    const row = this.#withKeys(id);
    if (row === undefined) throw errLeaseNotFound();
    assert(row.keys === null, () => `lease ${id} is removed while ${this.keyCount(id)} keys are attached to it`);
    this.#list.remove(row);
    this.#rows.delete(id);
    this.#uncount(row);
    this.#listener?.revoked(id);
  }

  /** Marks a lease as removed, and takes it out of the totals. */
  #uncount(row: Row): void {
    row.page = null;
    if (row.v2 !== null) this.#v2Count--;
    if (row.isImplicit === true) this.#implicitCount--;
    if (isInSharedSpan(row.id)) this.#sharedCount--;
    this.#hash = (this.#hash - row.hash) >>> 0;
  }

  checkpoint(id: LeaseId, remainingMs: number): boolean {
    const row = this.#withKeys(id);
    if (row === undefined) return false;
    const { ttlSeconds, v2, isImplicit = false, keys, caughtUpTo } = row;
    const changed: Row = {
      id: row.id,
      ttlSeconds,
      remainingMs: remainingMs < ttlSeconds * 1000 ? remainingMs : null,
      v2,
      isImplicit,
      keys,
      caughtUpTo,
      page: null,
      hash: 0,
    };
    changed.hash = leaseHash(changed) | 0;
    this.#rows.set(id, changed);
    this.#list.replace(row, changed);
    row.keys = null; // a sweep may still visit the row
    this.#hash = (this.#hash - row.hash + changed.hash) >>> 0;
    this.#listener?.checkpointed(id, remainingMs);
    return true;
  }

  attach(id: LeaseId, key: Bytes): void {
    const row = must(this.#withKeys(id), () => `cannot attach a key to lease ${id}: it does not exist`);
    if (row.keys === null) row.keys = key;
    else if (typeof row.keys !== "string") row.keys.attach(key);
    else if (row.keys !== key) row.keys = new KeySet(row.keys).attach(key);
  }

  detach(id: LeaseId, key: Bytes): void {
    const row = this.#withKeys(id);
    if (row === undefined || row.keys === null) return;
    if (typeof row.keys === "string") {
      if (row.keys === key) row.keys = null;
      return;
    }
    row.keys.detach(key);
    assert(row.keys.size > 0, () => `the last key of lease ${id} was in a set`);
    row.keys = row.keys.smallest();
  }

  detachAll(id: LeaseId): Bytes[] {
    const row = this.#withKeys(id);
    const keys = row?.keys ?? null;
    if (row !== undefined) row.keys = null;
    return keys === null ? [] : typeof keys === "string" ? [keys] : keys.list();
  }

  detachRanges(ranges: readonly KeyRange[]): void {
    if (this.size > 0) this.#deleted.add(ranges);
  }

  detachNodes(nodes: RangeUnion, except: LeaseId | null): void {
    const isWhole = nodes.includes === undefined;
    // Which leases exist is replicated state, so TTLs cannot catch up later.
    const isDropped = (row: Row): boolean => {
      if (isWhole && row.v2 === null) return false;
      this.#deleted.catchUp(row);
      if (row.keys === null) return false;
      detachWithin(row, nodes);
      return row.keys === null && row.v2 !== null && row.id !== except;
    };
    if (!isWhole || this.#v2Count > 0) this.#removeAll(isDropped);
    if (isWhole) this.detachRanges([nodes.around]);
  }

  removeUnusedImplicit(): void {
    if (this.#implicitCount === 0) return;
    this.#removeAll((row) => {
      if (row.isImplicit !== true) return false;
      this.#deleted.catchUp(row);
      return row.keys === null;
    });
  }

  #removeAll(isDropped: (row: Row) => boolean): void {
    const dropped: LeaseId[] = [];
    this.#list.removeAll((row) => {
      if (!isDropped(row)) return false;
      this.#uncount(row);
      dropped.push(row.id);
      return true;
    });
    if (dropped.length === 0) return;
    this.#dropped.push(dropped);
    if (this.#listener?.revokedAll !== undefined) this.#listener.revokedAll(dropped);
    else for (const id of dropped) this.#listener?.revoked(id);
  }

  sweepStep(budget: number): boolean {
    for (let left = budget; this.#sweeping !== null || this.#dropped.length > 0 || !this.#deleted.isEmpty; left--) {
      if (left <= 0) return false;
      if ((this.#sweeping ??= this.#sweep()).next().done === true) this.#sweeping = null;
    }
    return true;
  }

  *#sweep(): Generator<void, void, void> {
    for (const ids of this.#dropped.splice(0)) {
      for (const id of ids) {
        if (this.#row(id) === undefined) this.#rows.delete(id); // unless it was granted again
        yield;
      }
    }
    yield* this.#deleted.sweep(this.#list);
  }

  keys(id: LeaseId, isSorted = true): Bytes[] {
    const keys = this.#withKeys(id)?.keys ?? null;
    if (keys === null) return [];
    if (typeof keys === "string") return [keys];
    return isSorted ? keys.list().sort() : keys.list();
  }

  keysToCheck(id: LeaseId, access: AccessCheck): Bytes[] {
    const keys = this.#withKeys(id)?.keys;
    if (!(keys instanceof KeySet) || keys.size <= CHECKED_EACH_TIME) return this.keys(id, false);
    const refused = keys.findDenied(access);
    return refused === undefined ? [] : [refused];
  }

  someKeys(id: LeaseId, max: number): Bytes[] {
    const keys = this.#withKeys(id)?.keys;
    return keys instanceof KeySet ? keys.some(max) : this.keys(id);
  }

  keyBytes(id: LeaseId): number {
    const keys = this.#withKeys(id)?.keys ?? null;
    return keys === null ? 0 : typeof keys === "string" ? keys.length : keys.bytes;
  }

  isAttached(id: LeaseId, key: Bytes): boolean {
    const keys = this.#withKeys(id)?.keys ?? null;
    return typeof keys === "string" ? keys === key : keys !== null && keys.has(key);
  }

  keyCount(id: LeaseId): number {
    const keys = this.#withKeys(id)?.keys ?? null;
    return keys === null ? 0 : typeof keys === "string" ? 1 : keys.size;
  }

  check(): void {
    let hash = 0;
    for (const row of this.#list.toArray()) {
      const { id, keys, ttlSeconds, remainingMs } = row;
      hash = (hash + leaseHash(row)) >>> 0;
      assert(this.#rows.get(id) === row, () => `lease ${id} is not found by its id`);
      assert(id !== NO_LEASE, () => "there is a lease whose id stands for none");
      assert(ttlSeconds <= LEASE_TTL_SECONDS_MAX, () => `lease ${id} has a TTL of ${ttlSeconds} s, which no snapshot may have`);
      const isSmallest = keys === null || typeof keys === "string" || keys.size > 1 || row.caughtUpTo < this.#deleted.count;
      assert(isSmallest, () => `lease ${id} has a set of ${this.keyCount(id)} keys`);
      const isShorter = remainingMs === null || remainingMs < ttlSeconds * 1000;
      assert(isShorter, () => `lease ${id} has ${remainingMs} ms left of ${ttlSeconds} s`);
    }
    assert(hash === this.#hash, () => `the hash of the leases is ${hash}, but the table has ${this.#hash}`);
  }

  adopt(other: LeaseTable): void {
    if (!(other instanceof MemoryLeaseTable)) throw new InvariantError("snapshots are read into in-memory tables");
    other.sweepStep(Infinity);
    [this.#deleted, this.#dropped, this.#sweeping] = [other.#deleted, [], null];
    this.#rows = other.#rows;
    this.#list = other.#list;
    this.#hash = other.#hash;
    this.#v2Count = other.#v2Count;
    this.#implicitCount = other.#implicitCount;
    this.#sharedCount = other.#sharedCount;
    other.#rows = new LeaseMap();
    other.#list = new PagedList();
    other.#hash = other.#v2Count = other.#implicitCount = other.#sharedCount = 0;
    this.#listener?.reset();
    for (const row of this.#list.toArray()) this.#listener?.granted(row.id, row.ttlSeconds);
  }
}
