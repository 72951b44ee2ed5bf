/** The state of each service, from its registered and expired instances and from whether callers ask for it. */
import { type DownService, type ServiceRecords, isOutage } from "../../../client/diagnosis/incident.ts";
import { type ExpiredService, downCauseOf, mayStillBeCalled, recentLosses } from "../../../core/recipes/registry/expired-service.ts";
import { isUsable, statusesToPick } from "../../../core/recipes/registry/services.ts";
import type { Instance } from "./instances.ts";

/** In the order of the list. Only `down` means that callers are affected, and `ended` is no problem at all. */
export const SERVICE_STATES = ["down", "unusable", "degraded", "out of traffic", "expired", "healthy", "ended"] as const;
export type ServiceState = (typeof SERVICE_STATES)[number];

const WARNINGS = { critical: "unusable", draining: "out of traffic", expired: "expired" } as const;

type Registered = Pick<Instance, "service" | "status" | "weight">;
type Outage = Pick<DownService, "service" | "since" | "cause">;

export interface ServiceHealth<One extends Registered = Instance> {
  readonly name: string;
  readonly state: ServiceState;
  /** Why it cannot take requests, if that is a problem. */
  readonly cause?: DownService["cause"];
  /** Since when it has had no usable instance, if that is known. */
  readonly since?: number | undefined;
  readonly instances: readonly One[];
  /** Whether only expired instances are left, and no caller asks for the service or may still be using them. */
  readonly isDismissible: boolean;
  readonly counts: Readonly<Record<Instance["status"] | "expired", number>>;
}

/**
 * Groups in a single pass, because there may be thousands of services.
 * @returns the services by state; the latest outage first, and otherwise by name
 */
export function healthOf<One extends Registered>(
  instances: readonly One[],
  { services, outages, time }: ServiceRecords = { services: [], outages: [] },
): ServiceHealth<One>[] {
  const registered = new Map<string, One[]>();
  for (const one of instances) {
    const { service } = one;
    if (!registered.has(service)) registered.set(service, []);
    registered.get(service)!.push(one);
  }
  const records = new Map(services.map((record) => [record.service, record]));
  const asked = new Map(outages?.map((outage) => [outage.service, outage]));
  const all = [...new Set([...registered.keys(), ...records.keys(), ...asked.keys()])].map((name): ServiceHealth<One> => {
    const [own, record] = [registered.get(name) ?? [], records.get(name)];
    const facts = { record, outage: asked.get(name), knowsCallers: outages !== undefined, time };
    const verdict = judge(own, facts);
    const isNeeded = verdict.state === "down" || own.length > 0 || mayStillBeCalled(record?.instances ?? [], time ?? 0);
    return { name, instances: own, counts: countsOf(own, record), isDismissible: !isNeeded, ...verdict };
  });
  const rank = ({ state }: ServiceHealth<One>): number => SERVICE_STATES.indexOf(state);
  const downSince = ({ state, since = 0 }: ServiceHealth<One>): number => (state === "down" ? since : 0);
  return all.toSorted((a, b) => rank(a) - rank(b) || downSince(b) - downSince(a) || (a.name < b.name ? -1 : 1));
}

function countsOf(instances: readonly Registered[], record: ExpiredService | undefined): ServiceHealth["counts"] {
  const counts = { passing: 0, warning: 0, critical: 0, draining: 0, expired: (record?.instances.length ?? 0) + (record?.omitted ?? 0) };
  for (const { status } of instances) counts[status]++;
  return counts;
}

/** What the store knows of a service besides its instances. */
interface Facts {
  readonly record: ExpiredService | undefined;
  readonly outage: Outage | undefined;
  readonly knowsCallers: boolean;
  /** Without it, every expiry counts as recent. */
  readonly time: number | undefined;
}

function judge(instances: readonly Registered[], facts: Facts): Pick<ServiceHealth, "state" | "cause" | "since"> {
  const { record, outage, knowsCallers, time = 0 } = facts;
  // The instances are watched and the outages are polled, so a recovery shows here first.
  if (instances.some(isUsable)) {
    const isDegraded = instances.some(({ status }) => status === "critical" || status === "warning");
    return { state: isDegraded ? "degraded" : "healthy" };
  }
  if (outage !== undefined) return { state: "down", cause: outage.cause, since: outage.since };
  const lost = record?.down === true ? record.instances : [];
  const since = instances.length === 0 ? lost[0]?.expiredAt : undefined;
  const cause = downCauseOf(instances, recentLosses(lost, time));
  if (cause === undefined) return { state: "ended", since };
  return { state: !knowsCallers && isOutage({ cause }) ? "down" : WARNINGS[cause], cause, since };
}

/** The fraction of the requests that each instance gets by its weight. Those that get none are left out. */
export function sharesOf<One extends Registered>(instances: readonly One[]): ReadonlyMap<One, number> {
  const usable = instances.filter(isUsable);
  const preferred = statusesToPick(undefined).find((wanted) => usable.some(({ status }) => status === wanted));
  const chosen = usable.filter(({ status }) => status === preferred);
  const total = chosen.reduce((sum, { weight }) => sum + weight, 0);
  return new Map(chosen.map((one) => [one, one.weight / total]));
}
