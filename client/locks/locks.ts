/** Several locks, acquired with two requests if all of them are free, and with one each otherwise. See core/recipes/locks/locks.ts. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { LockOptions } from "../../core/recipes/locks/lock.ts";
import { type Holds, acquireAll } from "../../core/recipes/locks/locks.ts";
import { withWaitTimeout } from "../operations/operation.ts";
import { pollOnce, rejoining } from "../operations/polls.ts";
import { acquireLock } from "./lock.ts";
import { checkAcquireOptions } from "./entry-options.ts";

/**
 * Waits for several locks and acquires all or none. `wait` is the total timeout.
 * @throws QuorateError `badField` if a name occurs twice; `held`, `sessionLost`
 */
export async function acquireLocks(context: RecipeContext, names: readonly string[], options: LockOptions = {}): Promise<Holds> {
  checkAcquireOptions("locks", options, ["wait", "owner"]);
  return withWaitTimeout(context, options, (given) =>
    rejoining(context, given, (untilMs, isFirst) =>
      pollOnce(context, { untilMs, signal: given.signal, isFirst }, (_waitMs, _isLast, nowMs) => {
        const wait = untilMs === Infinity ? undefined : `${Math.ceil(Math.max(0, untilMs - nowMs))}ms`;
        return acquireAll(acquireLock, context, names, { ...given, wait });
      }),
    ),
  );
}
