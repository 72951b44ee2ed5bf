/** A saved state that can be larger than the memory: its totals, and ways to read the rest from its file. */
import { type Bytes, ZERO } from "../../core/bytes/bytes.ts";
import type { AuthView } from "../../core/store/auth/auth-store.ts";
import { AuthStore } from "../../core/store/auth/auth-store.ts";
import type { ReadVersion } from "../../core/store/mvcc/version.ts";
import type { NamespaceLimits } from "../../core/store/namespace-limits.ts";
import { newestOf, startingAt, unpacked } from "../../core/store/packed-version.ts";
import { recordsToRaise } from "../../core/store/namespace-registry.ts";
import { type SavedRows, type SavedTotals, renewedSnapshot } from "../../core/store/snapshot/renewed-snapshot.ts";
import type { RevisionRaise } from "../../core/store/snapshot/restored-revision.ts";
import { writeSnapshot } from "../../core/store/snapshot/snapshot-writer.ts";
import type { SnapshotHeader, SnapshotPosition } from "../../core/store/snapshot/snapshot.ts";
import type { LeaseTable } from "../../core/store/state-storage-port.ts";

/** Metadata of the file. */
export interface SavedFile {
  /** Size of the file. */
  readonly bytes: number;
  /** Identifies the content: a SHA-256 in hexadecimal digits. */
  readonly contentHash: string;
  /** Whether it has etcd's format, which Quorate also sends to `etcdctl snapshot save`. */
  readonly isOfEtcd: boolean;
  /** Whether an etcd has written it. */
  readonly isByEtcd: boolean;
}

export interface NamespaceKeys {
  readonly name: string;
  /** See `NamespaceRecord.generation`. */
  readonly generation: number;
  readonly keys: Iterable<ReadVersion>;
}

export interface SavedState extends SavedFile {
  readonly header: SnapshotHeader;
  readonly keyCount: number;
  /** See `StateMachine.highestRevision`. */
  readonly highestRevision: number;
  readonly auth: Pick<AuthView, "enabled" | "revision" | "user" | "userNames" | "role" | "roleNames" | "tokenKey">;
  readonly leases: Pick<LeaseTable, "get">;
  /** The state of each namespace, in the order of their names. Apart from `highestRevision`, the other fields describe only the default store. */
  readonly namespaces: ReadonlyMap<string, SavedState>;
  /** For a namespace: the limits that an administrator had set, if any. */
  readonly limits?: NamespaceLimits | undefined;
  /**
   * The newest version of each key that exists, in byte order. Each is only valid until the next one. The file must still be open.
   * @param first keys before it are left out
   */
  newest(first?: Bytes): Iterable<ReadVersion>;
  /** `newest` of all namespaces, in one pass over the file. Read them in this order. */
  newestOfNamespaces(first: Bytes): readonly NamespaceKeys[];
  /**
   * The first snapshot of a new cluster with this state. Key versions are copied regardless of the state-machine version, because a new
   * cluster adopts the latest one immediately. Call it once; the file must still be open.
   */
  renewed(position: SnapshotPosition, raise: RevisionRaise): Iterable<Uint8Array>;
  /** This state with its history, in the format of a backup but without the checksum. The file must still be open. */
  snapshot(): Iterable<Uint8Array>;
}

const newestIn = (rows: SavedRows, first: Bytes): Iterable<ReadVersion> => unpacked(newestOf(startingAt(rows.versions(), first)));

/** @param rows called each time that the state is read */
export function savedState(file: SavedFile, totals: SavedTotals, rows: () => SavedRows): SavedState {
  const auth = new AuthStore();
  auth.load(totals.auth);
  const limits = new Map(totals.registry?.map((record) => [record.name, record.limits]));
  return {
    ...file,
    header: totals.header,
    keyCount: totals.versions.keyCount,
    highestRevision: [
      ...Array.from(totals.namespaces.values(), ({ header }) => header.revision),
      ...(totals.registry ?? []).map(({ nextRevision }) => nextRevision),
    ].reduce((highest, one) => Math.max(highest, one), totals.header.revision),
    auth,
    leases: totals.leases,
    namespaces: new Map(
      [...totals.namespaces].map(([name, within]) => [
        name,
        { ...savedState(file, within, () => rows().within(name)), limits: limits.get(name) },
      ]),
    ),
    newest: (first = ZERO) => newestIn(rows(), first),
    newestOfNamespaces(first) {
      const all = rows();
      const generations = new Map(totals.registry?.map(({ name, generation }) => [name, generation]));
      return [...totals.namespaces.keys()].map((name) => ({
        name,
        generation: generations.get(name) ?? 0,
        keys: newestIn(all.within(name), first),
      }));
    },
    snapshot: () => writeSnapshot(renewedSnapshot(totals, rows(), totals.header, { bump: 0 })),
    renewed(position, raise) {
      const registry = recordsToRaise(totals.registry ?? [], totals.header.rules, raise);
      return writeSnapshot(renewedSnapshot({ ...totals, registry }, rows(), position, raise), true);
    },
  };
}
