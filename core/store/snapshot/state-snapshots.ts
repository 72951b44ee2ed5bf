/** Freezes the state of a store for a snapshot, and replaces it with the content of one. Both include its namespaces. */
import { errStateReplaced } from "../../errors.ts";
import { assert, verify } from "../../invariant.ts";
import { frozenHash } from "../hash.ts";
import { readable } from "./snapshot-reader.ts";
import { writeSnapshot } from "./snapshot-writer.ts";
import type { SnapshotHeader, SnapshotPosition, SnapshotSource, SnapshotState, StateWriter } from "./snapshot.ts";
import type { StorageTransaction, StoreState } from "../store-state.ts";

/**
 * A frozen view of the state, for writing a snapshot. The state machine continues to work, but memory that it frees is only reclaimed after
 * `release`.
 */
export interface FrozenState {
  /**
   * Chunks of up to 256 KiB, produced lazily, so the caller may yield between them. Some are empty. Call only once.
   * @param write default: in the format of snapshots
   */
  chunks(write?: StateWriter): Iterable<Uint8Array>;
  release(): void;
}

/** A state that does not come from a snapshot of Quorate, which has a verified header. */
export interface ForeignState extends Omit<SnapshotState, "header"> {
  readonly header: Pick<SnapshotHeader, "index" | "clockMs" | "rules"> & Partial<Pick<SnapshotHeader, "hash">>;
}

type Releasable = Pick<FrozenState, "release">;

const writeReadable: StateWriter = (source) => readable(writeSnapshot(source));

/** Writes a snapshot for the disk of a member. */
export const writeForMembers: StateWriter = (source) => readable(writeSnapshot(source, true));

/** See `StateMachine.freeze`. */
export function freezeState(state: StoreState, position: SnapshotPosition): FrozenState {
  const frozen: Releasable[] = [];
  const source = sourceOf(state, position, frozen);
  const { replacements } = state;
  return {
    chunks: (write = writeReadable) => unlessReplaced(state, replacements, write(source)),
    release: () => frozen.forEach((part) => part.release()),
  };
}

/** Throws if the state is replaced meanwhile, because the chunks would mix two states. */
function* unlessReplaced(state: StoreState, before: number, chunks: Iterable<Uint8Array>): Generator<Uint8Array, void, void> {
  if (state.replacements !== before) throw errStateReplaced();
  for (const chunk of chunks) {
    yield chunk;
    if (state.replacements !== before) throw errStateReplaced();
  }
}

/** @param frozen collects the frozen parts of the store and its namespaces */
function sourceOf(state: StoreState, position: SnapshotPosition, frozen: Releasable[]): SnapshotSource {
  const versions = state.versions.freeze();
  const subjects = state.subjects.freeze();
  frozen.push(versions, subjects);
  const leases = state.leases.all();
  const auth = state.auth.freeze();
  const namespaces = state.namespaces
    .replicated()
    .map(([name, store]) => [name, sourceOf(store.state, { ...position, index: store.appliedIndex }, frozen)] as const);
  const hash = frozenHash({ ...state.hashed(), auth, leases, namespaces: namespaces.map(([name, source]) => [name, source.hash]) });
  const { clockMs, rules } = state;
  return {
    position,
    versions,
    leases,
    alarms: state.alarms.all,
    sessions: [...state.sessions.rows()],
    subjects,
    auth,
    clockMs,
    rules,
    hash,
    namespaces,
    registry: state.registry.all(),
  };
}

/** Replaces the whole state. Flush watchers first, because their pending events can only be read from the old state. */
export function replaceState(state: StoreState, read: ForeignState, transaction: StorageTransaction): void {
  state.replacements++;
  state.transact(transaction, () => {
    state.versions.adopt(read.versions);
    state.leases.adopt(read.leases);
    state.alarms.load(read.alarms);
    state.sessions.adopt(read.sessions);
    state.subjects.adopt(read.subjects);
    state.resultLimit.invalidate();
    state.auth.load(read.auth);
    state.savedAuth = read.auth;
    state.clockMs = read.header.clockMs;
    state.setVersion(read.header.rules);
    state.appliedIndex = read.header.index;
    state.registry.load(read.registry ?? []);
    for (const [name, store] of state.namespaces.all()) {
      const { generation, limits } = state.registry.get(name);
      if (generation === store.state.parent!.generation) store.state.setLimits(limits);
      else state.namespaces.drop(name); // deleted by an entry that the snapshot replaces
    }
    for (const [name, content] of read.namespaces) {
      const store = state.namespaces.change(name);
      while (!store.flushSlice());
      replaceState(store.state, content, (work) => work());
    }
    const { hash = state.hash() } = read.header;
    assert(hash === state.hash(), () => `a snapshot with hash ${hash} gives a state with hash ${state.hash()}`);
  });
  state.hashMark.forget();
  state.versionsReplaced();
  state.v2.reset();
  verify(() => state.check());
}
