/**
 * Judges the services of a store, for the incident report, the metrics and the console. A service is down if it has no usable instance while
 * callers keep asking any member for it. Without callers, it is at most a warning. Checks no permission of the caller.
 */
import * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import { nameOfSegment } from "../../../recipes/names.ts";
import { DOWN_CAUSES, type DownCause, downCauseOf, recentLosses } from "../../../recipes/registry/expired-service.ts";
import { isUsable } from "../../../recipes/registry/services.ts";
import type { MemberFacts, UnmetDemand } from "../../../replica/member-facts.ts";
import type { V1Services } from "../framework/services.ts";
import { expiredInstanceOut } from "./expiry-records.ts";
import { scanServices } from "./service-scans.ts";
import { demandReviewOf } from "./unmet-demand.ts";

/** A service without a usable instance, as the incident report lists it. */
export const downServiceOut = z.object({
  service: z.string(),
  asked: z.boolean().describe("Whether callers keep asking for it, so that it is down. Otherwise it is a warning."),
  since: z.int().optional().describe("Since when it has had no usable instance, if that is known, in milliseconds since 1970."),
  cause: z
    .enum(DOWN_CAUSES)
    .describe(
      "`expired`: instances were lost. `critical`: they fail. `draining`: all are draining, in maintenance or have weight 0. `removed`: none is registered.",
    ),
  expired: z.array(expiredInstanceOut).describe("The instances that have expired, the newest first."),
  omitted: z.int().describe("Number of earlier ones, which are not remembered."),
});
/** A service without a usable instance. */
export type DownService = Readonly<z.infer<typeof downServiceOut>> & { readonly segment: Bytes };

/** The result of `findServiceProblems`. */
export interface ServiceProblems {
  /** The worst first, and among equals the latest. */
  readonly down: readonly DownService[];
  /** The segments of names that callers keep asking for, and that are not known to have been a service. */
  readonly unknown: readonly Bytes[];
}

/** What each other member has reported; undefined for one that has not responded. */
export type PeerFacts = readonly (MemberFacts | undefined)[];

/** Asks the other members for their facts. */
export function askPeers({ member, factsOf }: Pick<V1Services, "member" | "factsOf">): Promise<PeerFacts> {
  const peers = member.members().filter(({ id }) => id !== member.memberId);
  return Promise.all(peers.map(async ({ id }) => factsOf?.(id)));
}

/** @param peers default: only the callers of this member count */
export async function findServiceProblems(services: V1Services, peers: PeerFacts = []): Promise<ServiceProblems> {
  const demand = await demandOf(services, peers);
  const { registered, lost } = await scanServices(services);
  const nowMs = services.host.clockMs();
  const down: DownService[] = [];
  const unknown: Bytes[] = [];
  for (const segment of new Set([...demand.keys(), ...lost.keys(), ...registered.keys()])) {
    const instances = registered.get(segment) ?? [];
    if (instances.some(isUsable)) continue;
    const { instances: all = [], omitted = 0 } = lost.get(segment) ?? {};
    const unmet = demand.get(segment);
    const asked = unmet !== undefined;
    const expired = asked ? [...all] : recentLosses(all, nowMs);
    const cause = downCauseOf(instances, expired) ?? (unmet?.isKnown === true ? "removed" : undefined);
    const since = unmet?.since ?? (instances.length === 0 ? expired[0]?.expiredAt : undefined);
    const found = { segment, service: nameOfSegment(segment), asked, since, expired, omitted: expired.length === 0 ? 0 : omitted };
    if (cause !== undefined) down.push({ ...found, cause });
    else if (asked) unknown.push(segment);
  }
  return { down: down.toSorted((a, b) => rankOf(a) - rankOf(b) || (b.since ?? 0) - (a.since ?? 0)), unknown: unknown.toSorted() };
}

function rankOf({ asked, cause }: DownService): number {
  return asked ? -1 : ["critical", "expired", "draining"].indexOf(cause);
}

/** The demand at all members. This member's own counts, unless only another one knows the service. */
async function demandOf(services: V1Services, peers: PeerFacts): Promise<ReadonlyMap<Bytes, UnmetDemand>> {
  const ofPeers = peers.flatMap((facts) => facts?.unmetDemand ?? []).filter(({ namespace }) => namespace === services.namespace);
  const all = [...ofPeers, ...(await demandReviewOf(services).run())];
  return new Map(all.toSorted((a, b) => Number(a.isKnown) - Number(b.isKnown)).map((one) => [one.segment, one]));
}

/** Counts services by their cause. */
export function countByCause(down: readonly DownService[]): Record<DownCause, number> {
  const counts = { expired: 0, critical: 0, draining: 0, removed: 0 };
  for (const { cause } of down) counts[cause]++;
  return counts;
}
