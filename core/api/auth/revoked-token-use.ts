/**
 * Remembers whether anything still sends the tokens that were revoked with their owner's. It is kept in memory only, because a refused
 * request must not cause a write, and a program that is still running is refused again after a restart.
 */
import type { StoreView } from "../../store/store-view.ts";
import { APP_USER } from "./app-namespace.ts";
import { readGenerations } from "./token-generations.ts";
import { isOwnerRevoked, tagOf } from "./token-owners.ts";

const refusedTags = new WeakMap<StoreView, Set<string>>();

/** Records a request with a genuine token whose owner is revoked. Ignores the tokens of other users than an app's. */
export function noteRefusal(store: StoreView, id: string, user: string): void {
  if (user === APP_USER) refusedTags.set(store, (refusedTags.get(store) ?? new Set<string>()).add(tagOf(id)));
}

const ownerTagsOf = (store: StoreView): readonly string[] => readGenerations(store, APP_USER).ownerTags ?? [];

/** Whether this member has refused a token of the app that has not been replaced since. */
export function hasRefusedAppToken(store: StoreView): boolean {
  const refused = refusedTags.get(store);
  return refused !== undefined && ownerTagsOf(store).some((tag) => refused.has(tag));
}

/** Whether the app has a current token from an administrator whose tokens are not revoked. */
export const hasOtherAppToken = (store: StoreView): boolean => ownerTagsOf(store).some((tag) => !isOwnerRevoked(store, tag));
