/** The options of calls that tie a key to a lease: closing a barrier, and entering a rendezvous. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { OwnedAcquireOptions } from "../../core/recipes/locks/acquisition.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Warns about unused options. A given session has its own ID and TTL. @param own the option that only this call has */
export function warnUnusedByEntry(_context: RecipeContext, call: string, options: OwnedAcquireOptions, own: "owner" | "wait"): void {
  if (options.session === undefined) refuseUnknown(call, options, [own, "signal", "ttl", "id"]);
  else refuseUnknown(`${call} with a session`, options, [own, "signal", "session"]);
}
