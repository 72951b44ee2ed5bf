/**
 * A map for up to a million leases, sharded by the digits of their ids. A single `Map` rehashes its whole table from time to time, even at
 * constant size, which would block for 200 ms.
 */
import type { LeaseId } from "../command.ts";

/** A prime, so that ids that are multiples of a round number are spread too. */
const PARTS = 61;

function partOf(id: LeaseId): number {
  let sum = 0;
  for (let at = 0; at < id.length; at++) sum = (Math.imul(sum, 31) + id.charCodeAt(at)) & 0xff_ffff;
  return sum % PARTS;
}

/** An unordered map keyed by lease id. */
export class LeaseMap<Value> {
  /** Created lazily, because each namespace has such maps. */
  readonly #parts = Array.from<Map<LeaseId, Value> | undefined>({ length: PARTS });

  /** Number of entries that the next change may have to rehash. */
  get largestPart(): number {
    return Math.max(...this.#parts.map((part) => part?.size ?? 0));
  }

  get(id: LeaseId): Value | undefined {
    return this.#parts[partOf(id)]?.get(id);
  }

  set(id: LeaseId, value: Value): void {
    (this.#parts[partOf(id)] ??= new Map()).set(id, value);
  }

  delete(id: LeaseId): void {
    this.#parts[partOf(id)]?.delete(id);
  }
}
