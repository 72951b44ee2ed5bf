/** Tells whether anything still sends the tokens that were revoked with their owner's. */
import type { StoreView } from "../store/store-view.ts";
import { SENT_WITHIN_MS, tokenUsesOf } from "./token-use.ts";
import { APP_USER, appUsersOf } from "./app-namespace.ts";
import { generationEndMs, readGenerations } from "./token-generations.ts";
import { isOwnerRevoked } from "./token-owners.ts";

const ownerTagsOf = (store: StoreView, user: string): readonly string[] => readGenerations(store, user).ownerTags ?? [];

/** The tags of the tokens that a rotation has replaced, and whose overlap has not ended. */
function replacedTagsOf(store: StoreView, user: string, wallMs: number): readonly string[] {
  const generations = readGenerations(store, user);
  return generations.deadlines.flatMap(({ below, ownerTags = [] }) => (wallMs < generationEndMs(generations, below - 1) ? ownerTags : []));
}

/** The tags of the owners of a user's tokens that may not have expired yet, including replaced ones. */
export function liveOwnerTagsOf(store: StoreView, user: string, wallMs: number): readonly string[] {
  const { ownerTags = [], expiresAtMs = 0, lastExpiresAtMs = Infinity } = readGenerations(store, user);
  return [...(wallMs < Math.max(expiresAtMs, lastExpiresAtMs) ? ownerTags : []), ...replacedTagsOf(store, user, wallMs)];
}

/** Whether a user has a replaced token that would still be valid, had it not been revoked with all others of its owner. */
export const hasRevokedReplacedToken = (store: StoreView, user: string, wallMs: number): boolean =>
  replacedTagsOf(store, user, wallMs).some((tag) => isOwnerRevoked(store, tag));

/** Whether this member has recently refused a token of the user that was revoked with its owner's. */
export function hasRefusedAppToken(store: StoreView, user: string, wallMs: number): boolean {
  const refused = tokenUsesOf(store).filter((use) => use.user === user && use.refused !== undefined);
  return refused.some(({ id, sentMs }) => wallMs - sentMs < SENT_WITHIN_MS && isOwnerRevoked(store, id));
}

/** How `MemberFacts.refusedApps` names an app, or one of its services. */
export const refusedName = (namespace: string, user: string): string => (user === APP_USER ? namespace : `${namespace}/${user}`);

/** The entries of `MemberFacts.refusedApps` for one namespace. */
export function refusedNames(store: StoreView, namespace: string, wallMs: number): string[] {
  if (tokenUsesOf(store).every(({ refused }) => refused === undefined)) return [];
  return appUsersOf(store.auth).flatMap((user) => (hasRefusedAppToken(store, user, wallMs) ? refusedName(namespace, user) : []));
}

/** Whether the user has a current token from an administrator whose tokens are not revoked. */
export const hasOtherAppToken = (store: StoreView, user: string): boolean =>
  ownerTagsOf(store, user).some((tag) => !isOwnerRevoked(store, tag));
