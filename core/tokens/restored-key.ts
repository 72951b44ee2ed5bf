/**
 * Separates the tokens of a restored store from those of its original. A recovery or a migration must keep the original's tokens and their
 * jobs working, so the key is not replaced. Instead, each restore adds a label, and new tokens are signed with the secret and that label.
 */
import type { Bytes } from "../bytes/bytes.ts";
import type { TokenKey } from "../store/auth/auth-change.ts";

/** Returns the key for a restored store. @param label ASCII text that identifies the restore */
export function restoredKey(key: TokenKey, label: string): TokenKey {
  return { ...key, restores: [label, ...(key.restores ?? [])] };
}

/** Returns the secrets whose signatures a store accepts. It signs with the first. */
export function secretsOf({ secret, restores = [] }: TokenKey): Bytes[] {
  return [...restores.map((label) => (secret + label) as Bytes), secret];
}
