/**
 * Remembers whether anything still sends the tokens that were revoked with their owner's. It is kept in memory only, because a refused
 * request must not cause a write, and a program that is still running is refused again after a restart.
 */
import type { StoreView } from "../../store/store-view.ts";
import { APP_USER, appUsersOf, serviceOfUser } from "./app-namespace.ts";
import { generationEndMs, readGenerations } from "./token-generations.ts";
import { isOwnerRevoked, tagOf } from "./token-owners.ts";

/** The store does not learn that a new token has been deployed, except that the refusals of the replaced one end. */
const RECENT_MS = 10 * 60_000;

/** The time of the last refusal, by tag followed by user. */
const refusals = new WeakMap<StoreView, Map<string, number>>();

/** Records a request with a genuine token whose owner is revoked. Ignores the tokens of other users than an app's. */
export function noteRefusal(store: StoreView, id: string, user: string, wallMs: number): void {
  if (user !== APP_USER && serviceOfUser(user) === undefined) return;
  refusals.set(store, (refusals.get(store) ?? new Map<string, number>()).set(tagOf(id) + user, wallMs));
}

const ownerTagsOf = (store: StoreView, user: string): readonly string[] => readGenerations(store, user).ownerTags ?? [];

/** The tags of the tokens that a rotation has replaced, and whose overlap has not ended. */
function replacedTagsOf(store: StoreView, user: string, wallMs: number): readonly string[] {
  const generations = readGenerations(store, user);
  return generations.deadlines.flatMap(({ below, ownerTags = [] }) => (wallMs < generationEndMs(generations, below - 1) ? ownerTags : []));
}

/** Whether a user has a replaced token that would still be valid, had it not been revoked with all others of its owner. */
export const hasRevokedReplacedToken = (store: StoreView, user: string, wallMs: number): boolean =>
  replacedTagsOf(store, user, wallMs).some((tag) => isOwnerRevoked(store, tag));

/** Whether this member has refused a current token of the user, or recently a replaced one. */
export function hasRefusedAppToken(store: StoreView, user: string, wallMs: number): boolean {
  const refused = refusals.get(store);
  if (refused === undefined) return false;
  const isRecent = (tag: string): boolean => wallMs - (refused.get(tag + user) ?? -Infinity) < RECENT_MS;
  return ownerTagsOf(store, user).some((tag) => refused.has(tag + user)) || replacedTagsOf(store, user, wallMs).some(isRecent);
}

/** How `MemberFacts.refusedApps` names an app, or one of its services. */
export const refusedName = (namespace: string, user: string): string => (user === APP_USER ? namespace : `${namespace}/${user}`);

/** The entries of `MemberFacts.refusedApps` for one namespace. */
export function refusedNames(store: StoreView, namespace: string, wallMs: number): string[] {
  if (!refusals.has(store)) return [];
  return appUsersOf(store.auth).flatMap((user) => (hasRefusedAppToken(store, user, wallMs) ? refusedName(namespace, user) : []));
}

/** Whether the user has a current token from an administrator whose tokens are not revoked. */
export const hasOtherAppToken = (store: StoreView, user: string): boolean =>
  ownerTagsOf(store, user).some((tag) => !isOwnerRevoked(store, tag));
