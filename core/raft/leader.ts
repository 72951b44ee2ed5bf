/**
 * The leader: appends proposals, handles replies, advances the commit index, and drives membership changes to their end.
 *
 * Sources: Raft dissertation §3.5 (replication), §3.6.2 (committing entries of earlier terms), §4.2.1 (catching up new servers), §4.3
 * (joint consensus).
 */
import { assert } from "../invariant.ts";
import { type ConfigChange, applyChange, encodeConfig, isGone, isJoint, isVoter, leaveJoint } from "./config-change.ts";
import { entryBytes } from "./log.ts";
import type { AppendReply, HeartbeatReply, SnapshotReply } from "./messages.ts";
import { type Progress, acknowledge, becomeProbe, becomeReplicate, freeInflight, isAround, newProgress, reject } from "./progress.ts";
import { committedIndex } from "./quorum.ts";
import { advanceReads } from "./reads.ts";
import { beginRound, bestSuccessor, feedAll, sendHeartbeat, traceProgress } from "./replication.ts";
import { becomeFollower } from "./roles.ts";
import { type RaftState, appendEntry, currentConfig, currentConfigIndex, durableOf, protocolError, send, setCommit } from "./state.ts";
import type { Config, Entry, Index, NodeId } from "./types.ts";

/** The result of a proposal. `ok` means that it was appended, not that it will be committed. */
export type Proposed =
  | { readonly ok: true; readonly term: number; readonly first: Index; readonly last: Index }
  | {
      readonly ok: false;
      readonly why:
        | "not-leader"
        | "transferring"
        | "uncommitted-limit"
        | "config-pending"
        | "config-invalid"
        | "term-not-committed"
        | "removed";
      readonly leader: NodeId | null;
      /** For `config-invalid`: what is wrong with the change. */
      readonly detail?: string;
    };

type Refusal = Extract<Proposed, { ok: false }>["why"];

function refused(state: RaftState, why: Refusal, detail?: string): Proposed {
  return { ok: false, why, leader: state.leader, ...(detail === undefined ? {} : { detail }) };
}

/** Matches the tracked peers to the latest configuration: starts replicating to new members, and stops for those that left. */
export function alignProgress(state: RaftState): void {
  const present = new Set(state.peers);
  for (const id of [...state.progress.keys()]) if (!present.has(id)) state.progress.delete(id);
  for (const id of state.peers) {
    if (!state.progress.has(id)) state.progress.set(id, newProgress(id, state.log.last, state.now));
  }
  state.flushWanted = true;
}

function appendOwn(state: RaftState, kind: Entry["kind"], data: Uint8Array, config: Config | null): Index {
  const entry: Entry = { term: state.term, index: state.log.last + 1, kind, data };
  appendEntry(state, entry, config);
  state.uncommittedBytes += entryBytes(entry);
  state.flushWanted = true;
  if (config !== null) alignProgress(state);
  return entry.index;
}

/**
 * Starts a new leader's term with an empty entry. Committing it also commits the entries of earlier terms, which the leader must not commit
 * by counting replicas (§3.6.2), and enables linearizable reads (§6.4).
 */
export function openTerm(state: RaftState): void {
  alignProgress(state);
  // Entries left uncommitted by earlier leaders count towards this leader's limit until they are committed. The sum is computed anew:
  // carrying it over from one term to the next has leaked in other implementations.
  state.uncommittedBytes = 0;
  for (let index = state.commit + 1; index <= state.log.last; index++)
    state.uncommittedBytes += entryBytes(state.log.entry(index) as Entry);
  state.termStart = appendOwn(state, "noop", new Uint8Array(0), null);
}

/** Why this member cannot accept proposals right now; null if it can. */
function proposalRefusal(state: RaftState): Refusal | null {
  if (state.role !== "leader") return state.removed || isGone(currentConfig(state), state.id) ? "removed" : "not-leader";
  return state.transferTo === null ? null : "transferring";
}

/** Appends a batch of proposals, or refuses all of them. */
export function propose(state: RaftState, data: readonly Uint8Array[]): Proposed {
  const refusal = proposalRefusal(state);
  if (refusal !== null) return refused(state, refusal);
  let bytes = 0;
  for (const one of data) bytes += one.length;
  // Empty payloads are always accepted. So is any payload while nothing else is uncommitted: one above the limit could otherwise never be
  // written.
  if (bytes > 0 && state.uncommittedBytes > 0 && state.uncommittedBytes + bytes > state.limits.maxUncommittedBytes) {
    return refused(state, "uncommitted-limit");
  }
  const first = state.log.last + 1;
  for (const one of data) appendOwn(state, "data", one, null);
  traceAppend(state, first);
  return { ok: true, term: state.term, first, last: state.log.last };
}

function traceAppend(state: RaftState, first: Index): void {
  state.options.trace?.({ node: state.id, term: state.term, event: "append", first, last: state.log.last });
}

/** Appends a membership change, if it is valid and no other one is in progress. */
export function proposeConfig(state: RaftState, change: ConfigChange): Proposed {
  const refusal = proposalRefusal(state);
  if (refusal !== null) return refused(state, refusal);
  // Only one change at a time (§4.1), and none until the leader has committed an entry of its own term. Without the second condition, a
  // leader could change a configuration that another leader has already replaced (Ongaro, raft-dev, 10 July 2015: the bug in single-server
  // changes).
  if (currentConfigIndex(state) > state.commit || isJoint(currentConfig(state))) return refused(state, "config-pending");
  if (state.commit < state.termStart) return refused(state, "term-not-committed");
  const next = applyChange(currentConfig(state), change);
  if ("error" in next) return refused(state, "config-invalid", next.error);
  const index = appendConfig(state, next);
  return { ok: true, term: state.term, first: index, last: index };
}

function appendConfig(state: RaftState, config: Config): Index {
  const index = appendOwn(state, "config", encodeConfig(config), config);
  traceAppend(state, index);
  return index;
}

/** Advances the commit index as far as the quorum and the term allow, and acts on the result. */
export function maybeCommit(state: RaftState): void {
  if (state.role !== "leader") return;
  const index = committedIndex(currentConfig(state), (id) => durableOf(state, id));
  if (index <= state.commit) return;
  // Only entries of the leader's own term are committed by counting replicas. Earlier ones are committed along with them (§3.6.2, figure
  // 3.7).
  if (state.log.term(index) !== state.term) return;
  for (let at = state.commit + 1; at <= index; at++) state.uncommittedBytes -= entryBytes(state.log.entry(at) as Entry);
  assert(state.uncommittedBytes >= 0, () => `${state.uncommittedBytes} bytes are uncommitted after entry ${index}`);
  setCommit(state, index);
  state.flushWanted = true;
  advanceReads(state);
  afterCommit(state);
}

/**
 * Acts on a committed configuration: leaves a joint one automatically, and steps down if this leader is not a voter of the final one
 * (§4.2.2).
 */
function afterCommit(state: RaftState): void {
  const config = currentConfig(state);
  if (currentConfigIndex(state) > state.commit) return;
  if (isJoint(config)) {
    // This entry ignores the limit on uncommitted data: leaving the joint configuration is what restores progress.
    appendConfig(state, leaveJoint(config));
    maybeCommit(state); // by the final configuration, more entries may be committed already
    return;
  }
  if (isVoter(config, state.id)) return;
  feedAll(state); // so that the others learn that the configuration is committed
  const successor = state.progress.get(bestSuccessor(state, config.voters) ?? "");
  if (successor?.match === state.log.last) sendTimeoutNow(state, successor);
  becomeFollower(state, state.term, null);
}

/** Marks a peer that has lost acknowledged entries. No quorum counts it from now on. */
function markPeerAmnesiac(state: RaftState, progress: Progress): void {
  if (progress.amnesiac) return;
  progress.amnesiac = true;
  state.amnesiaTotal++;
  state.options.trace?.({ node: state.id, term: state.term, event: "amnesia", of: progress.id });
}

/**
 * Updates what any reply shows about a peer: that it is alive, whether it has restarted, and which read round it confirms.
 *
 * A log that ends before the acknowledged index means lost data only if the peer has restarted since. Otherwise the reply is merely
 * delayed.
 */
function updatePeer(state: RaftState, progress: Progress, reply: AppendReply | HeartbeatReply): void {
  progress.active = true;
  if (reply.boot > progress.boot) {
    progress.regained = 0;
    if (progress.boot > 0 && (reply.amnesiac || reply.lastIndex < progress.match)) {
      // The peer acknowledged more than this in the current term, or may have, so its disk has lost entries. The heartbeat must be sent
      // before `match` is reset: it carries the commit index that shows the peer its loss. Once the log is filled again, nothing would tell
      // the peer not to vote.
      markPeerAmnesiac(state, progress);
      sendHeartbeat(state, progress);
      progress.match = 0;
      becomeProbe(progress);
      progress.next = Math.min(reply.lastIndex, state.log.last) + 1;
    } else if (progress.boot > 0 && progress.state === "replicate") {
      becomeProbe(progress); // whatever was in flight before the restart is lost
    }
    progress.boot = reply.boot;
  }
  // A delayed reply from before the peer regained its memory, or from before it lost it again, must not change the verdict back.
  const regained = reply.regained ?? 0;
  if (reply.amnesiac && regained >= progress.regained) markPeerAmnesiac(state, progress);
  else if (!reply.amnesiac && regained > progress.regained) progress.amnesiac = false;
  progress.regained = Math.max(progress.regained, regained);
  if (reply.readSeq > progress.readAck && !progress.amnesiac) {
    progress.readAck = Math.min(reply.readSeq, state.readSeq);
    advanceReads(state);
  }
}

/** Updates the progress of a peer, and commits what a quorum now has. */
export function handleAppendReply(state: RaftState, reply: AppendReply): void {
  const progress = state.progress.get(reply.from);
  if (state.role !== "leader" || progress === undefined) return;
  if (reply.accepted && reply.index > state.log.last) {
    protocolError(state, reply, "acknowledges entries beyond the end of the log");
    return;
  }
  updatePeer(state, progress, reply);
  if (state.role !== "leader") return;
  state.flushWanted = true;
  if (reply.accepted) accepted(state, progress, reply);
  else rejected(state, progress, reply);
}

function rejected(state: RaftState, progress: Progress, reply: AppendReply): void {
  // Both sides skip whole terms: the peer's hint names the term at that index in its log, and here we look up where our log can still match
  // it.
  const hint = reply.hintTerm > 0 ? state.log.lastAtMost(reply.hintIndex, reply.hintTerm).index : reply.hintIndex;
  if (reject(progress, reply.prevIndex, hint)) traceProgress(state, progress);
}

function accepted(state: RaftState, progress: Progress, reply: AppendReply): void {
  const advanced = acknowledge(progress, reply.index);
  if (progress.state === "probe" && (advanced || reply.index === progress.next - 1)) {
    becomeReplicate(progress);
    traceProgress(state, progress);
  } else if (progress.state === "snapshot" && progress.match >= state.log.missing) {
    // Resume as soon as the peer has reached the retained log, whatever index that is. Waiting for the index of the offered snapshot would
    // let the log move on and open the gap again.
    becomeProbe(progress);
    progress.next = progress.match + 1;
    becomeReplicate(progress);
    traceProgress(state, progress);
  } else if (progress.state === "replicate") {
    freeInflight(progress, reply.index);
  }
  if (!advanced) return;
  catchUpRound(state, progress);
  if (state.transferTo === progress.id) completeTransfer(state, progress);
  maybeCommit(state);
}

/**
 * Measures catch-up rounds (§4.2.1). A round ends when the peer has everything that the log contained when the round began.
 *
 * If the peer then has the whole log, the next round has nothing to catch up with and takes no time. It must not wait for the next write,
 * or a learner could not be promoted in a quiet cluster.
 */
function catchUpRound(state: RaftState, progress: Progress): void {
  if (progress.match < progress.roundTarget) return;
  progress.roundTicks = progress.match === state.log.last ? 0 : state.now - progress.roundStart;
  beginRound(state, progress);
}

/** Whether a learner can become a voter: it can be dialled, and would not delay commits. */
export function isCaughtUp(state: RaftState, progress: Progress): boolean {
  // Its own connection is enough to replicate, but two voters that cannot be dialled could not reach each other.
  if (currentConfig(state).learners.includes(progress.id) && state.options.canDial?.(progress.id) === false) return false;
  const near = progress.match >= state.log.last - state.limits.learnerMaxLag;
  return (
    near && progress.state === "replicate" && isAround(progress) && !progress.amnesiac && progress.roundTicks <= state.limits.electionTicks
  );
}

/** Promotes learners that were added with `promote: auto` and have caught up. */
export function promoteLearners(state: RaftState): void {
  const config = currentConfig(state);
  if (config.autoPromote === undefined) return;
  const ready = config.autoPromote.filter((id) => {
    const progress = state.progress.get(id);
    return progress !== undefined && isCaughtUp(state, progress);
  });
  if (ready.length === 0) return;
  // If the change is refused, for example because another one is in progress, the next tick tries again.
  proposeConfig(state, { add: ready.map((id) => ({ id, meta: config.meta[id] ?? "", as: "voter" as const })) });
}

/** Tells the successor to start an election once it has the complete log (§3.10). */
export function completeTransfer(state: RaftState, progress: Progress): void {
  if (state.transferSent || progress.match < state.log.last) return;
  state.transferSent = true;
  sendTimeoutNow(state, progress);
}

/** Lets a peer start an election at once. Without the complete log it would lose, and nobody would lead for a while. */
function sendTimeoutNow(state: RaftState, { id, match }: Progress): void {
  assert(match === state.log.last, () => `${id} is to take over with ${match} of ${state.log.last} entries`);
  send(state, { kind: "timeoutNow", to: id });
}

/** Resumes replication to a peer that answers again. */
export function handleHeartbeatReply(state: RaftState, reply: HeartbeatReply): void {
  const progress = state.progress.get(reply.from);
  if (state.role !== "leader" || progress === undefined) return;
  updatePeer(state, progress, reply);
  if (state.role !== "leader") return;
  // The peer is reachable, so retry a probe or a window of appends that may have been lost.
  progress.paused = false;
  // A peer that has forgotten something learns only from appends what is committed.
  if (progress.state === "replicate" && (progress.match < state.log.last || progress.amnesiac)) progress.nudge = true;
  state.flushWanted = true;
}

/** Handles the report that a peer could not fetch a snapshot. */
export function handleSnapshotReply(state: RaftState, reply: SnapshotReply): void {
  const progress = state.progress.get(reply.from);
  if (state.role !== "leader" || progress === undefined) return;
  progress.active = true;
  if (!reply.ok) snapshotFailed(state, progress, reply.id);
}

/** Returns to probing after a failed snapshot transfer. The next probe shows whether a snapshot is still needed. */
function snapshotFailed(state: RaftState, progress: Progress, id: string): void {
  if (progress.state !== "snapshot" || progress.offered?.id !== id) return;
  becomeProbe(progress);
  progress.next = progress.match + 1;
  progress.paused = true; // until the next reply, so that a failing transfer is not retried in a tight loop
  traceProgress(state, progress);
}
