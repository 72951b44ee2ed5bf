/**
 * Judges the services of a store, for the incident report, the metrics and the console. A service is down if it has no usable instance while
 * it is required, or while callers keep asking any member for it. Otherwise it is at most a warning, and a retired one is not even that.
 * Checks no permission of the caller.
 */
import * as z from "zod";
import type { Bytes } from "../bytes/bytes.ts";
import { nameOfSegment } from "../recipes/names.ts";
import { DOWN_CAUSES, type DownCause, downCauseOf, recentLosses } from "../recipes/registry/expired-service.ts";
import { isUsable } from "../recipes/registry/services.ts";
import type { MemberFacts, UnmetDemand } from "../replica/cluster/member-facts.ts";
import { SUSTAINED_MS } from "../access/activity.ts";
import { type ServiceCaller, callersOut, lastCallers } from "../local-store/service-callers.ts";
import { serviceRequestsOf } from "../local-store/service-requests.ts";
import type { HealthServices } from "./services.ts";
import { writtenAt } from "../replica/read-keys.ts";
import { expiredInstanceOut } from "../leader/expiry-records.ts";
import { type ServiceScan, scanServices } from "../leader/service-scans.ts";
import { demandReviewOf } from "./unmet-demand.ts";

/** A service without a usable instance, as the incident report lists it. */
export const downServiceOut = z.object({
  service: z.string(),
  asked: z.boolean().describe("Whether it is down, because it is required or callers keep asking for it. Otherwise it is a warning."),
  required: z.boolean().optional().describe("Set if an operator requires it."),
  callers: callersOut.optional(),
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

/** A service that an operator requires. */
export const requiredServiceOut = z.object({
  service: z.string(),
  min: z.int().describe("The number of usable instances that it should have."),
  usable: z.int().describe("The number that it has, counted up to `min`."),
});
/** A service that an operator requires. */
export type RequiredService = Readonly<z.infer<typeof requiredServiceOut>> & { readonly segment: Bytes };

/** The result of `findServiceProblems`. */
export interface ServiceProblems {
  /** The worst first, and among equals the latest. */
  readonly down: readonly DownService[];
  /** The segments of names that callers keep asking for, and that are not known to have been a service. */
  readonly unknown: readonly Bytes[];
  /** The required services that have too few usable instances, and are not down. */
  readonly short: readonly RequiredService[];
}

/** What each other member has reported; undefined for one that has not responded. */
export type PeerFacts = readonly (MemberFacts | undefined)[];

/** Asks the other members for their facts. */
export function askPeers({ member, factsOf }: Pick<HealthServices, "member" | "factsOf">): Promise<PeerFacts> {
  const peers = member.members().filter(({ id }) => id !== member.memberId);
  return Promise.all(peers.map(async ({ id }) => factsOf?.(id)));
}

/** @param peers default: only the callers of this member count */
export async function findServiceProblems(services: HealthServices, peers: PeerFacts = []): Promise<ServiceProblems> {
  const demand = await demandOf(services, peers);
  const scan = await scanServices(services);
  const { registered, lost, required, retired } = scan;
  const down: DownService[] = [];
  const unknown: Bytes[] = [];
  for (const segment of new Set([...demand.keys(), ...required.keys(), ...lost.keys(), ...registered.keys()])) {
    const isServed = registered.get(segment)?.some(isUsable) === true;
    if (isServed || retired.has(segment)) continue;
    const verdict = await judgeUnusable(services, scan, segment, demand.get(segment) ?? []);
    if (verdict === "unknown") unknown.push(segment);
    else if (verdict !== "harmless") down.push(verdict);
  }
  const downSegments = new Set(down.map(({ segment }) => segment));
  const short = requiredServices(scan).filter(
    ({ segment, usable, min }) => usable < min && !downSegments.has(segment) && !retired.has(segment),
  );
  return { down: down.toSorted((a, b) => rankOf(a) - rankOf(b) || (b.since ?? 0) - (a.since ?? 0)), unknown: unknown.toSorted(), short };
}

/**
 * Judges a name without a usable instance.
 * @param unmet the reports of the members at which callers keep asking for it
 * @returns `unknown` if they do, but nothing shows that it is a service
 */
async function judgeUnusable(
  services: HealthServices,
  scan: ServiceScan,
  segment: Bytes,
  unmet: readonly UnmetDemand[],
): Promise<DownService | "unknown" | "harmless"> {
  const nowMs = services.host.clockMs();
  const isRequired = scan.required.has(segment);
  const isAskedFor = unmet.length > 0;
  const since = unmet.findLast((one) => one.since !== undefined)?.since ?? (await unusableSince(services, scan, segment));
  // If the history no longer has the loss, it is not recent.
  const isRecent = since !== undefined && nowMs - since < SUSTAINED_MS;
  if (isRequired && !isAskedFor && isRecent) return "harmless";

  const isNeeded = isRequired || isAskedFor;
  const { instances: allExpired = [], omitted = 0 } = scan.lost.get(segment) ?? {};
  const expired = isNeeded ? [...allExpired] : recentLosses(allExpired, nowMs);
  const isKnown = isRequired || unmet.some((one) => one.isKnown);
  const cause = downCauseOf(scan.registered.get(segment) ?? [], expired) ?? (isKnown ? "removed" : undefined);
  if (cause === undefined) return isNeeded ? "unknown" : "harmless";
  return {
    segment,
    service: nameOfSegment(segment),
    asked: isNeeded,
    since,
    expired,
    omitted: expired.length === 0 ? 0 : omitted,
    cause,
    ...(isRequired && { required: true }),
    callers: callersOf(services, segment, unmet),
  };
}

/** The required services, in the order of their keys. */
export function requiredServices({ required }: ServiceScan): RequiredService[] {
  return [...required].map(([segment, { min, usable }]) => ({ segment, service: nameOfSegment(segment), min, usable }));
}

/** Since when a service has had no usable instance; undefined if that is no longer known. */
async function unusableSince(
  services: HealthServices,
  { registered, lost, required }: ServiceScan,
  segment: Bytes,
): Promise<number | undefined> {
  const [instances, requirement] = [registered.get(segment) ?? [], required.get(segment)];
  const expiredAt = lost.get(segment)?.instances[0]?.expiredAt;
  // The history is not read for the many services that have only expired instances, because a Durable Object pays for each row.
  if (requirement === undefined && instances.length === 0) return expiredAt;
  const lostAt = (await demandReviewOf(services).readLosses()).lostAtMs(segment);
  // Without a loss in the history, none has been usable since any revision that the history has.
  const revision = requirement?.revision ?? instances.reduce((first, { incarnation }) => Math.min(first, incarnation), Infinity);
  return lostAt ?? expiredAt ?? writtenAt(services.member.store, revision);
}

/** The last callers at this member, and at the others where they keep asking. */
function callersOf({ member }: HealthServices, segment: Bytes, unmet: readonly UnmetDemand[]): ServiceCaller[] {
  const reported = unmet.flatMap(({ callers }) => callersOut.safeParse(callers).data ?? []);
  const all = [...serviceRequestsOf(member.store).callersOf(segment), ...reported];
  return lastCallers(all.toSorted((a, b) => b.time - a.time));
}

function rankOf({ asked, cause }: DownService): number {
  return asked ? -1 : ["critical", "expired", "draining"].indexOf(cause);
}

/** The demand at all members. This member's own comes last. */
async function demandOf(services: HealthServices, peers: PeerFacts): Promise<ReadonlyMap<Bytes, readonly UnmetDemand[]>> {
  const ofPeers = peers.flatMap((facts) => facts?.unmetDemand ?? []).filter(({ namespace }) => namespace === services.namespace);
  const bySegment = new Map<Bytes, readonly UnmetDemand[]>();
  for (const one of [...ofPeers, ...(await demandReviewOf(services).run())])
    bySegment.set(one.segment, [...(bySegment.get(one.segment) ?? []), one]);
  return bySegment;
}

/** Counts services by their cause. */
export function countByCause(down: readonly DownService[]): Record<DownCause, number> {
  const counts = { expired: 0, critical: 0, draining: 0, removed: 0 };
  for (const { cause } of down) counts[cause]++;
  return counts;
}
