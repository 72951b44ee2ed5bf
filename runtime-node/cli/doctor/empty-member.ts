/** Tells a member before its first start from one that has lost its data. Both have an empty data directory. */
import { parseInitialCluster } from "../../cluster/initial-cluster.ts";
import type { Settings } from "../../config/settings.ts";
import { connectError } from "../../connection/choose-ports.ts";
import type { ClientSettings } from "../../connection/client-settings.ts";
import { hostAndPort } from "./addresses.ts";
import type { Finding } from "./finding.ts";
import { endpointsOfFounders, endpointsOfMember } from "./local-member.ts";
import type { Views } from "./members.ts";

/** Errors that show that nothing runs at an address. After any other, such as a timeout or a refused certificate, a member may run there. */
const ABSENT = /ECONNREFUSED|ENOTFOUND/;

/** @returns the endpoints that are not expected to respond yet, and what the other members show about this one */
export async function judgeEmptyMember(
  member: Settings,
  settings: ClientSettings,
  { statuses, members }: Views,
): Promise<{ readonly unstarted: readonly string[]; readonly findings: readonly Finding[] }> {
  // A member publishes its client URLs when it starts.
  if (members.some(({ name, clientURLs = [] }) => name === member.name && clientURLs.length > 0)) {
    const found = `${member["data-dir"]} is empty, but the member ${member.name} has already run in this cluster. Check --data-dir, or replace the member`;
    return { unstarted: [], findings: [{ what: "data directory", state: "bad", found }] };
  }
  const own = endpointsOfMember(settings, member);
  const others = statuses.filter(({ endpoint }) => !own.includes(endpoint));
  if (others.length === 0) return { unstarted: own, findings: await runningPeers(member, settings.dialTimeoutMs) };
  const isNewCluster = others.every((one) => "error" in one && ABSENT.test(one.error));
  return { unstarted: isNewCluster ? [...own, ...endpointsOfFounders(settings, member)] : own, findings: [] };
}

/** Without `join`, the settings have only the peer URLs of the other members, at which there is no report. */
async function runningPeers(member: Settings, timeoutMs: number): Promise<Finding[]> {
  const others = (parseInitialCluster(member["initial-cluster"] ?? "") ?? []).filter(({ name }) => name !== member.name);
  const tried = others.flatMap(({ name, peerUrls }) =>
    peerUrls.map(hostAndPort).map(async ({ host, port }) => ((await connectError(host, port, timeoutMs)) === undefined ? [name] : [])),
  );
  const running = new Set((await Promise.all(tried)).flat());
  if (running.size === 0) return [];
  const who = `${new Intl.ListFormat("en").format(running)} already ${running.size === 1 ? "accepts" : "accept"} connections`;
  const found = `not checked, although ${who}, so this member may have lost its data. Pass the client URLs of the members in --endpoints`;
  return [{ what: "cluster", state: "warning", found }];
}
