/**
 * The replicated state machine. Applies commands in log order to keys, leases, alarms, sessions and users, and notifies watchers.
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
import {
  isQuorateError,
  type QuorateError,
  errCorrupt,
  errLeaseNotFound,
  errStateReplaced,
  errTooManyRequests,
  errUnsupported,
} from "../errors.ts";
import { assert, unreachable, verify } from "../invariant.ts";
import { parseAuthor } from "./author.ts";
import {
  type Alarm,
  type Command,
  type CommandBody,
  type Done,
  type HashResult,
  type KeyRange,
  type LeaseId,
  type OwnCommand,
  type RangeRequest,
  type RangeResult,
  type Result,
  type Steps,
  type TxnRequest,
  type TxnResult,
  commandWithin,
} from "./command.ts";
import { deletionEffort, deletionsOf } from "./deletions.ts";
import { type FrozenHash, type HashedState, frozenHash, runningHash, stateHash } from "./hash.ts";
import { WholeCheck, checkRevision, checkWritable, writableBy } from "./invariants.ts";
import { fewKeysOf, viewOfLease, writerOf } from "./lease/lease-keys.ts";
import { type LeaseList, idsOf, listLeases } from "./lease/lease-list.ts";
import { LeasedKeys } from "./lease/leased-keys.ts";
import { isSharedLease } from "./lease/shared-lease-ids.ts";
import { MemoryStateStorage } from "./memory-state-storage.ts";
import { LOOKS_AT_ONCE, LongRange, atOnce, looksOf } from "./mvcc/long-range.ts";
import type { FrozenVersions } from "./mvcc/frozen-versions.ts";
import { isRelief } from "./mvcc/space-freeing.ts";
import type { ReadBudget } from "./mvcc/read-budget.ts";
import {
  type LongTxn,
  type TransactionContext,
  executeAppend,
  executeDelete,
  executePut,
  executeTxn,
  isReadOnly,
  openTxn,
} from "./mvcc/transaction.ts";
import { checkEffort, effortOf, isLight } from "./mvcc/txn-cost.ts";
import { checkOldValues, oldValuesEffort } from "./old-values.ts";
import { applyRequest } from "./request-records.ts";
import { AUTHOR_RULES, FIRST_RULES, NAMESPACE_RULES, RELIEF_RULES, REQUEST_RULES, ROW_RULES } from "./state-machine-version.ts";
import { readSnapshot, readable } from "./snapshot/snapshot-reader.ts";
import { writeSnapshot } from "./snapshot/snapshot-writer.ts";
import type { SnapshotHeader, SnapshotPlace, SnapshotSource, SnapshotState, StateWriter } from "./snapshot/snapshot.ts";
import { type CommandSession, type SessionRow, fitResults } from "./sessions.ts";
import { AuthStore } from "./auth/auth-store.ts";
import { Alarms, mayGrow } from "./alarms.ts";
import { HashMark, type HashMismatch } from "./hash-mark.ts";
import { Namespaces } from "./namespaces.ts";
import type { LeaseTable, SessionTable, StateStorage, StateVersions } from "./state-storage-port.ts";
import type { LeaseView, RevisionOrigin, StoreView } from "./store-view.ts";
import type { V2Context } from "./v2-tree/v2-context.ts";
import { V2Tree } from "./v2-tree/v2-tree-reader.ts";
import { applyV2, expireV2 } from "./v2-tree/v2-tree.ts";
import type { CommittedRecord, Reclaimable } from "./version-store-port.ts";
import { WatchCount } from "./watch/watch-count.ts";
import { WATCH_LIMITS, type WatchLimits } from "./watch/watch-group.ts";
import { WatchHub, type WatchStats } from "./watch/watch-hub.ts";
import type { WatchOptions, Watcher } from "./watch/watcher.ts";

export interface StateMachineOptions {
  /**
   * Maximum size of keys and values, including their kept history, in bytes. Enforced by proposers, and never when a command is applied,
   * because the quota is a setting of each member.
   */
  readonly quotaBytes: number;
  /** Where the state is stored. Default: in memory. */
  readonly storage?: StateStorage;
  /** Limits of the queues of watches. Default: `WATCH_LIMITS`. */
  readonly watchLimits?: WatchLimits;
  /**
   * Length of the results of sessions, in all namespaces together. Members may differ in it: a repeated command is never
   * executed, whether or not its result is still there.
   */
  readonly sessionResultChars?: number | undefined;
}

/** The position of a command in the log. */
export interface LogPlace {
  readonly index: number;
  readonly term: number;
}

/** The outcome of a command, and the revision of the store afterwards. */
export type Outcome =
  | { readonly ok: true; readonly revision: number; readonly result: Result }
  | { readonly ok: false; readonly revision: number; readonly error: QuorateError };

/**
 * A frozen view of the state, for writing a snapshot. The state machine continues to work, but memory that it frees is only reclaimed after
 * `release`.
 */
export interface FrozenState {
  /**
   * Chunks of up to 256 KiB, produced lazily, so the caller may pause between them. Some are empty. Call only once.
   * @param write default: in the format of snapshots
   */
  chunks(write?: StateWriter): Iterable<Uint8Array>;
  release(): void;
}

/** A state that does not come from a snapshot of Quorate, which has a verified header. */
export interface ForeignState extends Omit<SnapshotState, "header"> {
  readonly header: Pick<SnapshotHeader, "index" | "clockMs" | "rules"> & Partial<Pick<SnapshotHeader, "hash">>;
}

/** Called for each namespace that is new here, also for one that is only read so far. */
export type NamespaceListener = (name: string, store: StateMachine) => void;

const writeReadable: StateWriter = (source) => readable(writeSnapshot(source));

/** Writes a snapshot for the disk of a member. */
export const writeForMembers: StateWriter = (source) => readable(writeSnapshot(source, source.rules >= ROW_RULES));

const DONE: Done = { op: "done" };
const NO_HASH: HashResult = { op: "hash", index: 0, hash: 0 };

/** Runs a transaction of storage in memory, which never has to be rolled back. */
const runDirectly = (work: () => void): void => work();

/** The replicated state of one member. */
export class StateMachine implements StoreView {
  /** See `StateMachineOptions.quotaBytes`. */
  quotaBytes: number;
  readonly #storage: StateStorage;
  readonly #versions: StateVersions;
  readonly leaseTable: LeaseTable;
  readonly #sessions: SessionTable;
  readonly #keys: LeasedKeys;
  readonly #hub: WatchHub;
  readonly watchCount: WatchCount;
  readonly #context: TransactionContext;
  readonly #v2Context: V2Context;
  readonly v2: V2Tree;
  readonly auth = new AuthStore();
  readonly #alarms = new Alarms();
  #clockMs = 0;
  /** That of the command that is being applied; empty if it has none. */
  #author = EMPTY;
  #rules = FIRST_RULES;
  #appliedIndex = 0;
  /** How often the whole state was replaced. */
  #replacements = 0;
  readonly #hashMark = new HashMark();
  #onCommit: ((record: CommittedRecord) => void) | null = null;
  /** Users and roles as last saved; undefined if a command has changed them since. */
  #savedAuth: string | null | undefined = null;
  /** Number of range reads since the start, outside of transactions. */
  ranges = 0;
  /** For the checks: where the command that is being applied may write. */
  #writable: readonly KeyRange[] = [];
  readonly #wholeCheck = new WholeCheck();
  readonly #check = (): void => this.#wholeCheck.after(this, () => this.#parts);
  /**
   * Revisions of the current transaction. Listeners are notified after it has succeeded, because it may be rolled back. null outside of
   * transactions.
   */
  #held: CommittedRecord[] | null = null;
  readonly #options: StateMachineOptions;
  readonly #namespaces: Namespaces<StateMachine> = new Namespaces(() => {
    const made = new StateMachine(this.#options, this.watchCount);
    made.#rules = this.#rules;
    made.#fitResults = this.#fitResults;
    return made;
  });
  #fitResults = (): void => {
    const others = Array.from(this.#namespaces.all(), ([, store]) => store.#sessions);
    fitResults([this.#sessions, ...others], this.#options.sessionResultChars ?? Infinity);
  };

  /** @param watchCount for a namespace, that of the default store */
  constructor(options: StateMachineOptions, watchCount?: WatchCount) {
    const { quotaBytes, storage = new MemoryStateStorage(), watchLimits = WATCH_LIMITS } = options;
    this.watchCount = watchCount ?? new WatchCount(watchLimits.watchersMax);
    this.#options = options;
    this.quotaBytes = quotaBytes;
    this.#storage = storage;
    const { versions, leases } = storage;
    this.#versions = versions;
    this.leaseTable = leases;
    this.#sessions = storage.sessions;
    this.#load();
    this.#keys = new LeasedKeys(versions, leases);
    this.#hub = new WatchHub(versions, watchLimits, this.watchCount);
    this.#context = { store: versions, leases, keys: this.#keys };
    this.#v2Context = {
      store: versions,
      leases,
      put: (key, value, lease) => this.#keys.put(key, value, lease),
      delete: (key) => this.#keys.delete(key),
      deleteNodes: (range, includes, except) => this.#keys.deleteNodes(range, includes, except),
      commit: (note) => {
        this.#commit(versions.commit(note, this.#clockMs, this.#author));
        return versions.revision;
      },
    };
    this.v2 = new V2Tree(this.#v2Context, watchLimits.historyLooksMax, this.watchCount);
  }

  #load(): void {
    const { appliedIndex, clockMs, alarms, auth, rules } = this.#storage.load();
    this.#appliedIndex = appliedIndex;
    this.#clockMs = clockMs;
    this.#alarms.load(alarms);
    this.#rules = rules;
    if (auth !== this.#savedAuth) this.auth.load(auth);
    this.#savedAuth = auth;
  }

  #save(): void {
    if (this.#savedAuth === undefined) this.#savedAuth = this.auth.dump();
    verify(() => {
      const saved = new AuthStore();
      saved.load(this.#savedAuth ?? null);
      assert(saved.hash() === this.auth.hash(), () => "a change of users or roles is not saved");
    });
    this.#storage.save({
      appliedIndex: this.#appliedIndex,
      clockMs: this.#clockMs,
      alarms: this.#alarms.all,
      auth: this.#savedAuth,
      rules: this.#rules,
    });
  }

  /** Sets the listener for new revisions. It is called after watchers were notified. */
  onCommit(listener: (record: CommittedRecord) => void): void {
    this.#onCommit = listener;
  }

  /** Sets the listener for a difference between this member's state and the leader's. */
  onHashMismatch(listener: (mismatch: HashMismatch) => void): void {
    this.#hashMark.listen(listener);
  }

  // ---- namespaces

  /** Sets the listener for new namespaces, and calls it for those that are here already. */
  onNamespace(listener: NamespaceListener): void {
    this.#namespaces.listen(listener);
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

  #applyWithin(command: Extract<Command, { readonly kind: "namespace" }>, entry: LogPlace): Outcome {
    const { revision } = this.#versions;
    if (this.#rules < NAMESPACE_RULES || this.#options.storage !== undefined) {
      return { ok: false, revision, error: errUnsupported("this store has no namespaces") };
    }
    if (this.#alarms.has("corrupt")) return { ok: false, revision, error: errCorrupt() };
    return this.#namespaces.change(command.name).#applyNext(commandWithin(command), entry);
  }

  // ---- applying

  /** Index of the last applied command, or of the restored snapshot. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /**
   * Applies a command. Commands must be applied in log order, and only once. Entries without a command are skipped.
   * @returns the outcome for the proposer, which may be a refusal. Throws only if an invariant is broken.
   */
  apply(command: Command, entry: LogPlace): Outcome {
    assert(entry.index >= this.#appliedIndex, () => `entry ${entry.index} is applied after entry ${this.#appliedIndex}`);
    return this.#applyNext(command, entry);
  }

  /** The same for a namespace, which may come from the log of an earlier cluster that was longer. */
  #applyNext(command: Command, entry: LogPlace): Outcome {
    const before = this.#versions.revision;
    const outcome = this.#apply(command, entry);
    const { revision } = this.#versions;
    // An expired v2 TTL deletes its node, and then the keys that other clients have attached to it.
    const most = command.kind === "leaseRevoke" ? 2 : 1;
    const isStep = outcome.ok ? revision >= before && revision <= before + most : revision === before;
    assert(isStep, () => `the command ${command.kind} led from revision ${before} to ${revision}`);
    verify(this.#check);
    return outcome;
  }

  #apply(command: Command, entry: LogPlace): Outcome {
    this.#appliedIndex = entry.index;
    this.#clockMs = Math.max(this.#clockMs, command.time);
    if (command.kind === "namespace") return this.#applyWithin(command, entry);
    this.#author = this.#rules < AUTHOR_RULES ? EMPTY : (command.author ?? EMPTY);
    const { session } = command;
    if (session === undefined) return this.#applyNew(command, entry);
    try {
      if (command.kind === "request" && this.recordsRequests) {
        const outcome = applyRequest(command, session, this.#sessions, this);
        this.#fitResults();
        return outcome;
      }
      // Check permissions first, because the stored outcome may reveal data. A command refused here is not recorded, so it can be tried
      // again with the same sequence number.
      this.#checkAuth(command);
      const repeated = this.#sessions.repeated(session);
      if (repeated !== undefined) return repeated;
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      return { ok: false, revision: this.#versions.revision, error };
    }
    const outcome = this.#applyNew(command, entry);
    this.#sessions.keep(session, outcome, this.#clockMs, this.recordsRequests);
    this.#fitResults();
    return outcome;
  }

  /**
   * Applies commands in a transaction of persistent storage. Either all of them are stored, or this throws the error of the transaction and
   * restores the previous state. Watchers are notified by the next `flush`.
   * @param transaction runs its argument once, synchronously
   * @param work calls `apply`; must be synchronous
   */
  within(transaction: (work: () => void) => void, work: () => void): void {
    assert(this.#held === null, () => "a transaction of the storage begins within another one");
    const held: CommittedRecord[] = [];
    this.#held = held;
    try {
      transaction(() => {
        work();
        this.#save();
      });
    } catch (error) {
      this.#hashMark.forget();
      this.#load();
      throw error;
    } finally {
      this.#held = null;
    }
    for (const record of held) this.#committedRecord(record);
  }

  #applyNew(command: OwnCommand, entry: LogPlace): Outcome {
    let before = 0;
    verify(() => {
      before = this.#runningHash();
      this.#writable = writableBy(command, (lease) => this.leaseTable.keys(lease));
    });
    try {
      this.#alarms.refuse(command, (one) => this.#rules >= RELIEF_RULES && this.isRelief(one));
      this.#checkAuth(command);
      const result = this.#execute(command, entry);
      assert(!this.#versions.hasPending, () => `the command ${command.kind} left uncommitted writes`);
      return { ok: true, revision: this.#versions.revision, result };
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      assert(!this.#versions.hasPending, () => `the command ${command.kind} was refused after its first write: ${error.message}`);
      verify(() => assert(this.#runningHash() === before, () => `the command ${command.kind} was refused, but has changed the state`));
      return { ok: false, revision: this.#versions.revision, error };
    }
  }

  #checkAuth(command: OwnCommand): void {
    this.auth.checkCommand(command, command.auth, (lease) =>
      fewKeysOf(this.leaseTable, lease, writerOf(this.auth, command.auth?.user ?? "")),
    );
  }

  /** Notifies watchers of everything committed since the last call. Call after each batch. */
  flush(): void {
    while (!this.flushSlice());
  }

  /** Does as much of `flush` as takes a few milliseconds at most. @returns whether that was all. If not, call it again soon */
  flushSlice(): boolean {
    const [v3, v2, others] = [this.#hub.flushSlice(), this.v2.flushSlice(), this.#namespaces.flushSlice()];
    return v3 && v2 && others;
  }

  #execute(command: OwnCommand, entry: LogPlace): Result {
    switch (command.kind) {
      case "put":
        return this.#committed(executePut(command, this.#context));
      case "append":
        return this.#committed(executeAppend(command, this.#context));
      case "delete":
        return this.#committed(executeDelete(command, this.#context));
      case "txn":
        return this.#committed(executeTxn(command, this.#context));
      case "compact":
        this.#versions.compact(command.revision);
        this.#hub.compacted(command.revision);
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
        return { op: "alarm", alarms: this.#alarms.set(command.action, command.alarm) };
      case "auth":
        this.auth.apply(command.change);
        this.#savedAuth = undefined;
        return DONE;
      case "hashMark":
        return isStale(command.term, entry) ? NO_HASH : this.#hashMark.set(entry.index, this.#runningHash());
      case "hashVerify":
        if (!isStale(command.term, entry)) this.#hashMark.compare(command.index, command.hash);
        return DONE;
      case "v2":
        return applyV2(command, this.#clockMs, this.#v2Context);
      case "request":
        throw errUnsupported(`the record of a request needs a session and rules ${REQUEST_RULES}`);
      case "rules": {
        const before = this.#rules;
        this.#rules = Math.max(before, command.rules);
        // Otherwise the same log would mean something else from here on.
        assert(this.#rules >= before, () => `the rules fell from ${before} to ${this.#rules}`);
        for (const [, store] of this.#namespaces.all()) store.#rules = this.#rules;
        return DONE;
      }
      default:
        return unreachable(command);
    }
  }

  #committed<R extends Result>(result: R): R {
    this.#commit(this.#versions.commit(null, this.#clockMs, this.#author));
    return result;
  }

  #commit(record: CommittedRecord | null): void {
    if (record === null) return;
    verify(() => {
      checkRevision(record, this.#versions, this.leaseTable);
      checkWritable(record, this.#writable);
      assert(!this.#alarms.has("corrupt"), () => `revision ${record.revision} is written to a state that may be corrupt`);
    });
    if (this.#held === null) this.#committedRecord(record);
    else this.#held.push(record);
  }

  #committedRecord(record: CommittedRecord): void {
    this.#hub.committed(record);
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
    if (lease.v2 !== null) expireV2(lease, this.#clockMs, this.#v2Context);
    this.#keys.deleteOf(id);
    this.leaseTable.remove(id);
    return this.#committed(DONE) as Done;
  }

  #runningHash(): number {
    const { hash: leases, size: leaseCount } = this.leaseTable;
    return runningHash({
      ...this.#hashed(),
      auth: this.auth.hash(),
      leases,
      leaseCount,
      namespaces: this.#namespaces.hash((store) => store.#runningHash()),
    });
  }

  /** Whether a command may add data, and is therefore refused while the alarm NOSPACE is active. */
  mayGrow(command: CommandBody): boolean {
    return mayGrow(command);
  }

  /**
   * Whether a command that may add data serves to free space, as it would be executed now. See space-freeing.ts. Since rules 2, this is part of
   * what the log means.
   */
  isRelief(command: CommandBody): boolean {
    // Deleting a value of a configuration leaves a note, whose shared lease may have to be granted first. There are few such leases.
    if (command.kind === "leaseGrant") return isSharedLease(command.id);
    return command.kind === "txn" && isRelief(command, this.#versions);
  }

  /** See `StateVersions.reclaimable`. */
  reclaimable(bytes: number, part: { readonly after: number; readonly upTo: number }): Reclaimable {
    return this.#versions.reclaimable(bytes, part);
  }

  // ---- reading

  get revision(): number {
    return this.#versions.revision;
  }

  get compactedRevision(): number {
    return this.#versions.compactedRevision;
  }

  get clockMs(): number {
    return this.#clockMs;
  }

  get rules(): number {
    return this.#rules;
  }

  /** A state in persistent storage has no log that an earlier release could read, and every release can read the sessions that result. */
  get recordsRequests(): boolean {
    return this.#rules >= REQUEST_RULES || this.#options.storage !== undefined;
  }

  range(request: RangeRequest, budget?: ReadBudget): RangeResult {
    this.ranges++;
    return this.#versions.range(request, budget);
  }

  /** Refuses commands that would keep every member busy for too long. Called by proposers. @throws QuorateError tooManyKeys, requestTooLarge */
  checkEffort(command: CommandBody & { readonly session?: CommandSession | undefined }): void {
    if (command.kind === "namespace") this.namespace(command.name).checkEffort({ ...command.command, session: command.session });
    if (command.kind !== "txn") return;
    try {
      checkEffort(command, true, this.#versions);
      checkOldValues(command, this.#versions);
    } catch (error) {
      // A repetition is not executed, and a refusal would say that the first one had no effect.
      if (command.session === undefined || !this.#isRepeated(command.session)) throw error;
    }
  }

  recorded(session: CommandSession): Outcome | undefined {
    return this.#sessions.repeated(session);
  }

  #isRepeated(session: CommandSession): boolean {
    try {
      return this.#sessions.repeated(session) !== undefined;
    } catch (error) {
      if (isQuorateError(error)) return true; // it is told so when it is applied, after its permissions were checked
      throw error;
    }
  }

  /**
   * Refuses a write for which the watchers on this member have no time, see `WatchHub.admit`. Called by proposers.
   * @throws QuorateError tooManyRequests
   */
  admitForWatchers(command: CommandBody): void {
    if (command.kind === "namespace") {
      const store = this.namespace(command.name);
      this.#namespaces.mustFlush(store); // which forgets what was admitted, also if it is never applied
      return store.admitForWatchers(command.command);
    }
    if (!this.#hub.admit(() => writableBy(command, () => []))) throw errTooManyRequests();
  }

  /** About how many keys every member has to look at for a command. */
  effortOf(command: CommandBody): number {
    if (command.kind === "namespace") return this.namespace(command.name).effortOf(command.command);
    if (command.kind === "auth") return this.auth.effortOf(command.change);
    const looks = command.kind === "txn" ? effortOf(command, this.#versions) : 0;
    return looks + deletionEffort(command, this.#context) + oldValuesEffort(command, this.#versions);
  }

  /** Steps that change nothing, but make it quicker to apply a command. */
  prepare(command: CommandBody): Iterable<void> {
    if (command.kind === "namespace") return this.namespace(command.name).prepare(command.command);
    return this.#versions.prepareDeletion?.(deletionsOf(command, this.#context)) ?? [];
  }

  isLight(request: RangeRequest | TxnRequest): boolean {
    return isLight(request, this.#versions);
  }

  readTxn(request: TxnRequest): TxnResult {
    assert(isReadOnly(request), () => "readTxn() was called with a transaction that writes");
    checkEffort(request, true, this.#versions);
    return executeTxn(request, this.#context);
  }

  openRange(request: RangeRequest): RangeResult | LongRange {
    this.ranges++;
    const versions = this.#versions;
    if (looksOf(request, versions) > LOOKS_AT_ONCE) return new LongRange(versions, request);
    const budget = atOnce();
    const found = versions.range(request, budget);
    return budget.isSpent ? new LongRange(versions, request) : found;
  }

  openTxn(request: TxnRequest): TxnResult | LongTxn {
    assert(isReadOnly(request), () => "openTxn() was called with a transaction that writes");
    checkEffort(request, false, this.#versions);
    return openTxn(request, this.#context);
  }

  freezeVersions(): FrozenVersions {
    return this.#versions.freeze();
  }

  /** The outcomes of exactly-once commands, the least recently used first. */
  sessions(): Iterable<SessionRow> {
    return this.#sessions.rows();
  }

  lease(id: LeaseId): LeaseView | undefined {
    return viewOfLease(this.leaseTable, id);
  }

  origin(revision: number): RevisionOrigin {
    const { time, author } = this.#versions.origin(revision);
    return { time, author: parseAuthor(author) };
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
    return this.#alarms.all;
  }

  sizeBytes(): number {
    return this.#versions.sizeBytes();
  }

  sizeInUseBytes(): number {
    return this.#versions.sizeInUseBytes();
  }

  keyCount(): number {
    return this.#versions.keyCount;
  }

  watch(options: WatchOptions): Watcher {
    return this.#hub.open(options);
  }

  shedWatchers(): number {
    return [...this.#namespaces.all()].reduce((ended, [, store]) => ended + store.shedWatchers(), this.#hub.shed());
  }

  untilEventsQueued(): Promise<void> | undefined {
    return this.#hub.untilQueued();
  }

  get queuedRevision(): number {
    return this.#hub.queuedRevision;
  }

  watchStats(): WatchStats {
    return this.#hub.stats();
  }

  hash(): number {
    return stateHash({
      ...this.#hashed(),
      auth: this.auth.hash(),
      leases: this.leaseTable.all(),
      namespaces: this.#namespaces.hash((store) => store.hash()),
    });
  }

  freezeHash(): FrozenHash {
    const namespaces = this.namespaces().map(([name, store]) => [name, store.freezeHash()] as const);
    return frozenHash({ ...this.#hashed(), auth: this.auth.freeze(), leases: this.leaseTable.all(), namespaces });
  }

  /** The parts of all hashes that take no time. Later commands leave them as they are. */
  #hashed(): Omit<HashedState, "leases" | "auth" | "namespaces"> {
    const { revision, compactedRevision } = this.#versions;
    return {
      versions: this.#versions.hash(),
      revision,
      compactedRevision,
      clockMs: this.#clockMs,
      alarms: this.#alarms.all,
      sessions: { size: this.#sessions.size, hash: this.#sessions.hash },
      rules: this.#rules,
    };
  }

  // ---- maintenance

  /** Frees part of the compacted data, and of what leases keep of deleted keys. @returns true if nothing more can be freed now */
  compactStep(budget: number): boolean {
    const isDone = this.#versions.compactStep(budget);
    const isSwept = this.leaseTable.sweepStep?.(budget) ?? true;
    return this.#namespaces.compactStep(budget) && isDone && isSwept;
  }

  /**
   * Raises the revision after a backup was restored, before the first command, and those of namespaces by as much. See
   * `VersionStore.raiseRevision`. @param transaction see `within`
   */
  raiseRevision(revision: number, transaction = runDirectly): void {
    this.flush();
    const by = revision - this.revision;
    for (const [, store] of this.namespaces()) store.raiseRevision(store.revision + by);
    this.within(transaction, () => this.#versions.raiseRevision(revision));
    this.#hub.restored(this.#versions);
    this.v2.reset();
  }

  /** Freezes the current state, to write it in slices while the state machine continues to work. Always call `release` afterwards. */
  freeze(place: SnapshotPlace): FrozenState {
    const frozen: FrozenVersions[] = [];
    const source = this.#sourceOf(place, frozen);
    return {
      chunks: (write = writeReadable) => this.#unlessReplaced(write(source)),
      release: () => frozen.forEach((versions) => versions.release()),
    };
  }

  /** Ends with an error if the state is replaced meanwhile, because the chunks would belong to two states. */
  *#unlessReplaced(chunks: Iterable<Uint8Array>): Generator<Uint8Array, void, void> {
    const before = this.#replacements;
    for (const chunk of chunks) {
      if (this.#replacements !== before) throw errStateReplaced();
      yield chunk;
    }
  }

  /** @param frozen gets the versions of this store and of all namespaces */
  #sourceOf(place: SnapshotPlace, frozen: FrozenVersions[]): SnapshotSource {
    const versions: FrozenVersions = this.#versions.freeze();
    frozen.push(versions);
    const leases = this.leaseTable.all();
    const auth = this.auth.freeze();
    const namespaces = this.namespaces().map(
      ([name, store]) => [name, store.#sourceOf({ ...place, index: store.appliedIndex }, frozen)] as const,
    );
    return {
      place,
      versions,
      leases,
      alarms: this.#alarms.all,
      sessions: [...this.#sessions.rows()],
      auth,
      clockMs: this.#clockMs,
      rules: this.#rules,
      hash: frozenHash({ ...this.#hashed(), auth, leases, namespaces: namespaces.map(([name, { hash }]) => [name, hash]) }),
      namespaces,
    };
  }

  /**
   * Replaces the whole state with that of a snapshot. Nothing changes until the snapshot was read completely and verified.
   * @param transaction see `within` @param isOwn see `readSnapshot`
   * @throws QuorateError malformed, unknownSnapshot; unsupported for namespaces, if this state is stored outside of memory
   */
  async restore(chunks: AsyncIterable<Uint8Array>, transaction = runDirectly, isOwn = false): Promise<SnapshotHeader> {
    const read = await readSnapshot(chunks, isOwn);
    if (read.namespaces.size > 0 && this.#options.storage !== undefined) {
      throw errUnsupported(
        `the snapshot contains the namespaces ${[...read.namespaces.keys()].join(", ")}: save and restore each one alone`,
      );
    }
    this.#adopt(read, transaction);
    return read.header;
  }

  /** Replaces the whole state with one that was read from another program's file. */
  adopt(read: ForeignState): void {
    const { index, clockMs, rules } = read.header; // a hash would be that of a part of the state
    this.#adopt({ ...read, header: { index, clockMs, rules } });
  }

  #adopt(read: ForeignState, transaction = runDirectly): void {
    this.flush(); // what watchers have not been told yet can only be read from the old state
    this.#replacements++;
    this.within(transaction, () => {
      this.#versions.adopt(read.versions);
      this.leaseTable.adopt(read.leases);
      this.#alarms.load(read.alarms);
      this.#sessions.adopt(read.sessions);
      this.auth.load(read.auth);
      this.#savedAuth = read.auth;
      this.#clockMs = read.header.clockMs;
      this.#rules = read.header.rules;
      this.#appliedIndex = read.header.index;
      for (const [, store] of this.#namespaces.all()) store.#rules = this.#rules; // also of those that only exist to be read
      for (const [name, state] of read.namespaces) this.#namespaces.change(name).#adopt(state);
      const { hash = this.hash() } = read.header;
      assert(hash === this.hash(), () => `a snapshot with hash ${hash} gives a state with hash ${this.hash()}`);
    });
    this.#hashMark.forget();
    this.#hub.restored(this.#versions);
    this.v2.reset();
    verify(() => this.check());
  }

  /** Number of parts that `check` visits. */
  get #parts(): number {
    const { keyCount, revision, compactedRevision } = this.#versions;
    return keyCount + revision - compactedRevision + this.leaseTable.size + this.#sessions.size + this.#hub.stats().watchers;
  }

  /** Recomputes all incremental values, and compares what must agree. O(n). @throws InvariantError */
  check(): void {
    this.#hub.check();
    this.v2.check();
    this.auth.check();
    this.#versions.check();
    this.leaseTable.check();
    this.#sessions.check();
    this.#keys.check();
    this.#alarms.check();
    for (const [name, store] of this.#namespaces.all())
      assert(store.#rules === this.#rules, () => `namespace ${name} follows rules ${store.#rules} instead of ${this.#rules}`);
  }
}

/** Whether a command of the leader was proposed in an earlier term than its entry. It must have no effect then. */
function isStale(term: number, entry: LogPlace): boolean {
  return term !== 0 && term !== entry.term;
}
