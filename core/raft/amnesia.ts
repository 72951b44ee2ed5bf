/**
 * Members that have forgotten what they promised: their disk is an older copy of itself, or has lost data.
 *
 * Such a member receives the log like any other, but neither votes nor campaigns, and no quorum counts it. For the others it is a member
 * that crashed at the moment up to which its disk remembers. Two things can be missing: entries that it acknowledged, and votes that it
 * gave. Filling up the log brings back only the entries. It may take part again in one of two cases:
 *
 * 1. **An entry E that was proposed after this start is committed, without this member being counted, and is in its log** (`regain`). The
 *    quorum of E shares a member Z with the voters of every other election, and Z is not this member. So a candidate to which a forgotten
 *    vote was given can no longer win: its log was complete before this start and lacks E, which Z has or whose term Z has left behind. And
 *    every entry that was committed with a forgotten acknowledgement is before E in the log.
 * 2. **All voters have agreed to one election** (`mayPledge`), after the directories of several members were copied. There is no quorum
 *    without them then. But the new leader's log is at least as complete as each of theirs, and a candidate with a forgotten vote would
 *    have refused. Only members that had stopped before they were copied take part in this, and only if no other voter has met a later
 *    start of them. So nothing is missing, unless several copies are out of date and all members that could know it are copies too.
 */
import { assert } from "../invariant.ts";
import { becomeFollower } from "./roles.ts";
import { type RaftState, currentConfig } from "./state.ts";
import type { Config, Index, NodeId } from "./types.ts";

/** Number of election timeouts in which any other member would have connected to a copy. */
const LONELY_TIMEOUTS = 3;

/**
 * Marks this member as having lost acknowledged data.
 *
 * It must not crash (etcd issue 10166), and it must not silently repair itself either. Only the next start can bring it back, because the
 * entry that proves it must be newer than the loss.
 */
export function markAmnesiac(state: RaftState): void {
  state.regainable = false;
  state.intact = false;
  // What it has asked for as a candidate or confirmed as a leader, it may have promised to others too.
  if (state.role !== "follower") becomeFollower(state, state.term, null);
  if (state.amnesiac) return;
  state.amnesiac = true;
  state.amnesiaTotal++;
  state.options.trace?.({ node: state.id, term: state.term, event: "amnesia", of: state.id });
}

/** Handles the host's report that another member has met a later start of this one: the copy on its disk is not complete. */
export function outdated(state: RaftState): void {
  state.intact = false;
}

/** Ends the amnesia. @param index the log is known to contain everything that was committed up to here */
export function endAmnesia(state: RaftState, index: Index): void {
  if (!state.amnesiac) return;
  assert(index <= state.log.last, () => `the log is to be complete up to ${index}, but ends at ${state.log.last}`);
  state.amnesiac = false;
  state.regained = index;
  state.options.trace?.({ node: state.id, term: state.term, event: "regained", index });
}

/**
 * Handles the host's report of an entry that was proposed after this start; see case 1 above.
 * @param index must be committed
 */
export function regain(state: RaftState, index: Index): void {
  // What was lost after this start may be newer than the entry.
  if (state.regainable && index <= state.commit) endAmnesia(state, index);
}

/**
 * Whether this member may agree to an election on the condition that all voters do; see case 2 above. A voter that has met a later start of
 * this member refuses to talk to it, so it must have heard all of them.
 */
export function mayPledge(state: RaftState): boolean {
  const { voters, outgoing } = currentConfig(state);
  return mayHope(state) && [...voters, ...outgoing].every((id) => id === state.id || state.boots.has(id));
}

/** Whether this member may start an election that needs all voters to agree. For a sole voter, see `regainAlone`. */
export function mayHope(state: RaftState): boolean {
  return state.amnesiac && state.intact && !isAlone(currentConfig(state), state.id);
}

function isAlone({ voters, outgoing }: Config, id: NodeId): boolean {
  return voters.length === 1 && voters[0] === id && outgoing.length === 0;
}

/**
 * A sole voter has no peer that could remember more, so it simply continues. It waits for a moment, because the copy may be older than the
 * other members of its cluster: a message from one shows that it is not alone.
 */
export function regainAlone(state: RaftState): void {
  if (!state.regainable || !isAlone(currentConfig(state), state.id)) return;
  if (state.now < LONELY_TIMEOUTS * state.limits.electionTicks || state.boots.size > 0) return;
  endAmnesia(state, state.log.last);
  state.electionElapsed = state.electionTimeout;
}
