/** Finds out whether the declared address serves the jobs. The store sends the checks, because it may reach other hosts than `sync` does. */
import { isQuorateError } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { callOf } from "../wire/calls.ts";
import { queuePath } from "../queues/queue-operations.ts";
import { pushServer } from "../push/target.ts";

/** The store's time limit for a check. */
const CHECK_MS = 10_000;
const EXCERPT_CHARS_MAX = 240;

interface RouteCheck {
  readonly ready: boolean;
  readonly error?: string;
  readonly response?: string;
}

/**
 * Checks each job until one is not ready.
 * @param address for the message
 * @returns what has answered instead; undefined if all are ready
 */
export async function findRouteProblem(context: RecipeContext, address: string, queues: Iterable<string>): Promise<string | undefined> {
  try {
    for (const queue of queues) {
      const call = callOf<RouteCheck>("GET", `${queuePath(queue)}/target/check`, "ready", undefined, { waitMs: CHECK_MS });
      const { ready, error, response } = await pushServer(context).call(call, undefined);
      if (ready && response === undefined) continue;
      // Quoting keeps the control characters of a page out of the terminal.
      const excerpt = response === undefined ? "" : ` ${JSON.stringify(response.replace(/\s+/g, " ").slice(0, EXCERPT_CHARS_MAX))}`;
      if (ready) return `${address} serves the jobs, but reports${excerpt}`;
      return `${address} cannot run ${queue} (${error}${excerpt}). Its runs are retried: deploy the route, or correct the address`;
    }
    return undefined;
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return `${address} could not be checked: ${error.message}`;
  }
}
