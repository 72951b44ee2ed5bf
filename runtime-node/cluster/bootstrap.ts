/**
 * How a member without a log starts: it forms a new cluster with the other members in `--initial-cluster`, or joins an existing cluster to
 * which it was added before (`member add`). The same as etcd's static bootstrap: https://etcd.io/docs/v3.4/op-guide/clustering/#static
 */
import { hexId } from "../../core/bytes/hex-id.ts";
import { QuorateError } from "../../core/errors.ts";
import type { ConsensusMember } from "../../core/replica/consensus/consensus-port.ts";
import type { Identity } from "../../core/replica/log-storage-port.ts";
import type { Beginning } from "../../core/replica/consensus/log-beginning.ts";
import type { JoinResponse } from "../../core/replica/transport-port.ts";
import { clusterIdOf, memberIdOf } from "./ids.ts";
import { type NamedMember, sameUrls } from "./initial-cluster.ts";

export interface BootstrapOptions {
  readonly state: "new" | "existing";
  /** Includes this member. */
  readonly initialCluster: readonly NamedMember[];
  readonly name: string;
  readonly token: string;
  readonly peerUrls: readonly string[];
  /** Fetches the member list from a peer. @throws if it does not respond */
  readonly fetchMembers: (url: string) => Promise<JoinResponse>;
  /** See empty-start.ts. Default: there is none. */
  readonly findEarlierData?: () => Promise<QuorateError | undefined>;
  readonly newDiskId: () => string;
  readonly sleep: (ms: number) => Promise<void>;
  readonly onNotice: (message: string, details: Record<string, unknown>) => void;
}

/** The cluster ID that a member reports while it has no data and waits to join. */
export const NO_CLUSTER = "0";

/** How many times a joining member tries to reach the cluster, and the pause between attempts. */
const JOIN_ATTEMPTS = 30;
const JOIN_RETRY_MS = 1_000;

/** What a founder can do if a peer belongs to another cluster. */
const ADVICE_IF_EMPTY =
  "If that peer was just restored, restore the same backup here. " +
  "To join that cluster, start this member with an empty data directory and --join, or run quorate member add and use " +
  "--initial-cluster-state existing. To replace that cluster, stop its members first";
const ADVICE_WITH_DATA =
  "If this member was restored, keep its data, because the others may have started empty: stop them, move their data away, " +
  "and restore the same backup there. Only if that cluster has the data that you need, move this member's data away and use --join";

/**
 * Determines identity and first configuration of a member without a log.
 * @param known the identity in the data directory, if it has one
 * @throws QuorateError notAdded, alreadyStarted, noPeer, otherCluster
 */
export function bootstrapMember(options: BootstrapOptions, known: Identity | null): Promise<Beginning> {
  return options.state === "new" ? found(options, known) : join(options, known);
}

/** Whether these settings have founded the cluster from an empty directory. A restored or recovered cluster has another ID. */
export function isFoundedBy(
  { initialCluster, token }: Pick<BootstrapOptions, "initialCluster" | "token">,
  { clusterId }: Identity,
): boolean {
  return clusterId === clusterIdOf(initialCluster.map(({ peerUrls }) => memberIdOf(peerUrls, token)));
}

async function found(options: BootstrapOptions, known: Identity | null): Promise<Beginning> {
  const { initialCluster, token, name } = options;
  const founding = initialCluster.map((one) => ({
    id: memberIdOf(one.peerUrls, token),
    meta: { name: one.name, peerUrls: one.peerUrls, clientUrls: [] },
  }));
  const clusterId = clusterIdOf(founding.map(({ id }) => id));
  const memberId = founding.find(({ meta }) => meta.name === name)!.id;
  if (known !== null && (known.memberId !== memberId || known.clusterId !== clusterId)) {
    throw new QuorateError(
      "failedPrecondition",
      "otherCluster",
      "the data directory was created with another --initial-cluster or --initial-cluster-token; it holds no data yet, so delete it",
    );
  }
  const others = initialCluster.filter((one) => one.name !== name).flatMap(({ peerUrls }) => peerUrls);
  // Before the others are asked, because they may start and write their first backup in between.
  const refusal = known === null ? await options.findEarlierData?.() : undefined;
  const responses = await askFounders(others, clusterId, options.fetchMembers, ADVICE_IF_EMPTY);
  // A founder that starts late gets its data from those that run.
  if (refusal !== undefined && responses.length === 0) throw refusal;
  if (known === null) refuseSecondBootstrap(responses, memberId);
  return { identity: known ?? { clusterId, memberId, diskId: options.newDiskId() }, founding, joinIndex: 0, bootstrapPeers: [] };
}

/**
 * Repeats the check of the other founders for a member that has a log, but whose cluster has never had a quorum: it was restored from a
 * backup, or stopped soon after its first start.
 * @param members the configuration in its log
 * @throws QuorateError otherCluster
 */
export async function refuseSecondCluster(
  { clusterId, memberId }: Identity,
  members: readonly ConsensusMember[],
  fetchMembers: BootstrapOptions["fetchMembers"],
): Promise<void> {
  const isFounding = members.some(({ id }) => id === memberId) && members.every(({ meta }) => meta.boot === undefined);
  if (!isFounding) return;
  const others = members.filter(({ id }) => id !== memberId).flatMap(({ meta }) => meta.peerUrls);
  await askFounders(others, clusterId, fetchMembers, ADVICE_WITH_DATA);
}

/**
 * Refuses the first start of a member that was restored without its settings. Each founder would become a healthy cluster of its own.
 * @param members the configuration in its log
 * @throws QuorateError otherCluster
 */
export function refuseRestoredAlone(members: readonly ConsensusMember[], initialCluster: readonly NamedMember[]): void {
  if (members.length !== 1 || initialCluster.length === 1) return;
  const { name, peerUrls, boot } = members[0]!.meta;
  const hasRun = boot !== undefined;
  const isListed = initialCluster.some((one) => one.name === name || sameUrls(one.peerUrls, peerUrls));
  if (hasRun || isListed) return;
  throw new QuorateError(
    "failedPrecondition",
    "otherCluster",
    `the data was restored for a cluster whose only member is ${name}, but --initial-cluster lists ${initialCluster.map((one) => one.name).join(", ")}. ` +
      "Move the contents of the data directory away, and restore again with this member's variables and settings file. To run it alone, remove --initial-cluster",
  );
}

/**
 * Fetches the member lists of the other founders. Those that do not respond are left out, because they may not have started yet.
 * @throws QuorateError otherCluster if one belongs to another cluster. The rest could still form a quorum, and clients would reach both
 */
async function askFounders(
  urls: readonly string[],
  clusterId: string,
  fetchMembers: BootstrapOptions["fetchMembers"],
  advice: string,
): Promise<JoinResponse[]> {
  const results = await Promise.allSettled(urls.map((url) => fetchMembers(url)));
  return results.flatMap((result, at) => {
    if (result.status === "rejected" || result.value.clusterId === NO_CLUSTER) return [];
    if (result.value.clusterId !== clusterId) throw errSecondCluster(urls[at]!, result.value.clusterId, advice);
    return [result.value];
  });
}

function errSecondCluster(url: string, clusterId: string, advice: string): QuorateError {
  return new QuorateError(
    "failedPrecondition",
    "otherCluster",
    `the peer at ${url} belongs to cluster ${hexId(clusterId)}, and this member would found a second cluster beside it. ` +
      `${advice}. ` +
      "All founders of a cluster need the same --initial-cluster and --initial-cluster-token, and the same backup if they restore one",
    { url, clusterId },
  );
}

/**
 * Refuses a founding member that has run before and now has an empty disk: it has lost its votes and acknowledged entries. Reachable
 * members report this now; the others detect the new disk later (`MemberMeta.diskId`).
 */
function refuseSecondBootstrap(responses: readonly JoinResponse[], memberId: string): void {
  for (const response of responses) {
    const self = membersIn(response).find(({ id }) => id === memberId);
    if (self !== undefined && self.meta.boot === undefined) continue;
    throw new QuorateError(
      "failedPrecondition",
      "alreadyStarted",
      `member ${hexId(memberId)} has already been bootstrapped, but its data directory is empty: remove the member and add it as a new one`,
      { memberId },
    );
  }
}

async function join(options: BootstrapOptions, known: Identity | null): Promise<Beginning> {
  return beginAsAdded(options, await fetchFromAnyPeer(options), known);
}

/**
 * Finds this member in a peer's member list.
 * @throws QuorateError notAdded, alreadyStarted
 */
export function beginAsAdded(options: BootstrapOptions, response: JoinResponse, known: Identity | null): Beginning {
  const members = membersIn(response);
  const self =
    known === null
      ? members.find(({ meta }) => sameUrls(meta.peerUrls, options.peerUrls))
      : members.find(({ id }) => id === known.memberId);
  if (self === undefined || (known !== null && known.clusterId !== response.clusterId)) {
    throw new QuorateError(
      "failedPrecondition",
      "notAdded",
      `the cluster has no member at ${options.peerUrls.join(",")}: add it first (quorate member add), with the addresses in --initial-advertise-peer-urls`,
    );
  }
  if (known === null && self.meta.boot !== undefined) {
    throw new QuorateError(
      "failedPrecondition",
      "alreadyStarted",
      `member ${hexId(self.id)} has been started before, but its data directory is empty: remove the member and add it as a new one`,
    );
  }
  return {
    identity: known ?? { clusterId: response.clusterId, memberId: self.id, diskId: options.newDiskId() },
    founding: [],
    joinIndex: response.configIndex,
    bootstrapPeers: members.filter(({ id }) => id !== self.id).map(({ id, meta }) => ({ id, urls: meta.peerUrls })),
  };
}

/** Fetches the member list from the first peer in `--initial-cluster` that responds. Peers may still be starting. */
async function fetchFromAnyPeer(options: BootstrapOptions): Promise<JoinResponse> {
  const urls = options.initialCluster.filter(({ name }) => name !== options.name).flatMap(({ peerUrls }) => peerUrls);
  if (urls.length === 0) {
    throw new QuorateError(
      "failedPrecondition",
      "noPeer",
      "--initial-cluster-state is existing, but --initial-cluster names no other member of that cluster",
    );
  }
  const problems: string[] = [];
  for (let attempt = 1; attempt <= JOIN_ATTEMPTS; attempt++) {
    problems.length = 0;
    for (const url of urls) {
      try {
        const response = await options.fetchMembers(url);
        if (response.clusterId !== NO_CLUSTER) return response;
        problems.push(`${url}: it is waiting to join`);
      } catch (error) {
        problems.push(`${url}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
    options.onNotice("no member in --initial-cluster responds yet; trying again", { problems });
    await options.sleep(JOIN_RETRY_MS);
  }
  throw new QuorateError("unavailable", "noPeer", `no member in --initial-cluster responded: ${problems.join("; ")}`);
}

/** The valid members in a received list. */
export function membersIn({ members }: JoinResponse): ConsensusMember[] {
  return members.filter((value): value is ConsensusMember => {
    const { id, meta } = (value ?? {}) as { id?: unknown; meta?: { peerUrls?: unknown } };
    return typeof id === "string" && Array.isArray(meta?.peerUrls) && meta.peerUrls.every((url) => typeof url === "string");
  });
}
