/**
 * One keyspace on one member: a store with its own revisions, leases, users, quota, alarms, compaction and counters. The default store and
 * every namespace are instances of this class. They share the cluster's log, clock, leader and read barrier.
 */
import { errUnsupported, isQuorateError, isReason } from "../errors.ts";
import type { Term } from "../raft/types.ts";
import { timeOfDay } from "../store/clock-corrections.ts";
import type { Applied, CommandBody, LeaseId, ResultOf, StoreCommand } from "../store/command.ts";
import { errNamespaceClosed, errNamespaceGone } from "../store/namespace-registry.ts";
import { isRevocationWithinLimit } from "../store/revocation-list.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import type { StateMachine } from "../store/state-machine.ts";
import { AlarmManager } from "./space/alarm-manager.ts";
import { AutoCompaction, type AutoCompactionPolicy } from "./space/auto-compaction.ts";
import { HISTORY_BYTES_MIN, HISTORY_MS_MIN, findBudgetCompaction } from "./space/history-budget.ts";
import { HistoryHolds } from "./space/history-holds.ts";
import { LeaseClock } from "./leases/lease-clock.ts";
import { LeaseLimit } from "./leases/lease-limit.ts";
import { Lessor, type LessorOptions } from "./leases/lessor.ts";
import { COMPACTION_SLICE } from "./limits.ts";
import type {
  CredentialCheck,
  ExpiryListener,
  Member,
  MemberStatus,
  PeerInfo,
  ProposalAttributes,
  Cluster,
  ClusterChange,
  RequestForwarding,
} from "./member.ts";
import { QuotaManager, type QuotaManagerOptions } from "./space/quota-manager.ts";
import { ForwardingCluster } from "./forwarding.ts";
import type { ReplicaOptions } from "./replica-options.ts";
import { KeyspaceStats } from "./stats.ts";
import type { LeaderRequests } from "./cluster/leader-requests.ts";

const BUDGET_CHECK_MS = 10_000;
/** Takes delete the subjects of rate limits that are due. The leader does so for those that have been due for this long. */
const SUBJECTS_OVERDUE_MS = 10_000;
/** A store in a database pays for each write, so it leaves up to this many subjects to later takes, unless it is full. */
const IDLE_SUBJECTS_MAX = 1_000;

/** What the replica provides to all its keyspaces. */
export interface KeyspaceHost
  extends
    Pick<LessorOptions, "clock" | "randomBytes" | "pause" | "leaderTerm" | "callLeader" | "onNotice">,
    Pick<QuotaManagerOptions, "appliedIndex" | "hasReplayed" | "room" | "isRemoved" | "cancelExports"> {
  /** Its `propose` appends to the shared log. */
  readonly cluster: Cluster & Pick<Member, "propose">;
  readonly leaderRequests: Pick<LeaderRequests, "send">;
  readonly autoCompaction: AutoCompactionPolicy;
  /** The limit that covers all keyspaces. */
  readonly leaseLimit: LeaseLimit;
  /** See `MemberMeta.foundedAt`. */
  readonly foundedAt: () => number | undefined;
  /** Runs work in the background, and logs its failure with `details`. */
  readonly background: (what: string, job: () => Promise<unknown>, details: Record<string, unknown>) => void;
  /** Starts freeing the memory of compacted history. */
  readonly freeCompacted: () => void;
  /** Exports a store in chunks, for a backup. */
  readonly export: (store: StateMachine, write?: StateWriter) => AsyncIterable<Uint8Array>;
  /** Sends a command that creates a namespace, unless there are too many. @throws QuorateError tooManyRequests */
  readonly creating: <T>(name: string, send: () => Promise<T>) => Promise<T>;
  /** See `StateMachine.isClosed`. */
  readonly isClosed: (name: string) => boolean;
  /** See `NamespaceRegistry.floorOf`. */
  readonly floorOf: (name: string) => number;
}

export interface KeyspaceOptions extends Pick<ReplicaOptions, "deadlines" | "onCommit"> {
  /** Name of the namespace; omitted for the default store. */
  readonly name?: string;
  readonly store: StateMachine;
}

/** The default store or a namespace. */
export class Keyspace extends ForwardingCluster implements Member {
  readonly name: string;
  readonly isDefault: boolean;
  readonly store: StateMachine;
  readonly lessor: Lessor;
  readonly quota: QuotaManager;
  readonly alarms: AlarmManager;
  readonly forwarding: RequestForwarding;
  readonly stats = new KeyspaceStats();
  readonly #host: KeyspaceHost;
  readonly #autoCompaction: AutoCompaction;
  readonly #background: LessorOptions["background"];
  readonly #log: KeyspaceHost["onNotice"];
  /** The last compacted revision whose memory is free; null before the first check. */
  #freedTo: number | null = null;
  /** The quota if none is set for this keyspace. */
  readonly #defaultQuotaBytes: number;
  /** Whether the namespace was deleted or unloaded. Another instance then has its name. */
  #isDropped = false;
  #budgetCheckedAt = -Infinity;
  #holdReportedAt = -Infinity;
  /** When to look for overdue subjects again; never while they are being deleted. */
  #expireSubjectsAt = -Infinity;
  #holds = new HistoryHolds();

  constructor(host: KeyspaceHost, { name, store, deadlines = new LeaseClock(), onCommit }: KeyspaceOptions) {
    super(host.cluster);
    const { stats } = this;
    // Identifies the keyspace in log entries and in requests to the leader.
    const label = name === undefined ? {} : { namespace: name };
    this.name = name ?? "default";
    this.isDefault = name === undefined;
    this.store = store;
    this.#host = host;
    this.#autoCompaction = new AutoCompaction(host.autoCompaction);
    this.#defaultQuotaBytes = store.quotaBytes;
    store.state.onLimits = () => void (store.quotaBytes = this.quotaBytes);
    store.state.onLimits();
    const unlessDropped = (error: unknown): void => {
      if (!this.#isDropped || !isQuorateError(error)) throw error;
    };
    this.#background = (what, job) => host.background(what, name === undefined ? job : () => job().catch(unlessDropped), label);
    this.#log = (level, message, details) => host.onNotice(level, message, { ...label, ...details });
    const propose: Member["propose"] = (command) => this.propose(command);
    const shared = { ...host, store, propose, background: this.#background, onNotice: this.#log };
    const { appliedIndex, leaderTerm } = host;
    const ownLimit = new LeaseLimit({
      owner: "this namespace",
      max: () => store.limits.maxLeases,
      stores: () => [store],
      appliedIndex,
      leaderTerm,
    });
    this.lessor = new Lessor({
      ...shared,
      table: store.leaseTable,
      head: (key) => store.state.versions.head(key),
      limits: [host.leaseLimit, ownLimit],
      isExempt: (command) => command.kind === "txn" && isRevocationWithinLimit(command, store.state.versions),
      v2: store.v2,
      deadlines,
      stats,
      readBarrier: () => this.readBarrier(),
      callLeader: (request, here, options) => host.callLeader({ ...(request as object), ...label }, here, options),
    });
    this.forwarding = {
      isFollower: () => host.leaderTerm() === null,
      send: (...request) => host.leaderRequests.send({ ...label, generation: this.generation }, ...request),
    };
    this.alarms = new AlarmManager({ ...shared, memberId: () => this.memberId });
    this.quota = new QuotaManager({
      ...shared,
      alarms: this.alarms,
      autoCompaction: this.#autoCompaction,
      configuredQuotaBytes: () => this.quotaBytes,
      isLeading: () => host.leaderTerm() !== null,
      isLearner: () => this.isLearner,
      monotonicMs: () => host.clock.monotonicMs(),
      compact: (revision) => this.#compactForSpace(revision),
      canWait: !deadlines.areStored, // they are stored by hosts that sleep
    });
    store.clusterQuotaBytes = () => this.quota.quotaBytes;
    store.onCommit((record) => {
      const { puts, deletes } = record;
      stats.puts += puts;
      stats.deletes += deletes;
      if (puts + deletes > 1) stats.txns++;
      onCommit?.(record);
    });
  }

  /** The quota that applies, without temporary reductions under memory pressure. */
  get quotaBytes(): number {
    return this.store.limits.quotaBytes ?? this.#defaultQuotaBytes;
  }

  /** See `NamespaceRecord.generation`. 0 for the default store. */
  get generation(): number {
    return this.store.state.parent?.generation ?? 0;
  }

  /** Whether this is part of the replicated state. A namespace that has only been read is not. */
  get exists(): boolean {
    return this.isDefault || (!this.#isDropped && this.store.appliedIndex > 0);
  }

  /** Called when the namespace is deleted or unloaded. Reads and writes fail from now on. */
  dropped(): void {
    this.#isDropped = true;
  }

  /** A member may learn of a deletion only while it waits, and must then not read the store that was deleted. */
  override readBarrier(): Promise<void> | undefined {
    const waiting = super.readBarrier();
    if (this.isDefault) return waiting;
    if (waiting !== undefined) return waiting.then(() => this.#checkCurrent());
    try {
      this.#checkCurrent();
      return undefined;
    } catch (error) {
      return Promise.reject(error as Error);
    }
  }

  #checkCurrent(): void {
    if (this.#isDropped) throw errNamespaceGone(this.name);
    if (!this.exists && this.#host.isClosed(this.name)) throw errNamespaceClosed(this.name);
  }

  /** The status of the member, which covers the default store, plus the alarms of a namespace. */
  override status(): MemberStatus {
    const status = super.status();
    if (this.isDefault) return status;
    const problems = this.store.alarms().map(({ alarm }) => `alarm ${alarm.toUpperCase()} of the namespace ${this.name}`);
    return { ...status, problems: [...status.problems, ...problems] };
  }

  /** Refused in a namespace, whose administrators have no authority over the cluster. */
  override async reconfigure(change: ClusterChange): Promise<PeerInfo | undefined> {
    if (!this.isDefault) throw errUnsupported("members belong to the whole cluster: manage them without a namespace");
    return super.reconfigure(change);
  }

  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    const { cluster, creating, floorOf } = this.#host;
    if (this.isDefault) return cluster.propose(body, attributes);
    const { name, generation } = this;
    if (this.#isDropped) return Promise.reject(errNamespaceGone(name));
    const command = { kind: "namespace", name, ...(generation > 0 && { generation }), command: body as StoreCommand } as const;
    const propose = () => cluster.propose(command, attributes) as Promise<Applied<ResultOf<B["kind"]>>>;
    const create = () => (floorOf(name) === 0 ? propose() : this.#createAtFloor().then(propose));
    return this.exists ? propose() : creating(name, create);
  }

  /** The first command would create the namespace at revision 1, and so repeat the fencing tokens of one that a restore has lost. */
  async #createAtFloor(): Promise<void> {
    await this.readBarrier(); // the first leader after a restore raises the floor
    const { name } = this;
    const change = { op: "create", name, limits: {}, minRevision: this.#host.floorOf(name) } as const;
    if (!this.exists) {
      await this.#host.cluster.propose({ kind: "namespaceChange", change }).catch((error: unknown) => {
        if (!isReason(error, "exists")) throw error;
      });
    }
    this.#checkCurrent();
  }

  keepAlive(id: LeaseId, signal?: AbortSignal, checkCredentials?: CredentialCheck): Promise<number> {
    return this.lessor.keepAlive(id, signal, checkCredentials);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    return this.lessor.remainingSeconds(id);
  }

  onExpiring(listener: ExpiryListener): () => void {
    return this.lessor.onExpiring(listener);
  }

  newLeaseId(): LeaseId {
    return this.lessor.newId();
  }

  /** A snapshot of the default store includes all namespaces. One of a namespace can be restored as a default store. */
  snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    return this.#host.export(this.store, write);
  }

  async defragment(): Promise<void> {
    while (!this.store.compactStep(COMPACTION_SLICE)) await this.#host.pause();
  }

  /** Periodic work on the leader: expiry of leases and subjects, and automatic compaction. */
  lead(term: Term, now: number, elapsed: number): void {
    this.lessor.lead(term, now, elapsed);
    if (!this.exists) return; // a compaction would create it
    if (now >= this.#expireSubjectsAt) this.#expireSubjects(now);
    const revision = this.#autoCompaction.due(now, this.store.revision, this.store.compactedRevision) ?? this.#checkBudget(now);
    if (revision !== undefined) this.#background("automatic compaction", () => this.propose({ kind: "compact", revision }));
  }

  #expireSubjects(now: number): void {
    const { counters, isPersistent } = this.store;
    const timestampMs = (): number => this.time() + this.aheadMs();
    this.#expireSubjectsAt = now + SUBJECTS_OVERDUE_MS;
    if (isPersistent && counters.subjects.size <= IDLE_SUBJECTS_MAX && this.store.alarms().length === 0) return;
    if (!counters.isDue(timestampMs() - SUBJECTS_OVERDUE_MS)) return;
    this.#expireSubjectsAt = Infinity;
    this.#background("expiry of the subjects of rate limits", async () => {
      try {
        while (!this.forwarding.isFollower() && counters.isDue(timestampMs())) await this.propose({ kind: "expireSubjects" });
      } finally {
        this.#expireSubjectsAt = now + SUBJECTS_OVERDUE_MS;
      }
    });
  }

  /** Periodic work on every member. */
  tick(now: number): void {
    this.quota.tick(now);
    if (now - this.#holdReportedAt < BUDGET_CHECK_MS) return;
    this.#holdReportedAt = now;
    if (this.#host.leaderTerm() === null) this.#reportHold();
  }

  /** Tells the leader which history the watches on this member need. */
  #reportHold(): void {
    const revision = this.#resumeRevision();
    if (revision === Infinity) return;
    const request = { holdHistory: revision, ...(!this.isDefault && { namespace: this.name }) };
    // A failure needs no handling: the report is repeated.
    this.#host.callLeader(request, async () => this.holdHistory(revision)).catch(() => {});
  }

  /** Infinity if no watch on this member needs history that the budget could delete. */
  #resumeRevision(): number {
    if (this.store.resumable.size === 0 || this.store.sizeInUseBytes() <= HISTORY_BYTES_MIN) return Infinity;
    return [...this.store.resumable].reduce((oldest, one) => Math.min(oldest, one.resumeRevision()), Infinity);
  }

  /** On the leader: exempts the history from this revision on from the budget, for some minutes. @returns the reply to a peer */
  holdHistory(revision: number): true {
    this.#holds.hold(revision);
    return true;
  }

  get hasHistoryBudget(): boolean {
    const { budget } = this.#host.autoCompaction;
    return budget === "always" || (budget === "ifNewCluster" && this.#host.foundedAt() !== undefined);
  }

  /** @returns the revision to compact at, if the history exceeds its budget */
  #checkBudget(now: number): number | undefined {
    if (now - this.#budgetCheckedAt < BUDGET_CHECK_MS) return undefined;
    this.#budgetCheckedAt = now;
    if (this.#host.autoCompaction.budget === undefined) return undefined;
    const storeMs = this.time();
    this.#holds.hold(this.#resumeRevision());
    const held = this.#holds.oldest(now);
    if (!this.hasHistoryBudget) return undefined;
    // History that came with a backup is kept for the minimum time too.
    if (storeMs - timeOfDay(this.store.clockCorrections, this.#host.foundedAt() ?? -Infinity) < HISTORY_MS_MIN) return undefined;
    return findBudgetCompaction(this.store, storeMs, held);
  }

  /** Called when this member gains or loses leadership. */
  leadershipChanged(): void {
    this.#holds = new HistoryHolds();
    this.quota.leadershipChanged();
    this.lessor.leadershipChanged();
    if (this.forwarding.isFollower()) this.forwarding.onFollowing?.();
  }

  /** Called when no compacted history is left to free. */
  compactionFreed(): void {
    const { compactedRevision } = this.store;
    if (this.#freedTo !== null && compactedRevision > this.#freedTo) this.stats.compactedAtMs = this.#host.clock.wallMs();
    this.#freedTo = compactedRevision;
  }

  #compactForSpace(revision: number): void {
    if (this.stats.compactionsForSpace++ === 0) {
      const message = "the space quota is nearly used up: from now on, the oldest history is deleted when writes need space";
      this.#log("info", message, { quotaBytes: this.store.quotaBytes });
    }
    this.#background("compaction for lack of space", async () => {
      await this.propose({ kind: "compact", revision });
      this.#host.freeCompacted();
    });
  }
}
