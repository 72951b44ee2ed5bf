/** Leases in the tables of a Durable Object. Results and hashes are the same as in MemoryLeaseTable. Only totals are kept in memory. */
import { type Bytes, standalone } from "../../core/bytes/bytes.ts";
import { errLeaseExists, errLeaseNotFound, errLeaseTtlTooLarge } from "../../core/errors.ts";
import { assert } from "../../core/invariant.ts";
import { type LeaseId, NO_LEASE } from "../../core/store/command.ts";
import { leaseHash } from "../../core/store/hash.ts";
import { LEASE_TTL_SECONDS_MAX, INTERNAL_IDS_FROM } from "../../core/store/lease/lease-table.ts";
import { SHARED_LEASE_SPAN, isInSharedSpan } from "../../core/store/lease/shared-lease-ids.ts";
import type { LeaseTable, V2Expiry, Lease, LeaseListener } from "../../core/store/state-storage-port.ts";
import { LEASES, LEASE_KEYS, type Span, pack, wholeSection } from "./entries.ts";
import type { Tables } from "./tables.ts";

export interface LeaseTotals {
  readonly count: number;
  readonly hash: number;
  /** Position of the next lease in the order of granting. */
  readonly next: number;
}

export const NO_LEASES: LeaseTotals = { count: 0, hash: 0, next: 0 };

/** `place` is the position in grant order. An implicit lease has `expires` 0 and no path. */
type Fields = [place: number, ttl: number, remaining: number | null, path: Bytes | null, expires: number | null];

function leaseOf(id: LeaseId, [, ttlSeconds, remainingMs, path, expires]: Fields): Lease {
  return {
    id,
    ttlSeconds,
    remainingMs,
    v2: path === null ? null : { path, expiresAt: Number(expires) },
    ...(path === null && expires !== null && { isImplicit: true }),
  };
}

const keysOf = (id: LeaseId): Span => ({ from: `${LEASE_KEYS}${id} `, to: `${LEASE_KEYS}${id}!` });

export class SqlLeaseTable implements LeaseTable {
  readonly #tables: Tables;
  #count = 0;
  #hash = 0;
  #next = 0;
  #listener: LeaseListener | null = null;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  totals(): LeaseTotals {
    return { count: this.#count, hash: this.#hash, next: this.#next };
  }

  setTotals({ count, hash, next }: LeaseTotals): void {
    this.#count = count;
    this.#hash = hash;
    this.#next = next;
  }

  listen(listener: LeaseListener): void {
    this.#listener = listener;
  }

  get hash(): number {
    return this.#hash;
  }

  get size(): number {
    return this.#count;
  }

  countShared(): number {
    const span: Span = { from: LEASES + SHARED_LEASE_SPAN.from, to: LEASES + SHARED_LEASE_SPAN.to };
    // Shorter IDs can sort between the shared ones.
    return [...this.#tables.scan(span)].filter(([key]) => isInSharedSpan(key.slice(LEASES.length))).length;
  }

  get(id: LeaseId): Lease | undefined {
    const fields = this.#fields(id);
    return fields && leaseOf(id, fields);
  }

  #fields(id: LeaseId): Fields | undefined {
    const value = this.#tables.get(LEASES + id);
    return value === undefined ? undefined : (JSON.parse(value) as Fields);
  }

  all(): Lease[] {
    const placed = Array.from(this.#tables.scan(wholeSection(LEASES)), ([key, value]) => {
      const fields = JSON.parse(value) as Fields;
      return { place: fields[0], lease: leaseOf(standalone(key.slice(1) as Bytes), fields) };
    });
    return placed.sort((a, b) => a.place - b.place).map(({ lease }) => lease);
  }

  grant(id: LeaseId, ttlSeconds: number, v2: V2Expiry | null, isImplicit = false): Lease {
    if (id === NO_LEASE) throw errLeaseNotFound();
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw errLeaseTtlTooLarge();
    if (this.get(id) !== undefined) throw errLeaseExists();
    const lease: Lease = { id, ttlSeconds, remainingMs: null, v2, ...(isImplicit && { isImplicit }) };
    this.#insert(lease);
    this.#listener?.granted(id, ttlSeconds);
    return lease;
  }

  #insert(lease: Lease): void {
    this.#write(lease, this.#next++);
    this.#count++;
    this.#hash = (this.#hash + leaseHash(lease)) >>> 0;
  }

  #write({ id, ttlSeconds, remainingMs, v2, isImplicit }: Lease, place: number): void {
    const fields: Fields = [place, ttlSeconds, remainingMs, v2?.path ?? null, isImplicit === true ? 0 : (v2?.expiresAt ?? null)];
    this.#tables.set(LEASES + id, pack(fields));
  }

  unusedId(seed: number): LeaseId {
    for (let id = INTERNAL_IDS_FROM + BigInt(seed); ; id++) {
      const text = id.toString();
      if (this.get(text) === undefined) return text;
    }
  }

  remove(id: LeaseId): void {
    const lease = this.get(id);
    if (lease === undefined) throw errLeaseNotFound();
    this.#tables.delete(LEASES + id);
    this.#tables.clear(keysOf(id));
    this.#count--;
    this.#hash = (this.#hash - leaseHash(lease)) >>> 0;
    this.#listener?.revoked(id);
  }

  checkpoint(id: LeaseId, remainingMs: number): boolean {
    const lease = this.get(id);
    if (lease === undefined) return false;
    const left = remainingMs < lease.ttlSeconds * 1000 ? remainingMs : null;
    this.#write({ ...lease, remainingMs: left }, this.#fields(id)![0]);
    this.#hash = (this.#hash - leaseHash(lease) + leaseHash({ ...lease, remainingMs: left })) >>> 0;
    this.#listener?.checkpointed(id, remainingMs);
    return true;
  }

  attach(id: LeaseId, key: Bytes): void {
    if (!this.isAttached(id, key)) this.#tables.set(keysOf(id).from + key, "");
  }

  detach(id: LeaseId, key: Bytes): void {
    this.#tables.delete(keysOf(id).from + key);
  }

  detachAll(id: LeaseId): Bytes[] {
    const keys = this.keys(id);
    for (const key of keys) this.detach(id, key);
    return keys;
  }

  keys(id: LeaseId): Bytes[] {
    const span = keysOf(id);
    return Array.from(this.#tables.scan(span), ([key]) => standalone(key.slice(span.from.length) as Bytes));
  }

  isAttached(id: LeaseId, key: Bytes): boolean {
    return this.#tables.get(keysOf(id).from + key) !== undefined;
  }

  keyCount(id: LeaseId): number {
    return this.#tables.count(keysOf(id));
  }

  adopt(read: LeaseTable): void {
    for (const section of [LEASES, LEASE_KEYS]) this.#tables.clear(wholeSection(section));
    this.setTotals(NO_LEASES);
    this.#listener?.reset();
    for (const lease of read.all()) {
      this.#insert(lease);
      for (const key of read.keys(lease.id)) this.attach(lease.id, key);
      this.#listener?.granted(lease.id, lease.ttlSeconds);
    }
  }

  check(): void {
    let [hash, count] = [0, 0];
    for (const lease of this.all()) {
      hash = (hash + leaseHash(lease)) >>> 0;
      count++;
    }
    assert(hash === this.#hash, () => `the hash of the leases is ${hash}, but the table has ${this.#hash}`);
    assert(count === this.#count, () => `there are ${count} leases, but the table has a count of ${this.#count}`);
  }
}
