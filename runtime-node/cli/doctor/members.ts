/**
 * Asks every member for its view of the cluster. The members that --endpoints lacks are asked too, because a partition can only be told
 * from an outage by hearing from both sides.
 */
import { SEPARATE_CLUSTERS, diagnose } from "../../../diagnosis/diagnosis.ts";
import type { Incident } from "../../../diagnosis/incident.ts";
import { hexId } from "../../../core/bytes/hex-id.ts";
import { isQuorateError } from "../../../core/errors.ts";
import type { Cluster, MemberMessage, MembersReply, StatusReply } from "../../connection/cluster.ts";
import { isSecure, urlOf } from "../../connection/client-settings.ts";
import { type EndpointResult, callEach, hasLeader, namespacePathOf, readableError } from "../../connection/each-endpoint.ts";
import type { Finding } from "./finding.ts";

const LEADERLESS = "has no leader. Check that a majority of the members is running and can reach each other";
const LOOPBACK = /^https?:\/\/(localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?\]|\w+\.socket\.invalid)(:|\/|$)/;

/** What the members say. */
export interface Views {
  /** For each of --endpoints. */
  readonly statuses: readonly EndpointResult<StatusReply>[];
  /** The incident reports, by endpoint. etcd has none. */
  readonly reports: ReadonlyMap<string, Incident>;
  /** Why one of --endpoints gave no report. */
  readonly failures: ReadonlyMap<string, string>;
  /** Empty if no member lists them. */
  readonly members: readonly MemberMessage[];
}

/** Collects the views. This needs no leader. */
export async function viewsOf(cluster: Cluster): Promise<Views> {
  const { endpoints } = cluster.settings;
  const [statuses, { reports, failures }] = await Promise.all([
    callEach<StatusReply>(cluster, endpoints, "maintenance/status", {}),
    reportsOf(cluster, endpoints, "/v1/incident"),
  ]);
  const answered = statuses.flatMap((one) => ("reply" in one ? [one] : []));
  const asked = answered.find(({ reply }) => hasLeader(reply)) ?? answered[0];
  if (asked === undefined) return { statuses, reports: new Map(reports), failures, members: [] };
  const { members = [] } = await cluster
    .readLocal<MembersReply>("cluster/member/list", {}, { endpoint: asked.endpoint })
    .catch((error: unknown): MembersReply => {
      if (!isQuorateError(error)) throw error;
      return {};
    });
  const known = new Set(reports.map(([, { seenBy }]) => seenBy));
  const others = reports.length === 0 ? [] : members.filter(({ ID = "0" }) => !known.has(ID));
  const more = await reportsOf(cluster, addressesOf(cluster, asked.endpoint, others), "/v1/incident?brief");
  // An address may lead somewhere else from this machine.
  const wanted = more.reports.filter(([, { seenBy }]) => others.some(({ ID }) => ID === seenBy));
  return { statuses, reports: new Map([...reports, ...wanted]), failures, members };
}

/**
 * A client URL of each member, if it may get the user's credentials: not one without TLS if `from` has it, nor a loopback address that
 * belongs to another machine.
 */
function addressesOf(cluster: Cluster, from: string, members: readonly MemberMessage[]): string[] {
  const given = urlOf(from, isSecure(cluster.settings));
  const isUsable = (url: string): boolean =>
    (given.startsWith("https:") ? /^https:/ : /^https?:/).test(url) && (!LOOPBACK.test(url) || LOOPBACK.test(given));
  const urls = members.flatMap(({ clientURLs = [] }) => clientURLs.find(isUsable) ?? []);
  const path = namespacePathOf(cluster);
  return urls.map((url) => (url.endsWith(path) ? url : url + path)).filter((url) => !cluster.settings.endpoints.includes(url));
}

async function reportsOf(
  cluster: Cluster,
  endpoints: readonly string[],
  path: string,
): Promise<{ reports: (readonly [string, Incident])[]; failures: Views["failures"] }> {
  const failures = new Map<string, string>();
  const results = endpoints.map((endpoint) =>
    cluster.v1At<Incident>(endpoint, path).then(
      (report) => [[endpoint, { ...report, receivedAt: Date.now() }] as const],
      (error: Error) => {
        failures.set(endpoint, error.message);
        return [];
      },
    ),
  );
  return { reports: (await Promise.all(results)).flat(), failures };
}

/** A finding for each endpoint that responds, but gives no report. */
export async function missingReports(cluster: Cluster, { statuses, failures }: Views): Promise<Finding[]> {
  const missing = statuses.filter((one) => "reply" in one && failures.has(one.endpoint));
  if (missing.length === 0) return [];
  // Only a store that is known to have no v1 API is excused.
  if (!(await cluster.servesV1().catch(() => true)))
    return [{ what: "cluster", state: "warning", found: "not checked beyond the given endpoints, which do not serve the v1 API" }];
  return missing.map(({ endpoint }) => ({
    what: `cluster at ${endpoint}`,
    state: "bad",
    found: `not checked: ${failures.get(endpoint)}. Check --user or --token, and --command-timeout`,
  }));
}

/**
 * A finding for each of --endpoints.
 * @param unstarted the endpoints of members that are not expected to run yet
 * @param isPartitioned whether the verdict has already explained why members have no leader
 */
export function endpointFindings(
  { statuses, reports }: Views,
  { unstarted, isPartitioned }: { unstarted: readonly string[]; isPartitioned: boolean },
): Finding[] {
  const leaderless = isPartitioned ? "has no leader, because of the network partition" : LEADERLESS;
  const each = statuses.map((one): Finding => {
    const what = `member ${one.endpoint}`;
    if (!("reply" in one)) {
      // The report is a separate request, which can succeed although that for the status has failed.
      const report = reports.get(one.endpoint);
      if (report !== undefined && !diagnose([report]).hasQuorum) return { what, state: "bad", found: leaderless };
      if (report !== undefined) return { what, state: "bad", found: `responds, but its status is unknown: ${one.error}` };
      if (/authentication failed|user name is empty|invalid auth token|permission denied/.test(one.error))
        return { what, state: "bad", found: `responds, but refuses the request: ${one.error}. Check --user or --token` };
      return unstarted.includes(one.endpoint)
        ? {
            what,
            state: "warning",
            found: `no response, which is expected before its first start (the data directory on this machine is empty): ${one.error}`,
          }
        : { what, state: "bad", found: `no response: ${one.error}. Check that the member is running and that --endpoints has its address` };
    }
    const { errors = [] } = one.reply;
    if (!hasLeader(one.reply)) return { what, state: "bad", found: leaderless };
    if (errors.length > 0) return { what, state: "bad", found: errors.map(readableError).join(", ") };
    return { what, state: "ok", found: `responded in ${one.tookMs.toFixed(1)} ms` };
  });
  const clusters = statuses.flatMap((one) => ("reply" in one ? [{ at: one.endpoint, id: one.reply.header?.cluster_id ?? "0" }] : []));
  if (new Set(clusters.map(({ id }) => id)).size > 1) {
    const ids = clusters.map(({ at, id }) => `${at} is in cluster ${hexId(id)}`).join(", ");
    return [...each, { what: "endpoints", state: "bad", found: `${ids}. ${SEPARATE_CLUSTERS.next.join(" ")}` }];
  }
  const leaders = new Set(statuses.flatMap((one) => ("reply" in one && hasLeader(one.reply) ? [one.reply.leader] : [])));
  if (leaders.size <= 1) return each;
  const found = "members report different leaders: a leader election is in progress";
  return [...each, { what: "leader", state: "warning", found }];
}
