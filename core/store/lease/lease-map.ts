/**
 * A map for up to a million leases, sharded by the digits of their ids. A single `Map` rehashes its whole table from time to time, even at
 * constant size, which would block for 200 ms.
 */
import type { LeaseId } from "../command.ts";

/** A prime, so that ids that are multiples of a round number are spread too. */
const SHARDS = 61;

function shardOf(id: LeaseId): number {
  let sum = 0;
  for (let at = 0; at < id.length; at++) sum = (Math.imul(sum, 31) + id.charCodeAt(at)) & 0xff_ffff;
  return sum % SHARDS;
}

/** An unordered map keyed by lease id. */
export class LeaseMap<Value> {
  /** Created lazily, because each namespace has such maps. */
  readonly #shards = Array.from<Map<LeaseId, Value> | undefined>({ length: SHARDS });

  /** Number of entries that the next change may have to rehash. */
  get largestShard(): number {
    return Math.max(...this.#shards.map((shard) => shard?.size ?? 0));
  }

  get(id: LeaseId): Value | undefined {
    return this.#shards[shardOf(id)]?.get(id);
  }

  set(id: LeaseId, value: Value): void {
    (this.#shards[shardOf(id)] ??= new Map()).set(id, value);
  }

  delete(id: LeaseId): void {
    this.#shards[shardOf(id)]?.delete(id);
  }
}
