/**
 * The complete state of one member as plain data, and the operations on it that all other modules share.
 *
 * Each module (roles, election, replication, follower, reads, transfer, ready) is a set of functions on this object; `RaftNode` is their
 * public interface. The state contains no promises, callbacks or timers, so that a node can be cloned, hashed and explored by a model
 * checker.
 *
 * Invariants between calls:
 * - snapshot <= applied <= applyCursor <= min(commit, stable)
 * - stable <= handed <= log.last
 * - log.offset <= snapshot
 * - `configs` is in ascending order of index, and only its last element can be uncommitted.
 */
import { assert } from "../invariant.ts";
import { EMPTY_CONFIG, compareIds, decodeConfig, isVoter, membersOf } from "./config-change.ts";
import { type Limits, checkLimits } from "./limits.ts";
import { RaftLog } from "./log.ts";
import type { Message } from "./messages.ts";
import { type Progress, cloneProgress } from "./progress.ts";
import type { Prng } from "./prng.ts";
import type { TraceEvent } from "./trace.ts";
import type { Config, Entry, HardState, Index, NodeId, SnapshotMeta, Term, Role } from "./types.ts";

/** Configuration of a node. */
export interface Options {
  readonly id: NodeId;
  readonly limits: Limits;
  readonly prng: Prng;
  /** Ask for pre-votes before an election (§9.6), so that a partitioned member does not disrupt the cluster when it returns. */
  readonly preVote: boolean;
  /** A leader steps down if it does not hear a majority within an election timeout (§6.2). */
  readonly checkQuorum: boolean;
  /** 0 to 100, usually 100. A member with priority p waits (100 - p) % of the election timeout longer before it campaigns. */
  readonly priority: number;
  readonly restored: Restored;
  /** Whether this node can open a connection to a learner, which is not promoted otherwise. Default: true. Must not call the node. */
  readonly canDial?: (id: NodeId) => boolean;
  /** Receives every state transition, synchronously. Must not call the node. */
  readonly trace?: (event: TraceEvent) => void;
}

/** State that the host has recovered from disk. */
export interface Restored {
  readonly hard: HardState;
  readonly snapshot: SnapshotMeta | null;
  /** Contiguous entries that begin at or before snapshot.index + 1. */
  readonly entries: readonly Entry[];
  /** Last entry already contained in the state machine; the index of the snapshot if the state machine is not persistent. */
  readonly applied: Index;
  /** How often the storage was opened, including this time. It must already be durable. */
  readonly boot: number;
  /** Index of the entry that added this member; 0 for a founding member. */
  readonly joinIndex: Index;
  /**
   * For a member that starts with amnesia: its disk is a copy that was made while the member was stopped. It has forgotten nothing, unless
   * the member was started again after that.
   */
  readonly intact?: boolean;
}

/** A read that the leader has accepted but not yet confirmed. */
export interface PendingRead {
  readonly ctx: string;
  readonly from: NodeId;
  readonly seq: number;
  readonly index: Index;
}

/** A read that a follower has forwarded to the leader. */
export interface ForwardedRead {
  readonly ctx: string;
  readonly since: number;
}

/** A Ready whose `persisted` is outstanding. */
export interface InflightReady {
  readonly seq: number;
  /** First entry written; infinity if there is none. The write replaces everything in the log from there on. */
  readonly first: Index;
  /** Last entry in the log at the time of this Ready. */
  readonly last: Index;
  readonly term: Term;
  readonly vote: NodeId | null;
  readonly at: number;
}

/** A configuration and the index of the entry that set it. */
export interface ConfigAt {
  readonly index: Index;
  readonly config: Config;
}

/** An entry that this member knows to be committed, and for which a leader has another one. */
export interface Contradiction {
  readonly index: Index;
  readonly leader: NodeId;
}

/** An answer to a candidate. `pledge`: yes, if all voters agree (see amnesia.ts). */
export type Ballot = boolean | "pledge";

export type ReadFailure = { readonly ctx: string; readonly why: "leader-changed" | "no-leader" | "overflow" };

/** See the top of this file for the invariants. */
export interface RaftState {
  readonly options: Options;
  readonly id: NodeId;
  readonly limits: Limits;
  readonly prng: Prng;

  role: Role;
  term: Term;
  vote: NodeId | null;
  leader: NodeId | null;
  /** This member may have lost acknowledged entries and votes. See amnesia.ts. */
  amnesiac: boolean;
  /** This member started with amnesia and has lost nothing since, so that an entry proposed after the start can end it. */
  regainable: boolean;
  /** See `Restored.intact`. False once another member has met a later start of this one. */
  intact: boolean;
  /** The entry that ended the amnesia with which this member started; 0 if there was none, or it has not ended. */
  regained: Index;
  contradiction: Contradiction | null;
  /** A peer reported that this member was removed. */
  removed: boolean;

  log: RaftLog;
  snapshot: SnapshotMeta | null;
  commit: Index;
  applied: Index;
  /** Last entry handed to the host to apply, and the payload of all entries handed out but not yet applied. */
  applyCursor: Index;
  applyingBytes: number;
  /** Last entry that is durable on this member. */
  stable: Index;
  /** Last entry handed to the host to write. A truncation lowers it. */
  handed: Index;
  inflight: InflightReady[];
  readySeq: number;
  /** Term and vote that are known to be durable. */
  durableTerm: Term;
  durableVote: NodeId | null;

  /** Configurations of the snapshot and the log, oldest first. The last one is in force. */
  configs: ConfigAt[];
  /** All other members of the latest configuration, sorted. */
  peers: NodeId[];
  /** The next Ready must report the configuration. */
  configChanged: boolean;

  /** Ticks since the start, including pauses of the process. Used to detect a hanging disk and reads without an answer. */
  now: number;
  electionElapsed: number;
  electionTimeout: number;
  heartbeatElapsed: number;
  /** Ticks since a leader was heard, for stickiness. After a pause of the process it grows only in small steps. */
  leaderSilence: number;

  votes: Map<NodeId, Ballot>;
  /** On the leader: it was elected because all voters agreed, some of them on that condition. */
  unanimous: boolean;
  progress: Map<NodeId, Progress>;
  /** On the leader: index of the empty entry that began its term. */
  termStart: Index;
  uncommittedBytes: number;
  /** There may be something to send to peers. */
  flushWanted: boolean;

  transferTo: NodeId | null;
  transferElapsed: number;
  transferSent: boolean;

  /** Number of the latest read round. */
  readSeq: number;
  pendingReads: PendingRead[];
  forwardedReads: ForwardedRead[];

  /** Snapshots that a Ready has named and whose installation has not ended, latest last. There are several if one replaced another. */
  installing: SnapshotMeta[];
  /** An offer that no Ready has named yet. A newer offer simply replaces it. */
  installOffer: { readonly meta: SnapshotMeta; readonly from: NodeId } | null;

  send: Message[];
  sendAfterPersist: Message[];
  reads: { ctx: string; index: Index }[];
  readsFailed: ReadFailure[];
  /** The hard state that was last handed to the host. */
  handedHard: HardState;
  softRole: Role;
  softLeader: NodeId | null;
  softTerm: Term;

  /** Highest boot number received from each peer. */
  boots: Map<NodeId, number>;
  amnesiaTotal: number;
  protocolErrors: number;
}

/** A message without the fields that `send` fills in. */
export type Draft<M extends Message = Message> = M extends Message ? Omit<M, "from" | "term" | "boot"> & { readonly term?: Term } : never;

/** Builds the log from the recovered entries. */
function checkRestored(restored: Restored): RaftLog {
  const { snapshot, entries } = restored;
  const first = entries[0]?.index ?? (snapshot?.index ?? 0) + 1;
  assert(
    first <= (snapshot?.index ?? 0) + 1,
    () => `gap between the snapshot at ${snapshot?.index ?? 0} and the log, which begins at ${first}`,
  );
  if (snapshot === null) return new RaftLog(0, 0, [...entries]);
  // Drop entries that the snapshot covers. If the log ends before the snapshot or has a different entry at its index, the snapshot has
  // replaced all of it.
  const covered = snapshot.index - first;
  if (covered < 0) return new RaftLog(snapshot.index, snapshot.term, [...entries]);
  const same = entries[covered]?.term === snapshot.term;
  return new RaftLog(snapshot.index, snapshot.term, same ? entries.slice(covered + 1) : []);
}

/** The configurations of the snapshot and the log, oldest first. There is always at least one. */
function restoreConfigs(log: RaftLog, snapshot: SnapshotMeta | null): ConfigAt[] {
  const configs: ConfigAt[] = [
    snapshot === null ? { index: 0, config: EMPTY_CONFIG } : { index: snapshot.configIndex, config: snapshot.config },
  ];
  for (let index = log.offset + 1; index <= log.last; index++) {
    const entry = log.entry(index) as Entry;
    if (entry.kind !== "config") continue;
    const config = decodeConfig(entry.data);
    assert(config !== null, () => `entry ${index} on disk does not contain a valid configuration`);
    configs.push({ index, config });
  }
  return configs;
}

/**
 * Creates the state of a member after a start, as a follower.
 * @throws InvariantError when the options or the restored state are inconsistent
 */
export function createState(options: Options): RaftState {
  checkLimits(options.limits);
  const { restored, limits } = options;
  const { hard, snapshot } = restored;
  const log = checkRestored(restored);
  const commit = Math.max(hard.commit, snapshot?.index ?? 0, restored.applied);
  assert(commit <= log.last, () => `commit index ${commit} is after the end of the log, ${log.last}`);
  assert(restored.applied >= (snapshot?.index ?? 0), () => `applied index ${restored.applied} is before the snapshot`);
  const state: RaftState = {
    options,
    id: options.id,
    limits,
    prng: options.prng,
    role: "follower",
    term: hard.term,
    vote: hard.vote,
    leader: null,
    amnesiac: hard.amnesiac === true,
    regainable: hard.amnesiac === true,
    intact: restored.intact === true,
    regained: 0,
    contradiction: null,
    removed: false,
    log,
    snapshot,
    commit,
    applied: restored.applied,
    applyCursor: restored.applied,
    applyingBytes: 0,
    stable: log.last,
    handed: log.last,
    inflight: [],
    readySeq: 0,
    durableTerm: hard.term,
    durableVote: hard.vote,
    configs: restoreConfigs(log, snapshot),
    peers: [],
    configChanged: true,
    now: 0,
    electionElapsed: 0,
    electionTimeout: 0,
    heartbeatElapsed: 0,
    leaderSilence: 0,
    votes: new Map(),
    unanimous: false,
    progress: new Map(),
    termStart: 0,
    uncommittedBytes: 0,
    flushWanted: false,
    transferTo: null,
    transferElapsed: 0,
    transferSent: false,
    readSeq: 0,
    pendingReads: [],
    forwardedReads: [],
    installing: [],
    installOffer: null,
    send: [],
    sendAfterPersist: [],
    reads: [],
    readsFailed: [],
    handedHard: hard,
    softRole: "follower",
    softLeader: null,
    softTerm: hard.term,
    boots: new Map(),
    amnesiaTotal: 0,
    protocolErrors: 0,
  };
  state.peers = membersOf(currentConfig(state)).filter((id) => id !== state.id);
  drawTimeout(state);
  return state;
}

/** Copies the state. Entries, messages and configurations are immutable and shared with the copy. */
export function cloneState(state: RaftState): RaftState {
  const progress = new Map<NodeId, Progress>();
  for (const [id, one] of state.progress) progress.set(id, cloneProgress(one));
  return {
    ...state,
    prng: state.prng.clone(),
    log: state.log.clone(),
    inflight: state.inflight.slice(),
    configs: state.configs.slice(),
    peers: state.peers.slice(),
    votes: new Map(state.votes),
    progress,
    pendingReads: state.pendingReads.slice(),
    forwardedReads: state.forwardedReads.slice(),
    installing: state.installing.slice(),
    send: state.send.slice(),
    sendAfterPersist: state.sendAfterPersist.slice(),
    reads: state.reads.slice(),
    readsFailed: state.readsFailed.slice(),
    boots: new Map(state.boots),
  };
}

/** The latest configuration in the log, committed or not. A member uses a configuration as soon as it is appended (§4.1). */
export function currentConfig(state: RaftState): Config {
  return (state.configs[state.configs.length - 1] as ConfigAt).config;
}

/** Index of the entry that set the latest configuration. */
export function currentConfigIndex(state: RaftState): Index {
  return (state.configs[state.configs.length - 1] as ConfigAt).index;
}

/** The latest configuration at or below `index`; undefined if it is no longer known. */
export function configAt(state: RaftState, index: Index): ConfigAt | undefined {
  return state.configs.findLast((one) => one.index <= index);
}

/** Must be called after every change of `configs`. The peers are kept sorted, so that their order never depends on the network. */
export function configsChanged(state: RaftState): void {
  const config = currentConfig(state);
  state.peers = membersOf(config).filter((id) => id !== state.id);
  state.configChanged = true;
  state.options.trace?.({
    node: state.id,
    term: state.term,
    event: "config",
    index: currentConfigIndex(state),
    voters: config.voters,
    outgoing: config.outgoing,
  });
}

/** Drops configurations that are no longer needed: all those before the latest one that is both applied and committed. */
export function pruneConfigs(state: RaftState): void {
  const floor = Math.min(state.applied, state.commit);
  let keep = 0;
  while (keep + 1 < state.configs.length && (state.configs[keep + 1] as ConfigAt).index <= floor) keep++;
  if (keep > 0) state.configs = state.configs.slice(keep);
}

/**
 * Whether this member is a voter in the latest committed configuration or in any later one. A server that is not part of its own latest
 * configuration must still start elections while that configuration is uncommitted. Otherwise a change from {1} to {2} could block forever
 * (§4.2.2).
 */
export function mayVoteSomewhere(state: RaftState): boolean {
  const { configs } = state;
  for (let at = configs.length - 1; at >= 0; at--) {
    const { index, config } = configs[at] as ConfigAt;
    if (isVoter(config, state.id)) return true;
    if (index <= state.commit) return false;
  }
  return false;
}

/** Sends a message with the next Ready. */
export function send(state: RaftState, draft: Draft): void {
  state.send.push({ from: state.id, term: state.term, boot: state.options.restored.boot, ...draft } as Message);
}

/** Sends a message once this and all earlier Readys are durable. */
export function sendAfterPersist(state: RaftState, draft: Draft): void {
  state.sendAfterPersist.push({ from: state.id, term: state.term, boot: state.options.restored.boot, ...draft } as Message);
}

/** Draws a random election timeout between T and 2T (§3.4), longer for a member of lower priority (as in raft-rs). */
export function drawTimeout(state: RaftState): void {
  const { electionTicks } = state.limits;
  const wait = Math.floor((electionTicks * (100 - Math.max(0, Math.min(100, state.options.priority)))) / 100);
  state.electionTimeout = electionTicks + (state.prng.u32() % electionTicks) + wait;
}

/** The highest index known to be durable on a member. The leader's own log counts once it is written, not when it is appended (§10.2.1). */
export function durableOf(state: RaftState, id: NodeId): Index | undefined {
  if (id === state.id) return state.amnesiac ? 0 : state.stable;
  const progress = state.progress.get(id);
  return progress === undefined || progress.amnesiac ? undefined : progress.match;
}

/** Whether a snapshot is about to replace the log and the state machine. */
export function isInstalling(state: RaftState): boolean {
  return state.installOffer !== null || state.installing.length > 0;
}

/** Advances the commit index. */
export function setCommit(state: RaftState, index: Index): void {
  assert(index >= state.commit, () => `commit index decreases from ${state.commit} to ${index}`);
  assert(index <= state.log.last, () => `commit index ${index} is after the end of the log, ${state.log.last}`);
  const before = configAt(state, state.commit);
  state.commit = index;
  if (configAt(state, index) !== before) state.configChanged = true;
  state.options.trace?.({ node: state.id, term: state.term, event: "commit", index });
}

/** Counts and drops a message that no correct peer sends. Input from peers never leads to an assertion. */
export function protocolError(state: RaftState, message: Message, why: string): void {
  state.protocolErrors++;
  dropped(state, message, why);
}

/** Records in the trace why a message was ignored. */
export function dropped(state: RaftState, message: Message, why: string): void {
  state.options.trace?.({ node: state.id, term: state.term, event: "dropped", from: message.from, kind: message.kind, why });
}

/** Removes all entries from `index` on from the log in memory. The next Ready passes the truncation on to the host. */
export function truncate(state: RaftState, index: Index): void {
  assert(index > state.commit, () => `cannot truncate at ${index}: entries up to ${state.commit} are committed`);
  state.log.truncate(index);
  state.stable = Math.min(state.stable, index - 1);
  state.handed = Math.min(state.handed, index - 1);
  // Configurations in removed entries are undone at once: a server always uses the latest configuration in its log (§4.1).
  const kept = state.configs.filter((one) => one.index < index);
  assert(kept.length > 0, () => `no configuration is left before entry ${index}`);
  if (kept.length < state.configs.length) {
    state.configs = kept;
    configsChanged(state);
  }
  state.options.trace?.({ node: state.id, term: state.term, event: "truncate", from: index });
}

/** Appends an entry. If it is a configuration, it takes effect immediately. */
export function appendEntry(state: RaftState, entry: Entry, config: Config | null): void {
  assert((entry.kind === "config") === (config !== null), () => `entry ${entry.index} is appended without the configuration in it`);
  state.log.append(entry);
  if (config !== null) {
    state.configs.push({ index: entry.index, config });
    configsChanged(state);
  }
}

/** The keys in an order that does not depend on insertion. */
export function sortedKeys(map: ReadonlyMap<NodeId, unknown>): NodeId[] {
  return [...map.keys()].toSorted(compareIds);
}
