/**
 * Port: agreement on the order of commands. `RaftConsensus` implements it for clusters, `Solo` and `StoredSolo` for platforms that
 * replicate storage themselves and for single processes. The layers above cannot tell the difference.
 */
import type { QuorateError } from "../../errors.ts";
import type { ConfigChange } from "../../raft/config-change.ts";
import type { Status } from "../../raft/status.ts";
import type { Entry, Index, NodeId, SnapshotMeta, Term } from "../../raft/types.ts";
import type { Identity } from "../log-storage-port.ts";

/** The user of the consensus, which is the replica. `apply` and `leadershipChanged` are called synchronously and in log order. */
export interface ConsensusHost {
  /** Applies committed entries that are durable on this member. Each entry is passed once per run, without gaps. */
  apply(entries: readonly Entry[]): void;
  /**
   * Replaces the state with that of a snapshot. No entry is applied until the promise resolves.
   * @param isOwn whether it comes from this member's disk and not from another member
   */
  restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>, isOwn?: boolean): Promise<void>;
  /**
   * Called when this member wins or loses leadership, and when the known leader changes. When this member loses leadership, proposals that
   * are not applied yet must fail with an unknown outcome.
   * @param term the current term
   * @param leader null if there is no known leader
   */
  leadershipChanged(leading: boolean, term: Term, leader: NodeId | null): void;
  /** Answers a request that another member sent with `callLeader`. Errors are returned to that member. */
  answer(from: NodeId, request: unknown): Promise<unknown>;
  /** The active state-machine version (core/store/state-machine-version.ts). Peers that do not support it are refused. */
  rules(): number;
  /** Called once if the member cannot continue because a device failed or an invariant is broken. */
  failed(error: Error): void;
  /** Called once if the other members have removed this one from the cluster permanently. */
  removed(): void;
}

/** A host that stores its state as it applies entries, so that the state survives a restart. */
export interface StoredHost extends ConsensusHost {
  /**
   * Applies entries atomically: either all of them are stored, or this throws the error of the transaction and has no effect.
   * @param transaction runs its argument once, synchronously
   * @returns completes the proposals of these entries and notifies watchers. Must be called once, when the entries are durable.
   */
  applyWithin(entries: readonly Entry[], transaction: (work: () => void) => void): () => void;
  /** Skips an entry that cannot be stored, and fails its proposal with `error`. */
  refuse(index: Index, error: QuorateError): void;
}

/** The result of a proposal. `ok` means that it was accepted, not that it is committed. */
export type Proposed =
  | { readonly ok: true; readonly term: Term; readonly index: Index }
  | { readonly ok: false; readonly why: "notLeader" | "overloaded" | "stopped"; readonly leader: NodeId | null };

/** The state of the consensus on this member. */
export interface ConsensusStatus {
  readonly leader: NodeId | null;
  readonly leading: boolean;
  readonly term: Term;
  readonly commit: Index;
  readonly applied: Index;
  /** Last entry in the log. */
  readonly last: Index;
  /** On a Raft leader: no committed entry after this one changes access. See access-checks.ts. */
  readonly accessIndex?: Index;
  /** A problem on this member that an operator should know about; null if there is none. */
  readonly problem: string | null;
  /** See `MemberStatus.isStalled`. */
  readonly isStalled?: boolean;
}

/** What a member of a cluster needs to keep its own shortage from affecting the others: see own-shortage.ts. */
export interface ConsensusPeers {
  /** See `Transport.call`. */
  callPeer(to: NodeId, request: unknown, timeoutMs: number): Promise<unknown>;
  /** Whether the log or a snapshot from the leader does not fit on the disk. */
  readonly lacksSpace: boolean;
  /** Stops accepting entries and snapshots from the leader. @param problem the reason, for the operator; null continues */
  pauseLog(problem: string | null): void;
}

/** A member in the current configuration. */
export interface ConsensusMember {
  readonly id: NodeId;
  readonly learner: boolean;
  /** Whether a learner was added as a voter, and gets its vote once it has caught up. */
  readonly joining?: boolean;
  readonly meta: MemberMeta;
}

/**
 * What the cluster configuration stores about a member. Each member publishes these values itself when it starts, except for the peer URLs.
 */
export interface MemberMeta {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  /** How often the member's storage was opened; undefined until its first start. A lower number reveals a copy of an old disk. */
  readonly boot?: number;
  /** See `Identity.diskId`. A different value reveals that the member has lost acknowledged data. */
  readonly diskId?: string;
  /** See `Consensus.startId`. Undefined if release 0.1 has stored this. */
  readonly start?: number | undefined;
  /** The newest state-machine version that this member supports. Undefined as for `start`. */
  readonly rules?: number | undefined;
  /** When the member first published this version, by the store's clock; `ALWAYS` if that was at its first start. A downgrade resets it. */
  readonly rulesSince?: number | undefined;
  /** When the cluster first started, by the store's clock. Undefined if a release before 0.4 founded it. */
  readonly foundedAt?: number | undefined;
  /** Set by `--force-new-cluster` if the old cluster had no `foundedAt`, so that the new one gets none. Removed at the first start. */
  readonly predatesBudget?: boolean | undefined;
}

/** Value of `MemberMeta.rulesSince` if the member never ran an earlier release. */
export const ALWAYS = 0;

/** Decodes the metadata of a member from a configuration. Missing metadata is treated as empty. */
export function parseMemberMeta(text: string | undefined): MemberMeta {
  if (text === undefined || text === "") return { name: "", peerUrls: [], clientUrls: [] };
  return JSON.parse(text) as MemberMeta;
}

/** Encodes the metadata of a member for a configuration. */
export function formatMemberMeta(meta: MemberMeta): string {
  const { name, peerUrls, clientUrls, boot, diskId, start, rules, rulesSince, foundedAt, predatesBudget } = meta;
  const state = boot === undefined ? { predatesBudget } : { boot, diskId: diskId ?? "0", start, rules, rulesSince, foundedAt };
  return JSON.stringify({ name, peerUrls, clientUrls, ...state });
}

/** Orders commands, and gives them to its host to apply. */
export interface Consensus {
  /** Ids of the cluster and the member, as decimal uint64. Available after `start` has opened the storage. */
  readonly identity: Identity;
  /** How often the storage was opened, including this time. */
  readonly boot: number;
  /** Whether new members wait for a snapshot of this one. */
  readonly lacksSnapshot: boolean;
  /** Random id of this start. Distinguishes this run from one on a copy of the storage, which may have the same boot number. */
  readonly startId: number;
  /** Restores the latest snapshot, and applies the entries that are known to be committed. Resolves when the member can serve requests. */
  start(host: ConsensusHost): Promise<void>;
  /** Proposes a command and returns at once. The entry is applied later, or never if leadership is lost. */
  propose(data: Uint8Array): Proposed;
  /** Resolves when a read of the applied state is linearizable. Returns undefined if it already is. @throws QuorateError noLeader */
  readBarrier(): Promise<void> | undefined;
  status(): ConsensusStatus;
  /** Advances the clock by whole ticks since the last call. */
  tick(ticks: number): void;
  /**
   * Sends a request to the leader, which answers it with `ConsensusHost.answer`.
   * @throws QuorateError `noLeader` or `notSent` if the leader certainly did not get the request, `timeout` or `leaderChanged` if that is
   *   unknown, or the leader's error
   */
  callLeader(request: unknown, timeoutMs: number): Promise<unknown>;
  /** All members of the current configuration. */
  members(): readonly ConsensusMember[];
  /** State of the Raft core, for membership changes, metrics and operators; null if there is no Raft. */
  raftStatus(): Status | null;
  /**
   * Resolves when the change is committed and the configuration is no longer joint.
   * @throws QuorateError `changeRefused` if nothing was changed, with the reason in `details.why` ("not-leader", "config-pending",
   *   "config-invalid", …); `leaderChanged` if the outcome is unknown; `unsupported` if there are no peers
   */
  changeMembership(change: ConfigChange): Promise<void>;
  /**
   * Begins to transfer leadership to another voter. `leadershipChanged` reports the result. @throws QuorateError `changeRefused`, `unsupported`
   */
  transferLeadership(to: NodeId): void;
  /**
   * Stores a snapshot of the state as of an applied entry, and then drops the log before it.
   * @param chunks content of the snapshot, produced from a frozen view of the state
   */
  snapshot(
    meta: { readonly index: Index; readonly term: Term; readonly id: string },
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<SnapshotMeta>;
  /** Refuses new proposals, finishes the writes in progress, and closes the storage. */
  stop(): Promise<void>;
}
