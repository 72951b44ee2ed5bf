/**
 * Combines concurrent additions to a counter. Each member sends one addition per counter at a time, so that its own requests do not fail
 * each other's comparisons. Additions that arrive in the meantime are summed up and sent together, if they have no bounds and the same
 * sign. Each caller gets its own total, in order of arrival. Correctness rests on the comparisons alone: other members, and requests with
 * an idempotency key, add to the same counter independently.
 */
import { isQuorateError } from "../../errors.ts";
import type { RecipeContext } from "../../recipes/client-port.ts";
import { type Count, addToCounter } from "../../recipes/counter.ts";
import { type Client, joinUntilGone, refuseIfLeaderless } from "./waiting.ts";

interface Bounds {
  readonly min?: bigint | undefined;
  readonly max?: bigint | undefined;
}

interface Waiting {
  /** Of its request, whose author the write gets. A batch gets that of the first. */
  readonly context: RecipeContext;
  readonly n: bigint;
  readonly bounds: Bounds;
  readonly resolve: (count: Count) => void;
  readonly reject: (error: unknown) => void;
}

export class CounterAdds {
  /** Additions by name of the counter, as long as any are pending. */
  readonly #pending = new Map<string, Waiting[]>();

  /** Adds `n` to a counter. @param client nothing is added if it is gone before its turn @throws QuorateError as `addToCounter` */
  add(context: RecipeContext, name: string, n: bigint, bounds: Bounds = {}, client?: Client): Promise<Count> {
    return new Promise((resolve, reject) => {
      const waiting = { context, n, bounds, resolve, reject };
      const pending = this.#pending.get(name);
      if (pending !== undefined) return joinUntilGone(pending, waiting, client);
      const begun = [waiting];
      this.#pending.set(name, begun);
      void this.#serve(name, begun);
    });
  }

  /** Sends the pending additions of a counter. Never rejects. */
  async #serve(name: string, pending: Waiting[]): Promise<void> {
    while (pending.length > 0) {
      const end = pending.findIndex((one) => !canJoin(pending[0]!, one));
      await this.#sendTogether(name, pending.splice(0, end < 0 ? pending.length : Math.max(1, end)));
    }
    this.#pending.delete(name);
  }

  async #sendTogether(name: string, adds: readonly Waiting[]): Promise<void> {
    const sum = adds.reduce((all, { n }) => all + n, 0n);
    try {
      const { value, revision } = await addToCounter(adds[0]!.context, name, sum, adds[0]!.bounds);
      let total = value - sum;
      for (const { n, resolve } of adds) resolve({ value: (total += n), revision });
    } catch (error) {
      // The sum was out of range for the counter, but some of the additions may fit.
      if (adds.length > 1 && isQuorateError(error) && error.reason === "conflict") {
        for (const add of adds) await this.#sendTogether(name, [add]);
      } else for (const { reject } of adds) reject(error);
      refuseIfLeaderless(this.#pending.get(name)!, error);
    }
  }
}

/**
 * Whether an addition can join a batch. All must have the same sign, so that no intermediate total exceeds the final one, which is checked.
 */
function canJoin(first: Waiting, { n, bounds: { min, max } }: Waiting): boolean {
  return min === undefined && max === undefined && first.n < 0n === n < 0n;
}
