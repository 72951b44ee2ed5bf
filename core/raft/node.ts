/**
 * One member's Raft consensus as a pure state machine, without clock, threads, sockets or disk.
 *
 * The host passes in messages (`step`), the passage of time (`tick`) and requests of its clients (`propose`, `readIndex`). While `hasReady`
 * is true, it takes a `Ready` and carries out what that contains. All calls are synchronous, and the result depends only on the inputs and
 * the injected random numbers.
 *
 * Source: Diego Ongaro, "Consensus: Bridging Theory and Practice" (2014), cited as §n. docs/internals/raft.md explains what a host must do, and
 * where and why this implementation differs from the dissertation.
 */
import { unreachable, verify } from "../invariant.ts";
import { markAmnesiac, outdated, regain } from "./amnesia.ts";
import type { ConfigChange } from "./config-change.ts";
import {
  campaign,
  handlePreVote,
  handleTimeoutNow,
  handleVote,
  handleVoteReply,
  isSticky,
  leaderGone,
  mayCampaign,
  refuseVote,
} from "./election.ts";
import { handleAppend, handleHeartbeat, handleSnapshotOffer, rejectAppend, snapshotInstalled } from "./follower.ts";
import { type Remembered, checkStep } from "./invariants.ts";
import { type Proposed, handleAppendReply, handleHeartbeatReply, handleSnapshotReply, propose, proposeConfig } from "./leader.ts";
import type { Message } from "./messages.ts";
import { becomeProbe } from "./progress.ts";
import { type ReadRequested, handleReadReply, handleReadRequest, readIndex } from "./reads.ts";
import { type Ready, applied, compacted, hasReady, persisted, takeReady } from "./ready.ts";
import { lacksSnapshot } from "./replication.ts";
import { becomeFollower } from "./roles.ts";
import { type ConfigAt, type Options, type RaftState, cloneState, configAt, createState, currentConfig, dropped } from "./state.ts";
import { type Status, statusOf } from "./status.ts";
import { tick } from "./timers.ts";
import { type TransferResult, transferLeadership } from "./transfer.ts";
import type { Index, NodeId, SnapshotMeta, Term } from "./types.ts";

/** One member of a Raft cluster. */
export class RaftNode {
  readonly #state: RaftState;
  /** For the checks after each step; null until the first one. */
  #before: Remembered | null = null;
  readonly #check = (): void => {
    this.#before = checkStep(this.#state, this.#before);
  };

  /** @throws InvariantError when the restored state is inconsistent */
  constructor(options: Options, state: RaftState = createState(options)) {
    this.#state = state;
    // A sole voter wins every election, so it campaigns at the first tick.
    const config = currentConfig(state);
    const alone = config.voters.length === 1 && config.voters[0] === state.id && config.outgoing.length === 0;
    if (alone && state.now === 0 && mayCampaign(state)) state.electionElapsed = state.electionTimeout;
  }

  /**
   * Advances the clock.
   * @param elapsed whole ticks of a monotonic clock since the last call; more than one after a pause
   */
  tick(elapsed = 1): void {
    tick(this.#state, elapsed);
    verify(this.#check);
  }

  /** Handles a message from a peer. Accepts any well-formed message in any state, and never throws because of its content. */
  step(message: Message): void {
    receive(this.#state, message);
    verify(this.#check);
  }

  /**
   * Appends a batch of entries, or refuses all of them. Returns at once: the proposal has succeeded when an entry with the returned term is
   * applied at the returned index.
   */
  propose(data: readonly Uint8Array[]): Proposed {
    const proposed = propose(this.#state, data);
    verify(this.#check);
    return proposed;
  }

  /** Proposes a membership change. Its outcome is known in the same way as that of `propose`. */
  proposeConfig(change: ConfigChange): Proposed {
    const proposed = proposeConfig(this.#state, change);
    verify(this.#check);
    return proposed;
  }

  /** Begins to transfer leadership to another voter (§3.10). Has failed if this member still leads after an election timeout. */
  transferLeadership(to: NodeId): TransferResult {
    const result = transferLeadership(this.#state, to);
    verify(this.#check);
    return result;
  }

  /**
   * Requests a linearizable read (§6.4). A later Ready contains the index that must be applied before the read, or the failure.
   * @param ctx identifies the read and must be unique forever, for example member id, boot number and counter
   */
  readIndex(ctx: string): ReadRequested {
    const requested = readIndex(this.#state, ctx);
    verify(this.#check);
    return requested;
  }

  /** Starts an election now, as if the election timeout had passed. */
  campaign(): void {
    campaign(this.#state, false);
    verify(this.#check);
  }

  /** Hint from the transport that recent messages to this peer are probably lost. */
  unreachable(peer: NodeId): void {
    const progress = this.#state.progress.get(peer);
    if (progress?.state === "replicate") becomeProbe(progress);
    verify(this.#check);
  }

  /** Hint from the transport that this peer's process has ended. If it is wrong, the worst result is an unnecessary election. */
  leaderGone(peer: NodeId): void {
    leaderGone(this.#state, peer);
    verify(this.#check);
  }

  /** Reports that this Ready and all earlier ones are durable. */
  persisted(seq: number): void {
    persisted(this.#state, seq);
    verify(this.#check);
  }

  /** Reports that the state machine has applied all entries up to `index`. */
  applied(index: Index): void {
    applied(this.#state, index);
    verify(this.#check);
  }

  /**
   * Reports a durable snapshot, so that the log up to `meta.index` can be dropped. The snapshot must contain the configuration returned by
   * `configAt(meta.index)`.
   */
  compacted(meta: SnapshotMeta): void {
    compacted(this.#state, meta);
    verify(this.#check);
  }

  /**
   * Reports the end of a snapshot installation. With `ok`, the snapshot is durable, marked in the log and loaded into the state machine;
   * otherwise the attempt was abandoned. Must be called exactly once for every snapshot named by `Ready.install`, including those that a
   * newer offer replaced.
   */
  snapshotInstalled(id: string, ok: boolean): void {
    snapshotInstalled(this.#state, id, ok);
    verify(this.#check);
  }

  /**
   * Reports that a committed entry was proposed after this start, for example because it contains a random number of this start. It ends the
   * amnesia with which a member has started; see amnesia.ts.
   */
  regain(index: Index): void {
    regain(this.#state, index);
    verify(this.#check);
  }

  /** Reports that another member has met a start of this one that the copy on its disk does not know. */
  outdated(): void {
    outdated(this.#state);
    verify(this.#check);
  }

  /** Reports that another process acts as this member, or has done so. This one must not vote any more; see amnesia.ts. */
  displaced(): void {
    markAmnesiac(this.#state);
    verify(this.#check);
  }

  /** Whether there may be work for the host, so that `ready` should be called. */
  hasReady(): boolean {
    return hasReady(this.#state);
  }

  /** Takes everything that the host has to do next. */
  ready(): Ready {
    const ready = takeReady(this.#state);
    verify(this.#check);
    return ready;
  }

  /** Whether new members wait for a snapshot, because the log has released what they need. The host has to take one. */
  get lacksSnapshot(): boolean {
    return lacksSnapshot(this.#state);
  }

  /** Returns a copy of the state for metrics and operators. */
  status(): Status {
    return statusOf(this.#state);
  }

  /**
   * The configuration in force at `index`, for the header of a snapshot; undefined if it is no longer known, which is only possible below
   * the applied index.
   */
  configAt(index: Index): ConfigAt | undefined {
    return configAt(this.#state, index);
  }

  /** The live state, for checkers. Must not be modified. */
  inspect(): Readonly<RaftState> {
    return this.#state;
  }

  /** Copies the node with its state and random numbers, for simulations that explore different futures. */
  clone(): RaftNode {
    const copy = new RaftNode(this.#state.options, cloneState(this.#state));
    copy.#before = this.#before;
    return copy;
  }
}

function receive(state: RaftState, message: Message): void {
  if (message.to !== state.id || message.from === state.id) return dropped(state, message, "not addressed to this member");
  const boot = state.boots.get(message.from) ?? 0;
  // The sender may have made promises before this boot that a later one, started from an older copy of its disk, does not know.
  if (message.boot < boot) return dropped(state, message, "from an earlier boot");
  if (message.boot > boot) state.boots.set(message.from, message.boot);
  if (message.term > state.term && !adoptTerm(state, message)) return;
  if (message.term < state.term && !isValidInLaterTerm(message)) return answerOutdated(state, message);
  dispatch(state, message);
}

/**
 * Adopts the newer term of a message.
 * @returns false if the message must be ignored instead
 */
function adoptTerm(state: RaftState, message: Message): boolean {
  switch (message.kind) {
    case "preVote":
      return true; // proposes a term that no member has adopted yet
    case "preVoteReply":
      if (!message.granted) followTerm(state, message.term);
      return true;
    case "vote":
      if (!message.transfer && isSticky(state)) {
        dropped(state, message, "a leader was heard recently");
        return false;
      }
      followTerm(state, message.term);
      return true;
    case "append":
    case "heartbeat":
    case "snapshotOffer":
      becomeFollower(state, message.term, message.from);
      return true;
    default:
      followTerm(state, message.term);
      return true;
  }
}

/**
 * Adopts a newer term without a known leader. The election timer keeps running: only a message from a leader or a granted vote resets it
 * (§3.4). Otherwise a member that campaigns often, but cannot win because its log is short, would keep members with a complete log from
 * campaigning.
 */
function followTerm(state: RaftState, term: Term): void {
  const { role, electionElapsed, electionTimeout } = state;
  becomeFollower(state, term, null);
  if (role === "leader") return;
  state.electionElapsed = electionElapsed;
  state.electionTimeout = electionTimeout;
}

/**
 * Messages that are still useful in a later term: a confirmed read stays confirmed, a pre-vote is refused with a reason, and a pledge names
 * the term for which it was given.
 */
function isValidInLaterTerm(message: Message): boolean {
  if (message.kind === "preVoteReply") return message.pledge !== undefined;
  return message.kind === "preVote" || message.kind === "readReply" || message.kind === "readRequest";
}

/**
 * Answers a message of an earlier term, so that its sender learns the current one. With pre-vote and check-quorum enabled, silence could
 * block the cluster (etcd issue 8501).
 *
 * The reply contains no read round number. By the time it arrives, the sender may lead again and mistake the number for one of its new
 * term.
 */
function answerOutdated(state: RaftState, message: Message): void {
  switch (message.kind) {
    case "append":
      return rejectAppend(state, message.from, message.prevIndex, 0, 0, 0);
    case "heartbeat":
    case "snapshotOffer":
      return rejectAppend(state, message.from, 0, 0, 0, 0);
    case "vote":
      return refuseVote(state, message);
    default:
      return dropped(state, message, "from an earlier term");
  }
}

function dispatch(state: RaftState, message: Message): void {
  switch (message.kind) {
    case "preVote":
      return handlePreVote(state, message);
    case "vote":
      return handleVote(state, message);
    case "preVoteReply":
    case "voteReply":
      return handleVoteReply(state, message);
    case "append":
      return handleAppend(state, message);
    case "appendReply":
      return handleAppendReply(state, message);
    case "heartbeat":
      return handleHeartbeat(state, message);
    case "heartbeatReply":
      return handleHeartbeatReply(state, message);
    case "timeoutNow":
      return handleTimeoutNow(state, message);
    case "snapshotOffer":
      return handleSnapshotOffer(state, message);
    case "snapshotReply":
      return handleSnapshotReply(state, message);
    case "readRequest":
      return handleReadRequest(state, message);
    case "readReply":
      return handleReadReply(state, message);
    default:
      return unreachable(message);
  }
}
