/** A copy of a member's state for metrics, the API and tests. */
import { isCaughtUp } from "./leader.ts";
import { isAround, isFull } from "./progress.ts";
import { type Contradiction, type RaftState, currentConfig, currentConfigIndex, sortedKeys } from "./state.ts";
import type { Config, Index, NodeId, Term, Role } from "./types.ts";

/** The leader's view of a peer. See `Progress`. */
export interface PeerStatus {
  readonly match: Index;
  readonly next: Index;
  readonly state: "probe" | "replicate" | "snapshot";
  readonly paused: boolean;
  /** The peer was heard since the quorum check before the last one. Just after a check, no peer has been heard yet. */
  readonly active: boolean;
  /** Highest boot number received from the peer; 0: none so far. */
  readonly boot: number;
  /** Number of unacknowledged appends. */
  readonly inflight: number;
  readonly amnesiac: boolean;
  /** A learner that can become a voter: it can be dialled, and would not delay commits. */
  readonly caughtUp: boolean;
}

export interface Status {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: Term;
  readonly vote: NodeId | null;
  readonly leader: NodeId | null;
  readonly commit: Index;
  readonly applied: Index;
  readonly stable: Index;
  readonly last: Index;
  /** First entry kept in memory. */
  readonly first: Index;
  readonly config: Config;
  readonly configIndex: Index;
  /** Empty unless this member leads. */
  readonly progress: Readonly<Record<NodeId, PeerStatus>>;
  /** Number of Readys that are not durable yet. */
  readonly unpersisted: number;
  readonly uncommittedBytes: number;
  readonly logBytes: number;
  readonly pendingReads: number;
  readonly transferTo: NodeId | null;
  /** This member has lost entries that it had acknowledged; and how often such a loss was detected, on this member or on a peer. */
  readonly amnesiac: boolean;
  readonly amnesiaTotal: number;
  /** See `RaftState.contradiction`. The host has to stop this member. */
  readonly contradiction: Contradiction | null;
  readonly removed: boolean;
  /** Id of the snapshot being installed. */
  readonly installing: string | null;
  /** Number of messages dropped because no correct peer sends them. */
  readonly protocolErrors: number;
}

export function statusOf(state: RaftState): Status {
  const progress: Record<NodeId, PeerStatus> = {};
  for (const id of sortedKeys(state.progress)) {
    const one = state.progress.get(id);
    if (one === undefined) continue;
    progress[id] = {
      match: one.match,
      next: one.next,
      state: one.state,
      paused:
        one.state === "snapshot" ||
        (one.state === "probe" ? one.paused : isFull(one, state.limits.maxInflightMsgs, state.limits.maxInflightBytes)),
      active: isAround(one),
      boot: state.boots.get(id) ?? 0,
      inflight: one.inflightLast.length,
      amnesiac: one.amnesiac,
      caughtUp: isCaughtUp(state, one),
    };
  }
  return {
    id: state.id,
    role: state.role,
    term: state.term,
    vote: state.vote,
    leader: state.leader,
    commit: state.commit,
    applied: state.applied,
    stable: state.stable,
    last: state.log.last,
    first: state.log.offset + 1,
    config: currentConfig(state),
    configIndex: currentConfigIndex(state),
    progress,
    unpersisted: state.inflight.length,
    uncommittedBytes: state.uncommittedBytes,
    logBytes: state.log.bytes,
    pendingReads: state.pendingReads.length + state.forwardedReads.length,
    transferTo: state.transferTo,
    amnesiac: state.amnesiac,
    amnesiaTotal: state.amnesiaTotal,
    contradiction: state.contradiction,
    removed: state.removed,
    installing: state.installing.at(-1)?.id ?? null,
    protocolErrors: state.protocolErrors,
  };
}
