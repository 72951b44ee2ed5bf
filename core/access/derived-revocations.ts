/**
 * Admits the revocations of derived tokens. Anybody can derive any number of tokens offline, so their entries are limited: for the store,
 * and for each token above them, so that one holder cannot use up the share of its siblings.
 */
import { QuorateError } from "../errors.ts";
import { Semaphore } from "../flow/semaphore.ts";
import type { Member } from "../replica/member.ts";
import { countRevocations } from "../store/revocation-list.ts";
import type { StoreView } from "../store/store-view.ts";
import { DERIVED_ENTRIES, type TokenRef, entriesBelow, lineageOf } from "./revoked-tokens.ts";

/** Below half of `REVOCATIONS_WHEN_FULL_MAX`, so that a full store still accepts the revocations of issued tokens. */
export const DERIVED_REVOCATIONS_MAX = 4_000;
/** The most entries below an issued token, below one derived from it, and below any further one. */
export const REVOKED_DESCENDANTS_MAX = [2_000, 200, 20] as const;

const mutexes = new WeakMap<StoreView, Semaphore>();

/**
 * Calls `write` if the limits allow another entry. A member admits one at a time, or concurrent requests would all see the same count.
 * @throws QuorateError noSpace
 */
export async function admitDerivedRevocation({ store }: Member, token: TokenRef, write: () => Promise<void>): Promise<void> {
  const mutex = mutexes.get(store) ?? new Semaphore(1);
  mutexes.set(store, mutex);
  await mutex.acquire();
  try {
    if (countRevocations(store, DERIVED_ENTRIES) >= DERIVED_REVOCATIONS_MAX) throw errLimit(DERIVED_REVOCATIONS_MAX, "in this store");
    const ancestors = lineageOf(token).slice(0, -1);
    for (const [depth, ancestor] of ancestors.entries()) {
      const max = REVOKED_DESCENDANTS_MAX[depth] ?? REVOKED_DESCENDANTS_MAX[2];
      if (countRevocations(store, entriesBelow(ancestor)) >= max) throw errLimit(max, "of the same origin");
    }
    await write();
  } finally {
    mutex.release();
  }
}

function errLimit(max: number, where: string): QuorateError {
  const problem = `the token is not revoked: ${max} derived tokens ${where} are revoked and have not expired`;
  return new QuorateError(
    "resourceExhausted",
    "noSpace",
    `${problem}. Revoke it as an administrator, or revoke the token that it comes from`,
  );
}
