/** Types shared by the Raft core, the log on disk and the transport. See docs/internals/raft.md and chapter 3 of the Raft dissertation. */

/**
 * Identifies a member. Opaque and never reused; ids are compared with `<` and `===`. In practice a decimal uint64, like etcd's member ids.
 */
export type NodeId = string;
/** Position in the log, a safe integer. The first entry has index 1. */
export type Index = number;
/** Logical clock of elections (§3.3). Each term has at most one leader. */
export type Term = number;

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

/** One entry of the replicated log. */
export interface Entry {
  readonly term: Term;
  readonly index: Index;
  readonly kind: "data" | "noop" | "config";
  /** Encoded once by the proposer. The log owns the bytes from then on, and they never change. */
  readonly data: Uint8Array;
}

/** State that must survive a crash (§3.8). */
export interface HardState {
  readonly term: Term;
  readonly vote: NodeId | null;
  /** A hint that saves work after a restart. It never requires a sync. */
  readonly commit: Index;
  /**
   * Set once this member has learned that it lost entries it had acknowledged. It then neither votes nor campaigns, and no quorum counts
   * it, until it is added again under a new id. Must be as durable as the vote.
   */
  readonly amnesiac?: boolean;
}

/** A cluster configuration. It is joint (§4.3) while `outgoing` is not empty. */
export interface Config {
  /** Voters. In a joint configuration, the voters of the new half. */
  readonly voters: readonly NodeId[];
  /** Voters of the old half of a joint configuration; otherwise empty. */
  readonly outgoing: readonly NodeId[];
  /** Members that receive the log but do not vote. */
  readonly learners: readonly NodeId[];
  /** Voters of the old half that become learners when the joint configuration ends. */
  readonly learnersNext: readonly NodeId[];
  /** Ids of all members that were ever removed. */
  readonly removed: readonly NodeId[];
  /** What the host stores about each member, for example its addresses. Opaque to the core. */
  readonly meta: Readonly<Record<NodeId, string>>;
  /** Learners that the leader promotes to voters as soon as they have caught up. Absent if there are none. */
  readonly autoPromote?: readonly NodeId[];
}

/** Describes a snapshot of the state machine. */
export interface SnapshotMeta {
  /** Last entry included in the snapshot. */
  readonly index: Index;
  readonly term: Term;
  /** Configuration as of `index`, and the index of the entry that set it. */
  readonly config: Config;
  readonly configIndex: Index;
  /** Total size of all chunks in bytes. */
  readonly size: number;
  /** Identifies the content of the snapshot on every member: equal ids mean equal bytes. */
  readonly id: string;
}
