/**
 * Creates the initial snapshot of a new cluster from the saved state of an old one, without loading it into memory. The state is read
 * twice: first for its totals, and then as a stream while the new snapshot is written.
 */
import type { AuthState } from "../auth/auth-state.ts";
import type { FrozenRecord, OrderedRecord } from "../mvcc/frozen-versions.ts";
import { VersionStream } from "../mvcc/version-stream.ts";
import type { VersionTotals } from "../mvcc/version-totals.ts";
import { raisedRecords } from "../namespace-registry.ts";
import { type PackedVersion, newestOf } from "../packed-version.ts";
import { type RevisionRaise, raised } from "./restored-revision.ts";
import { snapshotHash } from "./snapshot-reader.ts";
import type { SnapshotContent, SnapshotPosition, SnapshotState } from "./snapshot.ts";

/** A saved state with only the totals of its versions. */
export type SavedTotals = SnapshotState<VersionTotals>;

/** The streamed part of a saved state. Each list can be read only once, and only in snapshot order. */
export interface SavedRows {
  /** All versions, in order of key and revision. Each is only valid until the next one. */
  versions(): Iterable<PackedVersion>;
  /** One record for each revision of the history. */
  records(): Iterable<FrozenRecord | OrderedRecord>;
  /** The rows of a namespace. Call for all namespaces, in name order, before reading any of them. */
  within(name: string): SavedRows;
}

/**
 * Returns the content of the new snapshot. Alarms are left out, because they concern members and disks of the old cluster.
 * @param position the first entry of the new log
 * @param raise gives the new revisions, up to which the history is compacted
 */
export function renewedSnapshot(
  saved: SavedTotals,
  rows: SavedRows,
  position: SnapshotPosition,
  raise: RevisionRaise,
): SnapshotContent & { readonly hash: number } {
  const { versions: totals, leases, sessions, subjects, auth, namespaces } = saved;
  const revision = raised(saved.header.revision, raise);
  const isWhole = revision === saved.header.revision;
  const header = { ...saved.header, revision, compactedRevision: isWhole ? saved.header.compactedRevision : revision };
  const { compactedRevision, clockMs, rules } = header;
  const within = [...namespaces].map(
    ([name, state]) => [name, renewedSnapshot(state, rows.within(name), { ...position, index: state.header.index }, raise)] as const,
  );
  const hashes = within.map(([name, { hash }]) => [name, hash] as const);
  const registry = raisedRecords(saved.registry ?? [], raise);
  return {
    position,
    versions: new VersionStream({
      revision,
      compactedRevision,
      firstRecord: isWhole ? totals.firstRecord : revision + 1,
      packed: isWhole ? rows.versions() : newestOf(rows.versions()),
      deletions: isWhole ? totals.deletions : undefined,
      records: isWhole ? rows.records() : [],
    }),
    leases: leases.all(),
    alarms: [],
    sessions: [...sessions.rows()],
    subjects,
    auth: auth === null ? null : (JSON.parse(auth) as AuthState),
    clockMs,
    rules,
    hash: snapshotHash({ header, versions: totals, leases, alarms: [], sessions, subjects, auth, namespaces: hashes, registry }),
    namespaces: within,
    registry,
  };
}
