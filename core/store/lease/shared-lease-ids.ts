/** The IDs of leases that clients share. See core/recipes/session/shared-lease.ts. */
import type { LeaseId } from "../command.ts";

/** Prefix of all these IDs. */
export const SHARED_LEASES_FROM = 0x5153_0000_0000_0000n;

/** Whether a lease is shared, so that any client may renew it and attach keys to it. */
export function isSharedLease(id: LeaseId): boolean {
  return BigInt(id) >> 48n === SHARED_LEASES_FROM >> 48n;
}

/** Derives an ID from 63 random bits, avoiding the one in 2^15 that denotes a shared lease, which permissions do not protect. */
export function unsharedLeaseId(random: bigint): LeaseId {
  return String(random >> 48n === SHARED_LEASES_FROM >> 48n ? random >> 1n : random);
}
