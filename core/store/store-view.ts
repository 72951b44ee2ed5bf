/**
 * Read access to the state machine, for the APIs and the recipes. All reads are synchronous. They are serializable, and linearizable if
 * they follow `Member.readBarrier()`.
 */
import type { ClockCorrections } from "./clock-corrections.ts";
import type { AuthView } from "./auth/auth-store.ts";
import type { Author } from "./author.ts";
import type {
  Alarm,
  KeyRange,
  KeyValue,
  LeaseId,
  RangeRequest,
  RangeResult,
  TxnRequest,
  TxnResult,
  CommandSession,
  Outcome,
} from "./command.ts";
import type { CountersView } from "./counters/counters.ts";
import type { StoreLocals } from "./store-locals.ts";
import type { FrozenHash } from "./hash.ts";
import type { LeaseLimitUse } from "./lease/lease-capacity.ts";
import type { LeaseList } from "./lease/lease-list.ts";
import type { ReadBudget } from "./mvcc/read-budget.ts";
import type { LongRange } from "./mvcc/long-range.ts";
import type { FrozenVersions } from "./mvcc/frozen-versions.ts";
import type { SizeEstimate } from "./mvcc/size-estimate.ts";
import type { LongTxn } from "./mvcc/transaction.ts";
import type { V2TreeView } from "./v2-tree/v2-tree-view.ts";
import type { Reclaimable } from "./version-store-port.ts";
import type { PrefixVersions } from "./watch/prefix-versions.ts";
import type { WatchCount } from "./watch/watch-count.ts";
import type { WatchOptions, Watcher } from "./watch/watcher.ts";
import type { CommandCost } from "./command-cost.ts";
import type { Steps } from "../flow/steps.ts";

/** A lease as seen by clients. */
export interface LeaseView {
  readonly id: LeaseId;
  /** The TTL with which the lease was granted, in seconds. */
  readonly ttlSeconds: number;
  /** The attached keys, in byte order, when this is first read. */
  readonly keys: readonly KeyValue["key"][];
  /** Whether `keys` omits some that the caller may not read. */
  readonly isPartial?: boolean;
}

/** Where a revision comes from. */
export interface RevisionOrigin {
  /** Time of day of the command in milliseconds since 1970. It never decreases from one revision to the next. */
  readonly time: number;
  /** null for a change by the store itself, and before state-machine version 4. */
  readonly author: Author | null;
}

/** Watches that their client resumes at a past revision if it loses its connection. */
export interface Resumable {
  /** The oldest such revision that is not compacted; Infinity if there is none. */
  resumeRevision(): number;
}

/** The current state and its history. */
export interface StoreView {
  /** The latest revision. An empty store has revision 1, as in etcd. */
  readonly revision: number;
  readonly compactedRevision: number;
  /** Timestamp of the last applied command in milliseconds since 1970; 0 before the first. */
  readonly clockMs: number;
  /** What converts timestamps to times of day. It is the same array until it changes. */
  readonly clockCorrections: ClockCorrections;
  /** The active state-machine version, see state-machine-version.ts. */
  readonly rules: number;
  /** Whether the state is in a database rather than in memory. */
  readonly isPersistent: boolean;
  /** Reads a range of keys. @param budget see `VersionStore.range` @throws QuorateError compacted, futureRevision */
  range(request: RangeRequest, budget?: ReadBudget): RangeResult;
  /**
   * Executes a transaction that cannot write in either branch (see `isReadOnly`), without proposing it.
   * @throws QuorateError compacted, futureRevision
   */
  readTxn(request: TxnRequest): TxnResult;
  /**
   * Like `range`, for ranges of any size: one that takes long is not read yet, and the caller reads it in slices and releases it.
   * @throws QuorateError compacted, futureRevision
   */
  openRange(request: RangeRequest): RangeResult | LongRange;
  /** The same for `readTxn`. Every range in the result has to be released. @throws QuorateError compacted, futureRevision */
  openTxn(request: TxnRequest): TxnResult | LongTxn;
  /** Whether a request reads few keys with small values, so that it does not delay other requests. */
  isLight?(request: RangeRequest | TxnRequest): boolean;
  readonly cost?: Pick<CommandCost, "estimate">;
  /** All versions in a view that does not change. Compacted data is not freed until it is released. */
  freezeVersions(): FrozenVersions;
  /** The outcome of a command, if it was executed. Checks no permission. @throws QuorateError sequencePassed, keyReused, resultNotKept */
  recorded?(session: CommandSession): Outcome | undefined;
  lease(id: LeaseId): LeaseView | undefined;
  /** When a revision was written, and by whom. @throws QuorateError compacted, futureRevision */
  origin(revision: number): RevisionOrigin;
  /** The timestamp of a revision, which is not always a time of day. @throws QuorateError compacted, futureRevision */
  timestampOf(revision: number): number;
  /** Ids of all leases that were granted explicitly, in that order. Leases for v2 TTLs are not included, but `lease` finds them. */
  leaseIds(): LeaseId[];
  /** Like `leaseIds`, in steps. @param isShown default: all */
  listLeases(isShown?: (id: LeaseId) => boolean): Steps<LeaseList>;
  /** Number of these leases, regardless of permissions. */
  leaseCount(): number;
  /** @returns undefined if this store has no lease limit of its own */
  leaseLimitUse?(): LeaseLimitUse | undefined;
  alarms(): readonly Alarm[];
  /** The alarms that block writes here: `alarms`, and in a namespace also CORRUPT of the default store. */
  effectiveAlarms(): readonly Alarm[];
  /** 32-bit hash of the whole replicated state at the current revision. Equal states have equal hashes on every runtime. */
  hash(): number;
  /** Like `hash`, for a frozen state, so that it can be computed in slices. */
  freezeHash?(): FrozenHash;
  /** Size of all keys and values with their kept history and overhead, and of the subjects of rate limits, in bytes. The space quota limits this size. */
  sizeBytes(): number;
  /** Like `sizeBytes`, without compacted data that is not freed yet. */
  sizeInUseBytes(): number;
  /** The limit for `sizeInUseBytes` on this member. */
  readonly quotaBytes?: number;
  /** The limit that applies to writes. It is higher than `quotaBytes` while only a minority with this member is short of memory. */
  readonly clusterQuotaBytes?: () => number;
  /** The part of that size that the current keys of a range take. It checks no permission. */
  estimateSize(range: KeyRange): SizeEstimate;
  /** What a compaction of a part of the history would free. */
  reclaimable(bytes: number, part: { readonly after: number; readonly upTo: number }): Reclaimable;
  /** Number of existing keys. */
  keyCount(): number;
  watch(options: WatchOptions): Watcher;
  /** The ranges that clients watch on this member, without single keys. It checks no permission. */
  watchedRanges?(): Iterable<KeyRange>;
  /** The watches on this member whose history is kept beyond the budget. */
  readonly resumable?: Set<Resumable>;
  /**
   * With thousands of watchers, events are queued some time after their revision was applied. Until then, `take` may return undefined
   * although there are events. @returns undefined if no events are pending; otherwise resolves when they are queued
   */
  untilEventsQueued?(): Promise<void> | undefined;
  /** For a host whose heap is nearly used up: see `WatchHub.shed`. Includes all namespaces. */
  shedWatchers?(): number;
  /** That of the default store includes all namespaces. */
  readonly watchCount?: Pick<WatchCount, "setMemoryLeft">;
  /** The revision up to which all events have reached their watchers. Default: `revision`. */
  readonly queuedRevision?: number;
  /** For the caches in `locals`, which a restore replaces together with it. It checks no permission. */
  readonly prefixVersions: Pick<PrefixVersions, "of">;
  readonly locals: StoreLocals;
  readonly counters: CountersView;
  readonly v2: V2TreeView;
  readonly auth: AuthView;
}
