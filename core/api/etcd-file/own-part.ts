/**
 * What a state has besides keys, leases and users: sessions, the key of scoped tokens, and namespaces. etcd has no place for them, but it keeps
 * buckets that it does not know. So they are in a bucket of their own, as a snapshot without keys in Quorate's format, and a file that went
 * through etcd's tools can be restored here whole.
 */
import type { AuthState } from "../../store/auth/auth-state.ts";
import { frozenHash } from "../../store/hash.ts";
import { MemoryVersionStore } from "../../store/mvcc/memory-version-store.ts";
import { MemorySessionTable } from "../../store/sessions.ts";
import type { SnapshotSource } from "../../store/snapshot/snapshot.ts";

/** Name of the bucket. It has the pieces of the snapshot in their order. */
export const OWN_BUCKET = "quorate";

/** @returns null if there is nothing that etcd lacks */
export function ownPartOf(source: SnapshotSource): SnapshotSource | null {
  const { sessions, namespaces, clockMs, rules } = source;
  const tokenKey = source.auth?.tokenKey;
  if (sessions.length === 0 && namespaces.length === 0 && tokenKey === undefined) return null;
  const auth: AuthState | null = tokenKey === undefined ? null : { enabled: false, revision: 1, users: [], roles: [], tokenKey };
  const table = new MemorySessionTable();
  for (const row of sessions) table.add(row);
  const versions = new MemoryVersionStore().freeze();
  const { revision, compactedRevision } = versions;
  const hash = frozenHash({
    versions: 0,
    revision,
    compactedRevision,
    clockMs,
    leases: [],
    alarms: [],
    sessions: table,
    auth,
    rules,
    namespaces: namespaces.map(([name, within]) => [name, within.hash]),
  });
  return { ...source, versions, leases: [], alarms: [], auth, hash };
}
