/** Instance counts by service and status. */
import type { Instance } from "../recipes/instances.ts";

export interface Health {
  readonly all: number;
  readonly critical: number;
  readonly warning: number;
}

/** Counts in a single pass, because there may be thousands of services. */
export function healthOf(instances: readonly Pick<Instance, "service" | "status">[]): ReadonlyMap<string, Health> {
  const found = new Map<string, Health>();
  for (const { service, status } of instances) {
    const { all, critical, warning } = found.get(service) ?? { all: 0, critical: 0, warning: 0 };
    found.set(service, {
      all: all + 1,
      critical: critical + Number(status === "critical"),
      warning: warning + Number(status === "warning"),
    });
  }
  return found;
}
