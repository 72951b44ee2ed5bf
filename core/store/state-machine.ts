/**
 * The replicated state machine. Applies commands in log order to keys, leases, alarms, sessions, subjects and users, and notifies watchers.
 *
 * The same log gives the same state on every member. Nothing here may therefore depend on a clock, random numbers, or the condition of this
 * member.
 *
 * A refused command changes only the clock and creates no revision. Requests that are invalid in themselves, for example because a key is
 * empty or there are too many operations, are refused by the proposer, with the `check…` functions in transaction.ts.
 *
 * Invariants: between two calls the version store has no pending writes, and the lease of every key exists.
 */
import { EMPTY } from "../bytes/bytes.ts";
import { isQuorateError, errCorrupt, errLeaseNotFound, errUnsupported } from "../errors.ts";
import { assert, unreachable, verify } from "../invariant.ts";
import {
  type Command,
  type CommandBody,
  type Done,
  type HashResult,
  type KeyRange,
  type LeaseId,
  type NamespaceResult,
  type OwnCommand,
  type Result,
  type TxnRequest,
  type TxnResult,
  commandWithin,
  isLeaderCommand,
  type Outcome,
} from "./command.ts";
import { keptOutcome } from "./counters/counters.ts";
import { WholeCheck, checkRevision, checkWritable, writableBy } from "./invariants.ts";
import { type LeaseLimitUse, leaseUsage } from "./lease/lease-capacity.ts";
import { fewKeysOf, writeAccessOf } from "./lease/lease-keys.ts";
import { isSharedLease } from "./lease/shared-lease-ids.ts";
import { isSpaceFreeing } from "./mvcc/space-freeing.ts";
import { executeAppend, executeDelete, executePlan, executePut, executeTxn, planTxn, selectedExtras } from "./mvcc/transaction.ts";
import { applyRequest, keepRecord } from "./request-records.ts";
import { checkKeepsRevocations, countRevocations, isRevocationWithinLimit } from "./revocation-list.ts";
import { ROOT } from "./auth/auth-store.ts";
import { LeaseChanges, checkExtras, extrasIn } from "./txn-extras.ts";
import {
  AUTHOR_STATE_VERSION,
  COUNTER_STATE_VERSION,
  NAMESPACE_STATE_VERSION,
  SPACE_FREEING_STATE_VERSION,
  REQUEST_STATE_VERSION,
  TENANT_STATE_VERSION,
  TXN_EXTRAS_STATE_VERSION,
} from "./state-machine-version.ts";
import { readSnapshot } from "./snapshot/snapshot-reader.ts";
import type { SnapshotHeader, SnapshotPosition } from "./snapshot/snapshot.ts";
import type { HashMismatch } from "./hash-mark.ts";
import { NO_LIMITS, type NamespaceLimits } from "./namespace-limits.ts";
import type { NamespaceChange } from "./namespace-change.ts";
import { checkChange, errNamespaceClosed, errNamespaceGone, raisedRecords, revisionAfterDeletion } from "./namespace-registry.ts";
import { Namespaces } from "./namespaces.ts";
import { type RevisionRaise, raised } from "./snapshot/restored-revision.ts";
import { applyV2, expireV2 } from "./v2-tree/v2-tree.ts";
import type { CommittedRecord } from "./version-store-port.ts";
import { type ParentLink, type StateMachineOptions, type StorageTransaction, StoreState } from "./store-state.ts";
import { StoreReader } from "./store-reader.ts";
import { type ForeignState, type FrozenState, freezeState, replaceState } from "./snapshot/state-snapshots.ts";
import type { V2Note } from "./v2-tree/v2-command.ts";

/** The position of a command in the log. */
export interface EntryPosition {
  readonly index: number;
  readonly term: number;
}

const DONE: Done = { op: "done" };
const NO_HASH: HashResult = { op: "hash", index: 0, hash: 0 };

/** Runs a transaction of storage in memory, which never has to be rolled back. */
const runDirectly = (work: () => void): void => work();

/** The state machine of the default store, or of one namespace. */
export class StateMachine extends StoreReader {
  /** See `StateMachineOptions.quotaBytes`. */
  quotaBytes: number;
  /** See `StoreView.clusterQuotaBytes`. The keyspace replaces it, because only that knows the other members. */
  clusterQuotaBytes = (): number => this.quotaBytes;
  readonly #namespaces: Namespaces<StateMachine>;
  /** Author of the command being applied; empty if it has none. */
  #author = EMPTY;
  #onCommit: ((record: CommittedRecord) => void) | null = null;
  /** For invariant checks: where the command being applied may write. */
  #writable: readonly KeyRange[] = [];
  readonly #wholeCheck = new WholeCheck();
  readonly #check = (): void => this.#wholeCheck.after(this, () => this.state.parts);
  /** Revisions of the open storage transaction, which listeners see only after it commits; null outside of a transaction. */
  #held: CommittedRecord[] | null = null;

  /** @param parent set for a namespace */
  constructor(options: StateMachineOptions, parent?: ParentLink) {
    const namespaces = new Namespaces((name): StateMachine => this.#emptyNamespace(name, options));
    super(new StoreState(options, { parent, namespaces, commit: (note) => this.#commit(note) }));
    this.#namespaces = namespaces;
    this.quotaBytes = options.quotaBytes;
  }

  /** Sets the listener for new revisions. It is called after watchers were notified. */
  onCommit(listener: (record: CommittedRecord) => void): void {
    this.#onCommit = listener;
  }

  /** Sets the listener for a difference between this member's state and the leader's. */
  onHashMismatch(listener: (mismatch: HashMismatch) => void): void {
    this.state.hashMark.listen(listener);
  }

  // ---- namespaces

  /** Sets the listener for newly loaded namespaces, and calls it for the ones already loaded. */
  onNamespace(listener: (name: string, store: StateMachine) => void): void {
    this.#namespaces.listen(listener);
  }

  /** Sets the listener for namespaces that are deleted or unloaded. Their stores receive no more commands. */
  onNamespaceDropped(listener: (name: string) => void): void {
    this.#namespaces.onDropped(listener);
  }

  #emptyNamespace(name: string, options: StateMachineOptions): StateMachine {
    const { generation, nextRevision, limits } = this.state.registry.get(name);
    const store = new StateMachine(options, { name, generation, state: this.state });
    const first = nextRevision || this.state.registry.floorOf(name);
    if (first > 0) store.raiseRevision(first);
    store.state.setLimits(limits);
    return store;
  }

  /** The limits that are set for this store. */
  get limits(): NamespaceLimits {
    return this.state.limits;
  }

  /** See `StoreView.leaseLimitUse`. */
  leaseLimitUse(): LeaseLimitUse | undefined {
    const max = this.limits.maxLeases;
    return max === null ? undefined : { used: leaseUsage([this]).counted, max };
  }

  /** Whether only an administrator can create a namespace. While the default store has authentication, all others are refused anyway. */
  isClosed(name: string): boolean {
    return !this.auth.enabled && this.state.registry.get(name).hadAuth;
  }

  /** The store of a namespace, if it is part of the replicated state. */
  existingNamespace(name: string): StateMachine | undefined {
    return this.#namespaces.existing(name);
  }

  /** The store of a namespace. It is empty until a command for it is applied. */
  namespace(name: string): StateMachine {
    return this.#namespaces.get(name);
  }

  /** Drops a namespace for which no command was applied yet. @returns whether it did */
  forgetNamespace(name: string): boolean {
    return this.#namespaces.forget(name);
  }

  /** The namespaces that are part of the replicated state, in the order of their names. */
  namespaces(): (readonly [name: string, store: StateMachine])[] {
    return this.#namespaces.replicated();
  }

  /** The highest revision of this store and its namespaces. It includes deleted ones, so it never falls. */
  highestRevision(): number {
    const ofDeleted = this.state.registry.all().reduce((highest, { nextRevision }) => Math.max(highest, nextRevision), 0);
    return this.namespaces().reduce((highest, [, { revision }]) => Math.max(highest, revision), Math.max(this.revision, ofDeleted));
  }

  #applyInNamespace(command: Extract<Command, { readonly kind: "namespace" }>, entry: EntryPosition): Outcome {
    const { revision } = this.state.versions;
    if (this.state.rules < NAMESPACE_STATE_VERSION || this.state.isPersistent) {
      return { ok: false, revision, error: errUnsupported("this store has no namespaces") };
    }
    if (this.state.alarms.has("corrupt")) return { ok: false, revision, error: errCorrupt() };
    const { name, generation = 0 } = command;
    if (this.state.rules >= TENANT_STATE_VERSION) {
      if (generation !== this.state.registry.get(name).generation) return { ok: false, revision, error: errNamespaceGone(name) };
      if (this.#namespaces.existing(name) === undefined) {
        if (this.isClosed(name)) return { ok: false, revision, error: errNamespaceClosed(name) };
        this.#createNamespace(name, entry);
      }
    }
    return this.#namespaces.change(name).#applyNext(commandWithin(command), entry);
  }

  #createNamespace(name: string, entry: EntryPosition, minRevision = 0): StateMachine {
    const first = Math.max(1, minRevision, this.state.registry.get(name).nextRevision);
    // Whether this member has loaded the empty store, and at which revision, must not affect the result.
    if (this.#namespaces.loaded(name)?.revision !== first) this.#namespaces.forget(name);
    this.state.registry.update(name, { sinceMs: this.state.clockMs, nextRevision: 0, hadAuth: false });
    const store = this.#namespaces.change(name);
    if (first > store.revision) store.raiseRevision(first);
    store.state.appliedIndex = entry.index;
    return store;
  }

  #changeNamespace(change: NamespaceChange, entry: EntryPosition): NamespaceResult {
    const { rules, isPersistent, parent, registry } = this.state;
    if (rules < TENANT_STATE_VERSION || isPersistent || parent !== undefined) throw errUnsupported("this store cannot change namespaces");
    const { name } = change;
    const existing = this.#namespaces.existing(name);
    checkChange(change, existing?.revision);
    if (change.op === "delete") {
      const { revision, auth } = existing!;
      const next = { generation: registry.get(name).generation + 1, nextRevision: revisionAfterDeletion(revision) };
      registry.update(name, { ...next, sinceMs: null, hadAuth: auth.enabled, limits: NO_LIMITS });
      this.#namespaces.drop(name);
      return { op: "namespace", existed: true, revision };
    }
    const store = existing ?? this.#createNamespace(name, entry, change.minRevision);
    const limits = { ...store.limits, ...change.limits };
    registry.update(name, { limits });
    store.state.setLimits(limits);
    return { op: "namespace", existed: existing !== undefined, revision: store.revision };
  }

  // ---- applying

  /**
   * Applies a command. Commands must be applied in log order, and only once. Entries without a command are skipped.
   * @returns the outcome for the proposer, which may be a refusal. Throws only if an invariant is broken.
   */
  apply(command: Command, entry: EntryPosition): Outcome {
    assert(entry.index >= this.state.appliedIndex, () => `entry ${entry.index} is applied after entry ${this.state.appliedIndex}`);
    return command.kind === "raise" ? this.#applyRaise(command.revision, entry) : this.#applyNext(command, entry);
  }

  #applyRaise(floor: number, entry: EntryPosition): Outcome {
    this.state.appliedIndex = entry.index;
    this.raiseRevisions({ bump: 0, floor });
    return { ok: true, revision: this.revision, result: DONE };
  }

  /** `apply` without the index check: a namespace restored from another cluster may have a higher applied index. */
  #applyNext(command: Command, entry: EntryPosition): Outcome {
    const before = this.state.versions.revision;
    const outcome = this.#apply(command, entry);
    const { revision } = this.state.versions;
    // An expired v2 TTL deletes its node, and then the keys that other clients have attached to it.
    const most = command.kind === "leaseRevoke" ? 2 : 1;
    const isStep = outcome.ok ? revision >= before && revision <= before + most : revision === before;
    assert(isStep, () => `the command ${command.kind} led from revision ${before} to ${revision}`);
    verify(this.#check);
    return outcome;
  }

  #apply(command: Command, entry: EntryPosition): Outcome {
    this.state.appliedIndex = entry.index;
    this.state.clockMs = Math.max(this.state.clockMs, command.time);
    if (command.kind === "namespace") return this.#applyInNamespace(command, entry);
    this.#author = this.state.rules < AUTHOR_STATE_VERSION ? EMPTY : (command.author ?? EMPTY);
    const { session } = command;
    if (session === undefined) return this.#applyNew(command, entry);
    try {
      if (command.kind === "request" && this.#recordsRequests) {
        const outcome = applyRequest(command, session, this.state.sessions, this);
        this.state.fitResults();
        return outcome;
      }
      // Check permissions first, because the stored outcome may reveal data. A command refused here is not recorded, so it can be tried
      // again with the same sequence number.
      this.#checkAuth(command);
      const repeated = this.state.sessions.repeated(session);
      if (repeated !== undefined) return repeated;
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      return { ok: false, revision: this.state.versions.revision, error };
    }
    const outcome = this.#applyNew(command, entry);
    const kept = command.kind === "add" || command.kind === "take" ? keptOutcome(command, outcome) : outcome;
    if (kept === undefined) return outcome;
    this.state.sessions.keep(session, kept, this.state.clockMs, this.#recordsRequests);
    this.state.fitResults();
    return outcome;
  }

  /**
   * Applies commands in a transaction of persistent storage. Either all of them are stored, or this throws the error of the transaction and
   * restores the previous state. Watchers are notified by the next `flush`.
   * @param work calls `apply`; must be synchronous
   */
  within(transaction: StorageTransaction, work: () => void): void {
    assert(this.#held === null, () => "a transaction of the storage begins within another one");
    const held: CommittedRecord[] = [];
    this.#held = held;
    try {
      this.state.transact(transaction, work);
    } finally {
      this.#held = null;
    }
    for (const record of held) this.#committedRecord(record);
  }

  #applyNew(command: OwnCommand, entry: EntryPosition): Outcome {
    let before = 0;
    verify(() => {
      before = this.state.runningHash();
      this.#writable = writableBy(command, (lease) => this.leaseTable.keys(lease));
    });
    try {
      this.state.alarms.refuse(command, (one) => this.state.rules >= SPACE_FREEING_STATE_VERSION && this.isSpaceFreeing(one));
      this.#checkAuth(command);
      const result = this.#execute(command, entry);
      this.state.keys.removeUnusedLeases();
      assert(!this.state.versions.hasPending, () => `the command ${command.kind} left uncommitted writes`);
      return { ok: true, revision: this.state.versions.revision, result };
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      assert(!this.state.versions.hasPending, () => `the command ${command.kind} was refused after its first write: ${error.message}`);
      verify(() => assert(this.state.runningHash() === before, () => `the command ${command.kind} was refused, but has changed the state`));
      return { ok: false, revision: this.state.versions.revision, error };
    }
  }

  #checkAuth(command: OwnCommand): void {
    this.auth.checkCommand(command, command.auth, (lease) =>
      fewKeysOf(this.leaseTable, lease, writeAccessOf(this.auth, command.auth?.user ?? "")),
    );
    if (!this.auth.enabled || this.state.rules < TENANT_STATE_VERSION || isLeaderCommand(command)) return;
    if (this.auth.user(command.auth?.user ?? "")?.roles.includes(ROOT) === true) return;
    checkKeepsRevocations(
      command,
      (lease, access) => fewKeysOf(this.leaseTable, lease, access),
      () => countRevocations(this.state.versions) > 0,
    );
  }

  /** Notifies watchers of everything committed since the last call. Call after each batch. */
  flush(): void {
    while (!this.flushSlice());
  }

  /** Runs a few milliseconds of `flush`. @returns whether it is complete. If not, call it again soon */
  flushSlice(): boolean {
    const [v3, v2, others] = [this.state.hub.flushSlice(), this.v2.flushSlice(), this.#namespaces.flushSlice()];
    return v3 && v2 && others;
  }

  #execute(command: OwnCommand, entry: EntryPosition): Result {
    switch (command.kind) {
      case "put":
        return this.#committed(executePut(command, this.state.context));
      case "append":
        return this.#committed(executeAppend(command, this.state.context));
      case "delete":
        return this.#committed(executeDelete(command, this.state.context));
      case "txn":
        return this.#executeTxn(this.counters.failingIfOutdated(command));
      case "add":
      case "take":
        this.#checkHasCounters();
        return this.#committed(this.counters.execute(command, this.state.clockMs));
      case "expireSubjects":
        this.#checkHasCounters();
        this.counters.expire(this.state.clockMs);
        return DONE;
      case "compact":
        this.state.versions.compact(command.revision);
        this.state.hub.compacted(command.revision);
        return DONE;
      case "leaseGrant":
        this.leaseTable.grant(command.id, command.ttlSeconds, null);
        return { op: "lease", id: command.id, ttlSeconds: command.ttlSeconds };
      case "leaseRevoke":
        if (isStale(command.term, entry)) return DONE;
        return this.#revoke(command.id);
      case "leaseCheckpoint":
        if (isStale(command.term, entry)) return DONE;
        for (const [id, remainingMs] of command.remainingMs) this.leaseTable.checkpoint(id, remainingMs);
        return DONE;
      case "alarm":
        return { op: "alarm", alarms: this.state.alarms.set(command.action, command.alarm) };
      case "auth":
        this.auth.apply(command.change);
        this.state.savedAuth = undefined;
        return DONE;
      case "hashMark":
        return isStale(command.term, entry) ? NO_HASH : this.state.hashMark.set(entry.index, this.state.runningHash());
      case "hashVerify":
        if (!isStale(command.term, entry)) this.state.hashMark.compare(command.index, command.hash);
        return DONE;
      case "v2":
        return applyV2(command, this.state.clockMs, this.state.v2Context);
      case "namespaceChange":
        return this.#changeNamespace(command.change, entry);
      case "raise":
        throw errUnsupported("revisions are raised for all stores at once");
      case "request":
        throw errUnsupported(`the record of a request needs a session and rules ${REQUEST_STATE_VERSION}`);
      case "rules": {
        const before = this.state.rules;
        this.state.setVersion(Math.max(before, command.rules));
        // Otherwise the same log would mean something else from here on.
        assert(this.state.rules >= before, () => `the state-machine version fell from ${before} to ${this.state.rules}`);
        return DONE;
      }
      default:
        return unreachable(command);
    }
  }

  /** A state in persistent storage has no log, and so has recorded requests at every version. */
  get #recordsRequests(): boolean {
    return this.state.rules >= REQUEST_STATE_VERSION || this.state.isPersistent;
  }

  #checkHasCounters(): void {
    if (this.state.rules < COUNTER_STATE_VERSION) throw errUnsupported(`the commands of counters need rules ${COUNTER_STATE_VERSION}`);
  }

  #executeTxn(request: TxnRequest): TxnResult {
    const { context, leases, sessions, versions } = this.state;
    const all = extrasIn(request);
    if (all.length === 0) return this.#committed(executeTxn(request, context));
    if (this.state.rules < TXN_EXTRAS_STATE_VERSION)
      throw errUnsupported(`leases and records in a transaction need rules ${TXN_EXTRAS_STATE_VERSION}`);
    checkExtras(all, leases, sessions);
    const plan = planTxn(request, versions);
    const selected = selectedExtras(plan);
    const result = this.#committed(executePlan(plan, context, new LeaseChanges(selected)));
    const records = selected.flatMap((extras) => extras.records ?? []);
    for (const record of records) keepRecord(record, sessions, this);
    if (records.length > 0) this.state.fitResults();
    return result;
  }

  #committed<R extends Result>(result: R): R {
    this.#commit(null);
    return result;
  }

  /** Commits the pending writes, if any. @returns the revision afterwards */
  #commit(note: V2Note | null): number {
    const record = this.state.versions.commit(note, this.state.clockMs, this.#author);
    if (record === null) return this.revision;
    verify(() => {
      checkRevision(record, this.state.versions, this.leaseTable);
      checkWritable(record, this.#writable);
      assert(!this.state.alarms.has("corrupt"), () => `revision ${record.revision} is written to a state that may be corrupt`);
    });
    if (this.#held === null) this.#committedRecord(record);
    else this.#held.push(record);
    return record.revision;
  }

  #committedRecord(record: CommittedRecord): void {
    this.state.hub.committed(record);
    this.v2.committed(record);
    this.#onCommit?.(record);
  }

  /**
   * Revokes a lease and deletes its keys in byte order, in a single revision. If the lease is a v2 TTL, its node is deleted first, with
   * everything below it and an event of its own.
   */
  #revoke(id: LeaseId): Done {
    const lease = this.leaseTable.get(id);
    if (lease === undefined) throw errLeaseNotFound();
    if (lease.v2 !== null) expireV2(lease, this.state.clockMs, this.state.v2Context);
    this.state.keys.deleteOf(id);
    this.leaseTable.remove(id);
    return this.#committed(DONE) as Done;
  }

  /**
   * Whether a command that may add data would free space if executed now, see space-freeing.ts. Since state-machine version 2, this is
   * replicated behaviour.
   */
  isSpaceFreeing(command: CommandBody): boolean {
    // Deleting a configuration value writes a deletion record, whose shared lease may have to be granted first. There are few such leases.
    if (command.kind === "leaseGrant") return isSharedLease(command.id);
    if (command.kind === "add" || command.kind === "take") return this.counters.addsNothing(command);
    if (command.kind === "txn" && this.state.rules >= TENANT_STATE_VERSION && isRevocationWithinLimit(command, this.state.versions))
      return true;
    if (command.kind !== "txn" || extrasIn(command).some(({ grants }) => grants !== undefined)) return false;
    return isSpaceFreeing(command, this.state.versions);
  }

  // ---- maintenance

  /** Frees some compacted data, and references of leases to deleted keys. @returns true if nothing more can be freed now */
  compactStep(budget: number): boolean {
    const isDone = this.state.versions.compactStep(budget);
    const isSwept = this.leaseTable.sweepStep?.(budget) ?? true;
    return this.#namespaces.compactStep(budget) && isDone && isSwept;
  }

  /**
   * Raises the revision after a backup was restored, before the first command, and those of namespaces by as much. See
   * `VersionStore.raiseRevision`. @param transaction see `within`
   */
  raiseRevision(revision: number, transaction = runDirectly): void {
    this.raiseRevisions({ bump: revision - this.revision }, transaction);
  }

  /** Like `raiseRevision`, with a rule for all stores. Reads and snapshots in progress end, as when a snapshot is installed. */
  raiseRevisions(raise: RevisionRaise, transaction = runDirectly): void {
    this.flush();
    this.state.replacements++;
    // A store that is only loaded for its readers would keep its revision, unlike on the other members.
    for (const [name, store] of this.#namespaces.all()) if (!this.#namespaces.forget(name)) store.raiseRevisions(raise);
    this.state.registry.load(raisedRecords(this.state.registry.all(), raise));
    this.within(transaction, () => this.state.versions.raiseRevision(raised(this.revision, raise)));
    this.state.versionsReplaced();
    this.v2.reset();
  }

  /** Freezes the current state, to write it in slices while the state machine continues to work. Always call `release` afterwards. */
  freeze(place: SnapshotPosition): FrozenState {
    return freezeState(this.state, place);
  }

  /**
   * Replaces the whole state with that of a snapshot. Nothing changes until the snapshot was read completely and verified.
   * @param transaction see `within` @param isOwn see `readSnapshot`
   * @throws QuorateError malformed, unknownSnapshot; unsupported for namespaces, if this state is stored outside of memory
   */
  async restore(chunks: AsyncIterable<Uint8Array>, transaction = runDirectly, isOwn = false): Promise<SnapshotHeader> {
    const read = await readSnapshot(chunks, isOwn);
    if (read.namespaces.size > 0 && this.state.isPersistent) {
      throw errUnsupported(
        `the snapshot contains the namespaces ${[...read.namespaces.keys()].join(", ")}: save and restore each one alone`,
      );
    }
    this.flush();
    replaceState(this.state, read, transaction);
    return read.header;
  }

  /** Replaces the whole state with one that was read from another program's file. */
  adopt(read: ForeignState): void {
    const { index, clockMs, rules } = read.header; // without the hash, which covers only part of this state
    this.flush();
    replaceState(this.state, { ...read, header: { index, clockMs, rules } }, runDirectly);
  }

  /** See `StoreState.check`. */
  check(): void {
    this.state.check();
  }
}

/** Whether a command of the leader was proposed in an earlier term than its entry. It must have no effect then. */
function isStale(term: number, entry: EntryPosition): boolean {
  return term !== 0 && term !== entry.term;
}
