/**
 * Ownership of an entry of a registry (registry.ts). Its value contains the hash of the owner's secret, which prevents other clients from
 * changing it.
 *
 * A restarted owner should get its entry back at once. Either it has the same secret as before, or it gave none: such an entry is replaced
 * by the next client that registers the ID without a secret. If the former owner is still alive, because two clients have the same ID by
 * mistake, it detects the takeover and stops. See register-entry.ts.
 */
import { hexOf, sha256 } from "../../bytes/digest.ts";
import type { RecipeContext } from "../client-port.ts";
import { type EntryAddress, registryKey } from "./registry.ts";

/** Returns the `owner` field for a secret: its hash. */
export function ownerOf(secret: string): Promise<string> {
  return sha256(secret);
}

/** Prefix of a secret that was generated because the owner gave none. */
const REPLACEABLE = "replaceable-";

/** Whether a secret was generated, so that the next client without one may replace its entry. */
export function isReplaceableSecret(secret: string): boolean {
  return secret.startsWith(REPLACEABLE);
}

/** Generates a secret of 128 random bits for an owner that gave none. An entry written with it stays replaceable. */
export function randomSecret({ host }: RecipeContext): string {
  return REPLACEABLE + hexOf(host.randomBytes(16));
}

/**
 * Like `randomSecret`, but deterministic, so that repeating a declaration is a renewal. It need not be hard to guess: any client that may
 * register can replace such an entry.
 */
export async function derivedSecret({ prefix, id }: EntryAddress, declaration: string): Promise<string> {
  return REPLACEABLE + (await sha256(`${registryKey(prefix, id)} ${declaration}`)).slice(0, 32);
}
