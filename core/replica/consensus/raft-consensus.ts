/**
 * Consensus among several members: connects the pure Raft core with the log, the transport and the clock (dissertation §3, §10.2). It has
 * no timers of its own; the runtime calls `tick` through the replica.
 *
 * After every input, `#pump` takes the Readys of the core. It sends the messages that may leave at once and passes entries and hard state
 * to the log. When these are durable, it informs the core and sends the remaining messages. Several writes may be in progress, and the log
 * keeps their order. Entries are applied synchronously, in order, and once per run; changes of access first wait in the `AccessGate`.
 */
import { hexId } from "../../bytes/hex-id.ts";
import { QuorateError, errLeaderChanged, errNoLeader, errStopped, errTimeout, isQuorateError } from "../../errors.ts";
import { must } from "../../invariant.ts";
import { type ConfigChange, isGone, membersOf } from "../../raft/config-change.ts";
import { DEFAULT_LIMITS, type Limits } from "../../raft/limits.ts";
import { type Message, isMessage } from "../../raft/messages.ts";
import { RaftNode } from "../../raft/node.ts";
import { Xoshiro128 } from "../../raft/prng.ts";
import type { Ready } from "../../raft/ready.ts";
import type { Contradiction } from "../../raft/state.ts";
import type { Status } from "../../raft/status.ts";
import type { Config, Index, NodeId, SnapshotMeta, Term } from "../../raft/types.ts";
import { FIRST_STATE_VERSION } from "../../store/state-machine-version.ts";
import { AccessGate } from "./access-gate.ts";
import { Admission } from "../cluster/admission.ts";
import {
  type Consensus,
  type ConsensusHost,
  type ConsensusMember,
  type ConsensusPeers,
  type ConsensusStatus,
  type Proposed,
  parseMemberMeta,
} from "./consensus-port.ts";
import { LeaderCalls } from "../cluster/leader-calls.ts";
import { errStalled } from "../cluster/leadership.ts";
import { type Beginning, beginLog } from "./log-beginning.ts";
import type { Identity, LogStorage, Start } from "../log-storage-port.ts";
import { LogWriter } from "./log-writer.ts";
import { StartHistory } from "../cluster/start-history.ts";
import { ReadRounds } from "./read-rounds.ts";
import { SnapshotTransfer } from "./snapshot-transfer.ts";
import type { PeerRefusal, Transport } from "../transport-port.ts";

export interface RaftConsensusOptions {
  readonly storage: LogStorage;
  readonly transport: Transport;
  /**
   * Called if the log is empty.
   * @param known identity of the storage if an earlier start has stored one. The result must contain the same identity.
   */
  readonly begin: (known: Identity | null) => Promise<Beginning>;
  readonly limits?: Partial<Limits>;
  /** See `SoloOptions.defer`. */
  readonly defer?: (task: () => void) => void;
  /** A random integer below 2^53, drawn at each start. It identifies the start, and is the seed for random election timeouts. */
  readonly seed: number;
  /** Called with the repairs made by recovery, one sentence each. */
  readonly onRepairs?: (repairs: readonly string[]) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** A membership change whose final configuration is not committed yet. */
interface PendingChange {
  readonly resolve: () => void;
  readonly reject: (error: QuorateError) => void;
}

const START_AGAIN = "Start it again: it then regains from the others what it lacks, and votes again by itself";

/** Maximum number of writes in progress. Entries that arrive in the meantime share the next write (group commit). */
const WRITES_MAX = 1;
/** A member is stalled when a write has taken this many election timeouts. A shorter delay is not worth ending its watches. */
const HANG_TIMEOUTS = 5;
/** Election timeouts between attempts to fetch a snapshot that has not fitted on the disk. */
const REFETCH_TIMEOUTS = 5;

/** A member of a cluster. */
export class RaftConsensus implements Consensus, ConsensusPeers {
  readonly #options: RaftConsensusOptions;
  readonly #storage: LogStorage;
  readonly #transport: Transport;
  readonly #limits: Limits;
  readonly #reads: ReadRounds;
  readonly #calls: LeaderCalls;
  readonly #writer: LogWriter;
  readonly #snapshots: SnapshotTransfer;
  #host: ConsensusHost | null = null;
  #identity: Identity | null = null;
  #node: RaftNode | null = null;
  #gate: AccessGate | null = null;
  #boot = 0;
  #starts = new StartHistory({ boot: 0 }, 0);
  #stopped = false;
  #pumping = false;
  #pumpPlanned = false;
  #ticks = 0;
  #leading = false;
  /**
   * This member leads and is the only voter. No other member can lead or commit, so its applied state is the latest as soon as it contains
   * everything from earlier terms.
   */
  #alone = false;
  #members: readonly ConsensusMember[] = [];
  /** Boot number of the latest published start of each member. */
  #published: ReadonlyMap<NodeId, number> = new Map();
  /** Last entry in the log when this member became leader. */
  #servesFrom: Index = 0;
  #term: Term = 0;
  #leader: NodeId | null = null;
  #applied: Index = 0;
  /** Whether it was logged that this member cannot write. */
  #stalled = false;
  /** See `pauseLog`. */
  #pausedFor: string | null = null;
  /** The last snapshot that did not fit on the disk, and the tick of that attempt; null once this member has made progress. */
  #unfitSnapshot: { readonly bytes: number; readonly tick: number } | null = null;
  /** Whether possible loss of acknowledged state was logged. */
  #loggedAmnesia = false;
  #config: { current: Config; index: Index; committed: boolean };
  readonly #admission = new Admission();
  /** Peers whose connection broke and that have sent nothing since. This is known before the Raft core times them out. */
  readonly #lost = new Set<NodeId>();
  #removed = false;
  #changes: PendingChange[] = [];

  constructor(options: RaftConsensusOptions) {
    this.#options = options;
    this.#storage = options.storage;
    this.#transport = options.transport;
    this.#limits = { ...DEFAULT_LIMITS, maxUnpersistedReadys: WRITES_MAX, ...options.limits };
    this.#reads = new ReadRounds({
      requestIndex: (ctx) => {
        const { ok } = this.#node!.readIndex(ctx);
        this.#pump();
        return ok;
      },
      name: () => `${this.identity.memberId}.${this.#boot}`,
      applied: () => this.#applied,
      ticks: () => this.#ticks,
      electionTicks: this.#limits.electionTicks,
      unanswered: () => (this.#leader === null ? errNoLeader() : errTimeout()),
      over: () => (this.#stopped || this.#host === null ? errStopped() : null),
    });
    this.#calls = new LeaderCalls(this.#transport, this.#limits.electionTicks);
    this.#writer = new LogWriter({
      storage: this.#storage,
      onDurable: (seq, after) => this.#durable(seq, after),
      onFailed: (error) => this.#fail(error),
    });
    this.#snapshots = new SnapshotTransfer({
      storage: this.#storage,
      transport: this.#transport,
      isOver: () => this.#host === null,
      restore: async (meta, chunks) => {
        await this.#host!.restore(meta, chunks);
        this.#applied = meta.index;
        this.#unfitSnapshot = null;
      },
      onNoSpace: ({ size }) => void (this.#unfitSnapshot = { bytes: size, tick: this.#ticks }),
      onInstalled: (id, ok) => this.#installed(id, ok),
      onFailed: (error) => this.#fail(error),
      onNotice: options.onNotice,
    });
    const empty: Config = { voters: [], outgoing: [], learners: [], learnersNext: [], removed: [], meta: {} };
    this.#config = { current: empty, index: 0, committed: true };
  }

  get identity(): Identity {
    return must(this.#identity, () => "identity is not known before start");
  }

  /** How often the storage was opened, including this time. */
  get boot(): number {
    return this.#boot;
  }

  get startId(): number {
    return this.#options.seed;
  }

  get lacksSnapshot(): boolean {
    return this.#node?.lacksSnapshot === true;
  }

  /** What the other members should know about this start; see `PeerClaim`. */
  get starts(): readonly Start[] {
    return this.#starts.known;
  }

  /** This member may have lost votes or acknowledged entries, and does not vote (core/raft/amnesia.ts). */
  get isAmnesiac(): boolean {
    return this.#node?.inspect().amnesiac === true;
  }

  get config(): Config {
    return this.#config.current;
  }

  // ---- start and stop

  async start(host: ConsensusHost): Promise<void> {
    this.#host = host;
    let restored: string | null = null;
    const recovered = await this.#storage.open(this.startId, async (known, meta, chunks) => {
      this.#identity = known;
      await host.restore(meta, chunks, true);
      restored = meta.id;
    });
    this.#boot = recovered.boot;
    this.#starts = new StartHistory(recovered, this.startId);
    if (recovered.repairs.length > 0) this.#options.onRepairs?.(recovered.repairs);
    const { identity, hard, entries, beginning } = await beginLog(this.#storage, recovered, this.#options.begin, (index) =>
      this.#options.onNotice("info", "converted the log of a single member to that of a cluster with one member", { index }),
    );
    this.#identity = identity;
    if (recovered.snapshot) {
      const { id, index } = recovered.snapshot;
      if (id !== restored) await host.restore(recovered.snapshot, this.#storage.readSnapshot(id, { isForRestore: true }), true);
      this.#applied = index;
    }
    this.#gate = new AccessGate(hard);
    this.#node = new RaftNode({
      id: this.identity.memberId,
      limits: this.#limits,
      prng: new Xoshiro128(this.#options.seed),
      preVote: true,
      checkQuorum: true,
      priority: 100,
      canDial: (id) => this.#transport.stats().some(({ peer, connected }) => peer === id && connected),
      restored: {
        hard,
        snapshot: recovered.snapshot,
        entries: [...entries],
        applied: recovered.snapshot?.index ?? 0,
        boot: recovered.boot,
        // This value is lost if the member restarts before it has caught up, which is harmless. Ids are never reused (see Membership), so
        // no configuration before the entry that added this member contains it, and a member outside the configuration does not campaign.
        joinIndex: beginning?.joinIndex ?? 0,
        intact: recovered.intact === true,
      },
    });
    const status = this.#node.status();
    this.#setConfig({ current: status.config, index: status.configIndex, committed: status.configIndex <= status.commit });
    await this.#transport.start({
      message: (from, message) => this.#message(from, message),
      // The transport may still deliver requests for a moment after this member has failed or stopped.
      call: (from, request) => this.#host?.answer(from, request) ?? Promise.reject(errStopped()),
      greet: () => ({ clusterId: this.identity.clusterId, members: this.members(), configIndex: this.#config.index }),
      admit: (peer) =>
        this.#admission.judge(peer, { ...this.#config, agreed: this.#agreed(), rules: this.#host?.rules() ?? FIRST_STATE_VERSION }),
      refusedByPeer: (...refused) => this.#refusedByPeer(...refused),
      readSnapshot: (id, offset) => skipBytes(offset, this.#storage.readSnapshot(id)),
      unreachable: (peer) => {
        if (this.#node === null || this.#stopped) return;
        this.#lost.add(peer);
        this.#node.unreachable(peer);
        this.#schedulePump();
      },
      gone: (peer) => {
        if (this.#node === null || this.#stopped) return;
        this.#node.leaderGone(peer);
        this.#schedulePump();
      },
    });
    const isAlone = membersOf(status.config).length === 1;
    // The copy may predate the addition of other members. That only shows when they connect.
    if (isAlone && this.isAmnesiac) this.#starts.disown();
    // A member that restarts while it joins may only have the part of the log in which the founder was alone.
    const isListed = membersOf(status.config).includes(this.identity.memberId);
    if (!isAlone || !isListed || this.isAmnesiac) await this.#transport.listen();
    if (status.config.voters.length === 0) this.#transport.setPeers(beginning?.bootstrapPeers ?? []);
    this.#pump();
    // A sole voter need not wait for the election timeout.
    if (status.config.voters.length === 1 && status.config.voters[0] === this.identity.memberId) {
      this.#node.campaign();
      this.#pump();
    }
  }

  members(): readonly ConsensusMember[] {
    return this.#members;
  }

  async stop(): Promise<void> {
    if (this.#leading) this.#handOver();
    this.#stopped = true;
    this.#snapshots.cancel();
    this.#storage.cancelSpaceWaits?.();
    await this.#writer.idle();
    this.#reads.fail(errStopped());
    this.#failChanges(errStopped());
    this.#host = null;
    await this.#transport.stop();
    await this.#snapshots.idle();
    await this.#storage.close();
  }

  /** Asks the most up-to-date voter to take over before this member stops. Does not wait for the result. */
  #handOver(): void {
    const { config, progress, id } = this.#node!.status();
    const others = config.voters.filter((voter) => voter !== id && progress[voter]?.active === true);
    others.sort((a, b) => progress[b]!.match - progress[a]!.match);
    if (others[0] === undefined) return;
    this.#node!.transferLeadership(others[0]);
    this.#pump();
  }

  // ---- input

  tick(ticks: number): void {
    if (this.#node === null || this.#stopped) return;
    this.#ticks += ticks;
    this.#node.tick(ticks);
    this.#pump();
    this.#reads.tick();
    this.#calls.tick(ticks, this.#leader);
    this.#watchWrites();
    if (this.#isStalled) this.#reads.fail(errStalled());
    this.#logAmnesia();
  }

  /** Logs when this member may have lost acknowledged state, and when it has recovered. */
  #logAmnesia(): void {
    if (this.isAmnesiac === this.#loggedAmnesia) return;
    this.#loggedAmnesia = this.isAmnesiac;
    if (this.isAmnesiac) this.#options.onNotice("warn", this.#amnesiaProblem());
    else this.#options.onNotice("info", "this member knows again what was committed, and votes");
  }

  /** Logs when writes stop or continue. The core transfers leadership by itself, but the operator has to know. */
  #watchWrites(): void {
    const stalled = this.#writeProblem() !== null;
    if (stalled === this.#stalled) return;
    this.#stalled = stalled;
    this.#options.onNotice(stalled ? "warn" : "info", this.#writeProblem() ?? "this member completes writes again");
  }

  #writeProblem(): string | null {
    const shortage = this.#storage.shortage?.() ?? null;
    if (shortage !== null) return `${shortage}; until then, this member can neither write nor vote, but it answers serializable reads`;
    if (this.#unfitSnapshot !== null) {
      const mebibytes = Math.ceil(this.#unfitSnapshot.bytes / 2 ** 20);
      return `the disk is full: this member applies no writes until a snapshot of ${mebibytes} MiB fits into its data directory`;
    }
    if (this.#writeTicks <= this.#limits.diskStallTicks) return this.#pausedFor;
    return "the disk hangs during a write to the log: this member can neither lead nor vote";
  }

  /** How long the oldest unfinished write has taken. */
  get #writeTicks(): number {
    return this.#ticks - (this.#writer.waitingSince ?? this.#ticks);
  }

  get #isLogFull(): boolean {
    return (this.#storage.shortage?.() ?? null) !== null;
  }

  get lacksSpace(): boolean {
    return this.#isLogFull || this.#unfitSnapshot !== null;
  }

  pauseLog(problem: string | null): void {
    this.#pausedFor = problem;
  }

  /** No other member is ahead of a leader, or of a member without peers. */
  get #isStalled(): boolean {
    if (this.#leading || this.#members.length <= 1) return false;
    return this.lacksSpace || this.#pausedFor !== null || this.#writeTicks > HANG_TIMEOUTS * this.#limits.electionTicks;
  }

  /**
   * Whether a message brings data for which there is no room. It is dropped as if the network had lost it, and the leader repeats it.
   * Otherwise entries and their replies would accumulate in memory.
   */
  #hasNoRoomFor({ kind }: Message): boolean {
    if (kind !== "append" && kind !== "snapshotOffer") return false;
    if (this.#pausedFor !== null || this.#isLogFull) return true;
    if (kind === "append" || this.#unfitSnapshot === null) return false;
    return this.#ticks - this.#unfitSnapshot.tick < REFETCH_TIMEOUTS * this.#limits.electionTicks;
  }

  #message(from: NodeId, message: unknown): boolean {
    if (!isMessage(message) || message.from !== from) return false;
    if (this.#node === null || this.#stopped) return true;
    // A newer start of the sender has been published, so votes and acknowledgements of this one no longer count.
    if (message.boot < (this.#published.get(from) ?? 0)) return true;
    this.#lost.delete(from);
    this.#calls.heard(from);
    if (this.#hasNoRoomFor(message)) return true;
    this.#node.step(message);
    this.#schedulePump();
    return true;
  }

  propose(data: Uint8Array): Proposed {
    if (this.#node === null || this.#stopped) return { ok: false, why: "stopped", leader: null };
    const proposed = this.#node.propose([data]);
    if (proposed.ok) {
      this.#schedulePump(this.#options.defer);
      return { ok: true, term: proposed.term, index: proposed.first };
    }
    switch (proposed.why) {
      case "uncommitted-limit":
        return { ok: false, why: "overloaded", leader: proposed.leader };
      default:
        return { ok: false, why: "notLeader", leader: proposed.why === "transferring" ? null : proposed.leader };
    }
  }

  /** See `Consensus.callLeader`. */
  callLeader(request: unknown, timeoutMs: number): Promise<unknown> {
    if (this.#leader === null || this.#leader === this.identity.memberId) return Promise.reject(errNoLeader());
    return this.#calls.call(this.#leader, request, timeoutMs);
  }

  callPeer(to: NodeId, request: unknown, timeoutMs: number): Promise<unknown> {
    return this.#transport.call(to, request, timeoutMs);
  }

  // ---- reads

  readBarrier(): Promise<void> | undefined {
    if (this.#node === null || this.#stopped) throw errStopped();
    if (this.#alone && this.#applied >= this.#servesFrom) return undefined;
    return this.#reads.join();
  }

  // ---- Readys

  /** Schedules `#pump`. @param defer runs it later; proposals made until then share one write and one message */
  #schedulePump(defer: (task: () => void) => void = queueMicrotask): void {
    if (this.#pumpPlanned) return;
    this.#pumpPlanned = true;
    defer(() => {
      this.#pumpPlanned = false;
      this.#pump();
    });
  }

  #pump(): void {
    if (this.#pumping || this.#host === null || this.#node === null) return;
    this.#pumping = true;
    try {
      const { contradiction } = this.#node.inspect();
      if (contradiction !== null) throw errContradicted(contradiction);
      this.#apply(this.#gate!.release(this.#applied));
      while (this.#node.hasReady()) this.#handle(this.#gate!.admit(this.#node.ready()));
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#pumping = false;
    }
  }

  #handle(ready: Ready): void {
    if (ready.config) this.#setConfig(ready.config);
    for (const message of ready.send) this.#transport.send(message.to, message);
    if (ready.entries.length > 0) this.#unfitSnapshot = null; // another leader still has the entries
    this.#writer.write(ready, this.#ticks);
    this.#apply(ready.apply);
    if (ready.soft) this.#leadershipChanged(ready.soft);
    for (const { ctx, index } of ready.reads) this.#reads.confirmed(ctx, index);
    for (const { ctx } of ready.readsFailed) this.#reads.refused(ctx);
    if (ready.install) this.#snapshots.install(ready.install);
  }

  /** Handles the completion of a write: this Ready and all earlier ones are durable, and `after` can be sent. */
  #durable(seq: number, after: readonly Message[]): void {
    if (this.#host === null || this.#node === null) return;
    this.#node.persisted(seq);
    this.#gate!.persisted(seq);
    for (const message of after) this.#transport.send(message.to, message);
    this.#pump();
  }

  #apply(entries: Ready["apply"]): void {
    if (entries.length === 0) return;
    if (this.#snapshots.isRestoring) return; // the snapshot being restored already contains these entries
    this.#host!.apply(entries);
    this.#applied = entries.at(-1)!.index;
    this.#node!.applied(this.#applied);
    this.#reads.release();
  }

  #leadershipChanged(soft: NonNullable<Ready["soft"]>): void {
    const leading = soft.role === "leader";
    const changed = leading !== this.#leading || (leading && soft.term !== this.#term);
    const known = soft.leader !== this.#leader;
    this.#term = soft.term;
    this.#leader = soft.leader;
    this.#leading = leading;
    if (changed) this.#servesFrom = this.#node!.status().last;
    this.#updateMembers();
    if (!changed && !known) return;
    if (!leading) this.#failChanges(errLeaderChanged());
    this.#host!.leadershipChanged(leading, soft.term, soft.leader);
  }

  /** Computes values that depend on configuration and leadership. They are stored because every request needs them. */
  #updateMembers(): void {
    const { voters, outgoing, learners, learnersNext, meta, autoPromote = [] } = this.#config.current;
    const nonVoters = [...learners, ...learnersNext];
    this.#members = [...voters, ...nonVoters].map((id) => ({
      id,
      learner: nonVoters.includes(id),
      joining: autoPromote.includes(id),
      meta: parseMemberMeta(meta[id]),
    }));
    this.#published = new Map(this.#members.map(({ id, meta }) => [id, meta.boot ?? 0]));
    this.#alone = this.#leading && outgoing.length === 0 && voters.length === 1 && voters[0] === this.identity.memberId;
  }

  #fail(error: unknown): void {
    // A write that waits for space ends when the member is stopped, which is no failure.
    const host = this.#stopped && isQuorateError(error) && error.reason === "stopped" ? null : this.#host;
    this.#host = null;
    this.#stopped = true;
    this.#reads.fail(errStopped());
    this.#failChanges(errStopped());
    this.#writer.abandon();
    host?.failed(error instanceof Error ? error : new Error(String(error)));
  }

  // ---- membership

  #setConfig(config: { current: Config; index: Index; committed: boolean }): void {
    this.#config = config;
    this.#admission.keepOnly(membersOf(config.current));
    this.#updateMembers();
    this.#compareStarts();
    const { current, committed } = config;
    const others = membersOf(current).filter((id) => id !== this.identity.memberId);
    if (others.length > 0 || (committed && current.voters.length > 0)) {
      this.#transport.setPeers(others.map((id) => ({ id, urls: parseMemberMeta(current.meta[id]).peerUrls })));
    }
    if (!committed || current.outgoing.length > 0) return;
    for (const change of this.#changes.splice(0)) change.resolve();
    if (isGone(current, this.identity.memberId)) this.#leaveCluster();
  }

  #leaveCluster(): void {
    if (this.#removed) return;
    this.#removed = true;
    queueMicrotask(() => this.#host?.removed());
  }

  /** The latest configuration that this member knows to be committed. */
  #agreed(): Config | undefined {
    const { current, committed } = this.#config;
    return committed || this.#node === null ? current : this.#node.configAt(this.#node.status().commit)?.config;
  }

  #refusedByPeer(by: NodeId, { kind, message }: PeerRefusal, claimed: number): void {
    if (this.#host === null || this.#removed) return;
    if (kind === "removed") this.#leaveCluster();
    else if (kind === "replaced") this.#fail(errNotAdmitted(by, kind, message));
    else if (kind === "stale") {
      // Several peers refuse this member at about the same time. Only the first refusal counts.
      if (claimed > this.#starts.known.length) return;
      // The disk copy turned out to be outdated. Reconnect, and wait until this member has caught up.
      if (this.isAmnesiac && this.#starts.disown()) this.#node!.outdated();
      else this.#stopAsOutdated(errNotAdmitted(by, kind, `${message}. ${START_AGAIN}`));
    }
  }

  /**
   * Compares this start with the one in the configuration. If they match, the entry was proposed after the start, which ends amnesia. If
   * the configuration has a later start, another process runs on a copy of this disk, and this one must stop voting and acknowledging.
   */
  #compareStarts(): void {
    if (this.#node === null) return;
    const { memberId } = this.identity;
    const publisher = (config: Config | undefined) => this.#starts.publisher(parseMemberMeta(config?.meta[memberId]));
    if (publisher(this.#config.current) === "other") return this.#stopAsOutdated(errDisplaced());
    if (!this.isAmnesiac) return;
    const agreed = this.#node.configAt(this.#node.inspect().commit);
    if (agreed === undefined || publisher(agreed.config) !== "this") return;
    this.#node.regain(agreed.index);
  }

  /** Stops this member, after durably recording that its next start must not vote until it has caught up. */
  #stopAsOutdated(error: QuorateError): void {
    this.#node!.displaced();
    queueMicrotask(() => {
      this.#pump();
      void this.#writer.idle().then(() => {
        if (this.#host !== null) this.#fail(error);
      });
    });
  }

  async changeMembership(change: ConfigChange): Promise<void> {
    const known = new Set(membersOf(this.#config.current));
    if (change.add?.some(({ id }) => !known.has(id)) === true) await this.#transport.listen();
    if (this.#node === null || this.#stopped) throw errStopped();
    const proposed = this.#node.proposeConfig(change);
    if (!proposed.ok) throw errChangeRefused(proposed.why);
    await new Promise<void>((resolve, reject) => {
      this.#changes.push({ resolve, reject });
      this.#schedulePump();
    });
  }

  #failChanges(error: QuorateError): void {
    for (const change of this.#changes.splice(0)) change.reject(error);
  }

  transferLeadership(to: NodeId): void {
    if (this.#node === null || this.#stopped) throw errStopped();
    const result = this.#node.transferLeadership(to);
    if (!result.ok) throw errChangeRefused(result.why);
    this.#pump();
  }

  // ---- snapshots

  async snapshot(
    meta: { readonly index: Index; readonly term: Term; readonly id: string },
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<SnapshotMeta> {
    const node = must(this.#node, () => "snapshots are not possible before start");
    // Must be read before the first await: the core drops old configurations as it applies entries.
    const { index: configIndex, config } = must(node.configAt(meta.index), () => `the configuration at index ${meta.index} is not known`);
    const done = await this.#snapshots.keep({ ...meta, size: 0, configIndex, config }, chunks);
    if (this.#host === null) return done;
    node.compacted(done);
    this.#pump();
    const { first } = node.status();
    await this.#snapshots.stored(this.#storage.compact(Math.min(done.index, first - 1)));
    return done;
  }

  #installed(id: string, ok: boolean): void {
    this.#node!.snapshotInstalled(id, ok);
    this.#pump();
    this.#reads.release();
  }

  // ---- status

  status(): ConsensusStatus {
    if (this.#node === null) return { leader: null, leading: false, term: 0, commit: 0, applied: 0, last: 0, problem: null };
    // Every response contains the term, and copying the full status with the progress of all peers would cost more than many responses.
    const { leader, role, term, commit, log, amnesiac } = this.#node.inspect();
    const problem = amnesiac ? this.#amnesiaProblem() : this.#writeProblem();
    // A new leader does not know yet which of the entries in its log are committed.
    const accessIndex = Math.max(this.#servesFrom, this.#gate!.lastChange);
    const isStalled = problem !== null && this.#isStalled;
    return { leader, leading: role === "leader", term, commit, applied: this.#applied, last: log.last, accessIndex, problem, isStalled };
  }

  /** Describes for the operator why this member does not vote. */
  #amnesiaProblem(): string {
    const { regainable, intact } = this.#node!.inspect();
    if (!regainable) return `this member has lost acknowledged entries and no longer votes. ${START_AGAIN}`;
    const cause = "the data directory of this member was copied, and may be older than what it has acknowledged";
    const until = `It votes again by itself once a majority of the members without this one${intact ? ", or all members," : ""} can be reached`;
    return `${cause}. ${until}${intact ? "" : ". If all members were moved like this, start them with --trust-copied-data"}`;
  }

  /** See `ReadRounds.counts`. */
  get readRounds(): ReadRounds["counts"] {
    return this.#reads.counts;
  }

  raftStatus(): Status | null {
    const status = this.#node?.status() ?? null;
    if (status === null || this.#lost.size === 0) return status;
    const progress = Object.entries(status.progress).map(([id, one]) => [id, { ...one, active: one.active && !this.#lost.has(id) }]);
    return { ...status, progress: Object.fromEntries(progress) as Status["progress"] };
  }
}

/** Skips the first `offset` bytes of a stream. */
async function* skipBytes(offset: number, chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  let skip = offset;
  for await (const chunk of chunks) {
    if (skip < chunk.length) yield chunk.subarray(skip);
    skip = Math.max(0, skip - chunk.length);
  }
}

function errNotAdmitted(by: NodeId, kind: string, message: string): QuorateError {
  return new QuorateError("failedPrecondition", "notAdmitted", `member ${hexId(by)} refuses this one: ${message}`, { by, kind });
}

function errDisplaced(): QuorateError {
  return new QuorateError(
    "failedPrecondition",
    "displaced",
    `another process has started as this member, from a copy of its disk. Only one of them may run. ${START_AGAIN}`,
  );
}

function errContradicted({ index, leader }: Contradiction): QuorateError {
  return new QuorateError(
    "dataLoss",
    "contradicted",
    `member ${hexId(leader)} leads with another entry ${index} than the one that was committed on this member. ` +
      "Probably the disks of other members were reset to an older state, and acknowledged writes are missing there. " +
      "This member has stopped and keeps its data: save its data directory before you remove the member or add it again",
    { index, leader },
  );
}

function errChangeRefused(why: string): QuorateError {
  return new QuorateError("failedPrecondition", "changeRefused", `etcdserver: the change is refused: ${why}`, { why });
}
