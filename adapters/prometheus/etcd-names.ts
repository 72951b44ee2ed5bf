/**
 * Metrics of etcd that its dashboards and alert rules show, and that are not measured under these names here: their values come from other
 * counters.
 * Source of names: `/metrics` of etcd 3.7
 */
import { readdirSync } from "node:fs";
import { hexId } from "../../core/bytes/hex-id.ts";
import type { NodeId } from "../../core/raft/types.ts";
import type { TransportStats } from "../../core/replica/transport-port.ts";
import type { RouteTable } from "../../core/api/http/route-table.ts";
import { CODES } from "../../core/errors.ts";
import type { MethodCounts } from "../grpc/served-method.ts";
import { OK } from "../grpc/grpc-status.ts";
import { byOutcome, durationsOf } from "./call-durations.ts";
import { routesOf } from "./method-calls.ts";
import type { Page } from "./page.ts";
import type { MetricsSources } from "./metrics-sources.ts";

/** The features that etcd 3.7 can switch, with their stages there, and whether this server does what each is for. None can be switched here. */
const FEATURES: readonly (readonly [name: string, stage: "ALPHA" | "BETA", isDone: boolean])[] = [
  ["AllAlpha", "ALPHA", false],
  ["AllBeta", "BETA", true],
  ["CompactHashCheck", "ALPHA", true],
  ["FastLeaseKeepAlive", "BETA", true],
  ["InitialCorruptCheck", "ALPHA", true],
  ["LeaseCheckpoint", "ALPHA", true],
  ["LeaseCheckpointPersist", "ALPHA", true],
  ["PriorityRequest", "ALPHA", false],
  ["SetMemberLocalAddr", "ALPHA", false],
  ["StopGRPCServiceOnDefrag", "ALPHA", false],
  ["TxnModeWriteWithSharedBuffer", "BETA", true],
];

export function addEtcdNames(page: Page, sources: MetricsSources): void {
  addServer(page, sources);
  addCalls(page, sources);
  addPeers(page, sources);
  addFiles(page, sources);
}

function addServer(page: Page, { replica, measures, readRounds, health }: MetricsSources): void {
  page.info(
    "etcd_server_go_version",
    "Runtime of this member, instead of the Go version.",
    "server_go_version",
    () => `node${process.versions.node}`,
  );
  page.labelled(
    "gauge",
    "etcd_server_feature_enabled",
    "1 if this member does what a feature of etcd is for, otherwise 0.",
    ["name", "stage"],
    () => FEATURES.map(([name, stage, isDone]) => [{ name, stage }, isDone ? 1 : 0] as const),
  );
  page.counter(
    "etcd_server_heartbeat_send_failures_total",
    "Heartbeats that this member, as leader, sent more than one interval late.",
    () => replica.stats.lateHeartbeats,
  );
  page.counter("etcd_server_slow_apply_total", "Batches of entries that took more than 100 ms to apply.", () => measures.slowApplies);
  page.counter(
    "etcd_server_slow_read_indexes_total",
    "Requests to confirm linearizable reads that had to be repeated.",
    () => readRounds().repeated,
  );
  page.counter("etcd_server_read_indexes_failed_total", "Requests to confirm linearizable reads that failed.", () => readRounds().failed);
  page.gauge(
    "etcd_server_snapshot_apply_in_progress_total",
    "1 while the state of a snapshot is read, otherwise 0.",
    () => measures.restoring,
  );
  page.labelledHistogram("etcd_server_apply_duration_seconds", "Seconds to apply one batch of committed entries to the store.", () => [
    [{ version: "v3", op: "Batch", success: "true" }, measures.apply],
  ]);
  page.labelled("gauge", "etcd_server_healthcheck", "1 if the check passed when it last ran, otherwise 0.", ["type", "name"], () =>
    health.checks.map(({ type, name, isPassed }) => [{ type, name }, isPassed ? 1 : 0] as const),
  );
  page.labelled("counter", "etcd_server_healthchecks_total", "Health checks by outcome.", ["type", "name", "status"], () =>
    health.checks.flatMap(({ type, name, passed, failed }) => [
      [{ type, name, status: "success" }, passed] as const,
      [{ type, name, status: "error" }, failed] as const,
    ]),
  );
}

/** Durations and outcomes of single methods, over gRPC and over the JSON gateway. */
function addCalls(page: Page, sources: MetricsSources): void {
  const { grpc, table, clientCalls, measures } = sources;
  const named = (method: string): MethodCounts[] => grpc().filter((one) => one.method === method);
  const secondsOf = (method: string) => () => named(method).map((one) => [{}, durationsOf(one, table).all] as const);
  const pending = (...methods: readonly string[]): number =>
    methods.flatMap(named).reduce((sum, { started, handled }) => sum + started - sumOf(handled.values()), 0);
  for (const [name, help, method] of [
    ["etcd_disk_backend_defrag_duration_seconds", "Seconds per defragmentation.", "Defragment"],
    ["etcd_mvcc_hash_duration_seconds", "Seconds per hash of the whole store.", "Hash"],
    ["etcd_mvcc_hash_rev_duration_seconds", "Seconds per hash of the keys at a revision.", "HashKV"],
  ] as const) {
    page.labelledHistogram(name, help, secondsOf(method));
  }
  page.labelledHistogram("etcd_server_range_duration_seconds", "Seconds from receiving a range request to sending the response.", () =>
    named("Range").flatMap((one) => byOutcome(one, table).map(([{ success }, seconds]) => [{ success: success! }, seconds] as const)),
  );
  page.labelledHistogram(
    "etcd_server_request_duration_seconds",
    "Seconds from receiving a request for keys, leases, users or alarms to sending the response. Transactions that only read are of type Txn.",
    () => grpc().flatMap((one) => byOutcome(one, table)),
  );
  page.gauge("etcd_disk_defrag_inflight", "1 while a gRPC client defragments this member, otherwise 0.", () =>
    Math.min(1, pending("Defragment")),
  );
  page.gauge("etcd_mvcc_db_open_read_transactions", "Ranges and snapshots that gRPC clients are reading.", () =>
    pending("Range", "RangeStream", "Snapshot"),
  );
  page.histogram(
    "etcd_disk_backend_snapshot_duration_seconds",
    "Another name of etcd_debugging_snap_save_total_duration_seconds.",
    measures.snapshot,
  );
  page.labelled(
    "counter",
    "etcd_network_server_stream_failures_total",
    "Streams of gRPC clients that ended with an error, except that the client has cancelled them.",
    ["Type", "API"],
    () => Object.entries(STREAMS).map(([method, API]) => [{ Type: "receive", API }, sumOf(named(method).map(failuresOf))] as const),
  );
  page.counter(
    "etcd_server_learner_promote_successes",
    "Learners that clients of this member have promoted.",
    () => outcomes(sources).passed,
  );
  page.counter("etcd_server_learner_promote_failures", "Refused promotions of learners.", () => outcomes(sources).failed);
  page.labelled(
    "counter",
    "etcd_server_client_requests_total",
    "Calls by the client's API version, which is unknown for the JSON gateway.",
    ["type", "client_api_version"],
    () => clientRequests(clientCalls(), grpc(), table),
  );
}

/** etcd's label distinguishes only two types. */
function* clientRequests(
  calls: ReturnType<MetricsSources["clientCalls"]>,
  methods: readonly MethodCounts[],
  table: RouteTable,
): ReturnType<MetricsSources["clientCalls"]> {
  const counts = new Map<string, number>();
  for (const method of methods) {
    const name = `${method.type === "unary" ? "unary" : "stream"} unknown`;
    const throughGateway = sumOf(routesOf(method, table).flatMap(({ replies }) => [...replies.values()]));
    counts.set(name, (counts.get(name) ?? 0) + throughGateway);
  }
  for (const [{ type, client_api_version: version }, number] of calls) {
    const name = `${type === "unary" ? type : "stream"} ${version}`;
    counts.set(name, (counts.get(name) ?? 0) + number);
  }
  for (const [name, number] of counts) {
    const at = name.indexOf(" ");
    if (number > 0) yield [{ type: name.slice(0, at), client_api_version: name.slice(at + 1) }, number];
  }
}

function outcomes({ grpc, table }: MetricsSources): { readonly passed: number; readonly failed: number } {
  const outcome = { passed: 0, failed: 0 };
  const count = (isGood: boolean, calls: number): void => void (outcome[isGood ? "passed" : "failed"] += calls);
  for (const [code, calls] of grpc().find(({ method }) => method === "MemberPromote")?.handled ?? []) count(code === OK, calls);
  for (const { path, replies } of table.all())
    if (path.endsWith("/cluster/member/promote")) for (const [status, calls] of replies) count(status === 200, calls);
  return outcome;
}

/** etcd's names of the streams that it counts. */
const STREAMS = { Watch: "watch", LeaseKeepAlive: "lease-keepalive" };

const failuresOf = ({ handled }: MethodCounts): number =>
  sumOf([...handled].map(([code, calls]) => (code === OK || code === CODES.canceled ? 0 : calls)));

function sumOf(numbers: Iterable<number>): number {
  let sum = 0;
  for (const number of numbers) sum += number;
  return sum;
}

function addPeers(page: Page, { replica, peers, roundTrips }: MetricsSources): void {
  page.labelledHistogram("etcd_network_peer_round_trip_time_seconds", "Seconds from a ping to its answer.", () =>
    [...roundTrips()].map(([peer, seconds]) => [{ To: hexId(peer) }, seconds] as const),
  );
  const between = (remote: NodeId) => ({ Local: hexId(replica.memberId), Remote: hexId(remote) });
  page.labelled("gauge", "etcd_network_known_peers", "1 for each member of the cluster, this one included.", ["Local", "Remote"], () =>
    replica.members().map(({ id }) => [between(id), 1] as const),
  );
  const linked = (read: (peer: TransportStats) => number) => () => peers().map((peer) => [between(peer.peer), read(peer)] as const);
  page.labelled(
    "gauge",
    "etcd_network_active_peers",
    "1 for each member to which this one is connected, otherwise 0.",
    ["Local", "Remote"],
    linked(({ connected }) => (connected ? 1 : 0)),
  );
  page.labelled(
    "counter",
    "etcd_network_disconnected_peers_total",
    "Number of times the connection to a peer ended.",
    ["Local", "Remote"],
    linked(({ reconnects }) => reconnects),
  );
  page.labelled("counter", "etcd_network_peer_received_bytes_total", "Bytes received from a peer.", ["From"], () =>
    peers().map(({ peer, receivedBytes }) => [{ From: hexId(peer) }, receivedBytes] as const),
  );
}

function addFiles(page: Page, { measures, descriptorsMax }: MetricsSources): void {
  page.histogram("etcd_disk_wal_write_duration_seconds", "Seconds per write to the log, which is durable then.", measures.logSync);
  page.histogram("etcd_snap_fsync_duration_seconds", "Seconds to make a part of a snapshot durable.", measures.snapshotSync);
  page.histogram("etcd_snap_db_fsync_duration_seconds", "Another name of etcd_snap_fsync_duration_seconds.", measures.snapshotSync);
  page.histogram("etcd_snap_db_save_total_duration_seconds", "Seconds until the state of a snapshot was in use.", measures.restore);
  page.gauge("os_fd_limit", "Limit for open files of this process.", () => descriptorsMax);
  page.gauge("os_fd_used", "Open files of this process.", openFiles);
}

/** Returns 0 if the operating system does not report it. */
function openFiles(): number {
  try {
    return readdirSync("/proc/self/fd").length;
  } catch {
    return 0;
  }
}
