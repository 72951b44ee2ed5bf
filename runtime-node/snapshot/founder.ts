/**
 * `snapshot restore --if-founder`: applies the founder rule of cluster/join.ts to a restore. Members that share one configuration can then
 * run the command whenever their disk is empty, and it never creates a second cluster from an old backup.
 */
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type BootstrapOptions, NO_CLUSTER } from "../cluster/bootstrap.ts";
import type { NamedMember } from "../cluster/initial-cluster.ts";
import { emptyTransport } from "../cluster/peer-transport.ts";
import { initialCluster } from "../config/config.ts";
import type { Settings } from "../config/settings.ts";
import { clock, sleepMs } from "../timing.ts";
import { memberTls } from "../tls/tls-settings.ts";
import { removeTree } from "./directory-swap.ts";

const RETRY_MS = 1_000;

/**
 * Decides whether a member restores or joins, and waits for as long as that is unknown.
 * @returns why it must join, or undefined if it is the first member and all others are empty
 * @throws ConfigError for unusable TLS files
 */
export async function findReasonToJoin(settings: Settings, onNotice: (message: string) => void): Promise<string | undefined> {
  const [first, ...others] = initialCluster(settings);
  if (first!.name !== settings.name) return `only ${first!.name} can found the cluster`;
  // --peer-auto-tls writes a certificate, and the data directory must stay empty.
  const directory = await mkdtemp(join(tmpdir(), "quorate-"));
  try {
    const tls = await memberTls(settings, { directory, log: (_, message) => onNotice(message), nowMs: () => clock.wallMs() });
    const transport = emptyTransport(settings, { tls, connectionsMax: 0 });
    const member = await findMemberWithData(others, (url) => transport.fetchMembers(url), onNotice);
    return member === undefined ? undefined : `${member.name} has data`;
  } finally {
    await removeTree(directory);
  }
}

/** Asks until one member reports data, or all report that they are empty. One that does not respond may have data. */
async function findMemberWithData(
  members: readonly NamedMember[],
  fetchMembers: BootstrapOptions["fetchMembers"],
  onNotice: (message: string) => void,
): Promise<NamedMember | undefined> {
  let logged: string | undefined;
  for (;;) {
    const results = await Promise.allSettled(members.map(({ peerUrls }) => Promise.any(peerUrls.map(fetchMembers))));
    const problems: string[] = [];
    for (const [at, result] of results.entries()) {
      const member = members[at]!;
      if (result.status === "rejected") problems.push(`${member.name} (${(result.reason as AggregateError).errors.join("; ")})`);
      else if (result.value.clusterId !== NO_CLUSTER) return member;
    }
    if (problems.length === 0) return undefined;
    const message = `Waiting for members that may have data: ${problems.join(", ")}`;
    if (message !== logged) onNotice(message);
    logged = message;
    await sleepMs(RETRY_MS);
  }
}
