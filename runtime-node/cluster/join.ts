/**
 * `--join`: a member without a log adds itself to a cluster. Every attempt starts from the cluster's member list, so a crash at any step
 * needs no cleanup.
 *
 * Members that share one configuration, such as the pods of a StatefulSet, also need a founder. That is the first of them, but only if all
 * others report that they are empty: one that does not respond may have the data of an existing cluster.
 */
import { DIRECT } from "../../adapters/outbound/environment-proxy.ts";
import { QuorateError, isQuorateError } from "../../core/errors.ts";
import type { Beginning } from "../../core/replica/consensus/log-beginning.ts";
import type { Identity } from "../../core/replica/log-storage-port.ts";
import { Cluster } from "../connection/cluster.ts";
import { readClientSettings } from "../connection/client-settings.ts";
import { ConfigError } from "../config/config-error.ts";
import type { Settings } from "../config/settings.ts";
import type { Logger } from "../observability/logger.ts";
import { type BootstrapOptions, NO_CLUSTER, beginAsAdded, bootstrapMember } from "./bootstrap.ts";
import { checkJoinSettings } from "./join-settings.ts";
import { type PeerConnections, listenAsEmpty } from "./peer-transport.ts";
import { type Registration, errJoinDelayed, registerMember } from "./register-member.ts";

export interface JoinOptions {
  readonly settings: Settings;
  readonly bootstrap: BootstrapOptions;
  readonly peers: PeerConnections;
  /** Used unless the variables of the client commands have other credentials. */
  readonly rootPassword: string | undefined;
  readonly logger: Logger;
}

const RETRY_MS = 1_000;
/** An unchanged reason for waiting is logged again after this many attempts. */
const LOG_EVERY_ATTEMPTS = 30;

/**
 * Joins the cluster, and waits for as long as that is not possible.
 * @param known the identity in the data directory, if an earlier attempt has stored one
 * @throws QuorateError joinRefused if waiting would not help
 * @throws ConfigError for unusable TLS files or incomplete credentials
 */
export async function joinCluster(options: JoinOptions, known: Identity | null): Promise<Beginning> {
  const { settings, bootstrap, logger } = options;
  const self = bootstrap.initialCluster.find(({ name }) => name === bootstrap.name)!;
  const stopListening = await listenAsEmpty(settings, options.peers);
  let registration: Registration | undefined;
  let logged: string | undefined;
  try {
    for (let attempt = 0; ; attempt++) {
      const notEmpty = isFounder(options) && registration === undefined ? await findNotEmpty(bootstrap) : undefined;
      if (notEmpty?.length === 0) {
        logger.info("founding a cluster, because no member in --initial-cluster has data");
        return await bootstrapMember({ ...bootstrap, initialCluster: [self] }, known);
      }
      const cluster = await connect(options);
      try {
        if (registration === undefined) await checkJoinSettings(cluster, settings, logger);
        registration = await registerMember(cluster, self, known ?? registration, logger);
        return await fetchBeginning(bootstrap, registration, known);
      } catch (error) {
        if (!isQuorateError(error) || error.reason === "joinRefused") throw error;
        if (isDenied(error)) throw errDenied(error);
        const founding = notEmpty === undefined ? "" : `. No cluster is founded, because ${notEmpty.join(", ")} may have data`;
        // A peer port closes the connection of an HTTP client. During a login, that is reported as unreachable.
        const hasNoResponse = error.reason === "connectionLost" || error.reason === "unreachable";
        const advice = hasNoResponse ? ". If this persists, check that --join has the right client URLs, not peer URLs" : "";
        const message = `waiting to join: ${error.message}${founding}${advice}`;
        if (message !== logged || attempt % LOG_EVERY_ATTEMPTS === 0) logger.warn(message);
        logged = message;
      } finally {
        cluster.close();
      }
      await bootstrap.sleep(RETRY_MS);
    }
  } finally {
    await stopListening();
  }
}

/** Whether this member is first in `--join` and `--initial-cluster`, and the latter leaves out nobody. */
function isFounder({ settings, bootstrap: { state, initialCluster, name } }: JoinOptions): boolean {
  const { join = [], "advertise-client-urls": ownUrls = settings["listen-client-urls"] } = settings;
  const isListed = settings["initial-cluster"] !== undefined && initialCluster.length >= join.length;
  return state === "new" && isListed && initialCluster[0]!.name === name && ownUrls.includes(join[0]!);
}

/** The names of the other members in `--initial-cluster` that have data or do not respond. */
async function findNotEmpty({ initialCluster, name, fetchMembers }: BootstrapOptions): Promise<string[]> {
  const others = initialCluster.filter((member) => member.name !== name);
  const results = await Promise.allSettled(others.map(({ peerUrls }) => Promise.any(peerUrls.map((url) => fetchMembers(url)))));
  return results.flatMap((result, at) => (result.status === "fulfilled" && result.value.clusterId === NO_CLUSTER ? [] : others[at]!.name));
}

/** Opens a client for the URLs in `--join`. @throws ConfigError for unusable TLS files or incomplete credentials */
export function connect({ settings, rootPassword }: Pick<JoinOptions, "settings" | "rootPassword">): Promise<Cluster> {
  const client = readClientSettings({ endpoints: settings.join!.join() }, process.env);
  if (client.login !== undefined && client.login.password === undefined)
    throw new ConfigError("--join needs the password of QUORATE_USER in QUORATE_PASSWORD");
  const usesRoot = rootPassword !== undefined && client.login === undefined && client.token === undefined;
  // Members reach each other directly, even if they need a proxy for backups or jobs.
  return Cluster.open(usesRoot ? { ...client, login: { name: "root", password: rootPassword } } : client, DIRECT);
}

/** Fetches the configuration from the first peer that knows of this member. */
async function fetchBeginning(bootstrap: BootstrapOptions, registration: Registration, known: Identity | null): Promise<Beginning> {
  const { clusterId, memberId, otherPeerUrls } = registration;
  const identity = known ?? { clusterId, memberId, diskId: bootstrap.newDiskId() };
  try {
    return await Promise.any(otherPeerUrls.map(async (url) => beginAsAdded(bootstrap, await bootstrap.fetchMembers(url), identity)));
  } catch (error) {
    const problems = (error as AggregateError).errors.map((cause: Error, at) => `${otherPeerUrls[at]}: ${cause.message}`);
    throw errJoinDelayed(`no peer has confirmed this member; check the peer URLs and certificates (${problems.join("; ")})`);
  }
}

/** Whether the cluster has refused the credentials, or their absence. */
export function isDenied({ code, reason }: QuorateError): boolean {
  return code === "permissionDenied" || code === "unauthenticated" || reason === "authFailed" || reason === "userEmpty";
}

function errDenied(cause: QuorateError): QuorateError {
  const advice = "set ETCD_ROOT_PASSWORD_FILE, or QUORATE_USER and QUORATE_PASSWORD";
  return new QuorateError(
    "permissionDenied",
    "joinRefused",
    `--join needs an administrator's credentials: ${advice} (${cause.message})`,
    {},
    { cause },
  );
}
