import type { IntervalHistogram } from "node:perf_hooks";
import { Registry, collectDefaultMetrics } from "prom-client";
import { expect, onTestFinished, test, vi } from "vitest";
import { RouteTable } from "../../core/api/http/route-table.ts";
import { Replica } from "../../core/replica/replica.ts";
import { Solo } from "../../core/replica/consensus/solo.ts";
import { EMPTY, ascii } from "../../core/bytes/bytes.ts";
import { rangeOf } from "../../test/support/contracts/version-store-port.ts";
import { MemoryLogStorage } from "../memory/log-storage.ts";
import { Histogram, REQUEST_SECONDS, doubling } from "../../core/api/histogram.ts";
import { nodeScheduler } from "../../runtime-node/timing.ts";
import { PROM_CLIENT_RESOLUTION_MS, addEventLoop } from "./event-loop.ts";
import { MeasuredConsensus, Measures } from "./measures.ts";
import { Page } from "./page.ts";
import { prometheusMetrics } from "./prometheus-metrics.ts";

test("Histogram.observe() counts values up to and including each bound, and values above all bounds", () => {
  const histogram = new Histogram(doubling(1, 3));
  for (const value of [0.5, 1, 1.5, 4, 5]) histogram.observe(value);
  expect(histogram.bounds).toEqual([1, 2, 4]);
  expect([...histogram.counts]).toEqual([2, 1, 1, 1]);
  expect([histogram.sum, histogram.count]).toEqual([12, 5]);
});

/** Values by name and labels, and types by name. */
function parse(page: string) {
  const values = new Map<string, number>();
  const types = new Map<string, string>();
  for (const line of page.split("\n")) {
    const type = /^# TYPE (\S+) (\S+)$/.exec(line);
    if (type) types.set(type[1]!, type[2]!);
    else if (line !== "" && !line.startsWith("#")) {
      const sample = /^([a-zA-Z_:][a-zA-Z0-9_:]*)(\{[^}]*\})? (\S+)$/.exec(line);
      expect(sample, line).not.toBeNull();
      values.set(sample![1]! + (sample![2] ?? ""), Number(sample![3]));
    }
  }
  return { values, types };
}

test("the page shows the current values of a member", async () => {
  const measures = new Measures();
  const member = new Replica({
    consensus: new MeasuredConsensus(
      new Solo({
        storage: new MemoryLogStorage(),
        newIdentity: () => ({ clusterId: "7", memberId: "255", diskId: "5" }),
        meta: { name: "one", peerUrls: [], clientUrls: [] },
      }),
      measures,
    ),
    clock: { wallMs: () => 1_000, monotonicMs: () => 1_000 },
    randomBytes: (count) => new Uint8Array(count),
    pause: () => Promise.resolve(),
    tickMs: 100,
    snapshotEntries: 1_000,
    quotaBytes: 1_000_000,
    autoCompaction: { mode: "off" },
    strictReconfigCheck: true,
    attributes: () => null,
    onRemoved: () => {},
    onFailed: () => {},
    onNotice: () => {},
    diskBytes: () => 4_096,
    logReserve: () => "ok",
  });
  await member.start();
  const table = new RouteTable([{ method: "GET", path: "/x", kind: "unary", handle: () => Promise.reject(new Error("unused")) }]);
  table.find("GET", "/x")!.replies.set(200, 3);
  const [seconds, failedSeconds] = [new Histogram(REQUEST_SECONDS), new Histogram(REQUEST_SECONDS)];
  for (const one of [0.001, 0.002, 0.004]) seconds.observe(one);
  failedSeconds.observe(0.004);
  const users = {
    service: "etcdserverpb.Auth",
    method: "UserAdd",
    paths: [],
    type: "unary",
    messages: null,
    started: 4,
    seconds,
    failedSeconds,
  } as const;
  const roundTrips = new Histogram([0.001]);
  roundTrips.observe(0.0005);
  const v2 = { actions: () => [["get", 11, 12] as const, ["set", 13, 0] as const] };
  const metrics = prometheusMetrics({
    replica: member,
    measures,
    disk: { memberName: "a", directory: "/data", space: async () => ({ freeBytes: 1, totalBytes: 2 }) },
    table,
    health: { success: 2, failures: 1, checks: [{ type: "livez", name: "serializable_read", passed: 3, failed: 1, isPassed: true }] },
    scheduler: nodeScheduler(),
    limits: { leases: 5 },
    usage: async () => ({ leases: { used: 1 } }),
    version: "9.9.9",
    etcdVersion: { server: "3.4.23", cluster: "3.4.0" },
    grpc: () => [{ ...users, handled: new Map([[0, 3]]) }],
    v2: () => [v2],
    grpcTraffic: () => ({ received: 6, sent: 7 }),
    longestPauseMs: () => 250,
    watchStreams: () => 5,
    pushStats: () => [],
    async *jobProblems() {},
    async *deadLetters() {},
    async *downServices() {},
    appTokens: () => [],
    certificates: () => [],
    peers: () => [],
    peersRefused: () => ({ "the cluster ID does not match": 2 }),
    raft: () => null,
    readRounds: () => ({ failed: 8, repeated: 9 }),
    roundTrips: () => [["255", roundTrips]],
    clientCalls: () => [[{ type: "unary", client_api_version: "3.7" }, 10]],
    descriptorsMax: 1_024,
    listeners: () => ({ connectionsDropped: 1, clientErrors: 2, openStreams: 3, connections: Promise.resolve(4) }),
  });
  const put = (key: string) =>
    ({ op: "put", key: ascii(key), value: EMPTY, lease: "0", prevKv: false, ignoreValue: false, ignoreLease: false }) as const;
  await member.propose({ kind: "txn", compare: [], success: [put("a"), put("b")], failure: [] });
  member.store.range(rangeOf("a"));
  const before = parse(await metrics.render());
  expect(before.types.get("etcd_disk_wal_fsync_duration_seconds")).toBe("histogram");
  await member.propose({ kind: "alarm", action: "activate", alarm: { memberId: "255", alarm: "nospace" } });
  await member.takeSnapshot();
  const { values } = parse(await metrics.render());
  expect(Object.fromEntries(values)).toMatchObject({
    etcd_server_has_leader: 1,
    etcd_server_is_leader: 1,
    etcd_server_proposals_applied_total: member.status().appliedIndex,
    etcd_server_health_success: 2,
    etcd_server_health_failures: 1,
    etcd_server_quota_backend_bytes: 1_000_000,
    'etcd_server_id{server_id="ff"}': 1,
    'etcd_server_version{server_version="3.4.23"}': 1,
    'etcd_cluster_version{cluster_version="3.4"}': 1,
    'quorate_build_info{version="9.9.9"}': 1,
    'quorate_alarm{alarm="nospace",member="ff"}': 1,
    'quorate_http_replies_total{route="/x",status="200"}': 3,
    quorate_http_connections: 4,
    quorate_http_streams: 3,
    quorate_http_connections_dropped_total: 1,
    quorate_http_client_errors_total: 2,
    quorate_disk_bytes: 4_096,
    quorate_longest_pause_seconds: 0.25,
    etcd_debugging_mvcc_watch_stream_total: 5,
    etcd_mvcc_put_total: 2,
    etcd_mvcc_txn_total: 1,
    etcd_mvcc_range_total: 1,
    etcd_network_client_grpc_received_bytes_total: 6,
    etcd_network_client_grpc_sent_bytes_total: 7,
    etcd_debugging_snap_save_total_duration_seconds_count: 1,
    'etcd_debugging_snap_save_total_duration_seconds_bucket{le="+Inf"}': 1,
    etcd_server_read_indexes_failed_total: 8,
    etcd_server_slow_read_indexes_total: 9,
    'etcd_network_peer_round_trip_time_seconds_bucket{To="ff",le="0.001"}': 1,
    'etcd_server_client_requests_total{type="unary",client_api_version="3.7"}': 10,
    'etcd_server_healthchecks_total{type="livez",name="serializable_read",status="success"}': 3,
    'etcd_server_healthcheck{type="livez",name="serializable_read"}': 1,
    os_fd_limit: 1_024,
    'etcd_debugging_store_reads_total{action="get"}': 11,
    'etcd_debugging_store_reads_failed_total{action="get"}': 12,
    'etcd_debugging_store_writes_total{action="set"}': 13,
    'etcd_server_request_duration_seconds_sum{type="AuthUserAdd",success="true"}': 0.003,
    'etcd_server_request_duration_seconds_count{type="AuthUserAdd",success="false"}': 1,
    'grpc_server_handled_total{grpc_code="OK",grpc_method="UserAdd",grpc_service="etcdserverpb.Auth",grpc_type="unary"}': 3,
    'grpc_server_handled_total{grpc_code="Unavailable",grpc_method="UserAdd",grpc_service="etcdserverpb.Auth",grpc_type="unary"}': 0,
  });
  expect(values.get("etcd_disk_backend_commit_duration_seconds_count")).toBe(
    (before.values.get("etcd_disk_backend_commit_duration_seconds_count") ?? 0) + 1,
  );
  expect(values.has('quorate_event_loop_delay_seconds{quantile="0.99"}')).toBe(true);
  expect(values.has("process_resident_memory_bytes")).toBe(true);
  // Since the start, and not since the first page.
  expect(values.get("process_cpu_seconds_total")).toBeGreaterThan(process.cpuUsage().user / 2e6);
  await member.stop();
});

test("a pause right after a page is on the next one", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => {
    vi.useRealTimers();
    now.mockRestore();
  });
  const registry = new Registry();
  const delay = { count: 0, percentile: () => 0, enable: () => true, reset: () => {} };
  addEventLoop(registry, new Page(registry), () => delay as unknown as IntervalHistogram);
  const longest = async () => parse(await registry.metrics()).values.get('quorate_event_loop_delay_seconds{quantile="1"}');
  await longest();
  now.mockReturnValue(550);
  vi.runOnlyPendingTimers();
  expect([await longest(), await longest()]).toEqual([0.5, 0]);
});

test("the delays of the event loop have the names and the scale of prom-client", async () => {
  const [usual, own] = [new Registry(), new Registry()];
  collectDefaultMetrics({ register: usual });
  collectDefaultMetrics({ register: own, eventLoopMonitoringPrecision: PROM_CLIENT_RESOLUTION_MS });
  const delay = { count: 3, min: 49e6, max: 90e6, mean: 60e6, stddev: 2e6, percentile: () => 70e6, enable: () => true, reset: () => {} };
  addEventLoop(own, new Page(own), () => delay as unknown as IntervalHistogram);
  const [{ types: expected }, { types, values }] = [parse(await usual.metrics()), parse(await own.metrics())];
  for (const [name, type] of expected) expect(types.get(name), name).toBe(type);
  const lag = (name: string) => values.get(`nodejs_eventloop_lag_${name}_seconds`);
  expect(["min", "max", "mean", "stddev", "p50", "p90", "p99"].map(lag)).toEqual(
    [0.01, 0.05, 0.02, 0.002, 0.03, 0.03, 0.03].map((value) => expect.closeTo(value, 6)),
  );
});
