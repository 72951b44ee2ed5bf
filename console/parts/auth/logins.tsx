/** Whose logins a store accepts. */
import { isQuorateError } from "../../../core/errors.ts";
import { NAMESPACE } from "../../base.ts";
import { Command, addressed } from "../commands.tsx";
import { DEFAULT_STORE, statusOf } from "../namespaces/namespaces.ts";
import { StoreLink } from "../namespaces/store-link.tsx";
import { shellWord } from "../../../core/shell-word.ts";
import { storeUrl } from "../../api.ts";

/** `APP_OWNER_ROLE` of core/access/app-namespace.ts. It has no permissions to edit, and the app depends on it. */
export const isOwnerRole = (role: string): boolean => role === "quorate-app-owner";

/** Whether an app refuses passwords for its users. On Workers, it does not. @throws QuorateError */
export async function ignoresPasswords(signal: AbortSignal): Promise<boolean> {
  if (NAMESPACE === undefined) return false;
  try {
    return (await statusOf(NAMESPACE, signal)).ownLogins !== true;
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    // A user whom the default store refuses has signed in with a password of the app.
    return error.code !== "unauthenticated" && error.code !== "permissionDenied";
  }
}

export function AppLogins() {
  const command = `quorate app create ${shellWord(NAMESPACE ?? "")} --service NAME --allow GRANT`;
  return (
    <p class="notice" data-logins>
      This app accepts its own tokens, and the logins of the administrators of the{" "}
      <StoreLink name={DEFAULT_STORE} to="access">
        default store
      </StoreLink>
      , who act as root here. Add administrators and change their passwords there. To give a program its own user and token:{" "}
      <Command text={addressed(command, storeUrl(undefined))} />
    </p>
  );
}
