/**
 * Changes of role and term. Every change of term goes through `reset`, so that no state of one term (vote, leader, votes received, reads,
 * leadership transfer) survives into the next.
 */
import { assert } from "../invariant.ts";
import { type ReadFailure, type RaftState, drawTimeout, send } from "./state.ts";
import type { NodeId, Term, Role } from "./types.ts";

/** Fails all pending reads at once, so that their callers need not wait for a timeout. */
export function failReads(state: RaftState, why: ReadFailure["why"]): void {
  for (const read of state.pendingReads) {
    if (read.from === state.id) state.readsFailed.push({ ctx: read.ctx, why });
    else send(state, { kind: "readReply", to: read.from, ctx: read.ctx, index: 0, ok: false });
  }
  for (const read of state.forwardedReads) state.readsFailed.push({ ctx: read.ctx, why });
  state.pendingReads = [];
  state.forwardedReads = [];
}

/** Clears the state that belongs to a term or a role. */
function reset(state: RaftState, term: Term): void {
  assert(term >= state.term, () => `term decreases from ${state.term} to ${term}`);
  failReads(state, "leader-changed");
  if (term !== state.term) {
    state.term = term;
    state.vote = null;
  }
  state.leader = null;
  state.electionElapsed = 0;
  state.heartbeatElapsed = 0;
  drawTimeout(state);
  state.votes.clear();
  state.unanimous = false;
  state.progress.clear();
  state.termStart = 0;
  state.uncommittedBytes = 0;
  state.transferTo = null;
  state.transferElapsed = 0;
  state.transferSent = false;
  state.readSeq = 0;
}

function setRole(state: RaftState, role: Role): void {
  state.role = role;
  state.options.trace?.({ node: state.id, term: state.term, event: "role", role, leader: state.leader });
}

/**
 * Becomes a follower in `term`.
 * @param leader null if it is not known yet
 */
export function becomeFollower(state: RaftState, term: Term, leader: NodeId | null): void {
  reset(state, term);
  state.leader = leader;
  setRole(state, "follower");
}

/**
 * Forgets the leader and earlier votes, but keeps the term and the vote. A pre-candidate that remembers a leader would never campaign again
 * (etcd issue 8334).
 */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== "leader", () => "a leader cannot campaign");
  failReads(state, "no-leader");
  state.leader = null;
  state.votes.clear();
  state.electionElapsed = 0;
  drawTimeout(state);
  setRole(state, "preCandidate");
}

/** Begins a new term and votes for itself. */
export function becomeCandidate(state: RaftState): void {
  assert(state.role !== "leader", () => "a leader cannot campaign");
  reset(state, state.term + 1);
  state.vote = state.id;
  setRole(state, "candidate");
}

/** Becomes the leader of the current term. `openTerm` must follow. */
export function becomeLeaderRole(state: RaftState): void {
  assert(state.role === "candidate", () => `a ${state.role} cannot become leader`);
  const { term } = state;
  reset(state, term);
  state.leader = state.id;
  setRole(state, "leader");
}
