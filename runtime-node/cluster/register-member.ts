/** Adds a member without a log to a cluster through the membership API, in place of its former self if there is one. */
import type { IncidentReport } from "../../core/health/incident-report.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import { QuorateError } from "../../core/errors.ts";
import type { Cluster, MemberMessage, MembersReply } from "../connection/cluster.ts";
import type { Logger } from "../observability/logger.ts";
import { type NamedMember, sameUrls } from "./initial-cluster.ts";

export interface Registration {
  readonly clusterId: string;
  readonly memberId: string;
  readonly otherPeerUrls: readonly string[];
}

/** Joining may succeed later. */
export const errJoinDelayed = (message: string): QuorateError => new QuorateError("unavailable", "joinDelayed", message);

const errJoinRefused = (message: string): QuorateError => new QuorateError("failedPrecondition", "joinRefused", message);

/**
 * Makes one attempt. The leader adds the member as a learner, and promotes it once it has caught up.
 * @param earlier the IDs that an earlier attempt has obtained
 * @throws QuorateError joinDelayed, joinRefused, and those of the membership API
 */
export async function registerMember(
  cluster: Cluster,
  self: NamedMember,
  earlier: Pick<Registration, "clusterId" | "memberId"> | undefined,
  logger: Logger,
): Promise<Registration> {
  const { header, members = [] } = await cluster.call<MembersReply>("cluster/member/list", { linearizable: true }, { repeatable: true });
  const clusterId = header?.cluster_id;
  if (clusterId === undefined) throw errJoinRefused("--join does not name the client URL of a member");
  const peerUrlsWithout = (id: string | undefined): string[] => members.flatMap(({ ID, peerURLs = [] }) => (ID === id ? [] : peerURLs));
  if (earlier !== undefined) {
    const { memberId } = earlier;
    if (earlier.clusterId !== clusterId || !members.some(({ ID }) => ID === memberId))
      throw errJoinRefused(`member ${hexId(memberId)} is not in this cluster; its data directory holds no data yet, so delete it`);
    return { clusterId, memberId, otherPeerUrls: peerUrlsWithout(memberId) };
  }
  const former = findFormerSelf(members, self);
  // Even the ID of a member that is listed as unstarted is not reused: it may have voted before it could publish its name.
  if (former !== undefined) await removeFormerSelf(cluster, former.ID!, logger);
  const isLearner = former?.isLearner ?? false;
  const { member } = await cluster.call<MembersReply>("cluster/member/add", { peerURLs: self.peerUrls, isLearner });
  const memberId = member!.ID!;
  logger.info({ clusterId: hexId(clusterId), memberId: hexId(memberId) }, "added this member to the cluster");
  return { clusterId, memberId, otherPeerUrls: peerUrlsWithout(former?.ID) };
}

/** Name and peer URLs must both match, so that a configuration file that was copied and only partly edited removes no other member. */
function findFormerSelf(members: readonly MemberMessage[], self: NamedMember): MemberMessage | undefined {
  const similar = members.filter(({ name, peerURLs = [] }) => name === self.name || peerURLs.some((url) => self.peerUrls.includes(url)));
  for (const { ID, name = "", peerURLs = [] } of similar) {
    if ((name === "" || name === self.name) && sameUrls(peerURLs, self.peerUrls)) continue;
    throw errJoinRefused(
      `the cluster already has the member "${name}" at ${peerURLs.join()}: give this one its own --name and ` +
        `--initial-advertise-peer-urls, or remove that one (quorate member remove ${hexId(ID!)})`,
    );
  }
  return similar[0];
}

/** The cluster is asked whether the member responds, because its address may already lead to this process. */
async function removeFormerSelf(cluster: Cluster, id: string, logger: Logger): Promise<void> {
  const results = await Promise.allSettled(cluster.settings.endpoints.map((url) => cluster.v1At<IncidentReport>(url, "/v1/incident")));
  const views = results.flatMap((result) => (result.status === "fulfilled" ? result.value.members.filter((one) => one.id === id) : []));
  const former = `member ${hexId(id)}, which has this member's peer URLs,`;
  if (views.length === 0) {
    const problems = results.flatMap((result) => (result.status === "rejected" ? String(result.reason) : []));
    throw errJoinDelayed(`cannot find out whether ${former} still responds (${problems.join("; ")})`);
  }
  // One that can no longer be dialled may still report its version over a connection that it has opened.
  if (views.some(({ reachable, version }) => reachable || version !== undefined))
    throw errJoinDelayed(`${former} still responds: stop it, or give this one its own --name and --initial-advertise-peer-urls`);
  await cluster.call("cluster/member/remove", { ID: id });
  logger.warn({ memberId: hexId(id) }, "removed this member's former ID from the cluster, because its data directory is empty");
}
