/** `--join` on a member that has data: it must not serve as a second cluster beside the one that the flag names. */
import { resolve } from "node:path";
import { QuorateError, isQuorateError } from "../../core/errors.ts";
import type { RaftConsensus } from "../../core/replica/consensus/raft-consensus.ts";
import type { StatusReply } from "../connection/cluster.ts";
import type { Settings } from "../config/settings.ts";
import { clusterIdOf } from "./ids.ts";
import type { JoinOptions } from "./join.ts";

type Options = Pick<JoinOptions, "settings" | "rootPassword" | "logger">;

/** The result of asking one URL. Without a cluster ID, `problem` has the reason. */
interface Probe {
  readonly url: string;
  readonly responds: boolean;
  readonly clusterId?: string | undefined;
  readonly problem?: string;
}

/**
 * Checks that the data belongs to the cluster in `--join`. Must run before the client ports open, so that no response is this member's own.
 * @throws QuorateError otherCluster
 */
export async function refuseOtherCluster(options: Options, consensus: RaftConsensus): Promise<void> {
  const { settings, logger } = options;
  const { join = [], "advertise-client-urls": ownUrls = settings["listen-client-urls"] } = settings;
  const { clusterId, memberId } = consensus.identity;
  const others = consensus.members().filter(({ id }) => id !== memberId);
  const urls = join.filter((url) => !ownUrls.includes(url));
  if (urls.length === 0 || others.some(({ meta }) => meta.clientUrls.some((url) => urls.includes(url)))) return;
  const probes = await Promise.all(urls.map((url) => probe(options, url)));

  const wasAlwaysAlone = others.length === 0 && consensus.config.removed.length === 0 && clusterId === clusterIdOf([memberId]);
  if (wasAlwaysAlone) {
    // Equal IDs prove nothing here: all servers that were first started with the default peer URL have the same ones.
    const isFounder = ownUrls.includes(join[0]!);
    const other = probes.find(({ responds }) => responds)?.url ?? (isFounder ? undefined : urls[0]);
    if (other !== undefined) throw errOtherCluster(settings, other, "a cluster of its own, as after a first start without --join");
    return;
  }
  if (probes.some((one) => one.clusterId === clusterId)) return;
  const other = probes.find((one) => one.clusterId !== undefined);
  if (other !== undefined) throw errOtherCluster(settings, other.url, "another cluster");
  const problems = probes.map(({ url, problem = "no cluster ID" }) => `${url}: ${problem}`).join("; ");
  logger.warn(`could not check that this member's data belongs to the cluster in --join (${problems})`);
}

/** Never fails, because the credentials for joining may have been withdrawn since, and a restart must not depend on them. */
async function probe(options: Options, url: string): Promise<Probe> {
  const { connect, isDenied } = await import("./join.ts"); // it loads the client, which most restarts do not need
  try {
    const cluster = await connect(options);
    const { header } = await cluster.readLocal<StatusReply>("maintenance/status", {}, { endpoint: url }).finally(() => cluster.close());
    return { url, responds: true, clusterId: header?.cluster_id };
  } catch (error) {
    return { url, responds: isQuorateError(error) && isDenied(error), problem: error instanceof Error ? error.message : String(error) };
  }
}

function errOtherCluster(settings: Settings, url: string, owner: string): QuorateError {
  const directory = resolve(settings["data-dir"]);
  return new QuorateError(
    "failedPrecondition",
    "otherCluster",
    `--join names the cluster at ${url}, but this member has the data of ${owner}. ` +
      "If this member was restored, keep its data, and check whether that cluster has started empty. " +
      `To join, move its data directory (${directory}) away, and start it again; that data is not merged into the cluster. ` +
      "To keep serving that data, remove or correct --join",
    { url, directory },
  );
}
