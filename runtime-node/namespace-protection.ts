/** The administrators of the default store can back up and delete every namespace. While it is open, so is each namespace, whatever its users. */
import { QuorateError } from "../core/errors.ts";
import type { Replica } from "../core/replica/replica.ts";

/** Whether any namespace has authentication of its own. */
export const hasProtectedNamespace = (replica: Pick<Replica, "namespaces">): boolean =>
  replica.namespaces().some(({ store }) => store.auth.enabled);

/**
 * Checks a request to turn authentication on or off.
 * @param namespace undefined for the default store
 * @throws QuorateError if it would leave a protected namespace beside an open default store
 */
export function checkAuthSwitch(replica: Pick<Replica, "namespaces" | "store">, namespace: string | undefined, enables: boolean): void {
  const refusal = (message: string): QuorateError => new QuorateError("failedPrecondition", "conflict", message);
  const isDefaultOpen = !replica.store.auth.enabled;
  if (namespace !== undefined && enables && isDefaultOpen)
    throw refusal("the default store is open, so anyone could back up or delete this namespace: enable authentication there first");
  if (namespace === undefined && !enables && !isDefaultOpen && hasProtectedNamespace(replica))
    throw refusal("anyone could then back up or delete the namespaces that have authentication: disable it there, or delete them, first");
}
