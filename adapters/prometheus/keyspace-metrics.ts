/** Metrics of the default store and the namespaces. Every metric in these tables covers both. */
import { recordBytes } from "../../core/replica/space/record-space.ts";
import { historyBytes, oldestChangeMs } from "../../core/replica/space/history-budget.ts";
import type { Keyspace } from "../../core/replica/keyspace.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { Labels, Page } from "./page.ts";
import { runningTotal } from "./running-total.ts";

type Metric = readonly [name: string, help: string, read: (keyspace: Keyspace) => number];

/** Gauges of a single store. The name reports the default store, and `quorate_namespace_KEY` each namespace. */
const STATE: Readonly<Record<string, Metric>> = {
  keys: ["etcd_debugging_mvcc_keys_total", "Number of keys.", ({ store }) => store.keyCount()],
  leases: ["quorate_leases", "Current leases.", ({ store }) => store.leaseCount()],
  quota_bytes: ["etcd_server_quota_backend_bytes", "Space quota for keys, values and history.", ({ store }) => store.quotaBytes],
  size_bytes: [
    "etcd_mvcc_db_total_size_in_bytes",
    "Bytes used by keys, values and history, including space not yet freed.",
    ({ store }) => store.sizeBytes(),
  ],
  size_in_use_bytes: [
    "etcd_mvcc_db_total_size_in_use_in_bytes",
    "Bytes used by keys, values and history, without space not yet freed.",
    ({ store }) => store.sizeInUseBytes(),
  ],
  history_bytes: ["quorate_history_bytes", "Bytes used by overwritten and deleted versions.", ({ store }) => historyBytes(store)],
  idempotency_bytes: [
    "quorate_idempotency_bytes",
    "Estimated bytes used by the idempotency keys of recipes. New ones are refused at half of the quota.",
    ({ store }) => recordBytes(store),
  ],
  history_oldest_timestamp_seconds: [
    "quorate_history_oldest_timestamp_seconds",
    "When the oldest change in the history was made, in seconds since 1970; 0 if there is none, or it has no time.",
    ({ store }) => Math.floor(oldestChangeMs(store) / 1_000),
  ],
  revision: ["etcd_debugging_mvcc_current_revision", "Current revision.", ({ store }) => store.revision],
  compact_revision: ["etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.", ({ store }) => store.compactedRevision],
  auth_revision: ["etcd_debugging_auth_revision", "Revision of users and roles.", ({ store }) => store.auth.revision],
  last_compaction_timestamp_seconds: [
    "etcd_debugging_mvcc_db_compaction_last",
    "When the last compaction had freed its space, in seconds since 1970; 0 if there was none since the start.",
    ({ stats }) => Math.floor(stats.compactedAtMs / 1_000),
  ],
};

/** Counters that are summed as `etcd_mvcc_NAME`, and reported per namespace as `quorate_namespace_NAME`. */
const OPERATIONS: readonly Metric[] = [
  ["put_total", "Keys written since the member started.", ({ stats }) => stats.puts],
  ["delete_total", "Keys deleted since the member started.", ({ stats }) => stats.deletes],
  ["range_total", "Range reads since the member started, without those in transactions.", ({ store }) => store.ranges],
  ["txn_total", "Revisions that changed more than one key since the member started.", ({ stats }) => stats.txns],
];

/** Counters that are only summed, to limit the number of series. */
const COUNTERS: readonly Metric[] = [
  ["quorate_compactions_for_space_total", "Compactions proposed because writes needed space.", ({ stats }) => stats.compactionsForSpace],
  ["quorate_watch_history_reads_total", "Times that a watch had to read from history.", ({ store }) => store.watchStats().historyReads],
  ["etcd_debugging_mvcc_events_total", "Events delivered to watches.", ({ store }) => store.watchStats().eventsTaken],
  ["etcd_debugging_lease_granted_total", "Leases granted, including v2 TTLs.", ({ stats }) => stats.leasesGranted],
  ["etcd_debugging_lease_revoked_total", "Leases revoked or expired, including v2 TTLs.", ({ stats }) => stats.leasesRevoked],
  ["etcd_debugging_lease_renewed_total", "Renewals that this member has confirmed as leader.", ({ stats }) => stats.leasesRenewed],
  ["etcd_debugging_server_lease_expired_total", "Leases that expired.", ({ stats }) => stats.leasesExpired],
  ["etcd_debugging_store_expires_total", "Keys whose v2 TTL has passed.", ({ store }) => store.v2.expireCount],
];

/** Gauges that are summed. */
const WATCHES: readonly Metric[] = [
  ["etcd_debugging_mvcc_watcher_total", "Open watches.", ({ store }) => store.watchStats().watchers],
  ["etcd_debugging_mvcc_slow_watcher_total", "Watches with unread events.", ({ store }) => store.watchStats().unread],
  ["etcd_debugging_mvcc_pending_events_total", "Events that clients have not read yet.", ({ store }) => store.watchStats().queuedEvents],
  ["etcd_debugging_store_watchers", "Waiting requests of the v2 API.", ({ store }) => store.v2.watcherCount],
];

/** Adds the metrics of all keyspaces of a member. */
export function addKeyspaces(page: Page, replica: Replica): void {
  const { defaultKeyspace } = replica;
  const sum = (keyspaces: readonly Keyspace[], read: Metric[2]): number => keyspaces.reduce((total, one) => total + read(one), 0);
  // A namespace that was never written is left out: it can be unloaded, and a counter must not decrease.
  const written = (): Keyspace[] => [defaultKeyspace, ...replica.namespaces()];
  const counter = (...[name, help, read]: Metric): void => page.counter(name, help, runningTotal(written, read));
  const perNamespace = (kind: "counter" | "gauge", ...[name, help, read]: Metric): void =>
    page.labelled(kind, `quorate_namespace_${name}`, help, ["namespace"], () =>
      replica.namespaces().map((one) => [{ namespace: one.name }, read(one)] as const),
    );
  for (const [key, [name, help, read]] of Object.entries(STATE)) {
    page.gauge(name, help, () => read(defaultKeyspace));
    perNamespace("gauge", key, help, read);
  }
  page.gauge("etcd_debugging_mvcc_db_total_size_in_bytes", "Older name of etcd_mvcc_db_total_size_in_bytes.", () =>
    defaultKeyspace.store.sizeBytes(),
  );
  page.gauge("quorate_history_budget_enabled", "1 if the retention of history is auto.", () => Number(defaultKeyspace.hasHistoryBudget));
  for (const [name, help, read] of OPERATIONS) {
    counter(`etcd_mvcc_${name}`, help, read);
    counter(`etcd_debugging_mvcc_${name}`, help, read);
    perNamespace("counter", name, help, read);
  }
  for (const metric of COUNTERS) counter(...metric);
  for (const [name, help, read] of WATCHES) page.gauge(name, help, () => sum(replica.keyspaces(), read));
  const alarmsOf = ({ store }: Keyspace, labels?: Labels) =>
    store.alarms().map(({ alarm, memberId }) => [{ ...labels, alarm, member: BigInt(memberId).toString(16) }, 1] as const);
  page.labelled("gauge", "quorate_alarm", "1 for each raised alarm.", ["alarm", "member"], () => alarmsOf(defaultKeyspace));
  page.labelled("gauge", "quorate_namespace_alarm", "1 for each raised alarm.", ["namespace", "alarm", "member"], () =>
    replica.namespaces().flatMap((one) => alarmsOf(one, { namespace: one.name })),
  );
}
