/**
 * A namespace on one member: a store of its own, with its own revisions, leases, users and quota. Its commands are entries of the cluster's
 * log, so time, leadership and read barriers are those of the member.
 */
import { errUnsupported } from "../errors.ts";
import type { Term } from "../raft/types.ts";
import type { Applied, CommandBody, LeaseId, ResultOf, StoreCommand } from "../store/command.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import type { StateMachine } from "../store/state-machine.ts";
import { AlarmKeeper } from "./alarm-manager.ts";
import { AutoCompaction, type AutoCompactionPolicy } from "./auto-compaction.ts";
import { LeaseClock } from "./lease-clock.ts";
import { LeaseKeeper, type LeaseKeeperOptions } from "./lessor.ts";
import { COMPACTION_SLICE } from "./limits.ts";
import type { Member, MemberStatus, PeerInfo, ProposalAttributes } from "./member.ts";
import { SpaceKeeper, type SpaceKeeperOptions } from "./quota-manager.ts";
import type { StoreTime } from "./store-clock.ts";

export interface NamespaceOptions
  extends
    Pick<LeaseKeeperOptions, "isFull" | "clock" | "randomBytes" | "termLed" | "askLeader" | "background" | "stats" | "onNotice">,
    Pick<SpaceKeeperOptions, "appliedIndex" | "hasReplayed" | "logReserve"> {
  readonly name: string;
  readonly store: StateMachine;
  /** The member, with the default store. */
  readonly member: Member;
  readonly autoCompaction: AutoCompactionPolicy;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Exports a store in chunks, for a backup. */
  readonly export: (store: StateMachine, write?: StateWriter) => AsyncIterable<Uint8Array>;
  /** Resolves when all members can apply commands for namespaces; undefined if they already do. @throws QuorateError notUpgraded */
  readonly untilServed: () => Promise<void> | undefined;
}

export class Namespace implements Member {
  readonly name: string;
  readonly store: StateMachine;
  readonly leases: LeaseKeeper;
  readonly space: SpaceKeeper;
  readonly #options: NamespaceOptions;
  readonly #member: Member;
  readonly #autoCompaction: AutoCompaction;

  constructor(options: NamespaceOptions) {
    const { name, store, member, clock, background, onNotice, termLed } = options;
    this.#options = options;
    this.#member = member;
    this.name = name;
    this.store = store;
    this.#autoCompaction = new AutoCompaction(options.autoCompaction);
    const propose: Member["propose"] = (command) => this.propose(command);
    this.leases = new LeaseKeeper({
      ...options,
      table: store.leaseTable,
      v2: store.v2,
      deadlines: new LeaseClock(),
      propose,
      readBarrier: () => member.readBarrier(),
      askLeader: (request, here, signal) => options.askLeader({ ...(request as object), namespace: name }, here, signal),
    });
    const alarms = new AlarmKeeper({ store, memberId: () => member.memberId, propose, background, onNotice });
    this.space = new SpaceKeeper({
      ...options,
      alarms,
      autoCompaction: this.#autoCompaction,
      isLeading: () => termLed() !== null,
      isLearner: () => options.member.isLearner,
      monotonicMs: () => clock.monotonicMs(),
      compact: (revision) => this.#compact(revision),
    });
  }

  get clusterId(): string {
    return this.#member.clusterId;
  }

  get memberId(): string {
    return this.#member.memberId;
  }

  get isLearner(): boolean {
    return this.#member.isLearner;
  }

  get term(): number {
    return this.#member.term;
  }

  /** That of the member, with the alarms of this namespace. */
  status(): MemberStatus {
    const problems = this.store.alarms().map(({ alarm }) => `alarm ${alarm.toUpperCase()} of the namespace ${this.name}`);
    const status = this.#member.status();
    return { ...status, problems: [...status.problems, ...problems] };
  }

  members(): readonly PeerInfo[] {
    return this.#member.members();
  }

  async propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    const waiting = this.#options.untilServed();
    if (waiting !== undefined) await waiting;
    const command = { kind: "namespace", name: this.name, command: body as StoreCommand } as const;
    return (await this.#member.propose(command, attributes)) as Applied<ResultOf<B["kind"]>>;
  }

  time(): StoreTime {
    return this.#member.time();
  }

  readBarrier(): Promise<void> | undefined {
    return this.#member.readBarrier();
  }

  keepAlive(id: LeaseId, signal?: AbortSignal): Promise<number> {
    return this.leases.keepAlive(id, signal);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    return this.leases.remainingSeconds(id);
  }

  onLeaderless(listener: () => void): () => void {
    return this.#member.onLeaderless?.(listener) ?? (() => {});
  }

  newLeaseId(): LeaseId {
    return this.leases.newId();
  }

  /** A snapshot of this namespace alone, from which a store of its own can be made. */
  snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    return this.#options.export(this.store, write);
  }

  async defragment(): Promise<void> {
    while (!this.store.compactStep(COMPACTION_SLICE)) await this.#options.pause();
  }

  addMember(): Promise<PeerInfo> {
    return refuse();
  }

  removeMember(): Promise<void> {
    return refuse();
  }

  updateMember(): Promise<void> {
    return refuse();
  }

  promoteMember(): Promise<void> {
    return refuse();
  }

  moveLeader(): Promise<void> {
    return refuse();
  }

  // ---- called by the replica

  /** See `Replica.tick`. */
  tick(now: number): void {
    this.space.tick(now);
  }

  /** Periodic work of the leader. */
  lead(term: Term, now: number, elapsed: number): void {
    this.leases.lead(term, now, elapsed);
    const { revision, compactedRevision } = this.store;
    const target = this.#autoCompaction.due(now, revision, compactedRevision);
    if (target !== undefined) this.#compact(target);
  }

  leadershipChanged(): void {
    this.space.leadershipChanged();
    this.leases.leadershipChanged();
  }

  #compact(revision: number): void {
    this.#options.background("compaction of a namespace", () => this.propose({ kind: "compact", revision }));
  }
}

/** Members belong to the cluster. */
function refuse(): Promise<never> {
  return Promise.reject(errUnsupported("members belong to the whole cluster: manage them without a namespace"));
}
