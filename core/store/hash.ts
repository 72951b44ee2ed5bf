/**
 * Hash of the whole replicated state. Equal states have equal hashes on every member and runtime, regardless of how they were reached and
 * of how much compacted data was freed already. The store maintains the hash of all versions incrementally (`VersionStore.hash`); the rest
 * is small and is hashed on demand.
 *
 * It uses the mixing function of MurmurHash3, which detects differences but does not protect against an attacker.
 */
import { type AuthState, hashAuth } from "./auth/auth-state.ts";
import type { Alarm } from "./command.ts";
import { FIRST_STATE_VERSION } from "./state-machine-version.ts";
import { finishHash, hashBytes, hashNumber } from "./mvcc/version.ts";
import type { Lease, SubjectTotals } from "./state-storage-port.ts";

/** Number of leases that are hashed at once. Takes about a millisecond. */
const SLICE_LEASES = 10_000;

/** What the hash covers. */
export interface HashedState {
  /** `VersionStore.hash()`. */
  readonly versions: number;
  readonly revision: number;
  readonly compactedRevision: number;
  readonly clockMs: number;
  /** In the order in which they were granted. */
  readonly leases: Iterable<Lease>;
  /** In the order in which they were raised. */
  readonly alarms: readonly Alarm[];
  /** Number of sessions, and `SessionTable.hash`. */
  readonly sessions: { readonly size: number; readonly hash: number };
  readonly subjects: SubjectTotals;
  /** `AuthStore.hash`; 0 if there were never any users. */
  readonly auth: number;
  /** See state-machine-version.ts. */
  readonly rules: number;
  /** The result of `namespacesHash`. */
  readonly namespaces: number;
  /** The result of `registryHash`. Default: 0. */
  readonly registry?: number;
}

/** Hash of all namespaces, in any order; 0 if there are none. @param hashes the hash of each store, with the name of its namespace */
export function namespacesHash(hashes: Iterable<readonly [name: string, hash: number]>): number {
  let sum = 0;
  for (const [name, hash] of hashes) sum = (sum + finishHash(hashNumber(hashBytes(0x27d4eb2f, name), hash))) >>> 0;
  return sum;
}

/** Returns the hash stored in snapshots, an unsigned 32-bit number. O(leases). */
export function stateHash(state: HashedState): number {
  let h = beforeLeases(state);
  for (const lease of state.leases) h = hashLease(h, lease);
  return afterLeases(h, state);
}

/** The hash of a state that no longer changes. A function yields between slices of the work, and may be called again. */
export type FrozenHash = number | (() => Generator<undefined, number, void>);

/** What a `FrozenHash` covers. None of it may change. */
export interface FrozenHashedState extends Omit<HashedState, "leases" | "auth" | "namespaces"> {
  readonly leases: readonly Lease[];
  readonly auth: AuthState | null;
  readonly namespaces: readonly (readonly [name: string, hash: FrozenHash])[];
}

/** Lazy form of `stateHash`. */
export const frozenHash = (state: FrozenHashedState): FrozenHash =>
  function* () {
    let h = beforeLeases(state);
    for (const [at, lease] of state.leases.entries()) {
      if (at % SLICE_LEASES === SLICE_LEASES - 1) yield undefined;
      h = hashLease(h, lease);
    }
    const hashes: [string, number][] = [];
    for (const [name, hash] of state.namespaces) hashes.push([name, yield* hashInSlices(hash)]);
    return afterLeases(h, { ...state, auth: yield* hashAuth(state.auth), namespaces: namespacesHash(hashes) });
  };

/** Computes a hash, and yields between slices. */
export function* hashInSlices(hash: FrozenHash): Generator<undefined, number, void> {
  return typeof hash === "number" ? hash : yield* hash();
}

function beforeLeases(state: Pick<HashedState, "versions" | "revision" | "compactedRevision" | "clockMs">): number {
  let h = hashNumber(0x9e3779b9, state.versions);
  h = hashNumber(h, state.revision);
  h = hashNumber(h, state.compactedRevision);
  return hashNumber(h, state.clockMs);
}

function afterLeases(hash: number, state: Omit<HashedState, "leases">): number {
  let h = hash;
  for (const { memberId, alarm } of state.alarms) h = hashBytes(hashBytes(h, alarm), memberId);
  return finishHash(withLater(h, state));
}

/**
 * Adds sessions, subjects, users, the state-machine version and namespaces if present. Otherwise the hash is the same as before these features
 * existed, so that older snapshots can still be verified.
 */
function withLater(hash: number, state: Pick<HashedState, "sessions" | "subjects" | "auth" | "rules" | "namespaces" | "registry">): number {
  const { sessions, subjects, auth, rules, namespaces, registry = 0 } = state;
  let h = sessions.size === 0 ? hash : hashNumber(hashNumber(hash, sessions.size), sessions.hash);
  if (subjects.size > 0) h = hashNumber(hashNumber(h, subjects.size), subjects.hash);
  if (auth !== 0) h = hashNumber(h, auth);
  if (rules !== FIRST_STATE_VERSION) h = hashNumber(h, rules);
  if (registry !== 0) h = hashNumber(h, registry);
  return namespaces === 0 ? h : hashNumber(h, namespaces);
}

/**
 * Returns the hash that running members compare, an unsigned 32-bit number. It covers the same state as `stateHash` but has a different
 * value. It uses only incremental sums, so its cost does not depend on the number of leases.
 */
export function runningHash(state: Omit<HashedState, "leases"> & { readonly leases: number; readonly leaseCount: number }): number {
  let h = hashNumber(0x85ebca6b, state.versions);
  h = hashNumber(h, state.revision);
  h = hashNumber(h, state.compactedRevision);
  h = hashNumber(h, state.clockMs);
  return afterLeases(hashNumber(hashNumber(h, state.leases), state.leaseCount), state);
}

/** Hash of one lease. The hash of a table is the sum of these, modulo 2^32. */
export function leaseHash(lease: Lease): number {
  return finishHash(hashLease(0xc2b2ae35, lease));
}

function hashLease(hash: number, lease: Lease): number {
  let h = hashBytes(hash, lease.id);
  h = hashNumber(h, lease.ttlSeconds);
  h = hashNumber(h, lease.remainingMs ?? -1);
  if (lease.v2 !== null) h = hashNumber(hashBytes(h, lease.v2.path), lease.v2.expiresAt);
  return lease.isImplicit === true ? hashNumber(h, 1) : h;
}
