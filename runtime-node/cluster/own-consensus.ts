/** The Raft consensus of this member, with its log and its connections to the others. */
import { DEFAULT_LIMITS, type Limits } from "../../core/raft/limits.ts";
import type { LogStorage } from "../../core/replica/log-storage-port.ts";
import { RaftConsensus } from "../../core/replica/raft-consensus.ts";
import { type BootstrapOptions, bootstrapMember, refuseRestoredAlone, refuseSecondCluster } from "./bootstrap.ts";
import { refuseOtherCluster } from "./join-with-data.ts";
import { peerLog } from "./peer-log.ts";
import { peerTransport } from "./peer-transport.ts";
import { initialCluster } from "../config/config.ts";
import { type Logger, logCallback } from "../observability/logger.ts";
import type { Settings } from "../config/settings.ts";
import type { MemberTls } from "../tls/member-tls.ts";
import { clock, sleepMs, randomSeed } from "../timing.ts";
import { randomId } from "../../adapters/web-platform/host.ts";

/** @param bytes memory for the log since the last snapshot */
function logLimitsOf(bytes: number): Pick<Limits, "logCacheBytes" | "maxUncommittedBytes" | "maxInflightBytes"> {
  const { maxUncommittedBytes, maxInflightBytes } = DEFAULT_LIMITS;
  return {
    logCacheBytes: bytes,
    maxUncommittedBytes: Math.min(maxUncommittedBytes, bytes),
    maxInflightBytes: Math.min(maxInflightBytes, bytes),
  };
}

export function consensusOf(
  settings: Settings,
  storage: LogStorage,
  logger: Logger,
  peers: { readonly tls: MemberTls | undefined; readonly connectionsMax: number; readonly logBytes: number },
  rootPassword: string | undefined,
): { consensus: RaftConsensus; transport: ReturnType<typeof peerTransport>; checkFounders: () => Promise<void> } {
  const identity = {
    clusterId: () => consensus.identity.clusterId,
    id: () => consensus.identity.memberId,
    boot: () => consensus.boot,
    diskId: () => consensus.identity.diskId,
    starts: () => consensus.starts,
    amnesiac: () => consensus.isAmnesiac,
  };
  const onNotice = logCallback(logger);
  const transport = peerTransport(
    settings,
    identity,
    peerLog(onNotice, () => clock.monotonicMs()),
    peers,
  );
  const electionTicks = Math.round(settings["election-timeout"] / settings["heartbeat-interval"]);
  let wasEmpty = false;
  const consensus: RaftConsensus = new RaftConsensus({
    storage,
    transport,
    defer: setImmediate,
    seed: randomSeed(),
    limits: { electionTicks, diskStallTicks: 2 * electionTicks, ...logLimitsOf(peers.logBytes) },
    begin: async (known) => {
      wasEmpty = true;
      const bootstrap: BootstrapOptions = {
        state: settings["initial-cluster-state"],
        initialCluster: initialCluster(settings),
        name: settings.name,
        token: settings["initial-cluster-token"],
        peerUrls: settings["initial-advertise-peer-urls"],
        fetchMembers: (url) => transport.fetchMembers(url),
        newDiskId: randomId,
        sleep: sleepMs,
        onNotice: (message, details) => logger.info(details, message),
      };
      if (settings.join === undefined) return bootstrapMember(bootstrap, known);
      const { joinCluster } = await import("./join.ts"); // it loads the client, which other starts do not need
      return joinCluster({ settings, bootstrap, peers, rootPassword, logger }, known);
    },
    onRepairs: (repairs) => repairs.forEach((repair) => logger.warn(repair)),
    onNotice,
  });
  const checkFounders = async (): Promise<void> => {
    if (wasEmpty) return; // `bootstrapMember` has just asked them
    refuseRestoredAlone(consensus.members(), initialCluster(settings));
    await refuseSecondCluster(consensus.identity, consensus.members(), (url) => transport.fetchMembers(url));
    await refuseOtherCluster({ settings, rootPassword, logger }, consensus);
  };
  return { consensus, transport, checkFounders };
}
