/**
 * Decides whether an entry of a numbered wait queue is granted, without reading all entries ahead of it each time.
 *
 * A recipe gives each entry a weight, which is 0 for the usual one. New entries have higher numbers than all others, and an entry never
 * gains weight. The weight that a read has found is therefore an upper bound for the entries up to its revision at any later time. A member
 * remembers it as a checkpoint, and from then on reads only newer entries. If the bounds do not decide, it reads all entries again.
 *
 * Example: a read at revision 90 has found 500 readers and no writer. The reader with the number 95 then only looks at the numbers 91 to 95.
 */
import { BoundedMap } from "../../bounded-map.ts";
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyRange, KeyValue, Operation, RangeResult, TxnResult } from "../../store/command.ts";
import type { AsOf, RecipeContext } from "../client-port.ts";
import { rev20 } from "../names.ts";
import type { HostWithSemaphore } from "../permits.ts";
import { keysUnder, rangeOp, txnOf } from "../requests.ts";
import { commit } from "../retry.ts";

/** Shorter queues are read completely. */
const ENTRIES_MIN = 8;
/** For each store. The least recently used one is dropped. */
const CHECKPOINTS_MAX = 256;

/** How a recipe decides on a grant. */
export interface GrantRule {
  readonly weightOf: (kv: KeyValue) => number;
  /** Whether entries of this total weight and number leave room. Once false, it must be so for all larger arguments. */
  readonly allows: (weight: number, count: number) => boolean;
}

/** The entries with numbers up to `revision` weigh at most `weight`. */
interface Checkpoint {
  readonly revision: number;
  readonly weight: number;
}

/** By the semaphore of a member's host, which identifies its store. Clients have none, and read all entries. */
const checkpointsByStore = new WeakMap<object, Map<Bytes, Checkpoint>>();

export interface LoadOptions {
  /** Whether the rule uses the number of entries. Counting scans them on Durable Objects. Default: true. */
  readonly counts?: boolean;
  /** How many entries to read at most. That many must be more than the rule allows. Default: all. */
  readonly last?: number | undefined;
}

/** One read of a queue: append `reads` to a transaction, and pass its result to `allows`. */
export class QueueLoad {
  readonly reads: readonly Operation[];
  readonly #context: RecipeContext;
  readonly #entryPrefix: Bytes;
  readonly #checkpoints: Map<Bytes, Checkpoint> | undefined;
  readonly #known: Checkpoint | undefined;

  constructor(context: RecipeContext, entryPrefix: Bytes, { counts = true, last }: LoadOptions = {}) {
    const { semaphore } = context.host as HostWithSemaphore;
    if (semaphore && !checkpointsByStore.has(semaphore)) checkpointsByStore.set(semaphore, new BoundedMap(CHECKPOINTS_MAX));
    this.#context = context;
    this.#entryPrefix = entryPrefix;
    this.#checkpoints = semaphore && checkpointsByStore.get(semaphore);
    this.#known = this.#checkpoints?.get(entryPrefix);
    const all = keysUnder(entryPrefix);
    const newer = this.#known ? { ...all, key: (entryPrefix + rev20(this.#known.revision + 1)) as Bytes } : all;
    const read = rangeOp(newer, last === undefined ? {} : { sortOrder: "descend", limit: last });
    this.reads = this.#known && counts ? [read, rangeOp(all, { countOnly: true })] : [read];
  }

  /**
   * Applies a rule to the entries.
   * @param result of the transaction that ends with `reads`
   * @param upTo key of the last entry to include. Default: all
   */
  async allows({ responses, revision }: TxnResult & AsOf, rule: GrantRule, upTo?: Bytes): Promise<boolean> {
    const { kvs, more } = responses.at(-this.reads.length) as RangeResult;
    const earlier = this.#known?.weight ?? 0;
    let { count } = responses.at(-1) as RangeResult;
    let [weight, later] = [0, 0];
    for (const kv of kvs) {
      if (upTo !== undefined && kv.key > upTo) [later, count] = [later + rule.weightOf(kv), count - 1];
      else weight += rule.weightOf(kv);
    }
    const checkpoints = this.#checkpoints;
    const isLong = this.#known !== undefined || kvs.length >= ENTRIES_MIN;
    if (checkpoints && isLong && !more) checkpoints.set(this.#entryPrefix, { revision, weight: earlier + weight + later });
    if (!more && rule.allows(earlier + weight, count)) return true;
    // Otherwise `count` can include entries after `upTo`.
    const coversLater = upTo === undefined || upTo >= (this.reads[0] as KeyRange).key;
    if (this.#known === undefined || (coversLater && (more || !rule.allows(weight, count)))) return false;
    // The entries that the checkpoint has weighed may be gone, or come after `upTo`.
    checkpoints!.delete(this.#entryPrefix);
    const again = new QueueLoad(this.#context, this.#entryPrefix);
    return again.allows(await commit(this.#context, txnOf([], again.reads)), rule, upTo);
  }
}
