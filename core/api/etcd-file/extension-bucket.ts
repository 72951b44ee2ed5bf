/**
 * State that etcd's format cannot represent: sessions, the subjects of rate limits, the signing key for scoped tokens, and namespaces. etcd preserves unknown buckets,
 * so this state goes into an extra bucket, as a Quorate snapshot without keys. A file that passed through etcd's tools can therefore be
 * fully restored here.
 */
import type { AuthState } from "../../store/auth/auth-state.ts";
import { frozenHash } from "../../store/hash.ts";
import { MemoryVersionStore } from "../../store/mvcc/memory-version-store.ts";
import { registryHash } from "../../store/namespace-registry.ts";
import { MemorySessionTable } from "../../store/sessions.ts";
import type { SnapshotSource } from "../../store/snapshot/snapshot.ts";

/** Name of the bucket, which holds the snapshot's chunks in order. */
export const EXTENSION_BUCKET = "quorate";

/** @returns null if etcd's format can represent the whole state */
export function extensionStateOf(source: SnapshotSource): SnapshotSource | null {
  const { sessions, subjects, namespaces, clockMs, rules, registry = [] } = source;
  const tokenKey = source.auth?.tokenKey;
  if (sessions.length + subjects.totals.size + namespaces.length + registry.length === 0 && tokenKey === undefined) return null;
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
    subjects: subjects.totals,
    auth,
    rules,
    namespaces: namespaces.map(([name, within]) => [name, within.hash]),
    registry: registryHash(registry),
  });
  return { ...source, versions, leases: [], alarms: [], auth, hash };
}
