/**
 * One lease for everything that is written in the same slice of time and should be deleted after a while, so that millions of small keys
 * need only a few leases. The ID of the lease is calculated from the slice. All clients therefore use the same one, and the first of them
 * grants it.
 */
import { isReason } from "../../errors.ts";
import type { LeaseId } from "../../store/command.ts";
import { SHARED_LEASES_FROM, isSharedLease } from "../../store/lease/shared-lease-ids.ts";
import type { CallOptions, Host, RecipeContext } from "../client-port.ts";
import { withRetries } from "../retry.ts";
import { timestampMs } from "../timestamps.ts";

export interface SharedLease {
  /** Family of leases; less than 2^15. */
  readonly family: number;
  /** Everything written within one slice of this length shares a lease. */
  readonly sliceMs: number;
  /** Minimum lifetime of the keys. They are deleted about one slice later at most. */
  readonly keepMs: number;
}

/** Reduces the grants and renewals of a runtime that pays for each. */
export interface LeasePolicy {
  /** Whether the lease exists with this TTL, and lasts for `neededMs` without a renewal. */
  canReuse(id: LeaseId, ttlSeconds: number, neededMs: number): Promise<boolean>;
}

/** The host of a member. */
export interface HostWithLeasePolicy extends Host {
  readonly leasePolicy?: LeasePolicy | undefined;
}

/** For idempotency keys, of which a store may have very many. They are deleted after 24 to 26 hours. The family must not change. */
export const ONE_DAY_LEASE: SharedLease = { family: 1, sliceMs: 3_600_000, keepMs: 24 * 3_600_000 };

/** First family for caller-chosen lifetimes: one for each power of two. */
const FAMILIES = 256;
const SLICE_SECONDS_MIN = 16;

/** Returns the lease for keys that are needed for this long. They are deleted after at most four times as long, but not within 16 s. */
export function sharedLeaseFor(neededMs: number): SharedLease {
  const power = Math.ceil(Math.log2(Math.max(neededMs / 1_000, SLICE_SECONDS_MIN)));
  const ms = 2 ** power * 1_000;
  return { family: FAMILIES + power, sliceMs: ms, keepMs: ms };
}

/** Returns the family of a lease; undefined if it is not a shared one. */
function parseLeaseFamily(lease: LeaseId): number | undefined {
  return isSharedLease(lease) ? Number((BigInt(lease) >> 32n) & 0x7fffn) : undefined;
}

/** Whether a lease keeps its keys for less time than `needed` would. Both are from `sharedLeaseFor`. */
export function isShorterLease(lease: LeaseId, needed: SharedLease): boolean {
  return (parseLeaseFamily(lease) ?? Infinity) < needed.family;
}

/** Margin for a slice that lasts longer, because the store's time runs 10 % slower while it is ahead of the clocks. */
export const SLOWEST = 1.2;
/** Added to a family. Stored leases without this bit lack the margin, and all users of a lease must agree on its TTL. */
const WITH_MARGIN = 0x8000n;

/** The slices whose leases are known to exist, by host and family. */
const granted = new WeakMap<Host, Map<number, number>>();

/**
 * Calls `use` with the lease of the current slice. If a client has revoked that lease, grants it again and retries.
 * @throws what `use` throws; the signal's reason
 */
export async function withSharedLease<T>(
  context: RecipeContext,
  shared: SharedLease,
  use: (lease: LeaseId) => Promise<T>,
  options: CallOptions = {},
): Promise<T> {
  const lease = await sharedLeaseId(context, shared, options);
  try {
    return await use(lease);
  } catch (error) {
    if (!isReason(error, "leaseNotFound")) throw error;
    forgetSharedLease(context, shared);
    return use(await sharedLeaseId(context, shared, options));
  }
}

/** To be called if a lease from `sharedLeaseId` does not exist, so that it is granted again. */
export function forgetSharedLease({ host }: RecipeContext, { family }: SharedLease): void {
  granted.get(host)?.delete(family);
}

/** Returns the lease of the current slice, and grants it unless it is known to exist. */
export async function sharedLeaseId(
  context: RecipeContext,
  { family, sliceMs, keepMs }: SharedLease,
  { signal }: CallOptions,
): Promise<LeaseId> {
  const { store, host } = context;
  const slice = Math.floor(timestampMs(host) / sliceMs);
  const id = (SHARED_LEASES_FROM | ((BigInt(family) | WITH_MARGIN) << 32n) | BigInt.asUintN(32, BigInt(slice))).toString();
  let known = granted.get(host);
  if (known === undefined) granted.set(host, (known = new Map()));
  if (known.get(family) === slice) return id;
  const ttlSeconds = Math.ceil((keepMs + SLOWEST * sliceMs) / 1_000);
  const { leasePolicy }: HostWithLeasePolicy = host;
  const neededMs = keepMs + SLOWEST * ((slice + 1) * sliceMs - timestampMs(host));
  if (leasePolicy === undefined || !(await leasePolicy.canReuse(id, ttlSeconds, neededMs))) {
    await withRetries(context, () => store.grant(id, ttlSeconds, { signal }), { signal });
  }
  known.set(family, slice);
  return id;
}
