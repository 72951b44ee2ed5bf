/**
 * Combines concurrent additions to a counter. Each member sends one addition per counter at a time, so that its own requests do not fail
 * each other's comparisons. Additions that arrive in the meantime are summed up and sent together, if they have no bounds and the same
 * sign. Each caller gets its own total, in order of arrival. Correctness rests on the comparisons alone: other members add to the same
 * counter independently.
 */
import { isQuorateError } from "../../../errors.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { type AddOptions, type Count, addToCounter } from "../../../recipes/counters/counter.ts";
import { type Client, joinUntilGone, refuseIfLeaderless } from "../framework/waiting.ts";

/** The options of an addition. */
export interface AddTerms extends AddOptions {
  /** Whether it must be sent by itself, as when its rights may differ from those of others. */
  readonly isAlone?: boolean;
}

interface Waiting {
  /** Of its request, whose author the write gets. A batch gets that of the first. */
  readonly context: RecipeContext;
  readonly n: bigint;
  readonly terms: AddTerms;
  readonly resolve: (count: Count) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * The leader learns each total first, and would win every comparison. So after so many additions in a row, a member leaves the counter to the
 * others for as long as a few took.
 */
const IN_A_ROW = 16;
const RESTED = 4;
const RESTED_MS_MAX = 500;

export class CounterAdds {
  readonly #hasOthers: () => boolean;
  /** Additions by their line, as long as any are pending. A counter has as many lines as shards. */
  readonly #pending = new Map<string, Waiting[]>();
  #added = 0;

  /** @param hasOthers whether the cluster has other members */
  constructor(hasOthers = (): boolean => false) {
    this.#hasOthers = hasOthers;
  }

  /** Adds `n` to a counter. @param client nothing is added if it is gone before its turn @throws QuorateError as `addToCounter` */
  add(context: RecipeContext, name: string, n: bigint, terms: AddTerms = {}, client?: Client): Promise<Count> {
    return new Promise((resolve, reject) => {
      const waiting = { context, n, terms, resolve, reject };
      const line = `${this.#added++ % (terms.shards ?? 1)} ${name}`;
      const pending = this.#pending.get(line);
      if (pending !== undefined) return joinUntilGone(pending, waiting, client);
      const begun = [waiting];
      this.#pending.set(line, begun);
      void this.#serve(line, name, begun);
    });
  }

  /** Sends the pending additions of a counter. Never rejects. */
  async #serve(line: string, name: string, pending: Waiting[]): Promise<void> {
    const { host } = pending[0]!.context;
    for (let sent = 0, sinceMs = host.monotonicMs(); pending.length > 0; sent++) {
      if (sent === IN_A_ROW) {
        if (this.#hasOthers()) await host.sleep(Math.min(RESTED_MS_MAX, ((host.monotonicMs() - sinceMs) * RESTED) / IN_A_ROW));
        [sent, sinceMs] = [0, host.monotonicMs()];
        if (pending.length === 0) break; // their clients have left
      }
      const end = pending.findIndex((one) => !canJoin(pending[0]!, one));
      await this.#sendTogether(name, pending.splice(0, end < 0 ? pending.length : Math.max(1, end)), pending);
    }
    this.#pending.delete(line);
  }

  async #sendTogether(name: string, adds: readonly Waiting[], pending: Waiting[]): Promise<void> {
    const sum = adds.reduce((all, { n }) => all + n, 0n);
    try {
      const { value, revision } = await addToCounter(adds[0]!.context, name, sum, adds[0]!.terms);
      let total = value - sum;
      for (const { n, resolve } of adds) resolve({ value: (total += n), revision });
    } catch (error) {
      // The sum was out of range for the counter, but some of the additions may fit.
      if (adds.length > 1 && isQuorateError(error) && error.reason === "conflict") {
        for (const add of adds) await this.#sendTogether(name, [add], pending);
      } else for (const { reject } of adds) reject(error);
      refuseIfLeaderless(pending, error);
    }
  }
}

/**
 * Whether an addition can join a batch. All must have the same sign, so that no intermediate total exceeds the final one, which is checked.
 */
function canJoin(first: Waiting, { n, terms: { min, max, shards, idempotencyKey, isAlone } }: Waiting): boolean {
  return (min ?? max ?? shards ?? idempotencyKey) === undefined && isAlone !== true && first.n < 0n === n < 0n;
}
