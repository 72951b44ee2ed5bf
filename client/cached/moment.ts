/** Points in time on both clocks: the monotonic one may stop while a machine is suspended, and the wall clock may be set back. */
import type { Host } from "../../core/recipes/client-port.ts";

export interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** The current time. */
export function momentOf(host: Host): Moment {
  const monotonicMs = host.monotonicMs();
  return { monotonicMs, wallMs: host.wallMs?.() ?? monotonicMs };
}

/** The larger of the two clocks' differences; Infinity without `from`. */
export function msBetween(from: Moment | undefined, to: Moment): number {
  return from === undefined ? Infinity : Math.max(to.monotonicMs - from.monotonicMs, to.wallMs - from.wallMs);
}
