/** How leases count against a limit. Only the leader enforces limits, so these rules are not replicated behaviour. */
import { type ListReader, REVOCATIONS_WHEN_FULL_MAX, countExpiringRevocations } from "../revocation-list.ts";
import type { LeaseTable } from "../state-storage-port.ts";

/** Shared leases allowed beyond a limit. Recipes need a few, some of them to free space. Bounded, because any user can request one. */
export const SHARED_LEASES_RESERVE = 10_000;
/** The longest TTL of a lock or a session. */
const HOLD_TTL_SECONDS_MAX = 3_600;
/** The rest of a limit is reserved for coordination. */
const DATA_PERCENT = 90;

/** A store whose leases are counted. */
export interface StoreWithLeases {
  readonly leaseTable: LeaseTable;
  readonly state: { readonly versions: ListReader };
}

/** The leases of some stores. Neither number includes those of revocations. */
export interface LeaseUsage {
  /** Those that count against the limit. */
  readonly counted: number;
  /** The shared ones that do not. */
  readonly reserved: number;
}

/** The lease limit of one namespace, and the leases that count against it. */
export interface LeaseLimitUse {
  readonly used: number;
  readonly max: number;
}

/** The same, with the name of the namespace. */
export interface NamespaceLeases extends LeaseLimitUse {
  readonly namespace: string;
}

/** Data gets a lease only while fewer than this many are in use. A limit of 1 cannot be divided. */
export const dataLeasesMax = (max: number): number => (max === 1 ? 1 : Math.floor((max * DATA_PERCENT) / 100));

/** A limit under which data gets this many leases. */
export const limitForData = (leases: number): number => Math.ceil((leases * 100) / DATA_PERCENT);

/** Whether a lease that is granted without a key is taken to be for data. That is how etcd clients make a key expire. */
export const isDataTtl = (ttlSeconds: number): boolean => ttlSeconds > HOLD_TTL_SECONDS_MAX;

/** Counts the leases of the stores that share a limit. */
export function leaseUsage(stores: Iterable<StoreWithLeases>): LeaseUsage {
  let [leases, shared] = [0, 0];
  for (const { leaseTable, state } of stores) {
    if (leaseTable.size === 0) continue;
    const sharedHere = leaseTable.countShared();
    // Bounded, because the administrator of a namespace can write any number of entries, even without leases.
    const revocations = Math.min(countExpiringRevocations(state.versions), REVOCATIONS_WHEN_FULL_MAX, leaseTable.size - sharedHere);
    leases += leaseTable.size - revocations;
    shared += sharedHere;
  }
  const reserved = Math.min(shared, SHARED_LEASES_RESERVE);
  return { counted: leases - reserved, reserved };
}
