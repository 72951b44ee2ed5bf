/** Reads users and roles, for the lists and to check that a dialog is still right. */
import { send, v3Read } from "../../api.ts";
import type { Permission } from "./permission.ts";

/** @throws QuorateError */
export async function rolesOf(name: string, signal?: AbortSignal): Promise<readonly string[]> {
  return (await send<{ readonly roles?: readonly string[] }>(v3Read("auth/user/get", { name }), signal)).roles ?? [];
}

/** @throws QuorateError */
export async function permissionsOf(role: string, signal?: AbortSignal): Promise<readonly Permission[]> {
  return (await send<{ readonly perm?: readonly Permission[] }>(v3Read("auth/role/get", { role }), signal)).perm ?? [];
}

/**
 * Returns an `ApiCall.unless` that compares a list with what was shown, because requests for users and roles cannot be conditional.
 * @param what a plural, such as "the roles of ann"
 */
export function unlessListChanged(
  what: string,
  shown: readonly string[],
  read: () => Promise<readonly string[]>,
): () => Promise<string | undefined> {
  const text = (list: readonly string[]): string => list.join(", ") || "none";
  return async () => {
    const now = await read();
    return JSON.stringify(now) === JSON.stringify(shown) ? undefined : `${what} have changed from “${text(shown)}” to “${text(now)}”`;
  };
}
