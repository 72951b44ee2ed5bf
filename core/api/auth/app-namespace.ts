/** What marks the namespace of an application, which `quorate app create` sets up with ordinary users and roles. */
import { type AuthView, ROOT } from "../../store/auth/auth-store.ts";

/** The user of an app's tokens, and its role. */
export const APP_USER = "app";
/** Holds the secret that signs the jobs of the app. */
export const SIGNING_SECRET_KEY = "/quorate/app/signing-secret";
/** While a namespace's `root` has this role, the administrators of the default store act as that user. It has no permissions. */
export const APP_OWNER_ROLE = "quorate-app-owner";

export function isAppNamespace(auth: AuthView): boolean {
  return auth.user(ROOT)?.roles.includes(APP_OWNER_ROLE) === true;
}
