/**
 * `Ready`, which contains everything that the host has to do next, and the host's reports that something was written, applied or compacted.
 *
 * Several Readys can be in progress at once. Their sequence numbers determine what is durable, and not the index and term of entries: after
 * a truncation and another append, two different writes can contain the same index and term, and the completion of the first says nothing
 * about the second (etcd raft, async_storage_writes_append_aba_race.txt). Writing in parallel with replication follows dissertation
 * §10.2.1.
 */
import { assert } from "../invariant.ts";
import { ownVoteDurable } from "./election.ts";
import { maybeCommit } from "./leader.ts";
import { ENTRY_OVERHEAD, entryBytes } from "./log.ts";
import type { Message } from "./messages.ts";
import { isAround } from "./progress.ts";
import { feedAll } from "./replication.ts";
import { type RaftState, type ReadFailure, configAt, currentConfig, currentConfigIndex, pruneConfigs } from "./state.ts";
import type { Config, Entry, HardState, Index, NodeId, SnapshotMeta, Term, Role } from "./types.ts";

/** Work for the host. docs/internals/raft.md lists its responsibilities. */
export interface Ready {
  readonly seq: number;
  /** Role, leader and term, if one of them changed. Need not be stored. */
  readonly soft?: { readonly role: Role; readonly leader: NodeId | null; readonly term: Term };
  /** State to write with `entries`, if it changed. */
  readonly hard?: HardState;
  /** Entries to append. They replace everything in the log from the index of the first one on. */
  readonly entries: readonly Entry[];
  /** If false, no sync is needed, and `persisted(seq)` may follow as soon as all earlier Readys are durable. */
  readonly mustSync: boolean;
  /** Messages to send at once, in parallel with the write. */
  readonly send: readonly Message[];
  /** Messages to send once this and all earlier Readys are durable. */
  readonly sendAfterPersist: readonly Message[];
  /** Entries to apply: committed, durable on this member, and in order. Each entry is handed out once per run. */
  readonly apply: readonly Entry[];
  /** Confirmed reads. Each can be served once `index` is applied. */
  readonly reads: readonly { readonly ctx: string; readonly index: Index }[];
  readonly readsFailed: readonly ReadFailure[];
  /**
   * A snapshot to fetch from a peer and install. If another one is being fetched, this one replaces it, and the host reports the other one
   * as failed.
   */
  readonly install?: { readonly meta: SnapshotMeta; readonly from: NodeId };
  /** The latest configuration, if it changed. The host connects to its members. */
  readonly config?: { readonly current: Config; readonly index: Index; readonly committed: boolean };
}

const NOTHING: readonly never[] = [];

function hardChanged(state: RaftState): boolean {
  return state.handedHard.commit !== state.commit || bindingChanged(state);
}

/** Whether anything changed that must be synced, unlike the commit index. */
function bindingChanged(state: RaftState): boolean {
  const { handedHard } = state;
  return handedHard.term !== state.term || handedHard.vote !== state.vote || (handedHard.amnesiac === true) !== state.amnesiac;
}

function softChanged(state: RaftState): boolean {
  return state.softRole !== state.role || state.softLeader !== state.leader || state.softTerm !== state.term;
}

/**
 * The highest index that may be applied. Entries must also be durable on this member: otherwise a single member could answer a request and
 * lose it in a crash (etcd issue 14370).
 */
function applicable(state: RaftState): Index {
  return Math.min(state.commit, state.stable);
}

function mayApply(state: RaftState): boolean {
  return state.applyCursor < applicable(state) && (state.applyingBytes === 0 || state.applyingBytes < state.limits.maxApplyBytes);
}

function mayPersist(state: RaftState): boolean {
  return state.inflight.length < state.limits.maxUnpersistedReadys;
}

/**
 * A snapshot can only be installed after all entries in the log were handed to the host. An entry written after the snapshot would add old
 * data to the log that replaced it.
 */
function mayInstall(state: RaftState): boolean {
  return state.installOffer !== null && state.handed === state.log.last;
}

/** Whether there may be work for the host. */
export function hasReady(state: RaftState): boolean {
  if (state.flushWanted || state.send.length > 0 || state.reads.length > 0 || state.readsFailed.length > 0) return true;
  if (state.configChanged || softChanged(state) || mayApply(state) || mayInstall(state)) return true;
  return mayPersist(state) && (state.handed < state.log.last || state.sendAfterPersist.length > 0 || hardChanged(state));
}

function takeApply(state: RaftState): readonly Entry[] {
  if (!mayApply(state)) return NOTHING;
  const budgetBytes = Math.max(0, state.limits.maxApplyBytes - state.applyingBytes);
  const entries = state.log.slice(state.applyCursor + 1, applicable(state), budgetBytes);
  for (const entry of entries) state.applyingBytes += entryBytes(entry);
  assert(entries[0]?.index === state.applyCursor + 1, () => `entry ${entries[0]?.index} is to be applied after ${state.applyCursor}`);
  state.applyCursor += entries.length;
  assert(
    state.applyCursor <= applicable(state),
    () => `entry ${state.applyCursor} is to be applied, but only ${applicable(state)} is safe`,
  );
  return entries;
}

interface Write {
  readonly hard: HardState | null;
  readonly entries: readonly Entry[];
  readonly mustSync: boolean;
  readonly sendAfterPersist: readonly Message[];
}

const NO_WRITE: Write = { hard: null, entries: NOTHING, mustSync: false, sendAfterPersist: NOTHING };

function takeWrite(state: RaftState, seq: number): Write {
  if (!mayPersist(state)) return NO_WRITE;
  const binding = bindingChanged(state);
  const hard: HardState | null = hardChanged(state)
    ? { term: state.term, vote: state.vote, commit: state.commit, ...(state.amnesiac ? { amnesiac: true } : {}) }
    : null;
  if (hard !== null) state.handedHard = hard;
  const entries = state.handed < state.log.last ? state.log.slice(state.handed + 1, state.log.last, Infinity) : NOTHING;
  const next = entries[0]?.index ?? state.log.last + 1;
  assert(next === state.handed + 1, () => `entry ${next} is to be written after ${state.handed}`);
  state.handed = state.log.last;
  const later = state.sendAfterPersist;
  state.sendAfterPersist = [];
  const mustSync = binding || entries.length > 0;
  if (mustSync || later.length > 0) {
    const first = entries[0]?.index ?? Infinity;
    state.inflight.push({ seq, first, last: state.log.last, term: state.term, vote: state.vote, at: state.now });
  }
  return { hard, entries, mustSync, sendAfterPersist: later };
}

/** Collects the work for the host. The arrays in the result belong to the caller. */
export function takeReady(state: RaftState): Ready {
  if (state.flushWanted) {
    state.flushWanted = false;
    if (state.role === "leader") feedAll(state);
  }
  const seq = ++state.readySeq;
  const { hard, ...write } = takeWrite(state, seq);
  const ready: { -readonly [K in keyof Ready]: Ready[K] } = {
    seq,
    ...write,
    send: state.send,
    apply: takeApply(state),
    reads: state.reads,
    readsFailed: state.readsFailed,
  };
  state.send = [];
  state.reads = [];
  state.readsFailed = [];
  if (hard !== null) ready.hard = hard;
  if (softChanged(state)) {
    ready.soft = { role: state.role, leader: state.leader, term: state.term };
    state.softRole = state.role;
    state.softLeader = state.leader;
    state.softTerm = state.term;
  }
  takeEvents(state, ready);
  return ready;
}

function takeEvents(state: RaftState, ready: { -readonly [K in keyof Ready]: Ready[K] }): void {
  const offer = state.installOffer;
  if (offer !== null && mayInstall(state)) {
    state.installOffer = null;
    // Ignore the offer if the log has passed it in the meantime.
    if (offer.meta.index > state.commit) {
      ready.install = offer;
      state.installing = [...state.installing.filter((one) => one.id !== offer.meta.id), offer.meta];
    }
  }
  if (!state.configChanged) return;
  state.configChanged = false;
  const index = currentConfigIndex(state);
  ready.config = { current: currentConfig(state), index, committed: index <= state.commit };
}

/** Handles the host's report that this Ready and all earlier ones are durable. */
export function persisted(state: RaftState, seq: number): void {
  assert(seq <= state.readySeq, () => `Ready ${seq} was never handed out; the last was ${state.readySeq}`);
  let done: RaftState["inflight"][number] | undefined;
  let count = 0;
  for (const one of state.inflight) {
    if (one.seq > seq) break;
    done = one;
    count++;
  }
  if (done === undefined) return;
  assert(done.term >= state.durableTerm, () => `term ${done.term} became durable after term ${state.durableTerm}`);
  state.inflight = state.inflight.slice(count);
  state.durableTerm = done.term;
  state.durableVote = done.vote;
  // Everything in the log as of that Ready is durable, except what was replaced since: by a later Ready, or by a truncation that is not
  // written yet.
  let stable = Math.min(done.last, state.handed);
  for (const later of state.inflight) stable = Math.min(stable, later.first - 1);
  assert(stable <= state.log.last, () => `entry ${stable} became durable, but the log ends at ${state.log.last}`);
  if (stable > state.stable) state.stable = stable;
  ownVoteDurable(state);
  maybeCommit(state);
}

/** Handles the host's report that the state machine has applied all entries up to `index`. */
export function applied(state: RaftState, index: Index): void {
  if (index <= state.applied) return; // a snapshot may have overtaken the entries being applied
  assert(index <= state.applyCursor, () => `applied ${index}, but only ${state.applyCursor} was handed out`);
  for (let at = state.applied + 1; at <= index; at++) {
    const entry = state.log.entry(at);
    state.applyingBytes -= entry === undefined ? ENTRY_OVERHEAD : entryBytes(entry);
  }
  assert(state.applyingBytes >= 0, () => `${state.applyingBytes} bytes are being applied after entry ${index}`);
  state.applied = index;
  if (state.role === "leader" && state.peers.length === 0) state.log.release(index);
  pruneConfigs(state);
}

/** Handles the host's report of a durable snapshot, and drops log entries that are no longer needed. */
export function compacted(state: RaftState, meta: SnapshotMeta): void {
  if (meta.index <= (state.snapshot?.index ?? 0)) return;
  assert(meta.index <= state.applied, () => `snapshot ${meta.index} is after the last applied entry, ${state.applied}`);
  assert(state.log.term(meta.index) === meta.term, () => `snapshot (${meta.index}, ${meta.term}) does not match the log`);
  // While the host was writing the snapshot, a later configuration may have been applied, and this one dropped.
  const configIndex = configAt(state, meta.index)?.index ?? meta.configIndex;
  assert(configIndex === meta.configIndex, () => `snapshot ${meta.index} does not contain the configuration of its index`);
  state.snapshot = meta;
  trim(state);
}

/**
 * Drops entries covered by the snapshot. Keeps some for slow followers, and those that active peers and snapshot transfers still need,
 * unless the log exceeds its memory limit.
 */
export function trim(state: RaftState): void {
  const { snapshot, log, limits } = state;
  if (snapshot === null) return;
  let floor = Math.min(snapshot.index, log.last - limits.catchUpEntries);
  if (log.bytes > limits.logCacheBytes) {
    floor = snapshot.index;
  } else {
    for (const progress of state.progress.values()) {
      // `active` alone is not enough: just after a quorum check it is false for every peer, and the log that a peer needs after its
      // snapshot would be dropped.
      if (isAround(progress)) floor = Math.min(floor, progress.state === "snapshot" ? (progress.offered?.index ?? floor) : progress.match);
    }
  }
  // Never drop entries that are not applied yet, whatever snapshot the host reports.
  log.trim(Math.min(floor, state.applied));
}
