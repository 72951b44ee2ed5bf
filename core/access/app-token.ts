/** Selects the tokens whose use is recorded. */
import type { StoreView } from "../store/store-view.ts";
import type { Root } from "../tokens/scoped-token.ts";
import type { AppToken } from "./token-use.ts";
import { APP_USER, serviceOfUser } from "./app-namespace.ts";
import { readOwnerName } from "./token-owners.ts";

/** A token that lasts no longer than this is meant for one task, such as a deployment. */
export const TEMPORARY_MS_MAX = 86_400_000;

/** @returns undefined for the tokens of other users, and for those that programs get for themselves and replace when they expire */
export function appTokenOf(store: StoreView, { sub: user, jti: id, iat, exp = Infinity }: Root): AppToken | undefined {
  if (user !== APP_USER && serviceOfUser(user) === undefined) return undefined;
  const isTemporary = (exp - iat) * 1_000 <= TEMPORARY_MS_MAX;
  const isSelfIssued = isTemporary && readOwnerName(store, id) === undefined;
  return isSelfIssued ? undefined : { id, user, isTemporary, expiresAtMs: exp * 1_000 };
}
