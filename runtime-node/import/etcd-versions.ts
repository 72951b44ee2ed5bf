/**
 * Converts the versions of an etcd database for a snapshot: drops versions that are no longer readable, and detaches current keys from
 * missing leases. `HistoryLoader` does the same for an in-memory store.
 */
import { EMPTY } from "../../core/bytes/bytes.ts";
import { must } from "../../core/invariant.ts";
import { type LeaseId, NO_LEASE } from "../../core/store/command.ts";
import type { LeaseTable } from "../../core/store/state-storage-port.ts";
import type { OrderedRecord } from "../../core/store/mvcc/frozen-versions.ts";
import { hashPart, storedVersionHash } from "../../core/store/mvcc/version.ts";
import { VERSION_MAX } from "../../core/store/mvcc/version-block.ts";
import type { VersionTotals } from "../../core/store/mvcc/version-totals.ts";
import type { PackedVersion } from "../../core/store/packed-version.ts";
import type { EtcdFile } from "./etcd-file.ts";
import { KEYS_MAX, KeySums } from "./key-sums.ts";
import type { InputFile } from "./input-file.ts";
import { type NewestSums, VersionOrder } from "./version-order.ts";
import type { LocatedVersion } from "./version-reader.ts";

const SPARE_KEYS = 100;
/** Far above etcd's request size limit. */
const KEY_BYTES_MAX = 1 << 24;

export interface EtcdTotals extends VersionTotals {
  readonly revision: number;
  readonly compactedRevision: number;
}

export class EtcdVersions {
  readonly #file: EtcdFile;
  readonly #leases: Pick<LeaseTable, "get">;
  /** Null if only the totals are wanted. */
  readonly #order: VersionOrder | null;
  /** The last revision of the file. */
  #revision = 0;
  /**
   * The last revision without versions, at least the compacted one. A revision bump without a compaction leaves such gaps. Older history
   * must be treated as compacted.
   */
  #gap = 0;
  /** Whether there are versions of the compacted revision. */
  #hasCompacted = false;
  readonly totals: EtcdTotals;

  /**
   * Reads all versions once, or several times if only the totals are wanted and there are many keys.
   * @param database where the file is; null if only the totals are wanted
   * @param keysMax how many are counted at once in the latter case
   * @throws CommandError for damage
   */
  constructor(file: EtcdFile, leases: Pick<LeaseTable, "get">, database: InputFile | null, keysMax = KEYS_MAX) {
    this.#file = file;
    this.#leases = leases;
    this.#order = database === null ? null : new VersionOrder(database);
    this.#revision = Math.max(1, file.compactedRevision);
    this.#gap = file.compactedRevision;
    let versions = 0;
    const version = file.versionCursor();
    for (let before = 2; version.next(); before = version.revision) {
      versions++;
      this.#check(version, before);
      this.#order?.add(version, this.#hashOf(version), this.#leaseOf(version.kv) !== version.kv.lease);
    }
    const [revision, compactedRevision] = [this.#revision, this.#gap];
    const sums = this.#order === null ? this.#count(versions, keysMax) : this.#order.choose(this.#gap);
    this.totals = { revision, compactedRevision, firstRecord: Math.max(2, compactedRevision), ...sums };
  }

  #hashOf({ kv, isDeletion }: LocatedVersion): number {
    return isDeletion ? 0 : storedVersionHash(kv, this.#leaseOf(kv));
  }

  /** Makes one pass per key partition, which bounds memory without using the disk. */
  #count(versions: number, keysMax: number): NewestSums {
    const parts = Math.ceil(versions / keysMax);
    const total = { keyCount: 0, hash: 0 };
    for (let part = 0; part < parts; part++) {
      const sums = new KeySums(Math.min(versions, 1.2 * keysMax) + SPARE_KEYS); // partitions vary in size
      const version = this.#file.versionCursor();
      while (version.next()) {
        const { view, keyAt, keyEnd } = version.kv;
        if (parts === 1 || (hashPart(0, view, keyAt, keyEnd) >>> 0) % parts === part) sums.add(version, this.#hashOf(version));
      }
      total.keyCount += sums.keyCount;
      total.hash = (total.hash + sums.hash) | 0;
    }
    return total;
  }

  /** @param before the revision of the version before it */
  #check({ kv, revision, isDeletion }: LocatedVersion, before: number): void {
    const keyBytes = kv.keyEnd - kv.keyAt;
    if (!isDeletion && kv.version > VERSION_MAX) throw this.#file.damage(`revision ${revision}: it has number ${kv.version}`);
    if (revision < before) throw this.#file.damage(`revision ${revision}: it is out of order`);
    if (keyBytes > KEY_BYTES_MAX) throw this.#file.damage(`revision ${revision}: it has a key of ${keyBytes} bytes`);
    if (revision > this.#revision + 1) this.#gap = revision - 1;
    if (revision > this.#revision) this.#revision = revision;
    if (revision === this.#file.compactedRevision) this.#hasCompacted = true;
  }

  /** A key whose lease does not exist would never expire, so it is detached. */
  #leaseOf({ lease }: { readonly lease: LeaseId }): LeaseId {
    return lease === NO_LEASE || this.#leases.get(lease) !== undefined ? lease : NO_LEASE;
  }

  /** In order of key and revision. Each is only valid until the next one. */
  versions(): Iterable<PackedVersion> {
    return this.#sorted.chosen();
  }

  /** The keys that each revision has written, in the order of writing. */
  *records(): Generator<OrderedRecord, void, void> {
    const { revision, compactedRevision, firstRecord } = this.totals;
    const hasCompacted = this.#hasCompacted && compactedRevision === this.#file.compactedRevision;
    if (firstRecord === compactedRevision && !hasCompacted) yield recordOf([]);
    const revisions = revision - Math.max(1, compactedRevision) + (firstRecord === compactedRevision && hasCompacted ? 1 : 0);
    for (const order of this.#sorted.written.ofLast(revisions)) yield recordOf(order);
  }

  get #sorted(): VersionOrder {
    return must(this.#order, () => "only the totals of an etcd database were read");
  }
}

const recordOf = (order: readonly number[]): OrderedRecord => ({ note: null, time: 0, author: EMPTY, length: order.length, order });
