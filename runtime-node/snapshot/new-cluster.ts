/**
 * Creates the initial state of a new cluster from an old state: that of a backup, or of the last member of a lost cluster. It is written as
 * the data directory of a member whose log starts with one snapshot at index 1 of term 1, with the new cluster's configuration in its
 * metadata: as if all members had formed the cluster and agreed on that state in their first entry.
 *
 * Invariants: no revision that clients of the old cluster have seen is used again (restored-revision.ts), so fencing tokens never repeat.
 * Requests and watches for an old revision get `compacted`, so clients list the keys again instead of going back in time.
 *
 * Members that are restored separately read different times from their clocks, so their snapshots cannot have the final revision. Instead,
 * each log ends with an uncommitted `raise` in a term that no other member uses: as if each had been the leader once, and had reached
 * nobody. The first real leader commits its own entry before any command of a client, and overwrites those of the others.
 * Source: etcd, "Restoring with revision bump", https://etcd.io/docs/v3.6/op-guide/recovery/
 */
import { FileLogStorage } from "../../adapters/file-storage/file-log-storage.ts";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { QuorateError } from "../../core/errors.ts";
import { must } from "../../core/invariant.ts";
import { decodeConfig, foundingLog } from "../../core/raft/config-change.ts";
import { type MemberMeta, formatMemberMeta } from "../../core/replica/consensus/consensus-port.ts";
import type { Identity } from "../../core/replica/log-storage-port.ts";
import { encodeCommand } from "../../core/store/command-codec.ts";
import type { Command } from "../../core/store/command.ts";
import { recordsToRaise } from "../../core/store/namespace-registry.ts";
import { type RevisionRaise, raised } from "../../core/store/snapshot/restored-revision.ts";
import type { SnapshotPosition, StateWriter } from "../../core/store/snapshot/snapshot.ts";
import type { StateMachine } from "../../core/store/state-machine.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import { newRecord, writeRecord } from "../backup/backup-record.ts";

/** Position of the state in the new log. */
const POSITION = { index: 1, term: 1 } as const;

export interface RevisionChange {
  readonly revisionBefore: number;
  readonly revisionAfter: number;
}

/** @throws QuorateError `badField` if the revision would exceed the range of exact numbers */
export function raisedRevision(revisionBefore: number, raise: RevisionRaise): RevisionChange {
  const revisionAfter = raised(revisionBefore, raise);
  if (Number.isSafeInteger(revisionAfter)) return { revisionBefore, revisionAfter };
  throw new QuorateError("invalidArgument", "badField", `revision ${revisionBefore} cannot be raised by ${raise.bump}`);
}

/**
 * Prepares a state in memory for the new cluster, with its namespaces: clears the alarms, which concern members and disks of the old one, and
 * raises the revision. Leases and their keys are kept.
 * @throws QuorateError as `raisedRevision`
 */
export function resetForNewCluster(state: StateMachine, raise: RevisionRaise): RevisionChange {
  const change = raisedRevision(state.revision, raise);
  const entry = { index: state.appliedIndex, term: POSITION.term };
  for (const store of [state, ...state.namespaces().map(([, within]) => within)]) {
    for (const alarm of [...store.alarms()]) store.apply({ kind: "alarm", action: "deactivate", alarm, time: store.clockMs }, entry);
  }
  if (change.revisionAfter === change.revisionBefore) return change;
  const { registry } = state.state;
  registry.load(recordsToRaise(registry.all(), state.rules, raise));
  state.raiseRevisions(raise);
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
  /** The revision to which all stores are raised if this member becomes the first leader. All members must have one, or none. */
  readonly proposedFloor?: number | undefined;
  /** See `BackupName.restoredFrom`. */
  readonly restoredFrom?: number;
  readonly fileSystem: FileSystem;
}

/** Writes the data directory of one member of the new cluster. @throws QuorateError of the storage; incomplete files are left there */
export async function writeNewMember(member: NewMember): Promise<void> {
  const { directory, identity, members, snapshot, commands = [], proposedFloor, restoredFrom, fileSystem } = member;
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
    const commit = POSITION.index + first.length;
    await storage.append({ hard: { ...hard, commit }, entries: first }, true);
    if (proposedFloor !== undefined) {
      const term = POSITION.term + 1 + config.voters.indexOf(identity.memberId);
      const data = encodeCommand({ kind: "raise", revision: proposedFloor, time: 0 });
      // Elections must begin above all these terms, or a late member's entry would count as newer than committed ones.
      const after = { ...hard, term: POSITION.term + members.length, commit };
      await storage.append({ hard: after, entries: [{ term, index: commit + 1, kind: "data", data }] }, true);
    }
    if (restoredFrom !== undefined) await writeRecord(fileSystem, directory, { ...newRecord(hexId(identity.clusterId)), restoredFrom });
  } finally {
    await storage.close();
  }
}
