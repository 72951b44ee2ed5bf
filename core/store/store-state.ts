/** The data of one store, which `StateMachine` changes and `StoreReader`, `CommandCost` and snapshots read. Internal to core/store. */
import { assert, verify } from "../invariant.ts";
import { Counters } from "./counters/counters.ts";
import { type FrozenHash, type HashedState, frozenHash, runningHash, stateHash } from "./hash.ts";
import { LeasedKeys } from "./lease/leased-keys.ts";
import { MemoryStateStorage } from "./memory-state-storage.ts";
import type { TransactionContext } from "./mvcc/transaction.ts";
import { FIRST_STATE_VERSION } from "./state-machine-version.ts";
import { ResultLimit } from "./result-limit.ts";
import { AuthStore } from "./auth/auth-store.ts";
import { Alarms } from "./alarms.ts";
import { HashMark } from "./hash-mark.ts";
import { NO_LIMITS, type NamespaceLimits } from "./namespace-limits.ts";
import { NamespaceRegistry } from "./namespace-registry.ts";
import type { Namespaces, NamespaceStore } from "./namespaces.ts";
import type { LeaseTable, SessionTable, StateStorage, StateVersions, SubjectTable } from "./state-storage-port.ts";
import type { V2Context } from "./v2-tree/v2-context.ts";
import { V2Tree } from "./v2-tree/v2-tree-reader.ts";
import { WatchCount } from "./watch/watch-count.ts";
import { WATCH_LIMITS, type WatchLimits } from "./watch/watch-group.ts";
import { StoreLocals } from "./store-locals.ts";
import { WatchHub } from "./watch/watch-hub.ts";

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
   * Maximum total length of session results in all namespaces. May differ between members, because a retried command is never executed
   * again, even if its result was evicted.
   */
  readonly sessionResultChars?: number | undefined;
}

/** Runs `work` once, synchronously, in a storage transaction. */
export type StorageTransaction = (work: () => void) => void;

/** Links the state of a namespace to the default store. */
export interface ParentLink {
  /** Name of the namespace. */
  readonly name: string;
  /** See `NamespaceRecord.generation`. */
  readonly generation: number;
  readonly state: StoreState;
}

/** Keys, leases, sessions, subjects, users, alarms and watchers of the default store or of one namespace. */
export class StoreState {
  readonly #options: StateMachineOptions;
  readonly #storage: StateStorage;
  /** Shared by the default store and all namespaces. */
  readonly resultLimit: ResultLimit;
  /** undefined for the default store. */
  readonly parent: ParentLink | undefined;
  /** Empty, except in the default store. */
  readonly namespaces: Pick<Namespaces<NamespaceStore & { readonly state: StoreState }>, "all" | "replicated" | "change" | "drop" | "hash">;
  /** Empty, except in the default store. */
  readonly registry = new NamespaceRegistry();
  readonly versions: StateVersions;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  readonly subjects: SubjectTable;
  readonly keys: LeasedKeys;
  readonly counters: Counters;
  readonly auth = new AuthStore();
  readonly alarms = new Alarms();
  readonly hashMark = new HashMark();
  /** That of the default store includes all namespaces. */
  readonly watchCount: WatchCount;
  readonly hub: WatchHub;
  locals = new StoreLocals();
  readonly context: TransactionContext;
  readonly v2Context: V2Context;
  readonly v2: V2Tree;
  clockMs = 0;
  /** The state-machine version, see state-machine-version.ts. */
  rules = FIRST_STATE_VERSION;
  appliedIndex = 0;
  /** Number of times that a snapshot replaced the state. */
  replacements = 0;
  /** Users and roles as last saved; undefined if a command has changed them since. */
  savedAuth: string | null | undefined = null;
  /** From the registry, or from a host that keeps each namespace in a store of its own. Change them with `setLimits`. */
  limits = NO_LIMITS;
  /** Called when the limits are set. */
  onLimits: (() => void) | null = null;

  constructor(options: StateMachineOptions, links: Pick<StoreState, "parent" | "namespaces"> & Pick<V2Context, "commit">) {
    const { storage = new MemoryStateStorage(), watchLimits = WATCH_LIMITS } = options;
    const { versions, leases } = storage;
    this.#options = options;
    this.#storage = storage;
    this.parent = links.parent;
    this.namespaces = links.namespaces;
    this.versions = versions;
    this.leases = leases;
    this.sessions = storage.sessions;
    this.subjects = storage.subjects;
    this.resultLimit =
      this.parent?.state.resultLimit ??
      new ResultLimit(options.sessionResultChars ?? Infinity, () => [
        this.sessions,
        ...Array.from(this.namespaces.all(), ([, { state }]) => state.sessions),
      ]);
    this.#load();
    this.rules = this.parent?.state.rules ?? this.rules;
    this.watchCount = new WatchCount(watchLimits.watchersMax, this.parent?.state.watchCount);
    this.keys = new LeasedKeys(versions, leases);
    this.hub = new WatchHub(versions, watchLimits, this.watchCount);
    this.context = { store: versions, leases, keys: this.keys, subjects: this.subjects };
    this.counters = new Counters(this.context);
    this.v2Context = {
      store: versions,
      leases,
      put: (key, value, lease) => this.keys.put(key, value, lease),
      delete: (key) => this.keys.delete(key),
      deleteNodes: (range, includes, except) => this.keys.deleteNodes(range, includes, except),
      commit: links.commit,
    };
    this.v2 = new V2Tree(this.v2Context, watchLimits.historyScanMax, this.watchCount);
  }

  /** Whether the state is in persistent storage, rather than rebuilt from a log. */
  get isPersistent(): boolean {
    return this.#options.storage !== undefined;
  }

  /** Runs `work` and saves the state in one storage transaction. If that fails, reloads the previous state and rethrows. */
  transact(transaction: StorageTransaction, work: () => void): void {
    try {
      transaction(() => {
        work();
        this.#save();
      });
    } catch (error) {
      this.hashMark.forget();
      this.#load();
      throw error;
    }
  }

  #load(): void {
    const { appliedIndex, clockMs, alarms, auth, rules } = this.#storage.load();
    this.appliedIndex = appliedIndex;
    this.clockMs = clockMs;
    this.alarms.load(alarms);
    this.rules = rules;
    if (auth !== this.savedAuth) this.auth.load(auth);
    this.savedAuth = auth;
  }

  #save(): void {
    if (this.savedAuth === undefined) this.savedAuth = this.auth.dump();
    verify(() => {
      const saved = new AuthStore();
      saved.load(this.savedAuth ?? null);
      assert(saved.hash() === this.auth.hash(), () => "a change of users or roles is not saved");
    });
    this.#storage.save({
      appliedIndex: this.appliedIndex,
      clockMs: this.clockMs,
      alarms: this.alarms.all,
      auth: this.savedAuth,
      rules: this.rules,
    });
  }

  /** Sets the state-machine version, also in namespaces that have only been read. */
  setVersion(version: number): void {
    this.rules = version;
    for (const [, { state }] of this.namespaces.all()) state.rules = version;
  }

  setLimits(limits: NamespaceLimits): void {
    this.limits = limits;
    this.watchCount.ownMax = limits.maxWatches;
    this.onLimits?.();
  }

  /** Evicts stored session results until the default store and all namespaces together fit `sessionResultChars`. */
  fitResults(): void {
    this.resultLimit.enforce(this.sessions);
  }

  /** The hash that snapshots store. */
  hash(): number {
    const namespaces = this.namespaces.hash(({ state }) => state.hash());
    return stateHash({ ...this.hashed(), auth: this.auth.hash(), leases: this.leases.all(), namespaces });
  }

  /** The hash that running members compare. */
  runningHash(): number {
    const namespaces = this.namespaces.hash(({ state }) => state.runningHash());
    return runningHash({ ...this.hashed(), auth: this.auth.hash(), leases: this.leases.hash, leaseCount: this.leases.size, namespaces });
  }

  /** See `StoreView.freezeHash`. */
  freezeHash(): FrozenHash {
    const namespaces = this.namespaces.replicated().map(([name, { state }]) => [name, state.freezeHash()] as const);
    return frozenHash({ ...this.hashed(), auth: this.auth.freeze(), leases: this.leases.all(), namespaces });
  }

  /** The O(1) inputs of all hashes. Later commands do not modify the result. */
  hashed(): Omit<HashedState, "leases" | "auth" | "namespaces"> {
    const { revision, compactedRevision } = this.versions;
    return {
      versions: this.versions.hash(),
      revision,
      compactedRevision,
      clockMs: this.clockMs,
      alarms: this.alarms.all,
      sessions: { size: this.sessions.size, hash: this.sessions.hash },
      subjects: this.subjects.totals,
      rules: this.rules,
      registry: this.registry.hash,
    };
  }

  /** Number of parts that `check` visits. */
  get parts(): number {
    const { keyCount, revision, compactedRevision } = this.versions;
    const rows = this.leases.size + this.sessions.size + this.subjects.totals.size;
    return keyCount + revision - compactedRevision + rows + this.hub.stats().watchers;
  }

  /** Recomputes all incremental values, and compares what must agree. O(n). @throws InvariantError */
  check(): void {
    this.hub.check();
    this.v2.check();
    this.auth.check();
    this.versions.check();
    this.leases.check();
    this.sessions.check();
    this.subjects.check();
    this.keys.check();
    this.alarms.check();
    for (const [name, { state }] of this.namespaces.all())
      assert(state.rules === this.rules, () => `namespace ${name} has version ${state.rules} instead of ${this.rules}`);
  }

  /** Must be called when `versions` no longer continues the earlier history, as after a restore. */
  versionsReplaced(): void {
    this.hub.restored(this.versions);
    this.locals = new StoreLocals();
  }
}
