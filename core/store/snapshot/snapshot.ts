/**
 * The format of a snapshot, which is the whole replicated state as a stream of bytes. Backups, restores, followers that are far behind, and migrations
 * between runtimes all use this format. docs/formats/snapshot.md describes every byte.
 *
 * The stream is a sequence of frames, each with a length and a CRC. The last one, the trailer, contains the number of all items and a hash
 * over all frames, so that missing, damaged or reordered parts are detected. The stream can be split into chunks at any position. It is
 * written lazily from a frozen view, in steps of a few milliseconds, while the store continues to work.
 *
 * Versions are sorted by key and revision, so the index can be built without comparisons. The revision log shares the versions; only its
 * additional data follows: times, notes, and the order of writes in revisions with several keys.
 */
import { ascii } from "../../bytes/bytes.ts";
import type { Alarm } from "../command.ts";
import type { AuthState } from "../auth/auth-state.ts";
import type { FrozenHash } from "../hash.ts";
import type { MemoryLeaseTable } from "../lease/lease-table.ts";
import type { FrozenVersions, SnapshotVersions } from "../mvcc/frozen-versions.ts";
import type { LoadedVersions } from "../mvcc/store-parts.ts";
import type { VersionStream } from "../mvcc/version-stream.ts";
import type { NamespaceRecord } from "../namespace-registry.ts";
import type { MemorySessionTable } from "../sessions.ts";
import type { SessionRow, Lease, SubjectList } from "../state-storage-port.ts";

export const SNAPSHOT_FORMAT = 1;
/** Supports sessions, users and roles. */
export const SNAPSHOT_FORMAT_2 = 2;
/** Adds the state-machine version to the header. Not used for version 1, so that releases that support only that can still read it. */
export const SNAPSHOT_FORMAT_3 = 3;
/** Identifies the format: "QSNP". */
export const MAGIC = ascii("QSNP");
/** Maximum size of a chunk in bytes. */
export const SNAPSHOT_CHUNK_BYTES = 256 * 1024;
/** A longer frame is considered damaged. Far above the size of the largest request. */
export const FRAME_BYTES_MAX = 1024 * 1024 * 1024;
/** Size of the tag, the length and the CRC. */
export const FRAME_HEAD_BYTES = 9;

export const HEADER = 1;
export const LEASES = 2;
export const ALARMS = 3;
export const VERSIONS = 4;
export const REVISIONS = 5;
export const TRAILER = 6;
export const SESSIONS = 7;
export const AUTH = 8;
/** A chunk of a namespace's nested snapshot. */
export const NAMESPACE = 9;
/** Raw copies of versions, instead of `VERSIONS`. */
export const ROWS = 10;
/** The deletions of the compacted revision. Without such a frame, they are unknown. */
export const DELETIONS = 11;
/** Records of the namespace registry. Since state-machine version 8. */
export const REGISTRY = 12;
/** The subjects of rate limits. Since state-machine version 9. */
export const SUBJECTS = 13;
/** The order of frames in the stream. */
export const ORDER = [HEADER, LEASES, ALARMS, VERSIONS, ROWS, REVISIONS, DELETIONS, SESSIONS, SUBJECTS, AUTH, REGISTRY, NAMESPACE, TRAILER];

export const ALARM_NAMES = ["nospace", "corrupt"] as const;

/** Identifies the state: its cluster, and the last applied entry. */
export interface SnapshotPosition {
  /** Decimal uint64. */
  readonly clusterId: string;
  /** Index of the last applied entry. */
  readonly index: number;
  readonly term: number;
}

/** The metadata of a snapshot. */
export interface SnapshotHeader extends SnapshotPosition {
  readonly revision: number;
  readonly compactedRevision: number;
  readonly clockMs: number;
  /** The state-machine version, see state-machine-version.ts. */
  readonly rules: number;
  /** Hash of the state, see `StoreView.hash`. */
  readonly hash: number;
}

/** The content of a snapshot. It must not change while it is being written. */
export interface SnapshotContent {
  readonly position: SnapshotPosition;
  readonly versions: SnapshotVersions | VersionStream;
  readonly leases: readonly Lease[];
  readonly alarms: readonly Alarm[];
  /** Least recently used first. */
  readonly sessions: readonly SessionRow[];
  readonly subjects: SubjectList;
  /** The result of `AuthStore.freeze`. */
  readonly auth: AuthState | null;
  readonly clockMs: number;
  /** The state-machine version, see state-machine-version.ts. */
  readonly rules: number;
  readonly hash: FrozenHash;
  /** The state of each namespace, in the order of their names. */
  readonly namespaces: readonly (readonly [name: string, state: SnapshotContent])[];
  /** Default: no records. */
  readonly registry?: readonly NamespaceRecord[] | undefined;
}

/** The frozen state of a running store. */
export interface SnapshotSource extends SnapshotContent {
  readonly versions: FrozenVersions;
  readonly namespaces: readonly (readonly [name: string, state: SnapshotSource])[];
}

/** Serialises a state. @returns lazily generated chunks. An empty chunk is a yield point */
export type StateWriter = (source: SnapshotSource) => Iterable<Uint8Array>;

/** The state read from a snapshot. */
export interface SnapshotState<V = LoadedVersions> {
  readonly header: SnapshotHeader;
  readonly versions: V;
  readonly leases: MemoryLeaseTable;
  readonly alarms: Alarm[];
  readonly sessions: MemorySessionTable;
  readonly subjects: SubjectList;
  readonly auth: string | null;
  /** By name. */
  readonly namespaces: ReadonlyMap<string, SnapshotState<V>>;
  /** Default: no records. */
  readonly registry?: readonly NamespaceRecord[] | undefined;
}

/** The numbers in the trailer, while a snapshot is written or read. */
export interface Counts {
  /** Index of the last frame's tag in `ORDER`. Not in the trailer. */
  tagIndex: number;
  frames: number;
  versions: number;
  revisions: number;
  leases: number;
  alarms: number;
  /** CRC-32 over the CRCs of all frames so far. */
  hash: number;
}

export const noCounts = (): Counts => ({ tagIndex: 0, frames: 0, versions: 0, revisions: 0, leases: 0, alarms: 0, hash: 0 });
