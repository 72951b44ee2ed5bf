/** Reads a store. Nothing here changes replicated state. */
import type { Bytes } from "../bytes/bytes.ts";
import { assert } from "../invariant.ts";
import { parseAuthor } from "./author.ts";
import { CLOCK_KEY, type ClockCorrections, NO_CORRECTIONS, parseCorrections, timeOfDay } from "./clock-corrections.ts";
import type { Alarm, KeyRange, LeaseId, RangeRequest, RangeResult, TxnRequest, TxnResult, CommandSession, Outcome } from "./command.ts";
import type { Counters } from "./counters/counters.ts";
import type { FrozenHash } from "./hash.ts";
import { viewOfLease } from "./lease/lease-keys.ts";
import { type LeaseList, idsOf, listLeases } from "./lease/lease-list.ts";
import { SYNC_SCAN_MAX, LongRange, syncReadBudget, keysScannedBy } from "./mvcc/long-range.ts";
import type { FrozenVersions } from "./mvcc/frozen-versions.ts";
import type { ReadBudget } from "./mvcc/read-budget.ts";
import { type SizeEstimate, estimateSize } from "./mvcc/size-estimate.ts";
import { type LongTxn, executeTxn, isReadOnly, openTxn } from "./mvcc/transaction.ts";
import { checkTxnCost, isLight } from "./mvcc/txn-cost.ts";
import type { AuthStore } from "./auth/auth-store.ts";
import type { LeaseTable, SessionRow } from "./state-storage-port.ts";
import type { LeaseView, Resumable, RevisionOrigin, StoreView } from "./store-view.ts";
import type { V2Tree } from "./v2-tree/v2-tree-reader.ts";
import type { Reclaimable } from "./version-store-port.ts";
import type { PrefixVersions } from "./watch/prefix-versions.ts";
import type { WatchCount } from "./watch/watch-count.ts";
import type { WatchStats } from "./watch/watch-hub.ts";
import type { WatchOptions, Watcher } from "./watch/watcher.ts";
import type { StoreLocals } from "./store-locals.ts";
import type { StoreState } from "./store-state.ts";
import { CommandCost } from "./command-cost.ts";
import type { Steps } from "../flow/steps.ts";

/** The read side of `StateMachine`. See `StoreView` for most methods. */
export class StoreReader implements StoreView {
  readonly state: StoreState;
  readonly leaseTable: LeaseTable;
  readonly auth: AuthStore;
  readonly counters: Counters;
  readonly v2: V2Tree;
  readonly watchCount: WatchCount;
  readonly cost: CommandCost;
  readonly resumable: Set<Resumable> = new Set();
  /** Number of range reads since the start, outside of transactions. */
  ranges = 0;
  /** The corrections, their text, and the state of the default store at which it was read. */
  #corrections = { list: NO_CORRECTIONS, value: undefined as Bytes | undefined, revision: 0, replacements: 0 };

  constructor(state: StoreState) {
    this.state = state;
    this.leaseTable = state.leases;
    this.auth = state.auth;
    this.counters = state.counters;
    this.v2 = state.v2;
    this.watchCount = state.watchCount;
    this.cost = new CommandCost(state);
  }

  /** Index of the last applied command, or of the restored snapshot. */
  get appliedIndex(): number {
    return this.state.appliedIndex;
  }

  /** See `StateVersions.reclaimable`. */
  reclaimable(bytes: number, part: { readonly after: number; readonly upTo: number }): Reclaimable {
    return this.state.versions.reclaimable(bytes, part);
  }

  get revision(): number {
    return this.state.versions.revision;
  }

  get compactedRevision(): number {
    return this.state.versions.compactedRevision;
  }

  get clockMs(): number {
    return this.state.clockMs;
  }

  get clockCorrections(): ClockCorrections {
    const { versions, replacements } = this.state.parent?.state ?? this.state;
    const known = this.#corrections;
    if (known.revision === versions.revision && known.replacements === replacements) return known.list;
    const value = versions.get(CLOCK_KEY)?.value;
    if (value !== known.value) known.list = value === undefined ? NO_CORRECTIONS : parseCorrections(value);
    [known.value, known.revision, known.replacements] = [value, versions.revision, replacements];
    return known.list;
  }

  get rules(): number {
    return this.state.rules;
  }

  get isPersistent(): boolean {
    return this.state.isPersistent;
  }

  range(request: RangeRequest, budget?: ReadBudget): RangeResult {
    this.ranges++;
    return this.state.versions.range(request, budget);
  }

  recorded(session: CommandSession): Outcome | undefined {
    return this.state.sessions.repeated(session);
  }

  isLight(request: RangeRequest | TxnRequest): boolean {
    return isLight(request, this.state.versions);
  }

  readTxn(request: TxnRequest): TxnResult {
    assert(isReadOnly(request), () => "readTxn() was called with a transaction that writes");
    checkTxnCost(request, true, this.state.versions);
    return executeTxn(request, this.state.context);
  }

  openRange(request: RangeRequest): RangeResult | LongRange {
    this.ranges++;
    const versions = this.state.versions;
    if (keysScannedBy(request, versions) > SYNC_SCAN_MAX) return new LongRange(versions, request);
    const budget = syncReadBudget();
    const found = versions.range(request, budget);
    return budget.isSpent ? new LongRange(versions, request) : found;
  }

  openTxn(request: TxnRequest): TxnResult | LongTxn {
    assert(isReadOnly(request), () => "openTxn() was called with a transaction that writes");
    checkTxnCost(request, false, this.state.versions);
    return openTxn(request, this.state.context);
  }

  freezeVersions(): FrozenVersions {
    return this.state.versions.freeze();
  }

  /** The outcomes of exactly-once commands, the least recently used first. */
  sessions(): Iterable<SessionRow> {
    return this.state.sessions.rows();
  }

  lease(id: LeaseId): LeaseView | undefined {
    return viewOfLease(this.leaseTable, id);
  }

  origin(revision: number): RevisionOrigin {
    const { time, author } = this.state.versions.origin(revision);
    return { time: timeOfDay(this.clockCorrections, time), author: parseAuthor(author) };
  }

  timestampOf(revision: number): number {
    return this.state.versions.origin(revision).time;
  }

  leaseIds(): LeaseId[] {
    return idsOf(this.listLeases());
  }

  listLeases(isShown?: (id: LeaseId) => boolean): Steps<LeaseList> {
    return listLeases(this.leaseTable, isShown);
  }

  leaseCount(): number {
    const { size, v2Count } = this.leaseTable;
    return v2Count === undefined ? this.leaseIds().length : size - v2Count;
  }

  alarms(): readonly Alarm[] {
    return this.state.alarms.all;
  }

  effectiveAlarms(): readonly Alarm[] {
    const inherited = this.state.parent?.state.alarms.all.filter(({ alarm }) => alarm === "corrupt") ?? [];
    return [...this.alarms(), ...inherited];
  }

  sizeBytes(): number {
    return this.state.versions.sizeBytes() + this.state.subjects.totals.bytes;
  }

  sizeInUseBytes(): number {
    return this.state.versions.sizeInUseBytes() + this.state.subjects.totals.bytes;
  }

  estimateSize(range: KeyRange): SizeEstimate {
    return estimateSize(this.state.versions, range);
  }

  keyCount(): number {
    return this.state.versions.keyCount;
  }

  watch(options: WatchOptions): Watcher {
    return this.state.hub.open(options);
  }

  watchedRanges(): Iterable<KeyRange> {
    return this.state.hub.watchedRanges();
  }

  shedWatchers(): number {
    return [...this.state.namespaces.all()].reduce((ended, [, { state }]) => ended + state.hub.shed(), this.state.hub.shed());
  }

  untilEventsQueued(): Promise<void> | undefined {
    return this.state.hub.untilQueued();
  }

  get queuedRevision(): number {
    return this.state.hub.queuedRevision;
  }

  get prefixVersions(): PrefixVersions {
    return this.state.hub.prefixVersions;
  }

  get locals(): StoreLocals {
    return this.state.locals;
  }

  watchStats(): WatchStats {
    return this.state.hub.stats();
  }

  hash(): number {
    return this.state.hash();
  }

  freezeHash(): FrozenHash {
    return this.state.freezeHash();
  }
}
