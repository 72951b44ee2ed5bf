/** The interface of a member for the APIs: propose commands, read, and manage the cluster. Implemented by `Replica`. */
import type { Bytes } from "../bytes/bytes.ts";
import type { Applied, CommandBody, LeaseId, ResultOf } from "../store/command.ts";
import type { CommandAuth } from "../store/auth/auth-change.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import type { CommandSession } from "../store/sessions.ts";
import type { StoreView } from "../store/store-view.ts";
import type { StoreTime } from "./store-clock.ts";

/** A member as listed for clients. */
export interface PeerInfo {
  /** Decimal uint64. */
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly learner: boolean;
  /** Whether a learner was added as a voter, and gets its vote once it has caught up. */
  readonly joining?: boolean;
}

/** The state of a member, for clients and operators. */
export interface MemberStatus {
  /** Decimal uint64; "0" if there is no known leader. */
  readonly leaderId: string;
  readonly term: number;
  /** Last committed entry. */
  readonly raftIndex: number;
  readonly appliedIndex: number;
  /** Size of the data on disk in bytes. */
  readonly diskBytes: number;
  readonly learner: boolean;
  /** Problems on this member, one sentence each, such as alarms or a hanging disk. Empty if it is healthy. */
  readonly problems: readonly string[];
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  /** When the current leader was elected, in milliseconds since 1970. */
  readonly leaderSince: number;
}

/** Attributes of a command besides its body. */
export interface ProposalAttributes {
  readonly session?: CommandSession;
  readonly auth?: CommandAuth;
  /** Who has sent it, see core/store/author.ts. Dropped while some member could not read it. */
  readonly author?: Bytes;
}

/** A member of the cluster, or a store with a single member. */
export interface Member {
  readonly clusterId: string;
  readonly memberId: string;
  readonly store: StoreView;
  /** Whether this member is a learner, or does not know yet that it is a voter. Cheap enough to check with every request. */
  readonly isLearner: boolean;
  /** Current term of Raft, which each reply contains. */
  readonly term: number;
  status(): MemberStatus;
  members(): readonly PeerInfo[];
  /**
   * Proposes a command. Resolves when it is durable on a quorum and applied on this member.
   * @param attributes `session` identifies a client that may repeat the command if it does not get the response; the command then takes
   *   effect only once
   * @throws QuorateError the reason why the command was refused when it was applied (nothing was changed); noLeader, tooManyRequests or
   *   stopped if it was not proposed; leaderChanged or timeout if the outcome is unknown
   */
  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>>;
  /** The time of the store. It never stands still, whatever happens to the wall clock. */
  time(): StoreTime;
  /** Resolves when a read of `store` is linearizable. Returns undefined if it already is. @throws QuorateError noLeader */
  readBarrier(): Promise<void> | undefined;
  /**
   * Calls `listener` once, when this member has had no leader for three seconds; at once if that is so already. Its state may then be
   * outdated without limit. Left out by members that always lead.
   * @returns a function that removes the listener
   */
  onLeaderless?(listener: () => void): () => void;
  /** Renews a lease to its full TTL. @returns the TTL in seconds @throws QuorateError leaseNotFound */
  keepAlive(id: LeaseId, signal?: AbortSignal): Promise<number>;
  /** Remaining time of a lease in whole seconds, by the leader's clock. @throws QuorateError leaseNotFound */
  leaseRemainingSeconds(id: LeaseId): Promise<number>;
  /** A random id for a new lease that no other lease has: a positive int64, in decimal. */
  newLeaseId(): LeaseId;
  /**
   * Adds a member that has not been started yet. It joins as a learner and becomes a voter automatically once it has caught up, unless
   * `learner` is true.
   * @throws QuorateError peerUrlExists, notEnoughStarted, unhealthy, unsupported, noLeader, timeout
   */
  addMember(peerUrls: readonly string[], learner: boolean): Promise<PeerInfo>;
  /**
   * Removes a member permanently. Its id is never used again. @throws QuorateError memberNotFound, memberRemoved, notEnoughStarted,
   * unhealthy
   */
  removeMember(id: string): Promise<void>;
  /** Changes the peer URLs of a member. @throws QuorateError memberNotFound, memberRemoved, peerUrlExists */
  updateMember(id: string, peerUrls: readonly string[]): Promise<void>;
  /** Promotes a learner to a voter. @throws QuorateError memberNotFound, memberRemoved, memberNotLearner, learnerNotReady */
  promoteMember(id: string): Promise<void>;
  /**
   * Transfers leadership to another voter, and resolves when it leads. Must be called on the leader.
   * @throws QuorateError badLeaderTransferee, notLeader, leaderTransferTimeout
   */
  moveLeader(to: string): Promise<void>;
  /** The current state. @param write default: in the format of docs/formats/snapshot.md, with checksums */
  snapshot(write?: StateWriter): AsyncIterable<Uint8Array>;
  /** Frees the memory of compacted revisions. */
  defragment(): Promise<void>;
}
