/** Starts the parts of a member below its APIs: credentials, storage, consensus, replica and timers. */
import { resolve } from "node:path";
import { FileLogStorage } from "../adapters/file-storage/file-log-storage.ts";
import type { FileSystem } from "../adapters/file-storage/file-system.ts";
import { hexId } from "../core/bytes/hex-id.ts";
import { MemoryBudget } from "../core/flow/memory-budget.ts";
import { MeasuredConsensus, MeasuredFileSystem, Measures } from "../adapters/prometheus/measures.ts";
import { MemoryLimits } from "../core/local-store/memory-limits.ts";
import { parseDuration } from "../core/recipes/durations.ts";
import type { JobFact, MemberFacts, UsageFacts } from "../core/replica/cluster/member-facts.ts";
import { Replica } from "../core/replica/replica.ts";
import { LATEST_STATE_VERSION } from "../core/store/state-machine-version.ts";
import { WATCH_LIMITS } from "../core/store/watch/watch-group.ts";
import type { QueueMeters } from "../core/flow/queue-meter.ts";
import { type BackupRecord, withRecord } from "./backup/backup-record.ts";
import type { CleanupStack } from "./cleanup-stack.ts";
import { refuseEtcdDirectory } from "./cluster/etcd-directory.ts";
import { ADDRESS_CHECK_MS, LearnerAddress } from "./cluster/learner-address.ts";
import { leaseFacts, ownFacts } from "./cluster/member-facts.ts";
import { consensusOf } from "./cluster/own-consensus.ts";
import { refuseOtherDirectory } from "./cluster/own-directory.ts";
import { compactionPolicy } from "./config/config.ts";
import { MemberFileSystem } from "./member-files.ts";
import type { Settings } from "./config/settings.ts";
import { sharedSettingsOf } from "./config/shared-settings.ts";
import { signedTokensOf } from "./config/signed-tokens.ts";
import { identitiesOf } from "./config/trusted-issuers.ts";
import { ConnectionBuffers } from "../adapters/node-http/connections/connection-buffers.ts";
import { PacedBacklog } from "../adapters/node-http/connections/paced-backlog.ts";
import type { MemberLimits } from "./member-limits.ts";
import { AuditLog } from "./observability/audit-log.ts";
import { type Logger, logCallback } from "./observability/logger.ts";
import { throttleLog } from "./observability/log-throttle.ts";
import { PauseMeter, measurePauses } from "./observability/pause-meter.ts";
import { openTracing } from "./observability/tracing.ts";
import { packageCommit, packageVersion } from "./package-version.ts";
import { allStores } from "./process/all-stores.ts";
import { MemoryGuard } from "./process/memory-guard.ts";
import { pressureOn } from "./process/memory.ts";
import { TICKER_MS, onTick } from "./process/ticker.ts";
import { type ProtectedMode, protectedModeOf } from "./protected-mode.ts";
import { refuseInterrupted, removeRestoreFolder } from "./snapshot/directory-swap.ts";
import { finishNewCluster, forceNewCluster } from "./snapshot/force-new-cluster.ts";
import { clock, every, randomBytes, nodeScheduler } from "./timing.ts";
import { certificatesInUse } from "./tls/certificate-expiry.ts";
import { checkClientsAreNoPeers } from "./tls/shared-authority.ts";
import { clientTls, memberTls } from "./tls/tls-settings.ts";

const DAY_MS = 86_400_000;

/** The member that runs in this process. */
export type LocalMember = Readonly<Awaited<ReturnType<typeof openMember>>>;

/** Opens the data directory and starts the replica. Nothing listens yet. */
export async function openMember(settings: Settings, limits: MemberLimits, logger: Logger, cleanup: CleanupStack, rootPassword?: string) {
  const directory = resolve(settings["data-dir"]);
  refuseEtcdDirectory(settings);
  const measures = new Measures();
  const fileSystem = new MeasuredFileSystem(new MemberFileSystem(), measures);
  await recoverQuorumLoss(settings, directory, fileSystem, logger);
  refuseInterrupted(directory);
  const onNotice = logCallback(logger);
  const security = await openSecurity(settings, directory, logger, cleanup);
  const tracing = await openTracing(settings, onNotice);
  cleanup.defer(() => tracing.close());

  const storage = new FileLogStorage({ directory, fileSystem, trustsCopies: settings["trust-copied-data"] });
  /** Set when the ports are known. */
  let clientUrls: readonly string[] | null = null;
  let onFailed: (error: Error) => void = () => {};
  const failed = new Promise<Error>((settle) => (onFailed = settle));
  let onRemoved: () => void = () => {};
  const removed = new Promise<void>((settle) => (onRemoved = settle));
  const peers = { tls: security.peerTls, connectionsMax: limits.descriptors.peers, logBytes: limits.shares.logBytes };
  const { consensus, transport, ...checks } = consensusOf(settings, tracing.storage(storage), logger, peers, rootPassword);
  const [version, commit] = [packageVersion(), packageCommit()];
  const shared = sharedSettingsOf(settings);
  const everyMs = parseDuration(settings["backup-every"])!;
  const facts = async (): Promise<MemberFacts> => {
    const own = await ownFacts({
      clock,
      version,
      directory,
      slowestWriteMs: () => measures.slowestWrite.value * 1_000,
      status: () => {
        const status = replica.status();
        return { ...status, problems: [...status.problems, ...address.problems] };
      },
      certificates: () => certificatesInUse(security),
    });
    const record = backupRecord();
    const backups = record && { backups: { succeededMs: record.succeededMs, attempts: record.attempts, everyMs } };
    return { ...own, commit, settings: shared, exposure: guard.exposure, leases: leaseFacts(replica, limits.max.leases), ...backups };
  };
  /** Set if backups are scheduled. */
  let backupRecord: () => BackupRecord | undefined = () => undefined;
  let jobProblems: () => readonly JobFact[] = () => [];
  let usage: () => UsageFacts = () => ({});
  const scheduler = nodeScheduler();
  const replica: Replica = new Replica({
    consensus: new MeasuredConsensus(tracing.consensus(consensus), measures),
    peers: consensus,
    clock,
    randomBytes,
    pause: () => scheduler.yield("system"),
    meters: scheduler.meters,
    ...replicaSettings(settings, limits),
    attributes: () =>
      clientUrls === null
        ? null
        : { name: settings.name, clientUrls, peerUrls: settings["initial-advertise-peer-urls"], rules: LATEST_STATE_VERSION },
    onFailed: (error) => onFailed(error),
    onRemoved: () => onRemoved(),
    onNotice,
    diskBytes: () => storage.sizeBytes(),
    facts: async () => withRecord({ ...(await facts()), jobProblems: jobProblems(), ...usage() }, backupRecord()),
    logReserve: () => storage.reserve(),
  });
  const guard: ProtectedMode = protectedModeOf(settings, replica, security.tls, process.env);
  const address: LearnerAddress = new LearnerAddress({ settings, consensus, transport, replica, logger });
  try {
    await replica.start();
  } catch (error) {
    await storage.close(); // releases the directory, so that a program can start the member again
    await checks.cleanUpAfter(error);
    throw error;
  }
  cleanup.defer(() => replica.stop());
  await removeRestoreFolder(directory);
  refuseOtherDirectory(directory, consensus.members(), consensus.identity.memberId, {
    name: settings.name,
    peerUrls: settings["initial-advertise-peer-urls"],
  });
  await checks.checkFounders(); // before the first tick, which could start an election
  void checks.mustStop.then((error) => replica.stop().finally(() => onFailed(error)));

  const pauses = new PauseMeter(() => clock.monotonicMs());
  cleanup.defer(measurePauses(pauses));
  const tickMs = Math.min(TICKER_MS, settings["heartbeat-interval"]);
  cleanup.defer((tickMs < TICKER_MS ? every : onTick)(tickMs, () => replica.tick()));
  cleanup.defer(onTick(ADDRESS_CHECK_MS, () => void address.check()));
  const keepAlive = setInterval(() => {}, DAY_MS); // the other timers do not keep the process running
  cleanup.defer(() => clearInterval(keepAlive));

  return {
    ...security,
    ...guardMemory(settings, limits, replica, scheduler.meters, logger, cleanup),
    settings,
    limits,
    logger,
    onNotice,
    directory,
    version,
    commit,
    measures,
    pauses,
    scheduler,
    tracing,
    consensus,
    transport,
    replica,
    guard,
    facts,
    failed,
    removed,
    /** Aborted when the member begins to drain. */
    draining: new AbortController(),
    /** Publishes the client URLs to the cluster. */
    advertise: (urls: readonly string[]): void => void (clientUrls = urls),
    /** Adds the record of backups to the facts that other members ask for. */
    shareBackupRecord: (read: () => BackupRecord | undefined): void => void (backupRecord = read),
    /** Adds the problems of jobs to those facts. */
    shareJobProblems: (read: () => readonly JobFact[]): void => void (jobProblems = read),
    /** Adds what the requests to this member tell about services and tokens. */
    shareUsage: (read: () => UsageFacts): void => void (usage = read),
  };
}

function replicaSettings(settings: Settings, { shares, quota, namespaceQuota, max }: MemberLimits) {
  return {
    tickMs: settings["heartbeat-interval"],
    snapshotEntries: settings["snapshot-count"],
    snapshotLogBytes: shares.logBytes,
    quotaBytes: quota,
    watchLimits: {
      ...WATCH_LIMITS,
      watchersMax: max.watches,
      queuedEventsMax: Math.min(WATCH_LIMITS.queuedEventsMax, shares.items),
    },
    leasesMax: max.leases,
    authBytesMax: max.auth_bytes,
    sessionResultChars: shares.resultBytes,
    leaderlessBytesMax: shares.bufferedBytes,
    autoCompaction: compactionPolicy(settings),
    strictReconfigCheck: settings["strict-reconfig-check"],
    maxLearners: settings["max-learners"],
    upgradeHoldMs: parseDuration(settings["upgrade-hold"])!,
    ...(settings.namespaces === undefined ? {} : { namespaces: { quotaBytes: namespaceQuota } }),
  };
}

/** Loads certificates and token keys, and opens the audit log. */
async function openSecurity(settings: Settings, directory: string, logger: Logger, cleanup: CleanupStack) {
  const tlsHost = { directory, sources: [], log: logCallback(logger), nowMs: () => clock.wallMs() };
  const tls = await clientTls(settings, tlsHost);
  const peerTls = await memberTls(settings, tlsHost);
  checkClientsAreNoPeers(settings, tls, peerTls);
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
  cleanup.defer(() => auditLog?.close());
  return { tls, peerTls, signedTokens, identities, auditLog };
}

/** Creates the memory budgets that all stores and listeners share, and the guard that sheds load when memory runs out. */
function guardMemory(
  settings: Settings,
  limits: MemberLimits,
  replica: Replica,
  meters: QueueMeters,
  logger: Logger,
  cleanup: CleanupStack,
) {
  const { memory, shares, quota, max } = limits;
  const onNotice = logCallback(logger);
  const requestBudget = new MemoryBudget(max.incomplete_bytes);
  const onFull = throttleLog(
    (reason, connections) => onNotice("warn", "closed client connections", { connections, reason }),
    () => clock.monotonicMs(),
  );
  const buffers = new ConnectionBuffers({
    bytesMax: max.connection_bytes,
    pressure: () => pressureOn(memory),
    onClosed: () => onFull("unread replies and waiting requests have filled the buffers of connections"),
  });
  const memoryLimits = new MemoryLimits(shares.retainedBytes, new PacedBacklog(() => buffers.hasBacklog), meters, memory.heapBytes);
  /** Components that can drop requests to free memory. Listeners are added when they open. */
  const shedders: { shed(): number }[] = [memoryLimits];
  const guard = new MemoryGuard({
    memory,
    shed: () => shedders.reduce((ended, one) => ended + one.shed(), replica.store.shedWatchers?.() ?? 0),
    watches: () => replica.watchesUsed,
    setHeapLeft: (left) => replica.store.watchCount?.setMemoryLeft(left),
    ...(settings.namespaces === undefined ? { quotaBytes: quota, replica } : allStores(replica, quota)),
    onNotice,
  });
  cleanup.defer(() => guard.close());
  return { requestBudget, buffers, memoryLimits, shedders };
}

/**
 * Runs before the data directory is opened: finishes an interrupted `--force-new-cluster`, and creates the new cluster if the flag is set.
 */
async function recoverQuorumLoss(settings: Settings, directory: string, fileSystem: FileSystem, logger: Logger): Promise<void> {
  if (await finishNewCluster(directory, fileSystem)) logger.warn("finished creating a new cluster, which a crash had interrupted");
  if (!settings["force-new-cluster"]) return;
  const forced = await forceNewCluster({
    directory,
    name: settings.name,
    peerUrls: settings["initial-advertise-peer-urls"],
    fileSystem,
  });
  const clusterId = hexId(forced.clusterId);
  if (forced.kind === "alone") return logger.warn({ clusterId }, "--force-new-cluster has no effect: this member is already the only one");
  const { kind: _, ...made } = { ...forced, clusterId, memberId: hexId(forced.memberId), clusterIdBefore: hexId(forced.clusterIdBefore) };
  logger.warn(made, "this member is now a new cluster with one member; add the others as new members, with empty data directories");
}
