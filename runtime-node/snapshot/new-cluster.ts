/**
 * Creates the initial state of a new cluster from an old state: that of a backup, or of the last member of a lost cluster. It is written as
 * the data directory of a member whose log starts with one snapshot at index 1 of term 1, with the new cluster's configuration in its
 * metadata: as if all members had formed the cluster and agreed on that state in their first entry.
 *
 * Invariants: no revision that clients of the old cluster have seen is used again (unless there were more writes than the bump). Requests
 * and watches for an old revision get `compacted`, so clients list the keys again instead of going back in time. Fencing tokens never
 * repeat.
 * Source: etcd, "Restoring with revision bump", https://etcd.io/docs/v3.6/op-guide/recovery/
 */
import { FileLogStorage } from "../../adapters/file-storage/file-log-storage.ts";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { QuorateError } from "../../core/errors.ts";
import { must } from "../../core/invariant.ts";
import { decodeConfig, foundingLog } from "../../core/raft/config-change.ts";
import { type MemberMeta, formatMemberMeta } from "../../core/replica/consensus-port.ts";
import type { Identity } from "../../core/replica/log-storage-port.ts";
import { encodeCommand } from "../../core/store/command-codec.ts";
import type { Command } from "../../core/store/command.ts";
import type { SnapshotPosition, StateWriter } from "../../core/store/snapshot/snapshot.ts";
import type { StateMachine } from "../../core/store/state-machine.ts";

/** Position of the state in the new log. */
const POSITION = { index: 1, term: 1 } as const;

export interface RevisionChange {
  readonly revisionBefore: number;
  readonly revisionAfter: number;
}

/** @throws QuorateError `badField` if the revision would exceed the range of exact numbers */
export function raisedRevision(revisionBefore: number, bump: number): RevisionChange {
  const revisionAfter = revisionBefore + bump;
  if (Number.isSafeInteger(revisionAfter)) return { revisionBefore, revisionAfter };
  throw new QuorateError("invalidArgument", "badField", `revision ${revisionBefore} cannot be raised by ${bump}`);
}

/**
 * Prepares a state in memory for the new cluster, with its namespaces: clears the alarms, which concern members and disks of the old one, and
 * raises the revision. Leases and their keys are kept.
 * @param bump 0 keeps revision and history
 * @throws QuorateError as `raisedRevision`
 */
export function resetForNewCluster(state: StateMachine, bump: number): RevisionChange {
  const change = raisedRevision(state.revision, bump);
  const entry = { index: state.appliedIndex, term: POSITION.term };
  for (const store of [state, ...state.namespaces().map(([, within]) => within)]) {
    for (const alarm of [...store.alarms()]) store.apply({ kind: "alarm", action: "deactivate", alarm, time: store.clockMs }, entry);
  }
  if (bump > 0) state.raiseRevision(change.revisionAfter);
  return change;
}

/** The snapshot of a state in memory. */
export function* snapshotOf(state: StateMachine, position: SnapshotPosition, write?: StateWriter): Generator<Uint8Array, void, void> {
  const frozen = state.freeze(position);
  try {
    yield* frozen.chunks(write);
  } finally {
    frozen.release();
  }
}

/** Large writes: no member depends on this log yet, and the small steps of a running member would take a third of the time. */
const PACE = { writeBytes: 1 << 20, syncBytes: 32 << 20 } as const;

export interface NewMember {
  /** Must not exist. Its content is durable afterwards. */
  readonly directory: string;
  readonly identity: Identity;
  /** All voters of the new cluster, including this member. */
  readonly members: readonly { readonly id: string; readonly meta: MemberMeta }[];
  /** Returns the chunks of the snapshot with which the log begins. */
  readonly snapshot: (position: SnapshotPosition) => Iterable<Uint8Array>;
  /** Follow the snapshot as committed entries, so they must be the same for all members. */
  readonly commands?: readonly Command[];
  readonly fileSystem: FileSystem;
}

/** Writes the data directory of one member of the new cluster. @throws QuorateError of the storage; incomplete files are left there */
export async function writeNewMember({ directory, identity, members, snapshot, commands = [], fileSystem }: NewMember): Promise<void> {
  const { hard, entries } = foundingLog(members.map(({ id, meta }) => ({ id, meta: formatMemberMeta(meta) })));
  const config = must(decodeConfig(entries[0]!.data), () => "a new configuration is invalid");
  const storage = new FileLogStorage({ directory, fileSystem, snapshotPace: PACE });
  await storage.open();
  try {
    await storage.initialise(identity);
    // This has the format of a replica's snapshot IDs: members that were restored from one file have the same bytes under the same ID.
    const id = `${POSITION.term}-${POSITION.index}`;
    const writer = await storage.createSnapshot({ ...POSITION, config, configIndex: POSITION.index, size: 0, id });
    for (const chunk of snapshot({ clusterId: identity.clusterId, ...POSITION })) if (chunk.length > 0) await writer.write(chunk);
    await writer.commit();
    const first = commands.map(
      (command, at) => ({ term: POSITION.term, index: POSITION.index + 1 + at, kind: "data", data: encodeCommand(command) }) as const,
    );
    await storage.append({ hard: { ...hard, commit: POSITION.index + first.length }, entries: first }, true);
  } finally {
    await storage.close();
  }
}
