/**
 * The read before a compare-and-swap. It needs no quorum if a transaction follows that compares what was read. Any other result, such as a
 * refusal or an error, goes to the caller unchecked, and so must come from a linearizable read.
 */
import { isQuorateError } from "../errors.ts";
import type { TxnRequest, TxnResult } from "../store/command.ts";
import type { AsOf, RecipeContext } from "./client-port.ts";
import { type RecipeRetryOptions, commit } from "./retry.ts";

/** How a recipe decides. */
export interface WritePlanner<Plan> {
  /** A transaction that only reads. */
  readonly read: TxnRequest;
  /** May be called twice. */
  readonly plan: (seen: TxnResult & AsOf) => Plan | Promise<Plan>;
  /** Whether the caller will follow this plan with a transaction that compares everything it depends on. */
  readonly writes: (plan: Plan) => boolean;
}

/** Reads and decides: from a member's local data if that leads to a write, and otherwise from a linearizable read. */
export async function planWrite<Plan>(
  context: RecipeContext,
  { read, plan, writes }: WritePlanner<Plan>,
  options?: RecipeRetryOptions,
): Promise<Plan> {
  if (context.store.isReplica === true) {
    try {
      const local = await plan(await commit(context, read, { ...options, serializable: true }));
      if (writes(local)) return local;
    } catch (error) {
      if (!isQuorateError(error)) throw error; // otherwise stale keys or permissions may be the cause
    }
  }
  return plan(await commit(context, read, options));
}
