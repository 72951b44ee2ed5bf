/** Lets the syncs of one set of jobs run one at a time, so that the store never ends up with a mixture of two releases. */
import { errHeld, errSessionLost, isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { isUnavailable } from "../../core/recipes/retry.ts";
import { type Hold, whileHeld } from "../../core/recipes/session/hold.ts";
import type { FullClient } from "../full-client.ts";
import { pushServer } from "../push/target.ts";
import type { OperationStore } from "../wire/wire.ts";

/**
 * Runs `work` with the lock of a set of jobs.
 * @param work gets a context for server-side operations, whose writes the store refuses once the lock is lost
 * @throws QuorateError `held` if other syncs take too long; `sessionLost`
 */
export async function withSyncLock<T>(
  q: FullClient,
  prefix: string,
  log: (line: string) => void,
  work: (writer: RecipeContext) => Promise<T>,
): Promise<T> {
  const name = `quorate.${prefix}sync`;
  let hold: Hold;
  try {
    hold = await acquire(q, name);
  } catch (error) {
    if (isReason(error, "held") && !isUnavailable(error)) throw errHeld(`another sync is still running: the lock ${name}`);
    const obstacle = describeObstacle(error, name);
    if (obstacle === undefined) throw error;
    log(`! this sync is not protected against an overlapping one, because ${obstacle}`);
    return work(q);
  }
  try {
    return await whileHeld(hold, () => work(guardedContext(q, hold)));
  } catch (error) {
    if (!isReason(error, "sessionLost") && !isReason(error, "staleHolder")) throw error;
    throw errSessionLost(`sync no longer holds the lock ${name}, and may be incomplete. Run it again, unless a later release has synced`);
  }
}

/** A wait lasts through an outage, so it begins only once the store has said that another sync is running. */
async function acquire(q: FullClient, name: string): Promise<Hold> {
  const options = { ttl: "15s", owner: "jobs.sync" };
  try {
    return await q.lock(name, { ...options, wait: 0 });
  } catch (error) {
    if (!isReason(error, "held") || isUnavailable(error)) throw error;
    return q.lock(name, { ...options, wait: "2m" });
  }
}

/** Explains a refusal of the lock that must not prevent a deployment, because the declarations themselves can still succeed. */
function describeObstacle(error: unknown, name: string): string | undefined {
  if (isReason(error, "permissionDenied")) return `the token lacks locks:${name}:acquire`;
  const isFull = (["noSpace", "tooManyKeys", "tooManyLeases"] as const).some((reason) => isReason(error, reason));
  return isFull ? "the store has no room for its lock" : undefined;
}

function guardedContext(q: FullClient, hold: Hold): RecipeContext {
  const server = pushServer(q);
  const call: OperationStore["call"] = (request, signal) =>
    server.call({ ...request, headers: { ...request.headers, "quorate-guard": hold.guardHeader } }, signal);
  // The other methods of a store are left out, because they would write without the guard.
  return { host: q.host, store: { call } as unknown as RecipeContext["store"] };
}
