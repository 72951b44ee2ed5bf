/**
 * Keys whose create revision has a meaning: the place in the wait queue of a lock, a fencing token, or the incarnation of a member. A
 * running store assigns new revisions, so these keys must be created one at a time, in their original order.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { type LeaseId, NO_LEASE } from "../../core/store/command.ts";

const OF_RECIPES = /^\/quorate\/(?:locks|elections|groups|services|lb)\/|^\/quorate\/(?:sem|rw)\/[^/]+\/[hqs]\//;
/** An entry of core/recipes/locks/numbered-wait-queue.ts. */
const NUMBERED = /^(\/quorate\/(?:sem|rw)\/[^/]+\/)([hq]\/)(\d{20})(.*)$/s;

/** Whether a key belongs to such a recipe, or is named after its lease, as those of etcd's locks and elections are under any prefix. */
export function isOrdered(key: Bytes, lease: LeaseId): boolean {
  if (OF_RECIPES.test(key)) return true;
  return lease !== NO_LEASE && (key.endsWith(BigInt(lease).toString(16)) || key.endsWith(lease));
}

/** The key of a holder or waiter of a semaphore or a read-write lock: `prefix`, `number` and `suffix`. */
export interface NumberedKey {
  readonly prefix: Bytes;
  readonly number: number;
  readonly suffix: Bytes;
  /** The key whose create revision must equal the number, because the lease finds its entry by it. */
  readonly beside: Bytes;
}

/** undefined for other keys. */
export function numberedKeyOf(key: Bytes, lease: LeaseId): NumberedKey | undefined {
  const [, name, section, number, suffix] = NUMBERED.exec(key) ?? [];
  if (name === undefined || lease === NO_LEASE) return undefined;
  return { prefix: `${name}${section}` as Bytes, number: Number(number), suffix: suffix as Bytes, beside: `${name}s/${lease}` as Bytes };
}

/** The field `created` of a `Pair`, for the keys that need it. */
export function createdOf(key: Bytes, lease: LeaseId, createRevision: number): { readonly created?: number } {
  return isOrdered(key, lease) ? { created: createRevision } : {};
}
