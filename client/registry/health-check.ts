/** The health check of an instance, as a program writes it. */
import { optionalMs } from "../../core/recipes/durations.ts";
import type { ServiceCheck } from "../../core/recipes/registry/service-check.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Refuses unknown options, and durations without a unit, which stored checks may have. @throws QuorateError `badField` */
export function checkHealthCheck(check: ServiceCheck | undefined): void {
  refuseUnknown("check", check, ["url", "interval", "timeout", "failAfter", "renews"]);
  optionalMs(check?.interval, "check.interval");
  optionalMs(check?.timeout, "check.timeout");
}
