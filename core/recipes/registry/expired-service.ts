/** Expired instances, and why a service cannot take requests. The server, the command line and the console share both. */
import type { Labels } from "./instance-labels.ts";
import { type Instance, isUsable } from "./services.ts";

/** An instance whose TTL has ended. */
export interface ExpiredInstance extends Labels {
  readonly id: string;
  /** Its URL, or else its host and port. */
  readonly address: string;
  /** Why its health check was failing, if it was. */
  readonly output?: string | undefined;
  /** Set if an operator had taken it out of traffic. */
  readonly inMaintenance?: boolean | undefined;
  /** Set if its end is no failure: it was draining, or it was an announcement that has reached its TTL. */
  readonly expected?: boolean | undefined;
  readonly incarnation: number;
  /** In milliseconds since 1970. */
  readonly expiredAt: number;
}

/** A service with instances that have expired. */
export interface ExpiredService {
  readonly service: string;
  /** Whether it has had no usable instance since. */
  readonly down: boolean;
  /** The newest first. */
  readonly instances: readonly ExpiredInstance[];
  /** Number of earlier ones, which are not remembered. */
  readonly omitted: number;
}

/** Why a service cannot take requests. `draining` stands for everything that keeps registered instances out of traffic on purpose. */
export const DOWN_CAUSES = ["expired", "critical", "draining", "removed"] as const;
/** One of `DOWN_CAUSES`. */
export type DownCause = (typeof DOWN_CAUSES)[number];

/** For this long, an expired instance is a warning if its service has no other one, and is shown if it has. */
export const REMEMBERED_MS = 3_600_000;

/** By default, callers that know of no other instance keep using an expired one for this long. */
export const STILL_CALLED_MS = 300_000;

/** Whether removing these instances could take a working one away from callers. */
export function mayStillBeCalled(instances: readonly ExpiredInstance[], nowMs: number): boolean {
  return recentLosses(instances, nowMs).some(({ expiredAt }) => nowMs - expiredAt < STILL_CALLED_MS);
}

/** The expired instances that are worth a warning although nobody asks for their service. */
export function recentLosses(instances: readonly ExpiredInstance[], nowMs: number): ExpiredInstance[] {
  return instances.filter(({ expected, inMaintenance, expiredAt }) => {
    const isFailure = expected !== true && inMaintenance !== true;
    return isFailure && nowMs - expiredAt < REMEMBERED_MS;
  });
}

/**
 * Tells why a service cannot take requests.
 * @param registered its instances
 * @param lost the expired instances that count
 * @returns undefined if it can take requests, or has no instance of either kind
 */
export function downCauseOf(
  registered: readonly Pick<Instance, "status" | "weight">[],
  lost: readonly ExpiredInstance[] = [],
): Exclude<DownCause, "removed"> | undefined {
  if (registered.some(isUsable)) return undefined;
  if (registered.some(({ status }) => status === "critical")) return "critical";
  if (lost.length > 0) return "expired";
  return registered.length === 0 ? undefined : "draining";
}
