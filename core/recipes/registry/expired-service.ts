/** Expired instances, and the rule for a service that is down. The server, the command line and the console share both. */
import { type Instance, isUsable } from "./services.ts";

/** An instance whose TTL has ended. */
export interface ExpiredInstance {
  readonly id: string;
  /** Its URL, or else its host and port. */
  readonly address: string;
  readonly zone?: string | undefined;
  readonly version?: string | undefined;
  /** Why its health check was failing, if it was. */
  readonly output?: string | undefined;
  /** Set if an operator had taken it out of traffic. */
  readonly inMaintenance?: boolean | undefined;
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

/** Why a service cannot take requests. `draining` stands for everything that an operator or the instances do on purpose. */
export type DownCause = "expired" | "critical" | "draining";

/**
 * Judges a service.
 * @param registered its instances
 * @param lost its expired instances, if it has had no usable one since
 * @returns undefined if it can take requests, or all its instances were removed
 */
export function downCauseOf(
  registered: readonly Pick<Instance, "status" | "weight">[],
  lost: readonly ExpiredInstance[] = [],
): DownCause | undefined {
  if (registered.some(isUsable)) return undefined;
  if (registered.some(({ status }) => status === "critical")) return "critical";
  if (lost.some(({ inMaintenance }) => inMaintenance !== true)) return "expired";
  return registered.length + lost.length === 0 ? undefined : "draining";
}
