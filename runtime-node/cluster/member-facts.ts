/** Self-reported status of this member and its peers. */
import type { Clock } from "../../core/replica/clock-port.ts";
import type { MemberStatus } from "../../core/replica/member.ts";
import { type CertificateExpiry, type MemberFacts, type SeenFacts, parseMemberFacts } from "../../core/replica/cluster/member-facts.ts";
import type { Replica } from "../../core/replica/replica.ts";
import { leaseUsage } from "../../core/store/lease/lease-capacity.ts";
import type { Transport } from "../../core/replica/transport-port.ts";
import { diskSpaceAt } from "./disk-space.ts";

/** A member that has not responded by then has no status. It may be suspended. */
const TIMEOUT_MS = 1_000;

export interface FactsOptions {
  readonly clock: Clock;
  readonly version: string;
  /** The data directory. */
  readonly directory: string;
  readonly slowestWriteMs: () => number;
  readonly status: () => MemberStatus;
  readonly certificates?: () => readonly CertificateExpiry[];
}

export async function ownFacts({ clock, version, directory, slowestWriteMs, status, certificates }: FactsOptions): Promise<MemberFacts> {
  const freeBytes = (await diskSpaceAt(directory))?.freeBytes ?? null;
  const { startedAt, raftIndex, appliedIndex, diskBytes, problems } = status();
  return {
    version,
    startedAt,
    raftIndex,
    appliedIndex,
    diskBytes,
    freeBytes,
    directory,
    problems,
    certificates: certificates?.() ?? [],
    slowestWriteMs: Math.round(slowestWriteMs()),
    clockMs: clock.wallMs(),
  };
}

/** See `MemberFacts.leases`. */
export function leaseFacts(replica: Replica, max: number): NonNullable<MemberFacts["leases"]> {
  const usages = replica.keyspaces().map(({ name, isDefault, store }) => ({ name, isDefault, used: leaseUsage([store]).counted }));
  const { name, isDefault, used } = usages.reduce((a, b) => (b.used > a.used ? b : a));
  return { used: replica.usage.leases.used, max, ...(!isDefault && { top: { namespace: name, used } }) };
}

/**
 * Fetches a member's status.
 * @param own returns the local status @returns undefined if the peer does not respond
 */
export async function fetchMemberFacts(
  id: string,
  { own, ownId, clock, transport }: { own: () => Promise<MemberFacts>; ownId: string; clock: Clock; transport: Pick<Transport, "call"> },
): Promise<SeenFacts | undefined> {
  if (id === ownId) return { ...(await own()), aheadMs: 0, tookMs: 0 };
  const [sentMs, sentWallMs] = [clock.monotonicMs(), clock.wallMs()];
  const reported = await transport.call(id, { facts: true }, TIMEOUT_MS).then(parseMemberFacts, () => undefined);
  if (reported === undefined) return undefined;
  const tookMs = clock.monotonicMs() - sentMs;
  return { ...reported, aheadMs: Math.round(reported.clockMs - (sentWallMs + tookMs / 2)), tookMs: Math.ceil(tookMs) };
}
