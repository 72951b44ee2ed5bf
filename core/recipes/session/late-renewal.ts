/** Explains why a lease or a taken message has expired in the client. */
import { isReason } from "../../errors.ts";
import type { Host } from "../client-port.ts";

/**
 * Returns the cause for an error message; undefined if none is known.
 * @param option the one that sets the time for a renewal @param failure of the latest renewal
 */
export function whyNotRenewed(host: Host, option: "ttl" | "visibility", failure: Error | undefined): string | undefined {
  const cause = failure ?? host.connection?.failure;
  const hadNoResponse = cause === undefined || isReason(cause, "timeout");
  return (hadNoResponse ? host.explainLateRenewal?.(option) : undefined) ?? cause?.message;
}
