/**
 * Records who has obtained the tokens that act as another user. The IDs of an owner's tokens begin with the same tag, so
 * the ID that a job has stored is enough to stop it. A revoked tag is never used again.
 *
 *     /quorate/tokens/revoked/users/:owner:<tag>    `Generations` with `owner`; `revokedBelow` is 1 once the tag is revoked
 *
 * The records are stored like the generations of a user, so streams, jobs, mirrors, imports and restores treat them in the same way.
 */
import { sha256 } from "../bytes/digest.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import type { StoreView } from "../store/store-view.ts";
import { type Generations, type TokenOwner, readGenerations, updateGenerations } from "./token-generations.ts";

const TAG_CHARS = 8;

/** The tag with which the ID of a token begins. */
export const tagOf = (id: string): string => id.slice(0, TAG_CHARS);

const recordName = (id: string): string => `:owner:${tagOf(id)}`;
const readRecord = (store: StoreView, id: string): Generations => readGenerations(store, recordName(id));

/** Returns who obtained the token with this ID; undefined if that was its own user. */
export const readOwner = (store: StoreView, id: string): TokenOwner | undefined => readRecord(store, id).owner;

/** Returns the name of who obtained the token with this ID; undefined if that was its own user. */
export const readOwnerName = (store: StoreView, id: string): string | undefined => readOwner(store, id)?.name;

/** Whether the token with this ID was revoked with all others of its owner. */
export const isOwnerRevoked = (store: StoreView, id: string): boolean => readRecord(store, id).revokedBelow > 0;

/** Whether a user's current token was revoked with all others of its owner, and has not been replaced. */
export function hasRevokedAppToken(store: StoreView, user: string): boolean {
  return readGenerations(store, user).ownerTags?.some((tag) => isOwnerRevoked(store, tag)) === true;
}

/** Returns the tag for an owner's new tokens, and records it on first use. @param store must be up to date */
export async function registerOwner(context: RecipeContext, store: StoreView, owner: TokenOwner): Promise<string> {
  const { tag, isUsed } = await findTag(store, owner);
  if (!isUsed) await updateGenerations(context, recordName(tag), (before) => ({ ...before, owner }));
  return tag;
}

/** Revokes the tokens of an owner, and returns whether there were any. @param store must be up to date */
export async function revokeOwner(context: RecipeContext, store: StoreView, owner: TokenOwner): Promise<boolean> {
  const tag = await usedTagOf(store, owner);
  if (tag !== undefined) await updateGenerations(context, recordName(tag), (before) => ({ ...before, revokedBelow: 1 }));
  return tag !== undefined;
}

/** The tag of an owner's tokens that are not revoked; undefined if there are none. @param store must be up to date */
export async function usedTagOf(store: StoreView, owner: TokenOwner): Promise<string | undefined> {
  const { tag, isUsed } = await findTag(store, owner);
  return isUsed ? tag : undefined;
}

/** Tags are derived from the owner, so that members that issue tokens at the same time choose the same one. */
async function findTag(store: StoreView, { name, isOfMain }: TokenOwner): Promise<{ readonly tag: string; readonly isUsed: boolean }> {
  for (let attempt = 0; ; attempt++) {
    const tag = (await sha256(JSON.stringify([name, isOfMain, attempt]))).slice(0, TAG_CHARS);
    const { owner, revokedBelow } = readRecord(store, tag);
    if (revokedBelow > 0) continue;
    if (owner === undefined || (owner.name === name && owner.isOfMain === isOfMain)) return { tag, isUsed: owner !== undefined };
  }
}
