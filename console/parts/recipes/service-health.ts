/** The state of each service, from its registered and expired instances, its callers, and whether it is required or retired. */
import type { ItemOf } from "../../../core/api/v1/reply-types.ts";
import type { DownService, ServiceRecords } from "../../../diagnosis/incident.ts";
import { type ExpiredService, downCauseOf, mayStillBeCalled, recentLosses } from "../../../core/recipes/registry/expired-service.ts";
import { isUsable, statusesToPick } from "../../../core/recipes/registry/services.ts";
import type { Instance } from "./instances.ts";

/** In the order of the list. Only `down` is an outage, and the last three are no problem at all. */
export const SERVICE_STATES = ["down", "unusable", "degraded", "out of traffic", "expired", "healthy", "ended", "retired"] as const;
export type ServiceState = (typeof SERVICE_STATES)[number];

const WARNINGS = { critical: "unusable", draining: "out of traffic", expired: "expired", removed: "unusable" } as const;

type Registered = Pick<Instance, "service" | "status" | "weight">;
type Unusable = ItemOf<ServiceRecords["unusable"]>;

export interface ServiceHealth<One extends Registered = Instance> {
  readonly name: string;
  readonly state: ServiceState;
  /** Why it cannot take requests, if that is a problem. */
  readonly cause?: DownService["cause"];
  /** Since when it has had no usable instance, if that is known. */
  readonly since?: number | undefined;
  /** Who has last asked for it, while it has no usable instance. */
  readonly callers?: Unusable["callers"];
  /** The number of usable instances that it is required to have, if it is required. */
  readonly min: number | undefined;
  readonly instances: readonly One[];
  /** Whether only expired instances are left, nobody requires or asks for the service, and no caller may still be using them. */
  readonly isDismissible: boolean;
  readonly counts: Readonly<Record<Instance["status"] | "expired", number>>;
}

/**
 * Groups in a single pass, because there may be thousands of services.
 * @returns the services by state; the latest outage first, and otherwise by name
 */
export function healthOf<One extends Registered>(instances: readonly One[], records: Partial<ServiceRecords> = {}): ServiceHealth<One>[] {
  const registered = new Map<string, One[]>();
  for (const one of instances) {
    const { service } = one;
    if (!registered.has(service)) registered.set(service, []);
    registered.get(service)!.push(one);
  }
  const [expired, outages, warnings] = [byName(records.services), byName(records.outages), byName(records.unusable)];
  const [required, retired] = [byName(records.required), new Set(records.retired)];
  // Without the time of the store, every expiry counts as recent.
  const { time = 0 } = records;
  const names = new Set([registered, expired, outages, required, retired].flatMap((one) => [...one.keys()]));
  const all = [...names].map((name): ServiceHealth<One> => {
    const [own, record, min] = [registered.get(name) ?? [], expired.get(name), required.get(name)?.min];
    const verdict = judge(own, {
      record,
      outage: outages.get(name),
      warning: warnings.get(name),
      min,
      isRetired: retired.has(name),
      time,
    });
    const isNeeded = verdict.state === "down" || min !== undefined || own.length > 0;
    const isDismissible = record !== undefined && !isNeeded && !mayStillBeCalled(record.instances, time);
    return { name, min, instances: own, counts: countsOf(own, record), isDismissible, ...verdict };
  });
  const rank = ({ state }: ServiceHealth<One>): number => SERVICE_STATES.indexOf(state);
  const downSince = ({ state, since = 0 }: ServiceHealth<One>): number => (state === "down" ? since : 0);
  return all.toSorted((a, b) => rank(a) - rank(b) || downSince(b) - downSince(a) || (a.name < b.name ? -1 : 1));
}

function byName<Item extends { readonly service: string }>(items: readonly Item[] = []): ReadonlyMap<string, Item> {
  return new Map(items.map((item) => [item.service, item]));
}

function countsOf(instances: readonly Registered[], record: ExpiredService | undefined): ServiceHealth["counts"] {
  const counts = { passing: 0, warning: 0, critical: 0, draining: 0, expired: (record?.instances.length ?? 0) + (record?.omitted ?? 0) };
  for (const { status } of instances) counts[status]++;
  return counts;
}

/** What the store knows of a service besides its instances. */
interface Evidence {
  readonly record: ExpiredService | undefined;
  /** Set if it is down. */
  readonly outage: Unusable | undefined;
  /** Set if it has no usable instance, but is not down. */
  readonly warning: Unusable | undefined;
  readonly min: number | undefined;
  readonly isRetired: boolean;
  readonly time: number;
}

type Verdict = Pick<ServiceHealth, "state" | "cause" | "since" | "callers">;

function judge(instances: readonly Registered[], evidence: Evidence): Verdict {
  const { outage, min = 1, isRetired } = evidence;
  // The instances are watched and the outages are polled, so a recovery shows here first.
  const usable = instances.filter(isUsable).length;
  if (usable > 0) {
    const hasFailing = instances.some(({ status }) => status === "critical" || status === "warning");
    return { state: hasFailing || usable < min ? "degraded" : "healthy" };
  }
  if (isRetired) return { state: "retired" };
  if (outage !== undefined) return { state: "down", cause: outage.cause, since: outage.since, callers: outage.callers };
  return judgeUnusable(instances, evidence);
}

/** Judges a service without a usable instance that the store does not report as down. */
function judgeUnusable(instances: readonly Registered[], { record, warning, min, time }: Evidence): Verdict {
  const lost = record?.down === true ? record.instances : [];
  const since = warning?.since ?? (instances.length === 0 ? lost[0]?.expiredAt : undefined);
  const cause = downCauseOf(instances, recentLosses(lost, time)) ?? (min === undefined ? undefined : "removed");
  if (cause === undefined) return { state: "ended", since };
  return { state: WARNINGS[cause], cause, since, callers: warning?.callers };
}

/** The fraction of the requests that each instance gets by its weight. Those that get none are left out. */
export function sharesOf<One extends Registered>(instances: readonly One[]): ReadonlyMap<One, number> {
  const usable = instances.filter(isUsable);
  const preferred = statusesToPick(undefined).find((wanted) => usable.some(({ status }) => status === wanted));
  const chosen = usable.filter(({ status }) => status === preferred);
  const total = chosen.reduce((sum, { weight }) => sum + weight, 0);
  return new Map(chosen.map((one) => [one, one.weight / total]));
}
