/**
 * Combines concurrent additions to a counter (shared-writes.ts). They are summed up and sent together, if they have no bounds and the same
 * sign. Each caller gets its own total, in order of arrival.
 */
import { ascii } from "../../../bytes/bytes.ts";
import { isReason } from "../../../errors.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { type AddOptions, type Count, addToCounter, addWithRecords } from "../../../recipes/counters/counter.ts";
import type { Batched, Client } from "../../../flow/keyed-batcher.ts";
import { failsAllWaiters } from "../../../flow/semaphore.ts";
import { type SharedWrite, SharedWrites, type Sharing, recordsOf } from "./shared-writes.ts";

/** The options of an addition. */
export interface AddTerms extends AddOptions, Sharing {}

interface Addition extends SharedWrite<AddOptions> {
  readonly n: bigint;
}

type Batch = readonly Batched<Addition, Count>[];

export class CounterAdds {
  /** A counter has one key per shard. */
  readonly #writes = new SharedWrites<Addition, Count>();
  #added = 0;

  /**
   * Adds `n` to a counter, unless the client disconnects while it is queued. The note of its record is its total.
   * @throws QuorateError as `addToCounter`
   */
  add(context: RecipeContext, name: string, n: bigint, terms: AddTerms = {}, client?: Client): Promise<Count> {
    const writer = { canJoin, write: (batch: Batch) => addAll(name, batch) };
    return this.#writes.submit(`${this.#added++ % (terms.shards ?? 1)} ${name}`, { context, n, terms }, writer, client);
  }
}

async function addAll(name: string, batch: Batch): Promise<void> {
  if (batch.length === 1) return addOne(name, batch[0]!);
  let sum = 0n;
  const partialSums = batch.map(({ item }) => (sum += item.n));
  const totalAt = (at: number, last: bigint): bigint => last - sum + partialSums[at]!;
  try {
    const records = (last: bigint) => recordsOf(batch, (at) => ascii(totalAt(at, last).toString()));
    const { value, revision } = await addWithRecords(batch[0]!.item.context, name, sum, records);
    for (const [at, { resolve }] of batch.entries()) resolve({ value: totalAt(at, value), revision });
  } catch (error) {
    if (!isReason(error, "conflict")) throw error;
    // The sum was out of range for the counter, but some of the additions may fit.
    for (const one of batch) await addOne(name, one);
  }
}

async function addOne(name: string, { item: { context, n, terms }, resolve, reject }: Batch[number]): Promise<void> {
  try {
    resolve(await addToCounter(context, name, n, terms));
  } catch (error) {
    if (failsAllWaiters(error)) throw error;
    reject(error);
  }
}

/**
 * Whether an addition can join a batch. All must have the same sign, so that no intermediate total exceeds the final one, which is checked.
 */
function canJoin({ n, terms: { min, max, shards, idempotencyKey } }: Addition, first: Addition): boolean {
  return (min ?? max ?? shards ?? idempotencyKey) === undefined && first.n < 0n === n < 0n;
}
