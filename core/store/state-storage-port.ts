/**
 * Port: where the state machine keeps its state. In memory, the state is rebuilt from the log. In a Durable Object, it is stored directly,
 * in tables of which a request reads only what it needs. All implementations pass the same tests: test/support/contracts/state-storage-port.ts.
 *
 * All parts are synchronous and belong to a single state machine. Equal commands result in equal content in every implementation: the same
 * hashes, and the same rows in snapshots.
 */
import type { Bytes } from "../bytes/bytes.ts";
import type { KeyRange, Alarm, LeaseId, CommandSession, Outcome } from "./command.ts";
import type { AccessCheck } from "./lease/key-set.ts";
import type { FrozenVersions } from "./mvcc/frozen-versions.ts";
import type { KeyBounds } from "./mvcc/key-range.ts";
import type { RangeUnion } from "./mvcc/range-union.ts";
import type { LoadedVersions } from "./mvcc/store-parts.ts";
import type { Reclaimable, VersionStore } from "./version-store-port.ts";

/** The version store, with the methods that snapshots and the space quota need. */
export interface StateVersions extends VersionStore {
  /**
   * Finds the oldest part of the history whose deletion frees a number of bytes. Changes nothing.
   * @param bytes at least 1
   * @param part the revisions to consider: those above `after`, at least `compactedRevision`, up to `upTo`, at most `revision`
   * @returns all of this part if it has less; 0 bytes if there is nothing to delete
   */
  reclaimable(bytes: number, part: { readonly after: number; readonly upTo: number }): Reclaimable;
  /**
   * Returns a view of the committed state that does not change while the store continues to work. Compacted data is not freed until the
   * view is released. There must be no pending writes.
   */
  freeze(): FrozenVersions;
  /** Replaces all content with that of a snapshot. `loaded` must not be used afterwards. */
  adopt(loaded: LoadedVersions): void;
}

/** The expiry of a v2 TTL. */
export interface V2Expiry {
  /** Path of the node to delete, absolute and normalised. */
  readonly path: Bytes;
  /** Milliseconds since 1970, by the store's clock. */
  readonly expiresAt: number;
}

/** The replicated part of a lease. */
export interface Lease {
  readonly id: LeaseId;
  /** The TTL with which the lease was granted. */
  readonly ttlSeconds: number;
  /** Remaining time at the last checkpoint, with which a new leader continues; null for the full TTL. */
  readonly remainingMs: number | null;
  /** null for an ordinary lease. */
  readonly v2: V2Expiry | null;
  /** Whether it was created for the TTL of a key. It is then removed by the command that detaches its last key. */
  readonly isImplicit?: boolean;
}

/** Called after every change, to maintain the leader's deadlines. Must not modify the table. */
export interface LeaseListener {
  granted(id: LeaseId, ttlSeconds: number): void;
  revoked(id: LeaseId): void;
  /** If defined, called instead of `revoked` for all TTLs of a deleted directory. */
  revokedAll?(ids: readonly LeaseId[]): void;
  checkpointed(id: LeaseId, remainingMs: number): void;
  /** The whole table was replaced, by a snapshot. All leases must be read again. */
  reset(): void;
}

/**
 * The replicated part of leases: their TTLs, and the keys attached to them. There are no clocks here.
 * Invariant: a key is attached to a lease if and only if its current version names that lease (maintained by `LeasedKeys`).
 */
export interface LeaseTable {
  /** Sets the listener that is called after every change. */
  listen(listener: LeaseListener): void;
  /** Independent of the order in which leases were granted. O(1). */
  readonly hash: number;
  readonly size: number;
  /** How many of them are TTLs of v2. Left out by tables that would have to count them. */
  readonly v2Count?: number;
  /** How many of them are shared: see lease/shared-lease-ids.ts. */
  countShared(): number;
  get(id: LeaseId): Lease | undefined;
  /** A new array of all leases, in the order in which they were granted. None of them ever changes. */
  all(): Lease[];
  /** Adds a lease. @throws QuorateError leaseNotFound (for id "0"), leaseTtlTooLarge, leaseExists, in this order, as in etcd */
  grant(id: LeaseId, ttlSeconds: number, v2: V2Expiry | null, isImplicit?: boolean): Lease;
  /** Returns an id that no lease has. Deterministic: it depends only on the state and the seed. @param seed the store's open revision */
  unusedId(seed: number): LeaseId;
  /** Removes a lease. The caller must delete the attached keys first. @throws QuorateError leaseNotFound */
  remove(id: LeaseId): void;
  /**
   * Records the remaining time of a lease. @param remainingMs the full TTL or more removes the checkpoint @returns false if there is no
   * such lease
   */
  checkpoint(id: LeaseId, remainingMs: number): boolean;
  /** Attaches a key. The lease must exist. Has no effect if the key is already attached. */
  attach(id: LeaseId, key: Bytes): void;
  detach(id: LeaseId, key: Bytes): void;
  /** Detaches all keys. @returns them in any order; empty if there is no such lease */
  detachAll(id: LeaseId): Bytes[];
  /**
   * Detaches the keys of some ranges from any lease. Returns immediately, but `sweepStep` must then scan all leases. Tables in which that
   * is too slow omit this method and the next three.
   */
  detachRanges?(ranges: readonly KeyRange[]): void;
  /** The same for a directory of v2. TTLs of v2 that lose their last key are removed, except the one with this id. */
  detachNodes?(nodes: RangeUnion, except: LeaseId | null): void;
  /** Removes the implicit leases that these two have left without keys. */
  removeUnusedImplicit?(): void;
  /** Frees the memory that these three leave behind. @param budget number of leases and keys to scan @returns whether nothing is left */
  sweepStep?(budget: number): boolean;
  /** A new array of the attached keys, in byte order. Empty if there is no such lease. @param isSorted false if any order will do */
  keys(id: LeaseId, isSorted?: boolean): Bytes[];
  /** A few attached keys, such that a permission that covers them covers all. The choice may differ between members. */
  keysToCheck?(id: LeaseId, right: AccessCheck): Bytes[];
  /** Up to `max` of the attached keys, at least one, in any order. Left out, as is `keyBytes`, by tables that have to read all for that. */
  someKeys?(id: LeaseId, max: number): Bytes[];
  /** Length of the attached keys together. */
  keyBytes?(id: LeaseId): number;
  isAttached(id: LeaseId, key: Bytes): boolean;
  keyCount(id: LeaseId): number;
  /** Replaces all content with that of a snapshot, and notifies the listener. `read` is an in-memory table, which this consumes. */
  adopt(read: LeaseTable): void;
  /** Recomputes all incremental values. O(n). @throws InvariantError */
  check(): void;
}

/** A session as stored in snapshots. */
export interface SessionRow {
  readonly client: string;
  readonly sequence: number;
  /** Time of the last use, in milliseconds of the store's clock. */
  readonly usedAt: number;
  readonly revision: number;
  /** The result as JSON, or the error with its code. null if the result, or all results together, exceeded the limit. */
  readonly outcome: string | null;
}

/** The outcomes of exactly-once commands, in order of use. See sessions.ts. */
export interface SessionTable {
  readonly size: number;
  /** Covers the sessions but not their order. O(1). */
  readonly hash: number;
  /** Least recently used first. */
  rows(): Iterable<SessionRow>;
  /**
   * Returns the stored outcome if the command was already executed; undefined if it is new.
   * @throws QuorateError sequencePassed, keyReused, resultNotKept
   */
  repeated(session: CommandSession): Outcome | undefined;
  /**
   * Stores the outcome of a command, and deletes expired sessions. Each session is deleted only once, so the average cost does not depend
   * on their number.
   * @param now the store's clock
   * @param separatesRequests whether the sessions of request IDs have separate limits, as since state-machine version 6
   */
  keep(session: CommandSession, outcome: Outcome, now: number, separatesRequests?: boolean): void;
  /** Deletes a session, if it exists. */
  delete(client: string): void;
  /** Replaces all content with that of a snapshot. `read` is an in-memory table, which this consumes. */
  adopt(read: SessionTable): void;
  /** Recomputes all incremental values. O(n). @throws InvariantError */
  check(): void;
}

/** A subject of a rate limit. Immutable. */
export interface SubjectRow {
  /** See `TakeCommand.key`. */
  readonly key: Bytes;
  /** The timestamp at which to check whether it can be deleted. */
  readonly dueMs: number;
  /** The result of `formatUsages`. */
  readonly usages: Bytes;
}

/** The sums over all subjects. */
export interface SubjectTotals {
  readonly size: number;
  /** What they count towards the quota. */
  readonly bytes: number;
  readonly hash: number;
}

/** Subjects that need not fit into memory. */
export interface SubjectList {
  /** O(1). Later changes do not modify the result. */
  readonly totals: SubjectTotals;
  /** In the order of their keys. */
  rows(): Iterable<SubjectRow>;
}

/** Receives the subjects of a snapshot, in the order of their keys. */
export interface SubjectSink extends SubjectList {
  set(row: SubjectRow): void;
}

/** What the subjects of rate limits have in use. See counters/counters.ts. */
export interface SubjectTable extends SubjectList {
  get(key: Bytes): SubjectRow | undefined;
  /** Adds a row, or replaces the one with its key. */
  set(row: SubjectRow): void;
  delete(bounds: KeyBounds): void;
  /** The first key that is not below this one. */
  keyFrom(key: Bytes): Bytes | undefined;
  /** The row with the lowest `dueMs`, and among those the lowest key, unless that time is after `nowMs`. */
  firstDue(nowMs: number): SubjectRow | undefined;
  /** Returns a view that does not change while the table continues to work. Release it afterwards. */
  freeze(): SubjectList & { release(): void };
  /** Replaces all content with that of a snapshot, which must not be used afterwards. */
  adopt(read: SubjectList): void;
  /** Recomputes all incremental values. O(n). @throws InvariantError */
  check(): void;
}

/** The remaining, small parts of the state. The state machine keeps them in memory. */
export interface StateMetadata {
  /** Index of the last applied command. */
  readonly appliedIndex: number;
  readonly clockMs: number;
  /** In the order in which they were raised. */
  readonly alarms: readonly Alarm[];
  /** The result of `AuthStore.dump`. */
  readonly auth: string | null;
  /** See state-machine-version.ts. */
  readonly rules: number;
}

/** Storage for the state of one state machine. */
export interface StateStorage {
  readonly versions: StateVersions;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  readonly subjects: SubjectTable;
  /** Discards everything cached in memory and reads it again. Called at the start and after a transaction was rolled back. */
  load(): StateMetadata;
  /** Saves the metadata and all incremental values. Called once at the end of each transaction. */
  save(facts: StateMetadata): void;
}
