/**
 * One member of the store. Applies committed entries, and delegates everything else: proposals (`proposals.ts`), the leader (`leadership.ts`),
 * leases (`lessor.ts`), membership (`membership.ts`), snapshots (`snapshot-taker.ts`), alarms (`alarm-manager.ts`), the space quota
 * (`quota-manager.ts`), newer rules (`version-monitor.ts`), automatic compaction (`auto-compaction.ts`) and namespaces (`namespace.ts`). It has
 * no timers: the runtime calls `tick` about ten times a second, and all periodic work happens there.
 *
 * A failed device or a broken invariant stops the member. `onFailed` is then called once, and nothing is acknowledged afterwards.
 */
import { hexId } from "../bytes/hex-id.ts";
import { InvariantError, assert } from "../invariant.ts";
import { type QuorateError, errBadField, errLeaderChanged, errNotLeader, errNotUpgraded, errStopped } from "../errors.ts";
import type { Entry, Index, SnapshotMeta, Term } from "../raft/types.ts";
import type { Applied, CommandBody, LeaseId, ResultOf } from "../store/command.ts";
import { AUTHOR_RULES, FIRST_RULES, GENERAL_RULES, NAMESPACE_RULES } from "../store/state-machine-version.ts";
import type { SessionRow } from "../store/sessions.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import { type Outcome, StateMachine } from "../store/state-machine.ts";
import { checkSession } from "../store/sessions.ts";
import type { StoreView } from "../store/store-view.ts";
import { FLUSH_SLICES, type WatchStats } from "../store/watch/watch-hub.ts";
import { AlarmKeeper } from "./alarm-manager.ts";
import { AuthLimit } from "./auth-limit.ts";
import { AutoCompaction } from "./auto-compaction.ts";
import type { ConsensusMember, StoredHost } from "./consensus-port.ts";
import { LeaseClock } from "./lease-clock.ts";
import { LeaseKeeper } from "./lessor.ts";
import { COMPACTION_SLICE, FORWARD_MS_MAX, LEASES_MAX, SNAPSHOT_LOG_BYTES } from "./limits.ts";
import type { Member, MemberStatus, PeerInfo, ProposalAttributes } from "./member.ts";
import { Membership } from "./membership.ts";
import { Leadership } from "./leadership.ts";
import { Namespace } from "./namespace.ts";
import { Proposals } from "./proposals.ts";
import type { ReplicaOptions, ReplicaStats } from "./replica-options.ts";
import { RulesKeeper } from "./version-monitor.ts";
import { SliceWork, joined } from "./slice-work.ts";
import { SnapshotTaker } from "./snapshot-taker.ts";
import { SpaceKeeper } from "./quota-manager.ts";
import type { StoreTime } from "./store-clock.ts";
import { TimeKeeper } from "./time-keeper.ts";

/** After entries that took so long to apply, other writes are waiting already, and come before the watchers. */
const LONG_BATCH_MS = 20;

/** A running member. Call `start` first, then `tick` regularly. */
export class Replica implements Member {
  readonly #options: ReplicaOptions;
  readonly #consensus: ReplicaOptions["consensus"];
  readonly #store: StateMachine;
  readonly #leases: LeaseKeeper;
  readonly #time: TimeKeeper;
  readonly #snapshots: SnapshotTaker;
  readonly #autoCompaction: AutoCompaction;
  readonly #membership: Membership;
  readonly #leadership: Leadership;
  readonly #proposals: Proposals;
  readonly #alarms: AlarmKeeper;
  readonly #space: SpaceKeeper;
  readonly #rules: RulesKeeper;
  readonly #authLimit: AuthLimit;
  readonly #namespaces = new Map<string, Namespace>();
  readonly stats: ReplicaStats = {
    proposalsFailed: 0,
    leasesExpired: 0,
    leasesGranted: 0,
    leasesRevoked: 0,
    leasesRenewed: 0,
    leasesRefused: 0,
    leaderChanges: 0,
    puts: 0,
    deletes: 0,
    txns: 0,
    compactionsForSpace: 0,
    lateHeartbeats: 0,
    compactedAtMs: 0,
  };
  /** Whether this member is a learner according to this list of members. A changed configuration has a new list. */
  #learnerOf: { readonly members: readonly ConsensusMember[]; readonly learner: boolean } = { members: [], learner: false };
  #appliedIndex = 0;
  #appliedTerm: Term = 0;
  /** The last entry of earlier leaders when this member became leader. */
  #inheritedIndex = 0;
  /** The last entry that the log contained at the start. */
  #lastAtStart: Index = Infinity;
  #startedAt = 0;
  #failure: Error | null = null;
  #stopping = false;
  #tickRest = 0;
  /** Notifies watchers, and frees the memory of compacted history. */
  readonly #telling: SliceWork;
  readonly #freeing: SliceWork;
  /** The last compaction whose space is free; null until the first look. */
  #freedTo: number | null = null;
  #tickedAt: number | null = null;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#consensus = options.consensus;
    const { quotaBytes, storage, watchLimits, sessionResultChars } = options;
    this.#store = new StateMachine({
      quotaBytes,
      sessionResultChars,
      ...(storage === undefined ? {} : { storage }),
      ...(watchLimits === undefined ? {} : { watchLimits }),
    });
    const store = this.#store;
    this.#appliedIndex = store.appliedIndex;
    const { clock } = options;
    const goOn = (): void => {
      if (this.#isOver) throw errStopped();
    };
    const background = (what: string, duty: () => Promise<unknown>): void => this.#background(what, duty);
    const inSlices = (slice: () => boolean, isOver: () => boolean): SliceWork =>
      new SliceWork({ slice, isOver, pause: options.pause, onFailed: (error) => this.#fail(error) });
    this.#telling = inSlices(
      joined(() => store.flushSlice(), FLUSH_SLICES, clock),
      () => this.#failure !== null,
    );
    this.#freeing = inSlices(
      () => store.compactStep(COMPACTION_SLICE),
      () => this.#stopping,
    );
    this.#leadership = new Leadership({
      consensus: this.#consensus,
      clock,
      goOn,
      leaderlessBytesMax: options.leaderlessBytesMax ?? Infinity,
      onNewLeader: () => void this.stats.leaderChanges++,
      // A stopping leader transfers leadership, which need not be logged.
      onNotice: (...notice) => void (this.#stopping || options.onNotice(...notice)),
    });
    const askLeader = (request: unknown, here: () => Promise<unknown>, signal?: AbortSignal): Promise<unknown> =>
      this.#leadership.ask(request, here, 0, signal);
    this.#alarms = new AlarmKeeper({
      store: this.#store,
      memberId: () => this.memberId,
      propose: (command) => this.propose(command),
      background,
      onNotice: options.onNotice,
    });
    this.#autoCompaction = new AutoCompaction(options.autoCompaction);
    this.#space = new SpaceKeeper({
      store: this.#store,
      alarms: this.#alarms,
      autoCompaction: this.#autoCompaction,
      isLeading: () => this.#leadership.leading,
      isLearner: () => this.isLearner,
      appliedIndex: () => this.#appliedIndex,
      hasReplayed: () => this.#appliedIndex >= this.#lastAtStart,
      monotonicMs: () => clock.monotonicMs(),
      logReserve: options.logReserve,
      compact: (revision) => this.#compactForSpace(revision),
    });
    const deadlines = options.deadlines ?? new LeaseClock();
    const termLed = (): Term | null => (this.#leadership.leading ? this.#leadership.term : null);
    this.#time = new TimeKeeper({
      clock,
      isClockRight: deadlines.areStored,
      store: {
        get clockMs() {
          return store.clockMs;
        },
        sessions: () => this.#sessions(),
      },
      termLed,
      isCaughtUp: () => this.#appliedIndex >= this.#inheritedIndex,
      propose: (command, session) => this.#proposals.propose({ ...command, session }),
      askLeader,
      background,
      onNotice: options.onNotice,
    });
    this.#authLimit = new AuthLimit(store, options.authBytesMax);
    this.#proposals = new Proposals({
      consensus: this.#consensus,
      space: this.#space,
      admitLease: (command) => this.#leases.admit(command),
      roomOf: (name) => {
        const { space, leases } = this.namespace(name);
        return { space, admitLease: (command) => leases.admit(command) };
      },
      leadership: this.#leadership,
      clock,
      time: this.#time,
      stats: this.stats,
      appliedIndex: () => this.#appliedIndex,
      checkEffort: (command) => this.#store.checkEffort(command),
      admitAuth: (command) => this.#authLimit.admit(command),
      admitForWatchers: (command) => this.#store.admitForWatchers(command),
      effortOf: (command) => this.#store.effortOf(command),
      prepare: (command) => this.#store.prepare(command),
      pause: options.pause,
      goOn,
    });
    this.#leases = new LeaseKeeper({
      table: this.#store.leaseTable,
      isFull: (reserve) => this.#hasAllLeases(reserve),
      v2: this.#store.v2,
      deadlines,
      clock,
      randomBytes: options.randomBytes,
      termLed,
      propose: (command) => this.propose(command),
      readBarrier: () => this.readBarrier(),
      askLeader,
      pause: options.pause,
      background,
      stats: this.stats,
      onNotice: options.onNotice,
    });
    this.#snapshots = new SnapshotTaker({
      consensus: this.#consensus,
      store: this.#store,
      clock,
      pause: options.pause,
      entriesMax: options.snapshotEntries,
      bytesMax: options.snapshotLogBytes ?? SNAPSHOT_LOG_BYTES,
      position: () => ({ clusterId: this.clusterId, index: this.#appliedIndex, term: this.#appliedTerm }),
      goOn,
      onTaken: (taken) => options.onNotice("info", "snapshot taken", taken),
    });
    this.#membership = new Membership({
      consensus: this.#consensus,
      randomBytes: options.randomBytes,
      monotonicMs: () => clock.monotonicMs(),
      storeMs: () => this.#time.now().dueMs,
      strictReconfigCheck: options.strictReconfigCheck,
      maxLearners: options.maxLearners,
      attributes: options.attributes,
      askLeader,
      untilTick: () => this.#leadership.untilTick(),
      onNotice: options.onNotice,
    });
    this.#rules = new RulesKeeper({
      consensus: this.#consensus,
      store: this.#store,
      storeMs: () => this.#time.now().dueMs,
      newest: GENERAL_RULES,
      atOnce: options.namespaces === undefined ? FIRST_RULES : NAMESPACE_RULES,
      holdMs: options.upgradeHoldMs ?? Infinity,
      raise: (rules) => background("raising the rules", () => this.propose({ kind: "rules", rules })),
      onNotice: options.onNotice,
    });
    this.#store.onNamespace((name, store) => this.#namespaces.set(name, this.#namespaceOf(name, store)));
    this.#store.onCommit((record) => {
      const { puts, deletes } = record;
      this.stats.puts += puts;
      this.stats.deletes += deletes;
      if (puts + deletes > 1) this.stats.txns++;
      options.onCommit?.(record);
    });
  }

  #namespaceOf(name: string, store: StateMachine): Namespace {
    const options = this.#options;
    store.quotaBytes = options.namespaces?.quotaBytes ?? options.quotaBytes;
    return new Namespace({
      ...options,
      name,
      store,
      member: this,
      isFull: (reserve) => this.#hasAllLeases(reserve),
      termLed: () => (this.#leadership.leading ? this.#leadership.term : null),
      askLeader: (request, here, signal) => this.#leadership.ask(request, here, 0, signal),
      background: (what, duty) => this.#background(what, duty),
      stats: this.stats,
      onNotice: (level, message, details) => options.onNotice(level, message, { namespace: name, ...details }),
      appliedIndex: () => this.#appliedIndex,
      hasReplayed: () => this.#appliedIndex >= this.#lastAtStart,
      export: (one, write) => this.#snapshots.chunks(write, one),
      untilServed: () => (this.#store.rules < NAMESPACE_RULES ? this.#untilUpgraded() : undefined),
    });
  }

  /** Waits for the rules that namespaces need. @throws QuorateError notUpgraded, stopped */
  async #untilUpgraded(): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.monotonicMs() + FORWARD_MS_MAX;
    while (this.#store.rules < NAMESPACE_RULES) {
      if (clock.monotonicMs() > deadline) throw errNotUpgraded();
      await this.#leadership.untilTick();
    }
  }

  /** A namespace, which is a store of its own. It begins to exist for the other members with its first command. */
  namespace(name: string): Namespace {
    this.#store.namespace(name);
    return this.#namespaces.get(name)!;
  }

  /** Frees the memory of a namespace that does not exist yet. Whoever still uses it sees it empty for ever. */
  forgetNamespace(name: string): void {
    if (this.#store.forgetNamespace(name)) this.#namespaces.delete(name);
  }

  /** The namespaces that exist, in the order of their names. */
  namespaces(): Namespace[] {
    return this.#store.namespaces().map(([name]) => this.#namespaces.get(name)!);
  }

  /** Recovers the state and starts serving. @throws QuorateError if the storage is damaged */
  async start(): Promise<void> {
    const host: StoredHost = {
      apply: (entries) => this.#apply(entries),
      applyWithin: (entries, transaction) => this.#applyWithin(entries, transaction),
      refuse: (index, error) => this.#refuse(index, error),
      restore: (meta, chunks, isOwn) => this.#restore(meta, chunks, isOwn),
      leadershipChanged: (leading, term, leader) => this.#leadershipChanged(leading, term, leader),
      answer: (_from, request) => this.#answer(request),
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
    const members = this.#consensus.members();
    if (members !== this.#learnerOf.members) {
      this.#learnerOf = { members, learner: !members.some(({ id, learner }) => id === this.memberId && !learner) };
    }
    return this.#learnerOf.learner;
  }

  get store(): StoreView {
    return this.#store;
  }

  /** Number of commands proposed on this member and not applied yet. */
  get pendingProposals(): number {
    return this.#proposals.pending;
  }

  /** Number of range reads since the start, outside of transactions. */
  get ranges(): number {
    return this.#store.ranges;
  }

  watchStats(): WatchStats {
    return this.#store.watchStats();
  }

  /** Leases, watches, users and roles of all namespaces and APIs, as their limits count them. */
  get usage(): Record<"leases" | "watches" | "auth_bytes", { readonly used: number; readonly refused: number }> {
    const leases = { used: this.#leaseCount, refused: this.stats.leasesRefused };
    return { leases, watches: this.#store.watchCount.usage, auth_bytes: this.#authLimit.usage };
  }

  get #leaseCount(): number {
    let leases = this.#store.leaseTable.size;
    for (const { store } of this.#namespaces.values()) leases += store.leaseTable.size;
    return leases;
  }

  #hasAllLeases(reserve: number): boolean {
    return this.#leaseCount >= (this.#options.leasesMax ?? LEASES_MAX) + reserve;
  }

  /** Maximum space for keys and values in bytes. Can be changed at any time, which hosts with separate limits for each namespace need. */
  get quotaBytes(): number {
    return this.#store.quotaBytes;
  }

  set quotaBytes(bytes: number) {
    this.#store.quotaBytes = bytes;
  }

  /** The member has failed or is stopping, and starts nothing new. */
  get #isOver(): boolean {
    return this.#failure !== null || this.#stopping;
  }

  // ---- writes

  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    if (attributes !== undefined) return this.#proposeWith(body, attributes) as Promise<Applied<ResultOf<B["kind"]>>>;
    return this.#proposals.propose(body) as Promise<Applied<ResultOf<B["kind"]>>>;
  }

  async #proposeWith(body: CommandBody, attributes: ProposalAttributes): Promise<Applied> {
    if (attributes.session !== undefined) checkSession(attributes.session);
    if (this.#store.rules >= AUTHOR_RULES) return this.#proposals.propose({ ...body, ...attributes });
    const { author: _, ...known } = attributes;
    return this.#proposals.propose({ ...body, ...known });
  }

  /** Answers a request from another member, which mostly considers this one the leader. The request is not validated yet. */
  async #answer(request: unknown): Promise<unknown> {
    const { facts, propose, withLong, membership, time, namespace, ...rest } = (request ?? {}) as Record<string, unknown>;
    if (facts !== undefined && this.#options.facts !== undefined) return this.#options.facts();
    if (!this.#leadership.leading) throw errNotLeader();
    if (time !== undefined) return this.#time.answer();
    if (propose instanceof Uint8Array) return requireLeader(await this.#proposals.answer(propose, withLong !== false));
    if (membership !== undefined) return this.#membership.answer(membership);
    const ofLease = (typeof namespace === "string" ? this.namespace(namespace).leases : this.#leases).answer(rest);
    if (ofLease !== undefined) return requireLeader(await ofLease);
    throw errBadField("request", "this member does not support this request");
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
    if (this.#options.clock.monotonicMs() - beganMs < LONG_BATCH_MS) this.#telling.keepUp();
    else this.#telling.runLater();
    this.#proposals.release();
  }

  #applyOne(entry: Entry): Outcome {
    const command = this.#proposals.commandOf(entry);
    const outcome = this.#store.apply(command, entry);
    this.#time.applied(command);
    return outcome;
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
    this.#snapshots.restored();
    this.#time.restored();
    this.#telling.run(); // notify watchers now; the next entry may take a while
  }

  /** Those of all namespaces too. */
  *#sessions(): Iterable<SessionRow> {
    yield* this.#store.sessions();
    for (const [, store] of this.#store.namespaces()) yield* store.sessions();
  }

  #leadershipChanged(leading: boolean, term: Term, leader: string | null): void {
    this.#proposals.release();
    if (!this.#leadership.change(leading, term, leader)) return;
    this.#inheritedIndex = this.#consensus.status().last;
    this.#space.leadershipChanged();
    this.#leases.leadershipChanged();
    for (const namespace of this.#namespaces.values()) namespace.leadershipChanged();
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
    this.#proposals.release(this.#isOver);
    this.#leadership.wake();
  }

  // ---- reads

  time(): StoreTime {
    return this.#time.now();
  }

  readBarrier(): Promise<void> | undefined {
    if (this.#failure !== null) throw errStopped();
    return this.#leadership.admitRead(() => this.#consensus.readBarrier());
  }

  onLeaderless(listener: () => void): () => void {
    return this.#leadership.onLeaderless(listener);
  }

  // ---- leases

  keepAlive(id: LeaseId, signal?: AbortSignal): Promise<number> {
    return this.#leases.keepAlive(id, signal);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    return this.#leases.remainingSeconds(id);
  }

  newLeaseId(): LeaseId {
    return this.#leases.newId();
  }

  // ---- periodic work

  /** When `tick` has to be called next, on the monotonic clock in milliseconds; undefined if nothing is scheduled. */
  get nextDutyMs(): number | undefined {
    return this.#leadership.leading ? this.#leases.nextDutyMs : undefined;
  }

  /** Advances time. Call about ten times a second. Never throws; errors are reported through `onNotice` and `onFailed`. */
  tick(): void {
    if (this.#isOver) return;
    const now = this.#options.clock.monotonicMs();
    const elapsed = this.#tickedAt === null ? 0 : now - this.#tickedAt;
    this.#tickedAt = now;
    this.#tickRest += elapsed;
    const ticks = Math.floor(this.#tickRest / this.#options.tickMs);
    this.#tickRest -= ticks * this.#options.tickMs;
    if (ticks > 0) this.#consensus.tick(ticks);
    this.#wake();
    this.#leadership.tick(now);
    this.#time.tick();
    this.#membership.tick();
    if (this.#leadership.leading) this.#lead(now, elapsed);
    this.#space.tick(now);
    for (const namespace of this.#namespaces.values()) namespace.tick(now);
    this.#rules.tick(now, this.#leadership.leading);
    this.#freeCompacted();
    if (this.#telling.rest === null) this.#telling.run(); // a watch of v2 may have begun with a long past
    if (this.#snapshots.isDue || this.#consensus.lacksSnapshot) this.#background("taking a snapshot", () => this.takeSnapshot());
  }

  /** Periodic work of the leader. */
  #lead(now: number, elapsed: number): void {
    const { term } = this.#leadership;
    if (elapsed > 2 * this.#options.tickMs) this.stats.lateHeartbeats++;
    this.#leases.lead(term, now, elapsed);
    for (const namespace of this.#namespaces.values()) namespace.lead(term, now, elapsed);
    if (this.#consensus.members().length > 1) this.#alarms.compareStates(term, now);
    const { revision, compactedRevision } = this.#store;
    const target = this.#autoCompaction.due(now, revision, compactedRevision);
    if (target !== undefined) {
      this.#background("automatic compaction", () => this.propose({ kind: "compact", revision: target }));
    }
  }

  /** Deletes history because writes need its space. */
  #compactForSpace(revision: number): void {
    if (this.stats.compactionsForSpace++ === 0) {
      const { quotaBytes } = this.#store;
      this.#options.onNotice(
        "info",
        "the space quota is nearly used up: from now on, the oldest history is deleted when writes need space",
        {
          quotaBytes,
        },
      );
    }
    this.#background("compaction for lack of space", async () => {
      await this.propose({ kind: "compact", revision });
      this.#freeCompacted();
    });
  }

  #freeCompacted(): void {
    if (this.#freeing.rest === null && this.#freeing.run()) this.#noteCompaction();
  }

  #noteCompaction(): void {
    const { compactedRevision } = this.#store;
    if (this.#freedTo !== null && compactedRevision > this.#freedTo) this.stats.compactedAtMs = this.#options.clock.wallMs();
    this.#freedTo = compactedRevision;
  }

  /** Stores a snapshot of the current state, and drops the log before it. */
  takeSnapshot(): Promise<void> {
    return this.#snapshots.take();
  }

  snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    return this.#snapshots.chunks(write);
  }

  async defragment(): Promise<void> {
    while (!this.#store.compactStep(COMPACTION_SLICE)) await this.#options.pause();
  }

  /** Runs a task in the background and logs its errors. A broken invariant stops the member. Device failures do so separately. */
  #background(what: string, duty: () => Promise<unknown>): void {
    duty().catch((error: unknown) => {
      if (this.#isOver) return;
      if (error instanceof InvariantError) this.#fail(error);
      else this.#options.onNotice("warn", `${what} failed`, { error: String(error) });
    });
  }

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
      startedAt: this.#startedAt,
      leaderSince: this.#leadership.since,
    };
  }

  members(): readonly PeerInfo[] {
    const byId = this.#consensus.members().toSorted((a, b) => (BigInt(a.id) < BigInt(b.id) ? -1 : 1));
    // The member's own attributes are more recent than the configuration, which receives them shortly after the start.
    const own = this.#options.attributes();
    return byId.map(({ id, learner, joining = false, meta }) => {
      const { name, clientUrls } = id === this.memberId && own !== null ? own : meta;
      const peerUrls = meta.peerUrls.length === 0 && id === this.memberId ? (own?.peerUrls ?? []) : meta.peerUrls;
      return { id, name, peerUrls, clientUrls, learner, joining };
    });
  }

  async addMember(peerUrls: readonly string[], learner: boolean): Promise<PeerInfo> {
    const added = await this.#membership.add(peerUrls, learner);
    await this.readBarrier(); // so that this member's own list contains the new member
    return this.members().find(({ id }) => id === added.id) ?? added;
  }

  async removeMember(id: string): Promise<void> {
    await this.#membership.remove(id);
    if (id !== this.memberId) await this.readBarrier();
  }

  async updateMember(id: string, peerUrls: readonly string[]): Promise<void> {
    await this.#membership.update(id, peerUrls);
    await this.readBarrier();
  }

  async promoteMember(id: string): Promise<void> {
    await this.#membership.promote(id);
    await this.readBarrier();
  }

  moveLeader(to: string): Promise<void> {
    return this.#membership.moveLeader(to);
  }

  /** Refuses new requests, finishes the writes in progress, and closes the storage. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#wake();
    await Promise.all([this.#snapshots.idle(), this.#freeing.rest]);
    await this.#consensus.stop();
    this.#proposals.abandon(errStopped());
  }
}

/** Returns the result of a request that only a leader can answer. @throws QuorateError notLeader if there is none, so nothing was done */
function requireLeader<T>(done: T | undefined): T {
  if (done === undefined) throw errNotLeader();
  return done;
}
