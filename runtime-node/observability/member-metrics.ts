/** Connects the parts of a member to its Prometheus metrics. */
import type { Usage } from "../../adapters/prometheus/limit-metrics.ts";
import { ETCD_VERSION } from "../../core/api/app/create-app.ts";
import type { Metrics } from "../../core/api/metrics-port.ts";
import type { Apis } from "../apis.ts";
import type { CleanupStack } from "../cleanup-stack.ts";
import { diskSpaceAt } from "../cluster/disk-space.ts";
import type { HttpListener } from "../../adapters/node-http/http-listener.ts";
import type { Listeners } from "../listening.ts";
import type { LocalMember } from "../open-member.ts";
import { yieldAfterLoading } from "../timing.ts";
import { certificatesInUse } from "../tls/certificate-expiry.ts";
import type { MetricsSources } from "../../adapters/prometheus/metrics-sources.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** Content type of Prometheus' text format, as in etcd. */
const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Loads the metrics library on the first scrape, which shortens startup. */
export function lazyMetrics(scheduler: Scheduler, cleanup: CleanupStack, sources: () => Promise<MetricsSources>): Metrics {
  const closed = new AbortController();
  cleanup.defer(() => closed.abort());
  let loading: Promise<Metrics> | undefined;
  // Loading, setting up and the first page take tens of milliseconds each.
  const load = async (): Promise<Metrics> => {
    const { prometheusMetrics } = await import("../../adapters/prometheus/prometheus-metrics.ts");
    await yieldAfterLoading();
    const metrics = prometheusMetrics(await sources(), closed.signal);
    await yieldAfterLoading();
    return metrics;
  };
  return {
    contentType: METRICS_CONTENT_TYPE,
    render: async () => {
      const metrics = await (loading ??= load());
      await scheduler.pause("metrics"); // a scrape takes milliseconds, and hundreds may arrive at once
      return metrics.render();
    },
  };
}

/** Collects everything that the metrics read. */
export function metricsSources(
  local: LocalMember,
  { main, namespaces, pushStats, jobProblems, deadLetters, downServices, appTokens }: Apis,
  listeners: Listeners,
): MetricsSources {
  const { replica, measures, limits, version, transport, consensus, pauses } = local;
  const { grpc } = listeners;
  const stores = () => [main, ...(namespaces?.served() ?? [])];
  return {
    replica,
    measures,
    disk: { memberName: local.settings.name, directory: local.directory, space: () => diskSpaceAt(local.directory) },
    table: main.served.table,
    health: main.served.healthCounts,
    scheduler: local.scheduler,
    limits: limits.max,
    usage: () => usageOf(local, listeners),
    version,
    etcdVersion: ETCD_VERSION,
    listeners: () => sumOf(listeners.http),
    peers: () => transport.stats(),
    peersRefused: () => transport.refused(),
    raft: () => consensus.raftStatus(),
    readRounds: () => consensus.readRounds,
    roundTrips: () => transport.roundTrips(),
    descriptorsMax: limits.filesMax,
    longestPauseMs: () => pauses.longestMs,
    pushStats,
    jobProblems,
    deadLetters,
    downServices,
    appTokens,
    certificates: () => certificatesInUse(local),
    watchStreams: () => stores().reduce((sum, store) => sum + store.grpc.watch.streamCount, 0),
    grpc: () => grpc.counts(),
    grpcTraffic: () => grpc.traffic,
    clientCalls: () => grpc.clientCalls(),
    v2: () => stores().map(({ v2Counters }) => v2Counters),
  };
}

/** Returns the usage of each limit. The connection limit applies per address, so the busiest address is reported. */
async function usageOf(
  { replica, memoryLimits, requestBudget, buffers }: LocalMember,
  { grpc, http: listeners }: Listeners,
): Promise<Record<string, Usage>> {
  const connections = await Promise.all(listeners.map((listener) => listener.acceptor.connections()));
  const { calls, callsRefused, unsentBytes } = grpc.usage;
  return {
    ...replica.usage,
    connections: {
      used: Math.max(0, ...connections),
      refused: listeners.reduce((sum, { tracker }) => sum + tracker.counts.connectionsDropped, 0),
    },
    calls: { used: calls, refused: callsRefused },
    buffered_bytes: { used: unsentBytes },
    incomplete_bytes: { used: requestBudget.used, refused: requestBudget.refused },
    connection_bytes: { used: buffers.bytes, refused: buffers.closed },
    kept_reply_bytes: { used: memoryLimits.budget.used },
  };
}

function sumOf(listeners: readonly HttpListener[]): ReturnType<MetricsSources["listeners"]> {
  const sum = (of: (listener: HttpListener) => number): number => listeners.reduce((total, listener) => total + of(listener), 0);
  return {
    connectionsDropped: sum(({ tracker }) => tracker.counts.connectionsDropped),
    clientErrors: sum(({ tracker }) => tracker.counts.clientErrors),
    openStreams: sum(({ tracker }) => tracker.counts.openStreams),
    connections: Promise.all(listeners.map((listener) => listener.acceptor.connections())).then((counts) =>
      counts.reduce((a, b) => a + b, 0),
    ),
  };
}
