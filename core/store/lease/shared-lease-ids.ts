/** The IDs of leases that clients share. See core/recipes/session/shared-lease.ts. */
import type { LeaseId } from "../command.ts";

/** Prefix of all these IDs. */
export const SHARED_LEASES_FROM = 0x5153_0000_0000_0000n;

/** Whether a lease is shared, so that any client may renew it and attach keys to it. */
export function isSharedLease(id: LeaseId): boolean {
  return BigInt(id) >> 48n === SHARED_LEASES_FROM >> 48n;
}

/** All these IDs have the same number of digits, so they are also a range of texts. `to` is excluded. */
export const SHARED_LEASE_SPAN = { from: "5860027540139147264", to: "5860309015115857920" } as const;

/** Like `isSharedLease` for a stored ID, but cheap enough to run for every lease of a table. */
export function isInSharedSpan(id: LeaseId): boolean {
  const { from, to } = SHARED_LEASE_SPAN;
  return id.length === from.length && id >= from && id < to;
}

/** Derives an ID from 63 random bits, avoiding the one in 2^15 that denotes a shared lease, which permissions do not protect. */
export function unsharedLeaseId(random: bigint): LeaseId {
  return String(random >> 48n === SHARED_LEASES_FROM >> 48n ? random >> 1n : random);
}
