/**
 * Spreads the cost of a shared lease (three rows and an alarm) over the requests of an object that sleeps between them. Occasional rate
 * limits use a longer lease than their rule needs, and an object that wakes up uses an existing lease without renewing it.
 */
import { isReason } from "../core/errors.ts";
import { type Arrival, type Rate, take } from "../core/recipes/counters/gcra.ts";
import { type LeasePolicy, type SharedLease, sharedLeaseFor } from "../core/recipes/session/shared-lease.ts";
import type { Replica } from "../core/replica/replica.ts";
import type { LeaseId } from "../core/store/command.ts";
import { clock } from "./host.ts";

/** Shared for 34 minutes, and expires after 75. */
const LONG_LEASE = sharedLeaseFor(30 * 60_000);
/** Writes that get the long lease, which bounds its keys. It need not be stored: an object sleeps only after 10 s without requests. */
const LONG_LEASE_RATE: Rate = { limit: 5, perMs: 10_000, burst: 5 };
/** Idle subjects could take a noticeable part of a smaller quota. */
const QUOTA_BYTES_MIN = 16 * 1024 * 1024;

export class QuietLeases implements LeasePolicy {
  readonly #replica: Replica;
  readonly #defaultQuotaBytes: number;
  #usage: Arrival | undefined;

  constructor(replica: Replica, defaultQuotaBytes: number) {
    this.#replica = replica;
    this.#defaultQuotaBytes = defaultQuotaBytes;
  }

  choose(needed: SharedLease): SharedLease {
    const quotaBytes = this.#replica.defaultKeyspace.store.limits.quotaBytes ?? this.#defaultQuotaBytes;
    if (needed.keepMs >= LONG_LEASE.keepMs || quotaBytes < QUOTA_BYTES_MIN) return needed;
    const { next } = take(LONG_LEASE_RATE, this.#usage, clock.monotonicMs(), 1);
    if (next === null) return needed;
    this.#usage = next;
    return LONG_LEASE;
  }

  async canReuse(id: LeaseId, ttlSeconds: number, neededMs: number): Promise<boolean> {
    if (this.#replica.store.lease(id)?.ttlSeconds !== ttlSeconds) return false;
    try {
      return (await this.#replica.leaseRemainingSeconds(id)) * 1_000 >= neededMs;
    } catch (error) {
      if (isReason(error, "leaseNotFound")) return false;
      throw error;
    }
  }
}
