/**
 * One member of the cluster. Applies committed entries, and connects the keyspaces (`keyspace.ts`) to what they share: proposals, leadership,
 * membership, the store clock, snapshots and the state-machine version. It has no timers: the runtime calls `tick` about ten times a second.
 *
 * A failed device or a broken invariant stops the member. `onFailed` is then called once, and nothing is acknowledged afterwards.
 */
import type { Bytes } from "../bytes/bytes.ts";
import type { CommandAuth } from "../store/auth/auth-change.ts";
import { hexId } from "../bytes/hex-id.ts";
import { InvariantError, assert } from "../invariant.ts";
import { QuorateError, errBadField, errLeaderChanged, errNotLeader, errStopped } from "../errors.ts";
import type { Entry, Index, NodeId, SnapshotMeta, Term } from "../raft/types.ts";
import {
  type Applied,
  type Command,
  type CommandBody,
  type CommandSession,
  type LeaseId,
  type NamespaceResult,
  type ResultOf,
  type Outcome,
  NO_LEASE,
} from "../store/command.ts";
import { encodeCommand } from "../store/command-codec.ts";
import { GENERAL_STATE_VERSION, MINIMUM_STATE_VERSION } from "../store/state-machine-version.ts";
import type { NamespaceChange } from "../store/namespace-change.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import { StateMachine } from "../store/state-machine.ts";
import type { StoreView } from "../store/store-view.ts";
import { FLUSH_SLICES } from "../store/watch/watch-hub.ts";
import { AccessChecks, type CheckedAt } from "./access-checks.ts";
import { AuthLimit } from "./space/auth-limit.ts";
import type { StoredHost } from "./consensus/consensus-port.ts";
import { LeaseLimit } from "./leases/lease-limit.ts";
import { COMPACTION_SLICE, LEASES_MAX, SNAPSHOT_LOG_BYTES } from "./limits.ts";
import type {
  CredentialCheck,
  ExpiryListener,
  Member,
  MemberStatus,
  PeerInfo,
  ProposalAttributes,
  ClusterChange,
  RequestForwarding,
  RequestHandler,
} from "./member.ts";
import { Membership } from "./cluster/membership.ts";
import { Leadership } from "./cluster/leadership.ts";
import { OwnShortage } from "./space/own-shortage.ts";
import { Proposals } from "./proposals.ts";
import type { ReplicaOptions } from "./replica-options.ts";
import { VersionMonitor } from "./cluster/version-monitor.ts";
import { SnapshotTaker } from "./consensus/snapshot-taker.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import { CLOCK_KEY } from "../store/clock-corrections.ts";
import { ClockSync } from "./clock/clock-sync.ts";
import { Keyspace, type KeyspaceHost } from "./keyspace.ts";
import { ReplicaStats } from "./stats.ts";
import { BackgroundTask, batchSteps } from "../flow/background-task.ts";
import { type KeyspaceLabel, LeaderRequests } from "./cluster/leader-requests.ts";

/** After a batch that took this long to apply, queued writes run before watchers are notified. */
const LONG_BATCH_MS = 20;
/** A running member. As a `Member`, it serves the default keyspace. Call `start` first, then `tick` regularly. */
export class Replica implements Member {
  readonly #options: ReplicaOptions;
  readonly #consensus: ReplicaOptions["consensus"];
  readonly #store: StateMachine;
  readonly #time: ClockSync;
  readonly #snapshots: SnapshotTaker;
  readonly #membership: Membership;
  readonly #access: AccessChecks;
  readonly #leadership: Leadership;
  readonly #proposals: Proposals;
  readonly #shortage: OwnShortage;
  readonly #leaderRequests: LeaderRequests;
  readonly #versionMonitor: VersionMonitor;
  readonly #authLimit: AuthLimit;
  /** By namespace. The default store comes first, under null. */
  readonly #keyspaces = new Map<string | null, Keyspace>();
  readonly defaultKeyspace: Keyspace;
  readonly stats = new ReplicaStats();
  /** This member proposes no new namespace once there are this many. */
  namespacesMax = Infinity;
  /** Builds the APIs of a namespace, which may be needed for a forwarded request before any client has used it on this member. */
  serveNamespace: ((name: string) => void) | undefined;
  /** Namespaces that proposals of this member are creating, with the number of these proposals. */
  readonly #creating = new Map<string, number>();
  #onDropped: ((name: string) => void) | null = null;
  #appliedIndex = 0;
  #appliedTerm: Term = 0;
  /** The last entry of earlier leaders when this member became leader. */
  #inheritedIndex = 0;
  /** The last entry that the log contained at the start. */
  #lastAtStart: Index = Infinity;
  #startedAt = 0;
  #failure: Error | null = null;
  #stopping = false;
  readonly #leaseLimit: LeaseLimit;
  /** Keeps the count of refused leases from decreasing when a namespace is dropped. */
  #leasesRefusedInDropped = 0;
  #tickRemainderMs = 0;
  /** Notifies watchers, and frees the memory of compacted history. */
  readonly #notifying: BackgroundTask;
  readonly #freeing: BackgroundTask;
  #tickedAt: number | null = null;

  /** Each part may use those before it at once, and the later ones only in callbacks. */
  constructor(options: ReplicaOptions) {
    const store = new StateMachine(options);
    this.#options = options;
    this.#consensus = options.consensus;
    this.#store = store;
    this.#appliedIndex = store.appliedIndex;
    const notifySlice = batchSteps(() => store.flushSlice(), FLUSH_SLICES, options.clock);
    const freeSlice = (): boolean => store.compactStep(COMPACTION_SLICE);
    this.#notifying = this.#createTask(notifySlice, () => this.#failure !== null);
    this.#freeing = this.#createTask(freeSlice, () => this.#stopping);
    this.#access = new AccessChecks({ status: () => this.#consensus.status(), untilApplied: this.#untilApplied });
    this.#leadership = this.#createLeadership(options);
    this.#time = this.#createClockSync(options);
    this.#authLimit = new AuthLimit(store, options.authBytesMax);
    this.#proposals = this.#createProposals(options);
    this.#shortage = new OwnShortage({
      ...options,
      keyspaces: () => this.#keyspaces.values(),
      pendingProposals: () => this.#proposals.pending,
    });
    this.#leaderRequests = new LeaderRequests({
      leadership: this.#leadership,
      handlerOf: (keyspace) => this.#handlerOf(keyspace),
      appliedIndex: () => this.#appliedIndex,
      untilApplied: this.#untilApplied,
    });
    this.#snapshots = this.#createSnapshotTaker(options);
    this.#membership = this.#createMembership(options);
    this.#versionMonitor = this.#createVersionMonitor(options);
    this.#leaseLimit = new LeaseLimit({
      owner: "the cluster",
      max: () => options.leasesMax ?? LEASES_MAX,
      stores: () => [...this.#keyspaces.values()].map((keyspace) => keyspace.store),
      appliedIndex: () => this.#appliedIndex,
      leaderTerm: this.#leaderTerm,
    });
    const host = this.#createKeyspaceHost(options);
    this.defaultKeyspace = new Keyspace(host, { ...options, store });
    this.#keyspaces.set(null, this.defaultKeyspace);
    this.#followNamespaces(host, options);
  }

  // ---- construction

  readonly #untilApplied = (index: Index): Promise<void> => this.#proposals.untilApplied(index);
  readonly #callLeader: Leadership["call"] = (...call) => this.#leadership.call(...call);
  readonly #leaderTerm = (): Term | null => (this.#leadership.leading ? this.#leadership.term : null);
  readonly #throwIfStopped = (): void => {
    if (this.#isStopped) throw errStopped();
  };

  #createTask(slice: () => boolean, isOver: () => boolean): BackgroundTask {
    return new BackgroundTask({ slice, isOver, pause: this.#options.pause, onFailed: (error) => this.#fail(error) });
  }

  #createLeadership(options: ReplicaOptions): Leadership {
    return new Leadership({
      access: this.#access,
      consensus: this.#consensus,
      clock: options.clock,
      throwIfStopped: this.#throwIfStopped,
      leaderlessBytesMax: options.leaderlessBytesMax ?? Infinity,
      onNewLeader: () => void this.stats.leaderChanges++,
      // A stopping leader transfers leadership, which need not be logged.
      onNotice: (...entry) => void (this.#stopping || this.#proposals.isHeld || options.onNotice(...entry)),
    });
  }

  #createClockSync(options: ReplicaOptions): ClockSync {
    return new ClockSync({
      clock: options.clock,
      isClockRight: options.deadlines?.areStored ?? false,
      store: this.#store,
      term: () => this.#leadership.term,
      leaderTerm: this.#leaderTerm,
      isCaughtUp: () => this.#appliedIndex >= this.#inheritedIndex,
      memberCount: () => this.#consensus.members().length,
      callLeader: this.#callLeader,
      write: (value) => {
        const { auth } = this.#store;
        const put = { kind: "put", key: CLOCK_KEY, value, lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false } as const;
        return this.propose(put, auth.enabled ? { auth: { user: ROOT, revision: auth.revision } } : undefined);
      },
      onNotice: options.onNotice,
    });
  }

  #createProposals(options: ReplicaOptions): Proposals {
    return new Proposals({
      consensus: this.#consensus,
      keyspaceOf: (command) => (command.kind === "namespace" ? this.namespace(command.name) : this.defaultKeyspace),
      leadership: this.#leadership,
      clock: options.clock,
      access: this.#access,
      time: { now: () => this.#time.logMs(), isKnown: () => this.#time.isKnown() },
      stats: this.stats,
      appliedIndex: () => this.#appliedIndex,
      isCaughtUp: () => this.#appliedIndex >= Math.max(this.#inheritedIndex, this.#consensus.status().commit),
      isHandingOver: () => this.#shortage.isHandingOver,
      admitAuth: (command) => this.#authLimit.admit(command),
      meter: options.meters?.heavy_writes,
      pause: options.pause,
      throwIfStopped: this.#throwIfStopped,
    });
  }

  #createSnapshotTaker(options: ReplicaOptions): SnapshotTaker {
    return new SnapshotTaker({
      consensus: this.#consensus,
      store: this.#store,
      clock: options.clock,
      pause: options.pause,
      entriesMax: options.snapshotEntries,
      bytesMax: options.snapshotLogBytes ?? SNAPSHOT_LOG_BYTES,
      position: () => ({ clusterId: this.clusterId, index: this.#appliedIndex, term: this.#appliedTerm }),
      throwIfStopped: this.#throwIfStopped,
      onTaken: (taken) => options.onNotice("info", "snapshot taken", taken),
    });
  }

  #createMembership(options: ReplicaOptions): Membership {
    return new Membership({
      consensus: this.#consensus,
      randomBytes: options.randomBytes,
      monotonicMs: () => options.clock.monotonicMs(),
      storeMs: () => this.#time.logMs(),
      strictReconfigCheck: options.strictReconfigCheck,
      maxLearners: options.maxLearners,
      attributes: options.attributes,
      callLeader: this.#callLeader,
      readBarrier: () => this.readBarrier(),
      untilTick: () => this.#leadership.untilTick(),
      onNotice: options.onNotice,
    });
  }

  #createVersionMonitor(options: ReplicaOptions): VersionMonitor {
    return new VersionMonitor({
      consensus: this.#consensus,
      store: this.#store,
      storeMs: () => this.#time.logMs(),
      newest: GENERAL_STATE_VERSION,
      holdMs: options.upgradeHoldMs ?? Infinity,
      raise: (rules) => this.#proposals.propose({ kind: "rules", rules }),
      background: this.#background,
      onNotice: options.onNotice,
    });
  }

  #createKeyspaceHost(options: ReplicaOptions): KeyspaceHost {
    return {
      ...options,
      cluster: this,
      room: this.#shortage,
      isRemoved: (id) => this.#consensus.raftStatus()?.config.removed.includes(id) === true,
      leaderRequests: this.#leaderRequests,
      foundedAt: () => this.#membership.foundedAt,
      leaseLimit: this.#leaseLimit,
      leaderTerm: this.#leaderTerm,
      callLeader: this.#callLeader,
      background: this.#background,
      appliedIndex: () => this.#appliedIndex,
      hasReplayed: () => this.#appliedIndex >= this.#lastAtStart,
      freeCompacted: () => this.#freeCompacted(),
      export: (one, write) => this.#snapshots.chunks(write, one),
      cancelExports: () => this.#snapshots.cancelExports(),
      creating: (name, send) => this.#create(name, send),
      isClosed: (name) => this.#store.isClosed(name),
      floorOf: (name) => this.#store.state.registry.floorOf(name),
    };
  }

  /** Keeps a keyspace for each namespace that the state machine has loaded. */
  #followNamespaces(host: KeyspaceHost, options: ReplicaOptions): void {
    this.#store.onNamespace((name, store) => {
      store.quotaBytes = options.namespaces?.quotaBytes ?? options.quotaBytes;
      this.#keyspaces.set(name, new Keyspace(host, { name, store }));
    });
    this.#store.onNamespaceDropped((name) => {
      const keyspace = this.#keyspaces.get(name)!;
      keyspace.dropped();
      this.#leasesRefusedInDropped += keyspace.stats.leasesRefused;
      this.#keyspaces.delete(name);
      this.#onDropped?.(name);
    });
  }

  // ---- namespaces

  /** Returns a namespace, loading it if necessary. Its first command creates it on the other members. */
  namespace(name: string): Keyspace {
    this.#store.namespace(name);
    return this.#keyspaces.get(name)!;
  }

  /** Returns a namespace if it exists, without loading it otherwise. */
  existingNamespace(name: string): Keyspace | undefined {
    return this.#store.existingNamespace(name) && this.#keyspaces.get(name);
  }

  /** Unloads a namespace that does not exist. Remaining references to it refuse reads and writes. */
  forgetNamespace(name: string): void {
    this.#store.forgetNamespace(name);
  }

  /** Sets the listener for namespaces that are deleted or unloaded. It may be called while an entry is applied. */
  onNamespaceDropped(listener: (name: string) => void): void {
    this.#onDropped = listener;
  }

  /** Creates, limits or deletes a namespace. The caller checks the permission. @throws QuorateError */
  async changeNamespace(change: NamespaceChange): Promise<NamespaceResult> {
    const isNew = (change.op === "put" || change.op === "create") && this.existingNamespace(change.name) === undefined;
    const floor = this.#store.state.registry.floorOf(change.name);
    const atFloor = isNew && floor > (change.minRevision ?? 0) ? { ...change, minRevision: floor } : change;
    const send = () => this.propose({ kind: "namespaceChange", change: atFloor });
    return (await (isNew ? this.#create(change.name, send) : send())).result;
  }

  /** See `KeyspaceHost.creating`. */
  async #create<T>(name: string, send: () => Promise<T>): Promise<T> {
    const creating = this.#creating;
    if (!creating.has(name)) {
      const { size } = new Set([...this.#store.namespaces().map(([existing]) => existing), ...creating.keys()]);
      if (size >= this.namespacesMax) throw errTooManyNamespaces(this.namespacesMax);
    }
    creating.set(name, (creating.get(name) ?? 0) + 1);
    try {
      return await send();
    } finally {
      const left = creating.get(name)! - 1;
      if (left === 0) creating.delete(name);
      else creating.set(name, left);
    }
  }

  /** The namespaces that exist, in the order of their names. */
  namespaces(): Keyspace[] {
    return this.#store.namespaces().map(([name]) => this.#keyspaces.get(name)!);
  }

  /** The default keyspace and all loaded namespaces, including those that have only been read. */
  keyspaces(): Keyspace[] {
    return [...this.#keyspaces.values()];
  }

  /** Recovers the state and starts serving. @throws QuorateError if the storage is damaged */
  async start(): Promise<void> {
    const host: StoredHost = {
      apply: (entries) => this.#apply(entries),
      applyWithin: (entries, transaction) => this.#applyWithin(entries, transaction),
      refuse: (index, error) => this.#refuse(index, error),
      restore: (meta, chunks, isOwn) => this.#restore(meta, chunks, isOwn),
      leadershipChanged: (leading, term, leader) => this.#leadershipChanged(leading, term, leader),
      answer: (from, request) => this.#handlePeerRequest(from, request),
      rules: () => this.#store.rules,
      failed: (error) => this.#fail(error),
      removed: () => this.#options.onRemoved(),
    };
    await this.#consensus.start(host);
    this.#lastAtStart = this.#consensus.status().last;
    this.#startedAt = this.#options.clock.wallMs();
  }

  get clusterId(): string {
    return this.#consensus.identity.clusterId;
  }

  get memberId(): string {
    return this.#consensus.identity.memberId;
  }

  get isLearner(): boolean {
    return this.#membership.isLearner;
  }

  get store(): StoreView {
    return this.#store;
  }

  /** @internal */
  get forwarding(): RequestForwarding {
    return this.defaultKeyspace.forwarding;
  }

  /** Number of commands proposed on this member and not applied yet. */
  get pendingProposals(): number {
    return this.#proposals.pending;
  }

  /** The watches of all namespaces and APIs. Unlike `usage`, it reads no stored data. */
  get watchesUsed(): number {
    return this.#store.watchCount.usage.used;
  }

  /** Leases, watches, users and roles of all namespaces and APIs, as their limits count them. */
  get usage(): Record<"leases" | "watches" | "auth_bytes", { readonly used: number; readonly refused: number }> {
    const refused = this.keyspaces().reduce((sum, { stats }) => sum + stats.leasesRefused, this.#leasesRefusedInDropped);
    const leases = { used: this.#leaseLimit.used, refused };
    return { leases, watches: this.#store.watchCount.usage, auth_bytes: this.#authLimit.usage };
  }

  /** Maximum space for keys and values in bytes. Can be changed at any time, which hosts with separate limits for each namespace need. */
  get quotaBytes(): number {
    return this.#store.quotaBytes;
  }

  set quotaBytes(bytes: number) {
    this.#store.quotaBytes = bytes;
  }

  /** The member has failed or is stopping, and starts nothing new. */
  get #isStopped(): boolean {
    return this.#failure !== null || this.#stopping;
  }

  // ---- writes

  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    const applied =
      this.#store.rules < MINIMUM_STATE_VERSION
        ? this.#raiseBefore(body).then(() => this.#proposeWith(body, attributes ?? {}))
        : attributes === undefined
          ? this.#proposals.propose(body)
          : this.#proposeWith(body, attributes);
    return applied as Promise<Applied<ResultOf<B["kind"]>>>;
  }

  /** A member that has not seen a leader yet may hold many writes here, so they count like forwarded ones. */
  async #raiseBefore(body: CommandBody): Promise<void> {
    const { length } = encodeCommand({ ...body, time: 0 } as Command);
    await this.#leadership.admit(length, () => this.#versionMonitor.raiseToMinimum());
  }

  #proposeWith(body: CommandBody, { session, auth, author, checkCredentials }: ProposalAttributes): Promise<Applied> {
    const proposal: CommandBody & { session?: CommandSession; auth?: CommandAuth; author?: Bytes } = { ...body };
    if (session !== undefined) proposal.session = session;
    if (auth !== undefined) proposal.auth = auth;
    if (author !== undefined) proposal.author = author;
    return this.#proposals.propose(proposal, checkCredentials);
  }

  /** Handles an unvalidated peer request. All but `facts` and `shortOf` require this member to be the leader. */
  async #handlePeerRequest(from: NodeId, call: unknown): Promise<unknown> {
    const { facts, propose, membership, time, holdHistory, namespace, ...rest } = (call ?? {}) as Record<string, unknown>;
    const { proposeIf, leaseKeys, request, cancelRequest, checked, shortOf } = rest;
    if (facts !== undefined && this.#options.facts !== undefined) return this.#options.facts();
    if (shortOf !== undefined) return this.#shortage.answer(from, call);
    if (!this.#leadership.leading) throw errNotLeader();
    if (typeof checked === "object" && checked !== null) this.#access.admit(checked as CheckedAt);
    if (time !== undefined) return this.#time.answer(from, time);
    if (propose instanceof Uint8Array) return requireLeader(await this.#proposals.answer(propose));
    if (proposeIf instanceof Uint8Array && Array.isArray(leaseKeys))
      return requireLeader(await this.#proposals.answer(proposeIf, leaseKeys as string[]));
    if (typeof request === "object" && request !== null) return this.#leaderRequests.answer(from, request);
    if (typeof cancelRequest === "number") return this.#leaderRequests.cancel(from, cancelRequest);
    if (membership !== undefined) return this.#membership.answer(membership);
    if (typeof holdHistory === "number")
      return (typeof namespace === "string" ? this.existingNamespace(namespace) : this.defaultKeyspace)?.holdHistory(holdHistory) ?? false;
    const ofLease = (typeof namespace === "string" ? this.namespace(namespace) : this.defaultKeyspace).lessor.answer(rest);
    if (ofLease !== undefined) return requireLeader(await ofLease);
    throw errBadField("request", "this member does not support this request");
  }

  #handlerOf({ namespace, generation }: KeyspaceLabel): RequestHandler | undefined {
    const keyspace = namespace === undefined ? this.defaultKeyspace : this.existingNamespace(namespace);
    if (keyspace?.generation !== generation) return undefined;
    if (namespace !== undefined) this.serveNamespace?.(namespace);
    return keyspace.forwarding.handler;
  }

  // ---- applying

  #apply(entries: readonly Entry[]): void {
    const beganMs = this.#options.clock.monotonicMs();
    for (const entry of entries) {
      if (entry.index !== this.#appliedIndex + 1) {
        throw new InvariantError(`entry ${entry.index} cannot be applied after entry ${this.#appliedIndex}`);
      }
      this.#appliedIndex = entry.index;
      this.#appliedTerm = entry.term;
      this.#snapshots.count(entry);
      if (entry.kind === "data") this.#proposals.settle(entry, this.#applyOne(entry));
    }
    if (this.#options.clock.monotonicMs() - beganMs < LONG_BATCH_MS) this.#notifying.keepUp();
    else this.#notifying.runLater();
    this.#proposals.release();
  }

  #applyOne(entry: Entry): Outcome {
    const command = this.#proposals.commandOf(entry);
    return this.#store.apply(command, entry);
  }

  /** See `StoredHost.applyWithin`. Callers and watchers are notified only after the storage has made the entries durable. */
  #applyWithin(entries: readonly Entry[], transaction: (work: () => void) => void): () => void {
    const outcomes: Outcome[] = [];
    const [first] = entries;
    assert(first !== undefined && first.index > this.#appliedIndex, () => `entry ${first?.index} is applied after ${this.#appliedIndex}`);
    this.#store.within(transaction, () => {
      for (const entry of entries) outcomes.push(this.#applyOne(entry));
    });
    this.#appliedIndex = entries.at(-1)!.index;
    this.#appliedTerm = entries.at(-1)!.term;
    return () => {
      entries.forEach((entry, at) => this.#proposals.settle(entry, outcomes[at]!));
      this.#store.flush();
      this.#proposals.release();
    };
  }

  #refuse(index: Index, error: QuorateError): void {
    this.#appliedIndex = Math.max(this.#appliedIndex, index);
    this.#proposals.refuse(index, error);
  }

  async #restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>, isOwn = false): Promise<void> {
    const header = await this.#store.restore(chunks, undefined, isOwn);
    if (header.index !== meta.index) throw new InvariantError(`the snapshot at index ${meta.index} contains the state at ${header.index}`);
    this.#appliedIndex = meta.index;
    this.#appliedTerm = meta.term;
    this.#snapshots.restored(meta.size);
    this.#notifying.run(); // notify watchers now; the next entry may take a while
  }

  #leadershipChanged(leading: boolean, term: Term, leader: string | null): void {
    this.#proposals.release();
    if (!this.#leadership.change(leading, term, leader)) return;
    this.#inheritedIndex = this.#consensus.status().last;
    for (const keyspace of this.#keyspaces.values()) keyspace.leadershipChanged();
    if (!leading) this.#proposals.abandon(errLeaderChanged()); // the outcome is unknown
  }

  #fail(error: Error): void {
    if (this.#failure !== null) return;
    this.#failure = error;
    this.#leadership.resign();
    this.#proposals.abandon(errStopped());
    this.#options.onFailed(error);
  }

  /** Wakes all waiting callers, so that they check again. */
  #wake(): void {
    this.#proposals.release(this.#isStopped);
    this.#leadership.wake();
  }

  // ---- reads

  time(): number {
    return this.#time.now();
  }

  aheadMs(): number {
    return this.#time.aheadMs();
  }

  readBarrier(): Promise<void> | undefined {
    if (this.#failure !== null) throw errStopped();
    const barrier = this.#leadership.admitRead(() => this.#consensus.readBarrier());
    return this.#time.isKnown() ? barrier : Promise.resolve(barrier).then(() => this.#leadership.until(() => this.#time.isKnown()));
  }

  get isLeaderless(): boolean {
    return this.#leadership.isUnusable;
  }

  onLeaderless(listener: () => void): () => void {
    return this.#leadership.onLeaderless(listener);
  }

  onStalled(listener: () => void): () => void {
    return this.#leadership.onStalled(listener);
  }

  // ---- leases

  keepAlive(id: LeaseId, signal?: AbortSignal, checkCredentials?: CredentialCheck): Promise<number> {
    return this.defaultKeyspace.keepAlive(id, signal, checkCredentials);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    return this.defaultKeyspace.leaseRemainingSeconds(id);
  }

  onExpiring(listener: ExpiryListener): () => void {
    return this.defaultKeyspace.onExpiring(listener);
  }

  newLeaseId(): LeaseId {
    return this.defaultKeyspace.newLeaseId();
  }

  // ---- periodic work

  /** When `tick` has to be called next, on the monotonic clock in milliseconds; undefined if nothing is scheduled. */
  get nextTickDueMs(): number | undefined {
    if (!this.#leadership.leading) return undefined;
    let dueMs = Infinity;
    for (const { lessor } of this.#keyspaces.values()) dueMs = Math.min(dueMs, lessor.nextTickDueMs ?? Infinity);
    return dueMs === Infinity ? undefined : dueMs;
  }

  /** Advances time. Call about ten times a second. Never throws; errors are reported through `onNotice` and `onFailed`. */
  tick(): void {
    if (this.#isStopped) return;
    const now = this.#options.clock.monotonicMs();
    const elapsed = this.#tickedAt === null ? 0 : now - this.#tickedAt;
    this.#tickedAt = now;
    this.#tickRemainderMs += elapsed;
    const ticks = Math.floor(this.#tickRemainderMs / this.#options.tickMs);
    this.#tickRemainderMs -= ticks * this.#options.tickMs;
    if (ticks > 0) this.#consensus.tick(ticks);
    this.#shortage.tick(now);
    this.#wake();
    this.#leadership.tick(now);
    this.#time.tick();
    this.#membership.tick();
    if (this.#leadership.leading) this.#lead(now, elapsed);
    for (const keyspace of this.#keyspaces.values()) keyspace.tick(now);
    this.#versionMonitor.tick(now, this.#leadership.leading);
    this.#freeCompacted();
    if (this.#notifying.pending === null) this.#notifying.run(); // a new v2 watch may have a long history to read
    if (this.#snapshots.isDue || this.#consensus.lacksSnapshot) this.#background("taking a snapshot", () => this.takeSnapshot());
  }

  /** Periodic work of the leader. */
  #lead(now: number, elapsed: number): void {
    const { term } = this.#leadership;
    if (elapsed > 2 * this.#options.tickMs) this.stats.lateHeartbeats++;
    for (const keyspace of this.#keyspaces.values()) keyspace.lead(term, now, elapsed);
    // The hash of the default store covers all namespaces.
    if (this.hasPeers) this.defaultKeyspace.alarms.compareStates(term, now);
  }

  #freeCompacted(): void {
    if (this.#freeing.pending === null && this.#freeing.run()) for (const keyspace of this.#keyspaces.values()) keyspace.compactionFreed();
  }

  /** Stores a snapshot of the current state, and drops the log before it. */
  takeSnapshot(): Promise<void> {
    return this.#snapshots.take();
  }

  snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    return this.defaultKeyspace.snapshot(write);
  }

  defragment(): Promise<void> {
    return this.defaultKeyspace.defragment();
  }

  /** Runs a task in the background and logs its errors. A broken invariant stops the member. Device failures do so separately. */
  readonly #background = (what: string, job: () => Promise<unknown>, details?: Record<string, unknown>): void => {
    job().catch((error: unknown) => {
      if (this.#isStopped) return;
      if (error instanceof InvariantError) this.#fail(error);
      else this.#options.onNotice("warn", `${what} failed`, { ...details, error: String(error) });
    });
  };

  // ---- status

  get term(): number {
    return this.#consensus.status().term;
  }

  status(): MemberStatus {
    const status = this.#consensus.status();
    const problems = this.#store.alarms().map((alarm) => `alarm ${alarm.alarm.toUpperCase()} of member ${hexId(alarm.memberId)}`);
    if (this.#failure !== null) problems.push(this.#failure.message);
    if (status.problem !== null) problems.push(status.problem);
    return {
      leaderId: status.leader ?? "0",
      term: status.term,
      raftIndex: status.commit,
      appliedIndex: this.#appliedIndex,
      diskBytes: this.#options.diskBytes(),
      learner: this.isLearner,
      problems,
      isStalled: status.isStalled === true,
      startedAt: this.#startedAt,
      leaderSince: this.#leadership.since,
      upgradeHoldEndsAt: this.#versionMonitor.holdEndsAt(),
    };
  }

  get hasPeers(): boolean {
    return this.#consensus.members().length > 1;
  }

  members(): readonly PeerInfo[] {
    return this.#membership.list();
  }

  reconfigure(change: ClusterChange): Promise<PeerInfo | undefined> {
    return this.#membership.reconfigure(change);
  }

  /** The numbers of unfinished commands: those in this member's log, and those that wait for another member. */
  get writesInProgress(): { readonly proposed: number; readonly forwarded: number } {
    return { proposed: this.#proposals.pending, forwarded: this.#proposals.forwarding };
  }

  /** Number of API requests that other members have forwarded to this one, and that have no reply yet. */
  get peerRequestsInProgress(): number {
    return this.#leaderRequests.answering;
  }

  /** Makes new commands wait, so that none is pending when this member hands over leadership. */
  holdProposals(isHeld: boolean): void {
    this.#proposals.isHeld = isHeld;
  }

  /** Refuses new requests, finishes the writes in progress, and closes the storage. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#wake();
    await Promise.all([this.#snapshots.idle(), this.#freeing.pending]);
    await this.#consensus.stop();
    this.#proposals.abandon(errStopped());
  }
}

function errTooManyNamespaces(max: number): QuorateError {
  const message = `there are ${max} namespaces already, as many as fit into the memory of this member: delete one, or add memory`;
  return new QuorateError("resourceExhausted", "tooManyRequests", message);
}

/** Returns the result of a request that only a leader can answer. @throws QuorateError notLeader if there is none, so nothing was done */
function requireLeader<T>(done: T | undefined): T {
  if (done === undefined) throw errNotLeader();
  return done;
}
