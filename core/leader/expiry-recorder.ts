/**
 * Records service instances as their leases expire. Afterwards, the store could not tell an expiry from a deliberate revocation or deletion,
 * and a compaction would remove the instances.
 */
import type { Bytes } from "../bytes/bytes.ts";
import type { ExpiredInstance } from "../recipes/registry/expired-service.ts";
import { isBulky, withoutUserJson } from "../recipes/registry/entry-values.ts";
import { ANNOUNCED } from "../recipes/registry/services.ts";
import { putOp, txnOf } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { LeaseId } from "../store/command.ts";
import { someKeysOf } from "../store/lease/lease-keys.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { type ExpiryRecord, encodeRecord, parseRecord, recordKey, toExpired, withExpired } from "./expiry-records.ts";
import { contextAs } from "./runner-context.ts";
import { SERVICES, instanceAt, segmentOfInstance } from "./service-scans.ts";

/** Keys of one lease that are searched for instances. The search delays the revocation, so it must be short. */
const LEASED_KEYS_MAX = 10_000;
/** Records in one transaction, which keeps it below the default size limit of a request. */
const RECORDS_AT_ONCE = 16;
/** A TTL of this length is not meant to detect a crash. It tells the announcements of clients that do not mark them. */
const ANNOUNCED_TTL_SECONDS = 3_600;
/** Skipping the `meta` of an instance takes about 10 ms per megabyte. */
const BULKY_BYTES_AT_ONCE = 2 * 1024 * 1024;

/** By the key of their record. */
type InstancesByRecord = Map<Bytes, ExpiredInstance[]>;

/** Writes the records, as root. */
export class ExpiryRecorder {
  readonly #services: LeaderServices;
  /** Records that are proposed and not applied yet. The next expiry in the same service has to extend them. */
  readonly #pending = new Map<Bytes, ExpiryRecord>();

  constructor(services: LeaderServices) {
    this.#services = services;
  }

  /**
   * Proposes the records for the instances on these leases before it returns. If they are large, the later ones follow in parts, which are
   * read from the history.
   * @returns a promise that settles with the writes
   */
  async record(leases: readonly LeaseId[]): Promise<void> {
    for (const instances of this.#instancesOn(leases)) await this.#add(instances);
  }

  async #add(instances: InstancesByRecord): Promise<void> {
    const { member, maxTxnOps } = this.#services;
    const records = [...instances].map(([key, added]) => {
      const before = this.#pending.get(key) ?? parseRecord(readKey(member.store, key));
      return [key, withExpired(before, added)] as const;
    });
    const size = Math.min(RECORDS_AT_ONCE, maxTxnOps);
    const writes: Promise<void>[] = [];
    for (let from = 0; from < records.length; from += size) writes.push(this.#write(records.slice(from, from + size)));
    await Promise.all(writes);
  }

  *#instancesOn(leases: readonly LeaseId[]): Generator<InstancesByRecord, void, void> {
    const { store } = this.#services.member;
    const { revision } = store;
    const nowMs = Math.floor(this.#services.host.clockMs());
    const keys = leases.flatMap((lease) => someKeysOf(store.lease(lease), LEASED_KEYS_MAX)).filter((key) => isInRange(key, SERVICES));
    const lasting = new Set(leases.filter((lease) => (store.lease(lease)?.ttlSeconds ?? 0) >= ANNOUNCED_TTL_SECONDS));
    let found: InstancesByRecord = new Map();
    let bulkyBytes = 0;
    for (const key of keys) {
      if (bulkyBytes >= BULKY_BYTES_AT_ONCE) {
        yield found;
        [found, bulkyBytes] = [new Map(), 0];
      }
      const stored = readKey(store, key, { revision });
      if (stored !== undefined && isBulky(stored)) bulkyBytes += stored.value.length;
      const kv = stored && withoutUserJson(stored);
      const instance = instanceAt(kv);
      if (kv === undefined || instance === undefined) continue;
      const isAnnounced = objectIn(kv.value)?.[ANNOUNCED] === true || lasting.has(kv.lease);
      const at = recordKey(segmentOfInstance(key));
      if (!found.has(at)) found.set(at, []);
      found.get(at)!.push(toExpired(instance, isAnnounced, nowMs));
    }
    yield found;
  }

  async #write(records: readonly (readonly [Bytes, ExpiryRecord])[]): Promise<void> {
    for (const [key, record] of records) this.#pending.set(key, record);
    const puts = records.map(([key, record]) => putOp(key, encodeRecord(record)));
    try {
      await contextAs(this.#services, ROOT).store.txn(txnOf([], puts));
    } finally {
      for (const [key, record] of records) if (this.#pending.get(key) === record) this.#pending.delete(key);
    }
  }
}
