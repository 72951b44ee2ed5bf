/**
 * Keeps acquisitions that share a session apart. The store identifies a holder by its lease, and takes a second request with that lease for
 * a retry. So while a session holds a name or waits for it, each further acquisition of that name gets its own lease, which ends with the
 * session. The store then queues and counts it like any other client.
 */
import { cleanUp } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { AcquireOptions, Ticket } from "../../core/recipes/locks/acquisition.ts";
import { prefixOf } from "../../core/recipes/names.ts";
import { within } from "../../core/recipes/scope.ts";
import type { Hold } from "../../core/recipes/session/hold.ts";

/**
 * Calls `acquire` with options under which it cannot get the entry of another call.
 * @param kind see `prefixOf`
 * @throws QuorateError `sessionLost`; what `acquire` throws
 */
export async function acquireSeparately<O extends AcquireOptions, T extends Hold | Ticket | null>(
  context: RecipeContext,
  kind: string,
  name: string,
  options: O,
  acquire: (options: O) => Promise<T>,
): Promise<T> {
  const { session } = options;
  if (session === undefined) return acquire(options);
  const prefix = prefixOf(kind, name);
  if (session.listClaims(prefix).length === 0) {
    const unclaim = session.claim(prefix);
    try {
      return await acquire(options);
    } finally {
      unclaim();
    }
  }
  session.check();
  const own = { ...options, session: undefined, id: undefined, ttl: `${session.ttlSeconds}s` };
  try {
    const found = await within(context.host, [options.signal, session.over], undefined, (signal) => acquire({ ...own, signal }));
    if (found !== null && "fence" in found) {
      if (session.isOver) await cleanUp(context, found.release());
      else session.adopt(found.session);
    }
    return found;
  } finally {
    session.check();
  }
}
