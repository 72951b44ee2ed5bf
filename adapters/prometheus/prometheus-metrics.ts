/**
 * The metrics page. It uses etcd's metric names where they apply, so that dashboards and alerts for etcd keep working, and `quorate_…` for
 * the rest. Nothing is counted here: every value is read from its owner when the page is requested.
 * Source of names: https://etcd.io/docs/v3.4/metrics/
 */
import { Registry, collectDefaultMetrics } from "prom-client";
import { hexId } from "../../core/bytes/hex-id.ts";
import type { MethodCounts } from "../grpc/served-method.ts";
import { OK, codeName } from "../grpc/grpc-status.ts";
import type { Metrics } from "../../core/api/metrics-port.ts";
import { CODES } from "../../core/errors.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import type { TransportStats } from "../../core/replica/transport-port.ts";
import { addBackups } from "./backup-metrics.ts";
import { addDebuggingNames } from "./debugging-names.ts";
import { addDiskSpace } from "./disk-metrics.ts";
import { addEtcdNames } from "./etcd-names.ts";
import { PROM_CLIENT_RESOLUTION_MS, addEventLoop } from "./event-loop.ts";
import { addFlowControl, addLimits } from "./limit-metrics.ts";
import type { Measures } from "./measures.ts";
import { type MethodCalls, callsOf } from "./method-calls.ts";
import { sharedPage } from "./shared-scrapes.ts";
import { Page } from "./page.ts";
import { addProcess } from "./process-usage.ts";
import type { MetricsSources } from "./metrics-sources.ts";
import { addAppTokens, addDownServices } from "./app-metrics.ts";
import { addDeadLetters, addJobProblems } from "./job-metrics.ts";
import { addPush } from "./push-metrics.ts";
import { addKeyspaces } from "./keyspace-metrics.ts";

/** @param closed stops sampling the event loop. prom-client has no way to stop its observer of garbage collections */
export function prometheusMetrics(sources: MetricsSources, closed?: AbortSignal): Metrics {
  const registry = new Registry();
  const page = new Page(registry);
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: PROM_CLIENT_RESOLUTION_MS });
  addServer(page, sources);
  addLimits(page, sources);
  addFlowControl(page, sources);
  addApis(page, sources);
  addKeyspaces(page, sources.replica);
  addPush(page, sources.pushStats);
  addJobProblems(page, sources.jobProblems);
  addDeadLetters(page, sources.deadLetters);
  addDownServices(page, sources.downServices);
  addAppTokens(page, sources.appTokens);
  addBackups(page, sources.backups);
  addDisk(page, sources.measures);
  addDiskSpace(page, sources.replica, sources.disk);
  addPeers(page, sources);
  addMembers(page, sources);
  addHttp(page, sources);
  addGrpc(page, sources);
  addEtcdNames(page, sources);
  addDebuggingNames(page, sources);
  addProcess(registry, page);
  page.gauge(
    "quorate_longest_pause_seconds",
    "Longest time in the last minute in which this member served no requests, because of one long task or a busy machine.",
    () => sources.longestPauseMs() / 1_000,
  );
  const sampler = addEventLoop(registry, page);
  whenAborted(closed, () => sampler?.disable());
  return { contentType: registry.contentType, render: sharedPage(() => page.render()) };
}

function addServer(page: Page, { replica, health, version, etcdVersion, certificates }: MetricsSources): void {
  const leads = (): boolean => replica.status().leaderId === replica.memberId;
  page.gauge("etcd_server_has_leader", "1 if a leader is known, otherwise 0.", () => (replica.status().leaderId === "0" ? 0 : 1));
  page.gauge("etcd_server_is_leader", "1 if this member is the leader, otherwise 0.", () => (leads() ? 1 : 0));
  page.gauge("etcd_server_is_learner", "1 if this member is a learner, otherwise 0.", () => (replica.status().learner ? 1 : 0));
  page.counter("etcd_server_leader_changes_seen_total", "Leader changes seen since the member started.", () => replica.stats.leaderChanges);
  page.gauge("etcd_server_proposals_committed_total", "Index of the last committed entry.", () => replica.status().raftIndex);
  page.gauge("etcd_server_proposals_applied_total", "Index of the last applied entry.", () => replica.status().appliedIndex);
  page.gauge("etcd_server_proposals_pending", "Proposals in progress.", () => replica.pendingProposals);
  page.counter(
    "etcd_server_proposals_failed_total",
    "Proposals that failed before they were committed.",
    () => replica.stats.proposalsFailed,
  );
  page.counter("etcd_server_health_success", "Health checks that succeeded.", () => health.success);
  page.counter("etcd_server_health_failures", "Health checks that failed.", () => health.failures);
  page.info("etcd_server_id", "Member ID in hexadecimal.", "server_id", () => hexId(replica.memberId));
  page.info("etcd_server_version", "Version of the etcd API that this member provides.", "server_version", () => etcdVersion.server);
  page.info("etcd_cluster_version", "Version of the etcd API that all members provide.", "cluster_version", () =>
    etcdVersion.cluster.replace(/\.0$/, ""),
  );
  page.info("quorate_build_info", "Version of Quorate.", "version", () => version);
  page.gauge(
    "quorate_upgrade_hold_end_timestamp_seconds",
    "When the upgrade hold ends, in seconds since 1970; 0 if there is none.",
    () => (replica.status().upgradeHoldEndsAt ?? 0) / 1_000,
  );
  page.gauge("quorate_raft_term", "Current Raft term.", () => replica.status().term);
  page.labelled(
    "gauge",
    "quorate_certificate_expiry_timestamp_seconds",
    "When the first certificate in the file of a TLS setting expires, in seconds since 1970.",
    ["setting"],
    () => certificates().map(({ setting, expiresAt }) => [{ setting }, expiresAt / 1_000] as const),
  );
}

function addApis(page: Page, { watchStreams, measures }: MetricsSources): void {
  page.labelled(
    "counter",
    "quorate_duty_refused_total",
    "Schedules and push targets that were stopped and health checks whose result was not written, for lack of rights.",
    ["duty"],
    () => Object.entries(measures.jobsRefused).map(([duty, count]) => [{ duty }, count] as const),
  );
  page.gauge("etcd_debugging_mvcc_watch_stream_total", "Open v3 watch streams.", watchStreams);
}

function addDisk(page: Page, measures: Measures): void {
  page.histogram("etcd_disk_wal_fsync_duration_seconds", "Seconds per durable write to the log.", measures.logSync);
  page.counter("etcd_disk_wal_write_bytes_total", "Bytes written to the log.", () => measures.logBytes);
  page.histogram(
    "etcd_disk_backend_commit_duration_seconds",
    "Seconds to apply one batch of committed entries to the store. The store is in memory, so there is no second disk write.",
    measures.apply,
  );
  page.histogram("quorate_apply_batch_entries", "Entries per applied batch.", measures.batchEntries);
  page.histogram("etcd_debugging_snap_save_total_duration_seconds", "Seconds until a snapshot is durable.", measures.snapshot);
}

/** Peers are labelled with their hexadecimal ID, as in etcd. */
function addPeers(page: Page, { peers, peersRefused, raft, replica }: MetricsSources): void {
  const labelled = (read: (peer: TransportStats) => number | null) => () =>
    peers().flatMap((peer) => {
      const value = read(peer);
      return value === null ? [] : [[{ To: hexId(peer.peer) }, value] as const];
    });
  const each = (kind: "counter" | "gauge", name: string, help: string, read: (peer: TransportStats) => number | null) =>
    page.labelled(kind, name, help, ["To"], labelled(read));
  each("counter", "etcd_network_peer_sent_bytes_total", "Bytes sent to a peer.", (peer) => peer.sentBytes);
  each(
    "counter",
    "etcd_network_peer_sent_failures_total",
    "Messages dropped because a peer was not connected or its queue was full.",
    (peer) => peer.dropped,
  );
  each("counter", "quorate_peer_reconnects_total", "Number of times the connection to a peer ended.", (peer) => peer.reconnects);
  each("gauge", "quorate_peer_connected", "1 if the member is connected to the peer, otherwise 0.", (peer) => (peer.connected ? 1 : 0));
  each("gauge", "quorate_peer_round_trip_seconds", "Round-trip time of the last ping.", (peer) =>
    peer.roundTripMs === null ? null : peer.roundTripMs / 1000,
  );
  page.labelled("counter", "quorate_peer_refused_total", "Refused connections and frames from other members.", ["reason"], () =>
    Object.entries(peersRefused()).map(([reason, count]) => [{ reason }, count] as const),
  );
  page.labelled(
    "gauge",
    "quorate_peer_lag_entries",
    "Log entries that a peer has not acknowledged yet. Reported by the leader.",
    ["To"],
    () => {
      const status = raft();
      return Object.entries(status?.progress ?? {})
        .filter(([id]) => id !== replica.memberId)
        .map(([id, { match }]) => [{ To: hexId(id) }, (status?.last ?? 0) - match] as const);
    },
  );
  page.gauge("quorate_raft_log_bytes", "Bytes of log entries kept in memory for peers that are behind.", () => raft()?.logBytes ?? 0);
  page.gauge("quorate_raft_unpersisted_writes", "Log writes in progress.", () => raft()?.unpersisted ?? 0);
  page.counter(
    "quorate_raft_amnesia_total",
    "Number of times a member was found to have lost acknowledged entries.",
    () => raft()?.amnesiaTotal ?? 0,
  );
  page.gauge("quorate_raft_amnesiac", "1 while this member does not vote, because it may have lost acknowledged entries.", () =>
    raft()?.amnesiac === true ? 1 : 0,
  );
  page.counter("quorate_raft_protocol_errors_total", "Invalid messages from peers that were dropped.", () => raft()?.protocolErrors ?? 0);
}

function addMembers(page: Page, { replica }: MetricsSources): void {
  page.labelled("gauge", "quorate_members", "Members of the cluster.", ["kind"], () => {
    const members = replica.members();
    const learners = members.filter(({ learner }) => learner).length;
    return [[{ kind: "voter" }, members.length - learners] as const, [{ kind: "learner" }, learners] as const];
  });
  // A member that is lost cannot report its own name. A learner that has been added but not started yet is not missed.
  const infoHelp = "1 for each voter, and for each learner that has started.";
  page.labelled("gauge", "quorate_member_info", infoHelp, ["kind", "name", "server_id"], () =>
    replica
      .members()
      .filter(({ learner, clientUrls }) => !learner || clientUrls.length > 0)
      .map(({ id, name, learner }) => [{ kind: learner ? "learner" : "voter", name: name || hexId(id), server_id: hexId(id) }, 1] as const),
  );
}

function addHttp(page: Page, { table, listeners, replica }: MetricsSources): void {
  page.labelled("counter", "quorate_http_replies_total", "Responses by route and status.", ["route", "status"], function* () {
    for (const { path, replies } of table.all()) for (const [status, count] of replies) yield [{ route: path, status }, count];
  });
  const durations = "Seconds from receiving a request to sending the response, by route and method, without streams and long polls.";
  page.labelledHistogram("quorate_http_request_duration_seconds", durations, function* () {
    for (const { path, seconds } of table.all()) for (const [method, histogram] of seconds) yield [{ route: path, method }, histogram];
  });
  page.gauge("quorate_http_connections", "Open client connections.", () => listeners().connections);
  page.gauge("quorate_http_streams", "Open streaming responses.", () => listeners().openStreams);
  page.counter(
    "quorate_http_connections_dropped_total",
    "Connections closed because there were too many.",
    () => listeners().connectionsDropped,
  );
  page.counter(
    "quorate_http_client_errors_total",
    "Requests that were not valid HTTP or exceeded a limit.",
    () => listeners().clientErrors,
  );
  page.gauge("quorate_disk_bytes", "Disk space used by the log and snapshots.", () => replica.status().diskBytes);
}

/**
 * Names and labels of go-grpc-prometheus, which etcd uses. Labels are in alphabetical order, as in Go's output, because scripts rely on it.
 */
function addGrpc(page: Page, { grpc, grpcTraffic, table }: MetricsSources): void {
  page.counter(
    "etcd_network_client_grpc_received_bytes_total",
    "Bytes of gRPC messages received from clients.",
    () => grpcTraffic().received,
  );
  page.counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of gRPC messages sent to clients.", () => grpcTraffic().sent);
  const labelsOf = ({ type, service, method }: MethodCounts) => ({ grpc_method: method, grpc_service: service, grpc_type: type });
  const labels = ["grpc_method", "grpc_service", "grpc_type"];
  const byMethod = (read: (calls: MethodCalls) => number) => () =>
    grpc().map((method) => [labelsOf(method), read(callsOf(method, table))] as const);
  const counted = "as in etcd, with unary calls through the JSON gateway";
  // Includes methods that were never called, since the rate of a missing counter is missing too. Collected before the started calls,
  // because calls continue during rendering and dashboards subtract the two.
  page.labelled("counter", "grpc_server_handled_total", "Completed calls, successful or not.", ["grpc_code", ...labels], () =>
    grpc().flatMap((method) => {
      const { handled } = callsOf(method, table);
      return [OK, ...Object.values(CODES)].map(
        (code) => [{ grpc_code: codeName(code), ...labelsOf(method) }, handled.get(code) ?? 0] as const,
      );
    }),
  );
  page.labelled(
    "counter",
    "grpc_server_started_total",
    `Started calls, ${counted}.`,
    labels,
    byMethod(({ started }) => started),
  );
  page.labelled(
    "counter",
    "grpc_server_msg_received_total",
    `Messages from clients, ${counted}.`,
    labels,
    byMethod(({ received }) => received),
  );
  page.labelled(
    "counter",
    "grpc_server_msg_sent_total",
    `Messages to clients, ${counted}.`,
    labels,
    byMethod(({ sent }) => sent),
  );
  const durations = "Seconds from a call to its status, without streams and methods that wait for other clients.";
  page.labelledHistogram("grpc_server_handling_seconds", durations, () =>
    grpc().flatMap((method) => (method.seconds === null || method.started === 0 ? [] : [[labelsOf(method), method.seconds] as const])),
  );
}
