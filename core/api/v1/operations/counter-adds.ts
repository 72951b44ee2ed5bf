/**
 * Combines concurrent additions to a counter. Each member sends one addition per counter at a time, so that its own requests do not fail
 * each other's comparisons. Additions that arrive in the meantime are summed up and sent together, if they have no bounds and the same
 * sign. Each caller gets its own total, in order of arrival. Correctness rests on the comparisons alone: other members add to the same
 * counter independently.
 */
import { isQuorateError } from "../../../errors.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { type AddOptions, type Count, addToCounter } from "../../../recipes/counters/counter.ts";
import { type Batched, type Client, KeyedBatcher, type SendBatch } from "../../../flow/keyed-batcher.ts";
import { failsAllWaiters } from "../../../flow/semaphore.ts";

/** The options of an addition. */
export interface AddTerms extends AddOptions {
  /** Whether it must be sent by itself, as when its permissions may differ from those of others. */
  readonly isAlone?: boolean;
}

interface Addition {
  /** Determines the author of the write. A batch uses the context of its first addition. */
  readonly context: RecipeContext;
  readonly n: bigint;
  readonly terms: AddTerms;
}

/**
 * The leader learns each total first and would win every comparison. So after this many consecutive batches, a member backs off for a
 * fraction of the time that they took.
 */
const BATCHES_BEFORE_BACKOFF = 16;
const BACKOFF_FRACTION = 1 / 4;
const BACKOFF_MS_MAX = 500;

export class CounterAdds {
  readonly #hasOthers: () => boolean;
  /** A counter has one key per shard. */
  readonly #batcher = new KeyedBatcher<Addition, Count>();
  #added = 0;

  /** @param hasOthers whether the cluster has other members */
  constructor(hasOthers = (): boolean => false) {
    this.#hasOthers = hasOthers;
  }

  /** Adds `n` to a counter, unless the client disconnects while it is queued. @throws QuorateError as `addToCounter` */
  add(context: RecipeContext, name: string, n: bigint, terms: AddTerms = {}, client?: Client): Promise<Count> {
    const { host } = context;
    let [sent, sinceMs] = [0, 0];
    const send: SendBatch<Addition, Count> = async (take) => {
      if (sent++ % BATCHES_BEFORE_BACKOFF === 0) {
        if (sent > 1 && this.#hasOthers()) await host.sleep(Math.min(BACKOFF_MS_MAX, (host.monotonicMs() - sinceMs) * BACKOFF_FRACTION));
        sinceMs = host.monotonicMs();
      }
      await addSum(name, take(canJoin));
    };
    return this.#batcher.submit(`${this.#added++ % (terms.shards ?? 1)} ${name}`, { context, n, terms }, send, client);
  }
}

async function addSum(name: string, batch: readonly Batched<Addition, Count>[]): Promise<void> {
  if (batch.length === 0) return;
  const { context, terms } = batch[0]!.item;
  const sum = batch.reduce((all, { item }) => all + item.n, 0n);
  try {
    const { value, revision } = await addToCounter(context, name, sum, terms);
    let total = value - sum;
    for (const { item, resolve } of batch) resolve({ value: (total += item.n), revision });
  } catch (error) {
    if (failsAllWaiters(error)) throw error;
    // The sum was out of range for the counter, but some of the additions may fit.
    if (batch.length > 1 && isQuorateError(error) && error.reason === "conflict") for (const one of batch) await addSum(name, [one]);
    else for (const { reject } of batch) reject(error);
  }
}

/**
 * Whether an addition can join a batch. All must have the same sign, so that no intermediate total exceeds the final one, which is checked.
 */
function canJoin({ n, terms: { min, max, shards, idempotencyKey, isAlone } }: Addition, first: Addition): boolean {
  return (min ?? max ?? shards ?? idempotencyKey) === undefined && isAlone !== true && first.n < 0n === n < 0n;
}
