/**
 * Leader election: when a member may campaign, when it grants a vote, and how votes are counted.
 *
 * Sources: Raft dissertation §3.4 (elections), §3.6.1 (election restriction), §3.10 (leadership transfer), §4.2.3 (disruptive servers),
 * §9.6 (pre-vote).
 */
import { assert, verify } from "../invariant.ts";
import { endAmnesia, mayHope, mayPledge } from "./amnesia.ts";
import { isGone } from "./config-change.ts";
import { checkElection } from "./invariants.ts";
import { openTerm } from "./leader.ts";
import type { TimeoutNow, VoteReply, VoteRequest } from "./messages.ts";
import { electionResult } from "./quorum.ts";
import { becomeCandidate, becomeFollower, becomeLeaderRole, becomePreCandidate } from "./roles.ts";
import type { NodeId } from "./types.ts";
import { type RaftState, configAt, currentConfig, isInstalling, mayVoteSomewhere, send, sendAfterPersist } from "./state.ts";

/**
 * Leader stickiness (§4.2.3): a member that has heard a leader within the election timeout refuses votes and pre-votes, so that a removed
 * or partly disconnected member cannot depose a working leader.
 */
export function isSticky(state: RaftState): boolean {
  return state.role === "leader" || state.leaderSilence < state.limits.electionTicks;
}

/**
 * A member with a hanging disk must not campaign: its vote requests wait for the write and would never be sent, while its new term would
 * still disrupt the cluster.
 */
function isDiskStalled(state: RaftState): boolean {
  const oldest = state.inflight[0];
  return oldest !== undefined && state.now - oldest.at > state.limits.electionTicks;
}

/** Whether this member may start an election. */
export function mayCampaign(state: RaftState): boolean {
  if (state.role === "leader" || state.removed || isInstalling(state)) return false;
  if (state.amnesiac && !mayHope(state)) return false;
  // A new member replays all earlier configurations. If its id had been used before, one of them could make it a quorum of its own
  // (openraft FAQ, "reuse of a node id"). It is safe once its log contains the entry that added it. Waiting until that entry is committed
  // would be too strict: the new member may have the longest log, and then nobody else can win the election that commits the entry.
  if (state.log.last < state.options.restored.joinIndex) return false;
  return mayVoteSomewhere(state) && !isDiskStalled(state);
}

/**
 * Handles a hint that the leader's process has ended, so that the cluster need not wait for the election timeout.
 *
 * This member stops waiting for the leader. To avoid split votes, the voters campaign in the order of their ids, one heartbeat interval
 * apart. If the hint was wrong, nothing breaks: the members that still hear the leader refuse their votes, and its next message is accepted
 * as usual.
 */
export function leaderGone(state: RaftState, peer: NodeId): void {
  if (state.role !== "follower" || state.leader !== peer) return;
  const { electionTicks, heartbeatTicks } = state.limits;
  const { voters, outgoing } = currentConfig(state);
  const rank = [...new Set([...voters, ...outgoing])]
    .filter((id) => id !== peer)
    .toSorted()
    .indexOf(state.id);
  state.leader = null;
  state.leaderSilence = electionTicks;
  if (rank >= 0) state.electionElapsed = Math.max(state.electionElapsed, state.electionTimeout - 1 - rank * heartbeatTicks);
}

/**
 * Starts an election, with a pre-vote first if that is enabled.
 * @param transfer the leader requested the election (§3.10): the pre-vote is skipped, and stickiness does not apply
 */
export function campaign(state: RaftState, transfer: boolean): void {
  if (!mayCampaign(state)) return;
  if (state.options.preVote && !transfer) becomePreCandidate(state);
  else becomeCandidate(state);
  requestVotes(state, transfer);
}

function requestVotes(state: RaftState, transfer: boolean): void {
  const pre = state.role === "preCandidate";
  state.options.trace?.({ node: state.id, term: state.term, event: "campaign", transfer, pre });
  const { last: lastIndex, lastTerm } = state.log;
  const config = currentConfig(state);
  for (const to of state.peers) {
    // Learners are not asked. A voter that does not know yet that it was promoted is asked, and votes.
    if (!config.voters.includes(to) && !config.outgoing.includes(to)) continue;
    // A vote request must wait until the new term is durable. Otherwise this member could crash, ask again in the same term with a shorter
    // log, and count votes that were granted to the longer one. A pre-vote changes no state, and can be sent at once.
    if (pre) send(state, { kind: "preVote", to, term: state.term + 1, lastTerm, lastIndex, transfer });
    else sendAfterPersist(state, { kind: "vote", to, lastTerm, lastIndex, transfer });
  }
  if (pre) state.votes.set(state.id, state.amnesiac ? "pledge" : true);
  else ownVoteDurable(state);
  tally(state);
}

/** Counts this member's own vote once it is durable, like any other vote. */
export function ownVoteDurable(state: RaftState): void {
  if (state.role !== "candidate" || state.votes.has(state.id)) return;
  if (state.durableTerm !== state.term || state.durableVote !== state.id) return;
  state.votes.set(state.id, state.amnesiac ? "pledge" : true);
  tally(state);
}

function tally(state: RaftState): void {
  if (state.role !== "candidate" && state.role !== "preCandidate") return;
  // Only voters of the latest configuration count, so a candidate outside of it gains nothing from its own vote.
  const result = electionResult(currentConfig(state), state.votes, state.amnesiac);
  if (result === "pending") return;
  if (result === "lost") {
    const { electionElapsed } = state;
    becomeFollower(state, state.term, null);
    state.electionElapsed = electionElapsed;
    return;
  }
  if (state.role === "preCandidate") {
    becomeCandidate(state);
    requestVotes(state, false);
    return;
  }
  assert(
    state.durableTerm === state.term && state.durableVote === state.id,
    () => `${state.id} leads term ${state.term} by a vote that it may forget`,
  );
  verify(() => checkElection(state));
  becomeLeaderRole(state);
  if (result === "unanimous") {
    state.unanimous = true;
    endAmnesia(state, state.log.last);
  }
  openTerm(state);
}

/** Whether a committed configuration shows that the candidate was removed. */
function knowsRemoved(state: RaftState, id: string): boolean {
  const committed = configAt(state, state.commit);
  return committed !== undefined && isGone(committed.config, id);
}

/**
 * Answers a pre-vote, which never changes this member's term or vote. A granted reply carries the proposed term, a refusal this member's
 * own term. Every pre-vote is answered (etcd issue 8243).
 */
export function handlePreVote(state: RaftState, request: VoteRequest): void {
  const removed = knowsRemoved(state, request.from);
  const newer = request.term > state.term;
  const free = newer || state.vote === request.from || (state.vote === null && state.leader === null);
  const agrees =
    free &&
    request.term >= state.term &&
    !removed &&
    (request.transfer || !isSticky(state)) &&
    state.log.isUpToDate(request.lastIndex, request.lastTerm);
  const granted = agrees && !state.amnesiac;
  state.options.trace?.({ node: state.id, term: state.term, event: "vote", to: request.from, granted, pre: true });
  const pledge = agrees && mayPledge(state) ? { pledge: request.term } : {};
  send(state, { kind: "preVoteReply", to: request.from, term: granted ? request.term : state.term, granted, removed, ...pledge });
}

/**
 * Answers a vote request of the current term. Learners vote when asked, since they may have been promoted without knowing it yet (etcd
 * raft, campaign_learner_must_vote.txt).
 */
export function handleVote(state: RaftState, request: VoteRequest): void {
  const free = state.vote === request.from || (state.vote === null && state.leader === null);
  const agrees = free && state.log.isUpToDate(request.lastIndex, request.lastTerm);
  const granted = agrees && !state.amnesiac;
  const pledged = agrees && mayPledge(state);
  if (granted || pledged) {
    assert(state.vote === null || state.vote === request.from, () => `${state.id} votes for ${request.from} after ${state.vote}`);
    state.vote = request.from;
    state.electionElapsed = 0;
  }
  state.options.trace?.({ node: state.id, term: state.term, event: "vote", to: request.from, granted, pre: false });
  const pledge = pledged ? { pledge: request.term } : {};
  sendAfterPersist(state, { kind: "voteReply", to: request.from, granted, removed: knowsRemoved(state, request.from), ...pledge });
}

/** Refuses a vote request of an earlier term. The reply carries the current term, so that an outdated candidate can catch up. */
export function refuseVote(state: RaftState, request: VoteRequest): void {
  sendAfterPersist(state, { kind: "voteReply", to: request.from, granted: false, removed: knowsRemoved(state, request.from) });
}

/** Counts a vote or pre-vote, if this member is still campaigning for it. */
export function handleVoteReply(state: RaftState, reply: VoteReply): void {
  if (reply.removed) state.removed = true;
  const asked = reply.kind === "preVoteReply" ? "preCandidate" : "candidate";
  if (state.role !== asked) return;
  const term = asked === "preCandidate" ? state.term + 1 : state.term;
  if ((reply.granted && reply.term !== term) || (reply.pledge !== undefined && reply.pledge !== term)) return;
  if (state.votes.has(reply.from)) return; // only the first reply of each member counts
  state.votes.set(reply.from, reply.granted || (reply.pledge === undefined ? false : "pledge"));
  tally(state);
}

/** Starts an election at the request of the leader (§3.10). */
export function handleTimeoutNow(state: RaftState, message: TimeoutNow): void {
  if (state.role === "leader" || state.leader !== message.from) return;
  campaign(state, true);
}
