/** The state of each service, from its registered and expired instances. */
import { type ExpiredService, downCauseOf } from "../../../core/recipes/registry/expired-service.ts";
import { isUsable, statusesToPick } from "../../../core/recipes/registry/services.ts";
import type { Instance } from "./instances.ts";

/** The worst first. */
export const SERVICE_STATES = ["down", "out of traffic", "degraded", "healthy"] as const;
export type ServiceState = (typeof SERVICE_STATES)[number];

type Registered = Pick<Instance, "service" | "status" | "weight">;

export interface ServiceHealth<One extends Registered = Instance> {
  readonly name: string;
  readonly state: ServiceState;
  readonly instances: readonly One[];
  readonly counts: Readonly<Record<Instance["status"] | "expired", number>>;
}

/** Groups in a single pass, because there may be thousands of services. @returns the unhealthy services first, and then by name */
export function healthOf<One extends Registered>(instances: readonly One[], expired: readonly ExpiredService[] = []): ServiceHealth<One>[] {
  const registered = new Map<string, One[]>();
  for (const one of instances) {
    const { service } = one;
    if (!registered.has(service)) registered.set(service, []);
    registered.get(service)!.push(one);
  }
  const records = new Map(expired.map((record) => [record.service, record]));
  const all = [...new Set([...registered.keys(), ...records.keys()])].map((name) =>
    judge(name, registered.get(name) ?? [], records.get(name)),
  );
  const rank = ({ state }: ServiceHealth<One>): number => SERVICE_STATES.indexOf(state);
  return all.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

function judge<One extends Registered>(name: string, instances: readonly One[], record: ExpiredService | undefined): ServiceHealth<One> {
  const counts = { passing: 0, warning: 0, critical: 0, draining: 0, expired: (record?.instances.length ?? 0) + (record?.omitted ?? 0) };
  for (const { status } of instances) counts[status]++;
  const isDegraded = counts.critical + counts.warning > 0;
  const cause = downCauseOf(instances, record?.down === true ? record.instances : []);
  if (instances.some(isUsable)) return { name, instances, counts, state: isDegraded ? "degraded" : "healthy" };
  return { name, instances, counts, state: cause === "expired" || cause === "critical" ? "down" : "out of traffic" };
}

/** The fraction of the requests that each instance gets by its weight. Those that get none are left out. */
export function sharesOf<One extends Registered>(instances: readonly One[]): ReadonlyMap<One, number> {
  const usable = instances.filter(isUsable);
  const preferred = statusesToPick(undefined).find((wanted) => usable.some(({ status }) => status === wanted));
  const chosen = usable.filter(({ status }) => status === preferred);
  const total = chosen.reduce((sum, { weight }) => sum + weight, 0);
  return new Map(chosen.map((one) => [one, one.weight / total]));
}
