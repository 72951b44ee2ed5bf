/**
 * Remembers whether anything still sends the tokens that were revoked with their owner's. It is kept in memory only, because a refused
 * request must not cause a write, and a program that is still running is refused again after a restart.
 */
import type { StoreView } from "../../store/store-view.ts";
import { APP_USER, isAppNamespace } from "./app-namespace.ts";
import { generationEndMs, readGenerations } from "./token-generations.ts";
import { isOwnerRevoked, tagOf } from "./token-owners.ts";

/** The store does not learn that a new token has been deployed, except that the refusals of the replaced one end. */
const RECENT_MS = 10 * 60_000;

/** The time of the last refusal, by tag. */
const refusals = new WeakMap<StoreView, Map<string, number>>();

/** Records a request with a genuine token whose owner is revoked. Ignores the tokens of other users than an app's. */
export function noteRefusal(store: StoreView, id: string, user: string, wallMs: number): void {
  if (user === APP_USER) refusals.set(store, (refusals.get(store) ?? new Map<string, number>()).set(tagOf(id), wallMs));
}

const ownerTagsOf = (store: StoreView): readonly string[] => readGenerations(store, APP_USER).ownerTags ?? [];

/** The tags of the tokens that a rotation has replaced, and whose overlap has not ended. */
function replacedTagsOf(store: StoreView, wallMs: number): readonly string[] {
  const generations = readGenerations(store, APP_USER);
  return generations.deadlines.flatMap(({ below, ownerTags = [] }) => (wallMs < generationEndMs(generations, below - 1) ? ownerTags : []));
}

/** Whether the store is an app with a replaced token that would still be valid, had it not been revoked with all others of its owner. */
export const hasRevokedReplacedToken = (store: StoreView, wallMs: number): boolean =>
  isAppNamespace(store.auth) && replacedTagsOf(store, wallMs).some((tag) => isOwnerRevoked(store, tag));

/** Whether this member has refused a current token of the app, or recently a replaced one. */
export function hasRefusedAppToken(store: StoreView, wallMs: number): boolean {
  const refused = refusals.get(store);
  if (refused === undefined) return false;
  const isRecent = (tag: string): boolean => wallMs - (refused.get(tag) ?? -Infinity) < RECENT_MS;
  return ownerTagsOf(store).some((tag) => refused.has(tag)) || replacedTagsOf(store, wallMs).some(isRecent);
}

/** Whether the app has a current token from an administrator whose tokens are not revoked. */
export const hasOtherAppToken = (store: StoreView): boolean => ownerTagsOf(store).some((tag) => !isOwnerRevoked(store, tag));
