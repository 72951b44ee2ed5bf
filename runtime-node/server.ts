/**
 * Wires one member: storage, consensus, replica, routes, listeners and shutdown. Used by the command `serve` and by programs that run a
 * server in their own process, so it touches neither signals nor the exit code.
 */
import { resolve } from "node:path";
import type { Hono } from "hono";
import { FileLogStorage } from "../adapters/file-storage/file-log-storage.ts";
import type { FileSystem } from "../adapters/file-storage/file-system.ts";
import { NodeFileSystem } from "../adapters/file-storage/node-file-system.ts";
import { GrpcServer } from "../adapters/grpc/grpc-server.ts";
import { HeldBytes } from "../adapters/http2/held-bytes.ts";
import { MeasuredConsensus, MeasuredFileSystem, Measures } from "../adapters/prometheus/measures.ts";
import type { MetricsSources } from "../adapters/prometheus/prometheus-metrics.ts";
import { matchesBcrypt } from "../adapters/node-crypto/bcrypt-thread.ts";
import { passwords, randomToken } from "../adapters/node-crypto/passwords.ts";
import { Authenticator, type AuthenticatorOptions } from "../core/api/auth/authenticator.ts";
import { DenseBodies } from "../core/api/v1/framework/dense-bodies.ts";
import { ReplyMemory } from "../core/api/reply-memory.ts";
import { withBcrypt } from "../core/api/auth/bcrypt-hashes.ts";
import { NamespaceAuthenticator } from "../core/api/auth/namespace-authenticator.ts";
import { type App, ETCD_VERSION, createApp, createMetricsApp } from "../core/api/app/create-app.ts";
import { consoleRoutes } from "../core/api/app/console.ts";
import type { StoreApis } from "../core/api/app/store-apis.ts";
import type { ApiRequest } from "../core/api/http/exchange.ts";
import { grpcServices } from "../core/api/grpc/services.ts";
import type { Metrics } from "../core/api/metrics-port.ts";
import { mountable } from "../core/api/app/mountable.ts";
import { CHRONICLE_LOOK_MS, Chronicle } from "../core/api/v1/history/cluster-event-log.ts";
import { DUTY_LOOK_MS } from "../core/api/v1/jobs/schedule-job.ts";
import type { V1Deps } from "../core/api/v1/framework/services.ts";
import { withDnsRecords } from "../core/discovery/dns.ts";
import { errStopped, isQuorateError } from "../core/errors.ts";
import { overlay } from "../core/overlay.ts";
import type { Member } from "../core/replica/member.ts";
import type { MemberFacts } from "../core/replica/member-facts.ts";
import { Replica } from "../core/replica/replica.ts";
import { RULES } from "../core/store/state-machine-version.ts";
import { WATCH_LIMITS } from "../core/store/watch/watch-group.ts";
import { advertised, formatUrl } from "./config/client-url.ts";
import { signedTokensOf } from "./config/signed-tokens.ts";
import { AuditLog } from "./observability/audit-log.ts";
import { useFastBytes } from "./process/buffer-copier.ts";
import { refuseEtcdDirectory } from "./cluster/etcd-directory.ts";
import { consensusOf } from "./cluster/own-consensus.ts";
import { refuseOtherDirectory } from "./cluster/own-directory.ts";
import { compactionPolicy, keepAliveTimes, quotaBytes, readSettings } from "./config/config.ts";
import { debugVarsRoute } from "./observability/debug-vars-route.ts";
import { parseDuration } from "../core/recipes/durations.ts";
import { factsOf, fetchFallback } from "./http/fetch-fallback.ts";
import { hostOf, lackOf, refuseOn, servesGrpc } from "./host.ts";
import { consoleFiles } from "./console-files.ts";
import type { HttpListener } from "./http/http-listener.ts";
import { BODY_TIMEOUT_MS, bodyBytesMaxFor, namespacesMaxFor } from "./limits.ts";
import { ConnectionBuffers } from "./connections/connection-buffers.ts";
import { connectionsMaxOf, listenOn, sumOf } from "./listening.ts";
import { logLevelRoute } from "./observability/log-level-route.ts";
import { type Logger, createLogger, noticesTo } from "./observability/logger.ts";
import { MemoryGuard } from "./process/memory-guard.ts";
import { memoryOfProcess, pressureOn, sharesOf as memorySharesOf } from "./process/memory.ts";
import { allStores } from "./process/all-stores.ts";
import { type OpenNamespace, ServedNamespaces } from "./namespaces.ts";
import { openWarning } from "./observability/open-addresses.ts";
import { descriptorsMax, sharesOf } from "./process/open-files.ts";
import { askFacts, ownFacts } from "./cluster/member-facts.ts";
import { NotesFile } from "./observability/cluster-event-file.ts";
import { packageVersion } from "./package-version.ts";
import { minuteNotices } from "./observability/minute-notices.ts";
import { answerHttp2 } from "./http/http2-requests.ts";
import { refusalNotices } from "./observability/refusal-notices.ts";
import { PacedBacklog } from "./connections/paced-backlog.ts";
import { PauseMeter, measurePauses } from "./observability/pause-meter.ts";
import type { TransportStats } from "../core/replica/transport-port.ts";
import type { Settings } from "./config/settings.ts";
import { refuseInterrupted } from "./snapshot/directory-swap.ts";
import { finishNewCluster, forceNewCluster } from "./snapshot/force-new-cluster.ts";
import type { ListenerTls } from "./tls/listener-tls.ts";
import { WebSockets } from "./http/web-sockets.ts";
import { BEAT_MS, onBeat } from "./process/ticker.ts";
import { clientTls, memberTls } from "./tls/tls-settings.ts";
import { openTracing } from "./observability/tracing.ts";
import { identitiesOf } from "./config/trusted-issuers.ts";
import { after, clock, every, pause, pauseMs, randomBytes, restAfterLoading } from "./timing.ts";
import { usageOf } from "./observability/usage.ts";
import { dutiesOf, socketsOf, v1DepsOf, viewsOf } from "./views.ts";

const SERVING_POLL_MS = 100;
const DAY_MS = 86_400_000;
const TOO_LARGE_QUOTA =
  "--quota-backend-bytes allows more data than the memory can hold: give the process more memory, or expect writes to be refused earlier";
/** Content type of Prometheus' text format, as in etcd. */
const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export interface RunningServer {
  /** Addresses on which it listens. Port 0 is replaced by the port that the system chose. */
  readonly urls: readonly string[];
  readonly dataDirectory: string;
  /** Paths that it serves over HTTP; one that ends with `/*` stands for all below it. */
  readonly paths: readonly string[];
  /** All its APIs as a Hono app, which can be a part of another one: `app.route("/store", server.app)`. */
  readonly app: Hono;
  /** Resolves with the error that stopped the member, if one does. */
  readonly failed: Promise<Error>;
  /** Resolves after the first successful linearizable read: there is a leader, and this member has caught up with it. */
  readonly serving: Promise<void>;
  /** Resolves when this member has been removed from the cluster. */
  readonly removed: Promise<void>;
  /** Checks the certificate files now instead of with the next connection, and reopens the audit log if its file was moved. */
  refresh(): void;
  /** Finishes running requests, ends streams, and closes the storage. */
  close(): Promise<void>;
}

/**
 * Starts a member.
 * @param given what is left out has its default
 * @param logger by default, warnings and errors go to standard error
 * @throws ConfigError for invalid settings, unusable certificates or the data directory of an etcd, QuorateError `damaged`, `locked` and others
 *   of the storage, or the system's error if it cannot listen on an address. Nothing is left running then.
 */
export async function startServer(given: Partial<Settings>, logger: Logger = createLogger("warn", false)): Promise<RunningServer> {
  const settings = readSettings(given, {});
  useFastBytes();
  const host = hostOf(process.versions);
  refuseOn(host, settings);
  const lack = lackOf(host);
  if (lack !== undefined) logger.warn(lack);
  const directory = resolve(settings["data-dir"]);
  refuseEtcdDirectory(settings);
  const measures = new Measures();
  const fileSystem = new MeasuredFileSystem(new NodeFileSystem(), measures);
  await recoverQuorumLoss(settings, directory, fileSystem, logger);
  refuseInterrupted(directory);
  const onNotice = noticesTo(logger);
  const tlsHost = { directory, notice: onNotice, nowMs: () => clock.wallMs() };
  const tls = await clientTls(settings, tlsHost);
  const peerTls = await memberTls(settings, tlsHost);
  const signedTokens = await signedTokensOf(settings["auth-token"], () => clock.wallMs());
  const identities = await identitiesOf(settings["trusted-issuers"], {
    logger,
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
  });
  const auditLog =
    settings["audit-log"] === undefined
      ? undefined
      : new AuditLog(settings["audit-log"], (error) => logger.error({ error }, "cannot write to the audit log"));
  const storage = new FileLogStorage({ directory, fileSystem, trustsCopies: settings["trust-copied-data"] });
  /** Set when the ports are known. */
  let clientUrls: readonly string[] | null = null;
  let onFailed: (error: Error) => void = () => {};
  const failed = new Promise<Error>((tell) => (onFailed = tell));
  let onRemoved: () => void = () => {};
  const removed = new Promise<void>((tell) => (onRemoved = tell));
  const tracing = await openTracing(settings, onNotice);
  const filesMax = descriptorsMax();
  const descriptors = sharesOf(filesMax);
  const memory = memoryOfProcess();
  const shares = memorySharesOf(memory);
  const quota = quotaBytes(settings, shares.dataBytes);
  if (quota > shares.dataBytes) logger.warn({ ...memory, fittingBytes: shares.dataBytes }, TOO_LARGE_QUOTA);
  const limits = {
    leases: Math.min(settings["max-leases"], shares.leases),
    watches: Math.min(settings["max-watches"], shares.items),
    connections: connectionsMaxOf(settings, descriptors.clients, shares.connections),
    connection_bytes: shares.connectionBytes,
    auth_bytes: shares.authBytes,
    calls: shares.calls,
    buffered_bytes: shares.bufferedBytes,
    incomplete_bytes: shares.bufferedBytes,
    kept_reply_bytes: shares.keptBytes,
  };
  const { consensus, transport } = consensusOf(settings, tracing.storage(storage), logger, {
    tls: peerTls,
    connectionsMax: descriptors.peers,
    logBytes: shares.logBytes,
  });
  const namespaceQuota = settings["namespace-quota-bytes"] || quota;
  const version = packageVersion();
  const facts = (): Promise<MemberFacts> =>
    ownFacts({ clock, version, directory, slowestWriteMs: () => measures.slowestWrite.value * 1_000, status: () => replica.status() });
  const replica: Replica = new Replica({
    consensus: new MeasuredConsensus(tracing.consensus(consensus), measures),
    clock,
    randomBytes,
    pause: () => pause("member"), // expiry, notification and compaction do not wait behind readers
    tickMs: settings["heartbeat-interval"],
    snapshotEntries: settings["snapshot-count"],
    snapshotLogBytes: shares.logBytes,
    quotaBytes: quota,
    watchLimits: {
      ...WATCH_LIMITS,
      watchersMax: limits.watches,
      queuedEventsMax: Math.min(WATCH_LIMITS.queuedEventsMax, shares.items),
    },
    leasesMax: limits.leases,
    authBytesMax: limits.auth_bytes,
    sessionResultChars: shares.resultBytes,
    leaderlessBytesMax: shares.bufferedBytes,
    autoCompaction: compactionPolicy(settings),
    strictReconfigCheck: settings["strict-reconfig-check"],
    maxLearners: settings["max-learners"],
    upgradeHoldMs: parseDuration(settings["upgrade-hold"])!,
    ...(settings.namespaces === undefined ? {} : { namespaces: { quotaBytes: namespaceQuota } }),
    attributes: () =>
      clientUrls === null ? null : { name: settings.name, clientUrls, peerUrls: settings["initial-advertise-peer-urls"], rules: RULES },
    onFailed: (error) => onFailed(error),
    onRemoved: () => onRemoved(),
    onNotice,
    diskBytes: () => storage.sizeBytes(),
    facts,
    logReserve: () => storage.reserve(),
  });
  await replica.start();
  const listeners: HttpListener[] = [];
  let grpc: GrpcServer | null = null;
  const room = new HeldBytes(limits.incomplete_bytes);
  const onFull = minuteNotices(
    (reason, connections) => onNotice("warn", "closed client connections", { connections, reason }),
    () => clock.monotonicMs(),
  );
  const buffers = new ConnectionBuffers({
    bytesMax: limits.connection_bytes,
    pressure: () => pressureOn(memory),
    onClosed: () => onFull("unread replies and waiting requests have filled the buffers of connections"),
  });
  const replyMemory = new ReplyMemory(shares.keptBytes, new PacedBacklog(() => buffers.hasBacklog));
  const guard = new MemoryGuard({
    memory,
    shed: () => [replyMemory, grpc, ...listeners].reduce((ended, one) => ended + (one?.shed() ?? 0), replica.store.shedWatchers?.() ?? 0),
    watches: () => replica.usage.watches.used,
    setHeapLeft: (left) => replica.store.watchCount?.setMemoryLeft(left),
    ...(settings.namespaces === undefined ? { quotaBytes: quota, replica } : allStores(replica, quota, namespaceQuota)),
    onNotice,
  });
  const member = withDnsOf(settings, tracing.member(replica));
  const pauses = new PauseMeter(() => clock.monotonicMs());
  const endMeasuring = measurePauses(pauses);
  const tickMs = Math.min(BEAT_MS, settings["heartbeat-interval"]);
  const endTicks = (tickMs < BEAT_MS ? every : onBeat)(tickMs, () => replica.tick());
  const staying = setInterval(() => {}, DAY_MS); // the process lives until this member is closed
  let webSockets: WebSockets | null = null;
  let namespaces: ServedNamespaces | undefined;
  const authentication: Omit<AuthenticatorOptions, "member" | "signedTokens"> = {
    passwords: withBcrypt(passwords, matchesBcrypt),
    randomToken,
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    identities,
    tokenIdleMs: settings["auth-token-ttl"] * 1000,
    audit: auditLog?.write,
  };
  const authenticator = new Authenticator({ ...authentication, member, signedTokens });
  const links = (): readonly TransportStats[] => transport.stats();
  const notes = new NotesFile(directory);
  const chronicle: Chronicle = new Chronicle({
    member,
    links,
    wallMs: () => clock.wallMs(),
    version,
    earlier: notes.earlier,
    keep: (note) => notes.keep(note, chronicle.notes),
  });
  const endNotes = onBeat(CHRONICLE_LOOK_MS, () => chronicle.look());
  const ask: V1Deps["factsOf"] = (id) => askFacts(id, { own: facts, ownId: replica.memberId, clock, transport });
  const denseBodies = new DenseBodies(after);
  const viewed = {
    replyMemory,
    denseBodies,
    settings,
    quotaBytes: quota,
    member,
    authenticator,
    measures,
    links,
    factsOf: ask,
    chronicle,
    onNotice,
  };
  const v1 = v1DepsOf(viewed);
  const views = tracing.views(viewsOf(viewed, v1));
  const doDuties = dutiesOf(v1);
  const endDuties = onBeat(DUTY_LOOK_MS, () => {
    doDuties();
    namespaces?.tick();
  });
  /** Ends what waits in a mounted app. Requests to the listeners end with their connections. */
  const closing = new AbortController();
  const close = async (): Promise<void> => {
    closing.abort(errStopped());
    endDuties();
    endNotes();
    webSockets?.close();
    await Promise.all([grpc?.close(), ...listeners.map((listener) => listener.close())]);
    views.watch.stop();
    namespaces?.stop();
    endTicks();
    clearInterval(staying);
    endMeasuring();
    guard.close();
    await replica.stop();
    await tracing.close();
    await notes.close();
    auditLog?.close();
  };
  try {
    refuseOtherDirectory(directory, consensus.members(), consensus.identity.memberId, {
      name: settings.name,
      peerUrls: settings["initial-advertise-peer-urls"],
    });
    const shared = {
      member,
      metrics: lazyMetrics(() => metricsSources()),
      access: { corsOrigins: settings.cors, hosts: settings["host-whitelist"] },
      bodyBytesMax: bodyBytesMaxFor(settings["max-request-bytes"]),
      monotonicMs: () => clock.monotonicMs(),
      release: settings["gateway-release"],
      onError: (error: unknown, { method, path, source }: Pick<ApiRequest, "method" | "path" | "source">) =>
        logger.error({ request: `${method} ${path}`, ...source, error }, "a request handler failed"),
    };
    const noticesOf =
      (namespace: string): typeof onNotice =>
      (level, message, details) =>
        onNotice(level, message, { namespace, ...details });
    const openNamespace = (name: string): OpenNamespace => {
      const within = tracing.member(replica.namespace(name));
      // Tokens that all members can verify would be valid in every namespace with a user of that name.
      const own = new NamespaceAuthenticator({
        ...authentication,
        audit: auditLog && ((record) => auditLog.write({ namespace: name, ...record })),
        member: within,
        main: { member, authenticator },
      });
      const ofIt = { ...viewed, quotaBytes: namespaceQuota, member: within, authenticator: own, onNotice: noticesOf(name) };
      const itsV1 = v1DepsOf(ofIt);
      return {
        isUnused: () => own.isUnused,
        retire: () => own.retire(),
        tick: dutiesOf(itsV1),
        serve: () => {
          const { routes, services, sockets, watch } = tracing.views(viewsOf(ofIt, itsV1));
          const { metrics: _, ...rest } = shared;
          const served = createApp({ ...rest, member: within, routes, counting: app.table });
          return {
            served,
            sockets: socketsOf(served, sockets, shared.onError),
            fallback: fetchFallback(served, shared.onError, tls),
            grpc: { services: grpcServices(services, { member: within, every }), watch, authenticator: own },
            stop: () => watch.stop(),
          };
        },
      };
    };
    if (settings.namespaces !== undefined) {
      const names = settings.namespaces.includes("*") ? null : new Set(["default", ...settings.namespaces]);
      const suffix = settings["namespace-host-suffix"];
      namespaces = new ServedNamespaces({
        replica,
        names,
        hostSuffix: suffix === undefined ? null : `.${suffix.toLowerCase().replace(/^\./, "")}`,
        open: openNamespace,
        max: namespacesMaxFor(shares.dataBytes),
      });
    }
    const routes = [
      ...views.routes,
      ...consoleRoutes(member, consoleFiles()),
      logLevelRoute({ member, authenticator, logger }),
      debugVarsRoute({ raft: () => consensus.raftStatus(), descriptorsMax: filesMax }),
    ];
    const app = createApp({ ...shared, routes });
    const metricsSources = (): MetricsSources => ({
      replica,
      measures,
      table: app.table,
      health: app.healthCounts,
      limits,
      usage: () => usageOf({ replica, grpc: grpc!, listeners, replyMemory, room, buffers }),
      version,
      etcdVersion: ETCD_VERSION,
      listeners: () => sumOf(listeners),
      peers: links,
      peersRefused: () => transport.refused(),
      raft: () => consensus.raftStatus(),
      readRounds: () => consensus.readRounds,
      roundTrips: () => transport.roundTrips(),
      descriptorsMax: filesMax,
      longestPauseMs: () => pauses.longestMs,
      watchStreams: () => views.watch.streamCount,
      grpc: () => grpc!.counts(),
      grpcTraffic: () => grpc!.traffic,
      clientCalls: () => grpc!.clientCalls(),
      v2: views.v2Counters,
    });
    grpc = grpcServer({ settings, views, member, authenticator, logger, tls, served: app, shared, limits, namespaces, buffers });
    const { accept } = grpc;
    const onRefused = refusalNotices(
      (refusal) => onNotice("warn", "refused a client connection", { ...refusal }),
      () => clock.monotonicMs(),
    );
    const sockets = socketsOf(app, views.sockets, shared.onError);
    webSockets = new WebSockets({ sockets, access: app.access, buffers, every, onError: shared.onError, namespaces });
    const onDropped = minuteNotices(
      (reason, connections) => onNotice("warn", "closed new client connections at once", { connections, reason }),
      () => clock.monotonicMs(),
    );
    const listening = {
      connectionsMax: limits.connections,
      room,
      buffers,
      shared,
      listeners,
      onRefused,
      onDropped,
      ...(tls === undefined ? {} : { tls }),
    };
    const grpcOrNot = servesGrpc(host) ? { onHttp2: accept } : {};
    const bound = await listenOn({ ...listening, urls: settings["listen-client-urls"], served: app, webSockets, namespaces, ...grpcOrNot });
    const more = { urls: settings["listen-client-http-urls"] ?? [], served: app, webSockets, namespaces };
    const open = [...bound, ...(await listenOn({ ...listening, ...more }))];
    if (settings["listen-peer-urls"] !== undefined) await transport.listen();
    clientUrls = settings["advertise-client-urls"] ?? bound.map(advertised);
    if (settings["listen-metrics-urls"] !== undefined) {
      await listenOn({ ...listening, urls: settings["listen-metrics-urls"], served: createMetricsApp(shared) });
    }
    const refresh = (): void => {
      auditLog?.reopen();
      tls?.refresh();
      peerTls?.refresh();
    };
    const serving = untilServing(replica).then(() => {
      // Only now is it certain that all changes of users have been applied.
      const warning = openWarning(open, tls?.requiresCertificate === true, replica.store.auth);
      if (warning !== undefined) logger.warn(warning);
    });
    const paths = [...new Set(app.table.all().map(({ path }) => path))];
    const mounted = mountable((sent) => {
      const request = new Request(sent, { signal: AbortSignal.any([sent.signal, closing.signal]) });
      const answer = (inner: Request, { app: within } = app) => within.fetch(inner);
      return namespaces === undefined ? answer(request) : namespaces.fetch(request, answer);
    });
    return { urls: bound.map(formatUrl), dataDirectory: directory, paths, app: mounted, serving, failed, removed, refresh, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Resolves after the first successful read barrier. Never settles if the member stops before. */
async function untilServing(replica: Replica): Promise<void> {
  for (;;) {
    try {
      return await replica.readBarrier();
    } catch (error) {
      if (isQuorateError(error) && error.reason === "stopped") return new Promise(() => {});
      await pauseMs(SERVING_POLL_MS); // no leader yet; the log has the reason
    }
  }
}

/**
 * Runs before the data directory is opened: finishes an interrupted `--force-new-cluster`, and creates the new cluster if the flag is set.
 */
async function recoverQuorumLoss(settings: Settings, directory: string, fileSystem: FileSystem, logger: Logger): Promise<void> {
  if (await finishNewCluster(directory, fileSystem)) logger.warn("finished creating a new cluster, which a crash had interrupted");
  if (!settings["force-new-cluster"]) return;
  const { kind, ...made } = await forceNewCluster({
    directory,
    name: settings.name,
    peerUrls: settings["initial-advertise-peer-urls"],
    fileSystem,
  });
  if (kind === "alone") logger.warn(made, "--force-new-cluster has no effect: this member is already the only one");
  else logger.warn(made, "this member is now a new cluster with one member; add the others as new members, with empty data directories");
}

/** The member, with DNS records of its services if the settings have a domain for them. */
function withDnsOf(settings: Settings, member: Member): Member {
  const { "dns-domain": domain, "dns-preferred-zone": preferredZone } = settings;
  return domain === undefined ? member : overlay(member, { store: withDnsRecords(member.store, { domain, preferredZone }) });
}

interface GrpcOptions {
  readonly settings: Settings;
  readonly views: StoreApis;
  readonly member: Member;
  readonly authenticator: Authenticator;
  readonly logger: Logger;
  readonly tls: ListenerTls | undefined;
  /** Answers HTTP/2 requests that are not gRPC. */
  readonly served: App;
  readonly shared: Pick<Parameters<typeof createApp>[0], "onError" | "bodyBytesMax">;
  readonly limits: { readonly calls: number; readonly buffered_bytes: number };
  readonly buffers: ConnectionBuffers;
  readonly namespaces: ServedNamespaces | undefined;
}

function grpcServer({
  settings,
  views,
  member,
  authenticator,
  logger,
  tls,
  served,
  shared,
  limits,
  namespaces,
  buffers,
}: GrpcOptions): GrpcServer {
  const { services, watch } = views;
  return new GrpcServer({
    member,
    services: grpcServices(services, { member, every }),
    watch,
    authenticator,
    maxRequestBytes: settings["max-request-bytes"],
    streamsMax: settings["max-concurrent-streams"],
    callsMax: limits.calls,
    bufferedBytesMax: limits.buffered_bytes,
    electionTimeoutMs: settings["election-timeout"],
    keepAlive: keepAliveTimes(settings),
    certificateNameOf: (socket) => tls?.certificateNameOf(socket),
    refusePage: (request) => served.access.refusePage(request),
    storeOf: (head) => namespaces?.ofCall(head),
    onOther: answerHttp2({ ...shared, served, namespaces, buffers, factsOf: (socket) => factsOf(socket, tls) }),
    isEndless: ({ method, path }) => {
      // Namespaces have the same routes.
      const within = namespaces === undefined ? path : path.replace(/^\/ns\/[^/?]*/, "");
      return served.table.find(method, within.split("?", 1)[0]!)?.kind === "stream";
    },
    bodyMs: BODY_TIMEOUT_MS,
    onInternalError: (error, source) => logger.error({ ...source, error }, "a gRPC call failed"),
  });
}

/** Loads the metrics library with the first request for the page, since many members have nobody who asks. */
function lazyMetrics(sources: () => MetricsSources): Metrics {
  let loading: Promise<Metrics> | undefined;
  // Loading, setting up and the first page take tens of milliseconds each.
  const load = async (): Promise<Metrics> => {
    const { prometheusMetrics } = await import("../adapters/prometheus/prometheus-metrics.ts");
    await restAfterLoading();
    const metrics = prometheusMetrics(sources());
    await restAfterLoading();
    return metrics;
  };
  return {
    contentType: METRICS_CONTENT_TYPE,
    render: async () => {
      const metrics = await (loading ??= load());
      await pause("metrics"); // a page takes milliseconds, and hundreds may be asked for at once
      return metrics.render();
    },
  };
}
