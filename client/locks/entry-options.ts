/** The options of calls that tie a key to a lease, such as acquiring a lock or closing a barrier. */
import type { OwnedAcquireOptions } from "../../core/recipes/locks/acquisition.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/**
 * Refuses the options that a call would not apply. A given session has its own ID and TTL.
 * @param own the options beyond those of the lease
 * @throws QuorateError `badField`
 */
export function checkAcquireOptions(call: string, options: OwnedAcquireOptions | undefined, own: readonly string[]): void {
  const given = options as Readonly<Record<string, unknown>> | undefined;
  if (options?.session === undefined) refuseUnknown(call, given, [...own, "ttl", "id", "session", "signal"]);
  else refuseUnknown(`${call} with a session`, given, [...own, "session", "signal"]);
}
