/** The Raft consensus of this member, with its log and its connections to the others. */
import { resolve } from "node:path";
import { DEFAULT_LIMITS, type Limits } from "../../core/raft/limits.ts";
import type { LogStorage } from "../../core/replica/log-storage-port.ts";
import { RaftConsensus } from "../../core/replica/consensus/raft-consensus.ts";
import { type BootstrapOptions, bootstrapMember, isFoundedBy, refuseRestoredAlone, refuseSecondCluster } from "./bootstrap.ts";
import { clearRefusedStart, findEarlierData } from "./empty-start.ts";
import { CALL_WITHIN_MS, FormerPeers } from "./former-peers.ts";
import { refuseOtherCluster } from "./join-with-data.ts";
import { peerLog } from "./peer-log.ts";
import { peerTransport } from "./peer-transport.ts";
import { initialCluster } from "../config/config.ts";
import { MemberFileSystem } from "../member-files.ts";
import { type Logger, logCallback } from "../observability/logger.ts";
import { isExposed } from "../protected-mode.ts";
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

export interface OwnConsensus {
  readonly consensus: RaftConsensus;
  readonly transport: ReturnType<typeof peerTransport>;
  /** Call it after the start. @throws QuorateError if the member must not serve */
  readonly checkFounders: () => Promise<void>;
  /** Call it with the error of a failed start, after the storage is closed. */
  readonly cleanUpAfter: (error: unknown) => Promise<void>;
  /** Resolves if the member must stop, see former-peers.ts. */
  readonly mustStop: Promise<Error>;
}

export function consensusOf(
  settings: Settings,
  storage: LogStorage,
  logger: Logger,
  peers: { readonly tls: MemberTls | undefined; readonly connectionsMax: number; readonly logBytes: number },
  rootPassword: string | undefined,
): OwnConsensus {
  const directory = resolve(settings["data-dir"]);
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
    { ...peers, onCaller: (caller) => void formerPeers.onCaller(caller) },
  );
  const self = {
    name: settings.name,
    peerUrls: settings["initial-advertise-peer-urls"],
    fetchMembers: (url: string) => transport.fetchMembers(url),
    sleep: sleepMs,
  };
  let refusal: Error | undefined;
  const electionTicks = Math.round(settings["election-timeout"] / settings["heartbeat-interval"]);
  let wasEmpty = false;
  /** Whether it has founded a cluster without having any other member to ask. */
  let hasFoundedAlone = false;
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
        ...self,
        token: settings["initial-cluster-token"],
        findEarlierData: async () => (refusal = await findEarlierData(settings, process.env)),
        newDiskId: randomId,
        onNotice: (message, details) => logger.info(details, message),
      };
      // join.ts loads the client, which other starts do not need.
      const beginning = await (settings.join === undefined
        ? bootstrapMember(bootstrap, known)
        : (await import("./join.ts")).joinCluster({ settings, bootstrap, peers, rootPassword, logger }, known));
      if (beginning.founding.length > 0) formerPeers.watch();
      hasFoundedAlone = beginning.founding.length === 1 && settings.join === undefined;
      return beginning;
    },
    onRepairs: (repairs) => repairs.forEach((repair) => logger.warn(repair)),
    onNotice,
  });
  let onFound: (error: Error) => void = () => {};
  const mustStop = new Promise<Error>((settle) => (onFound = settle));
  const formerPeers: FormerPeers = new FormerPeers({ ...self, directory, consensus, onFound });
  const cleanUpAfter = async (error: unknown): Promise<void> => {
    if (refusal !== undefined && error === refusal) await clearRefusedStart(new MemberFileSystem(), directory);
  };
  const checkFounders = async (): Promise<void> => {
    // Writes that it acknowledges before a former peer calls would be lost. A member that no other machine reaches starts at once.
    if (hasFoundedAlone && settings["listen-peer-urls"]?.some(isExposed) === true) {
      await transport.listen();
      const error = await Promise.race([mustStop, sleepMs(CALL_WITHIN_MS)]);
      if (error !== undefined) throw error;
    }
    if (wasEmpty) return; // `bootstrapMember` has just asked them
    const founding = { initialCluster: initialCluster(settings), token: settings["initial-cluster-token"] };
    await formerPeers.resume(isFoundedBy(founding, consensus.identity));
    refuseRestoredAlone(consensus.members(), founding.initialCluster);
    await refuseSecondCluster(consensus.identity, consensus.members(), self.fetchMembers);
    await refuseOtherCluster({ settings, rootPassword, logger }, consensus);
  };
  return { consensus, transport, checkFounders, cleanUpAfter, mustStop };
}
