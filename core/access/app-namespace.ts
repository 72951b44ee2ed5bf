/** What marks the namespace of an application, which `quorate app create` sets up with ordinary users and roles. */
import { type AuthView, ROOT } from "../store/auth/auth-store.ts";

/** The user of an app's tokens, and its role. */
export const APP_USER = "app";
/** Holds the secret that signs the jobs of the app. */
export const SIGNING_SECRET_KEY = "/quorate/app/signing-secret";
/** While a namespace's `root` has this role, the administrators of the default store act as that user. It has no permissions. */
export const APP_OWNER_ROLE = "quorate-app-owner";

export function isAppNamespace(auth: AuthView): boolean {
  return auth.user(ROOT)?.roles.includes(APP_OWNER_ROLE) === true;
}

/** Each service of an app has its own user, so that its tokens are rotated and revoked on their own. */
const SERVICE_USER_PREFIX = `${APP_USER}.`;

/** Whether a service can have this name, which then needs no quotes in a URL or a command. */
export const isAppServiceName = (name: string): boolean => /^[a-z0-9][\w.-]{0,62}$/i.test(name);

/** The user and role of a service; without one, those of the whole app. */
export const appUserOf = (service: string | undefined): string => (service === undefined ? APP_USER : SERVICE_USER_PREFIX + service);

/** The service that a user stands for, if any. */
export function serviceOfUser(user: string): string | undefined {
  const name = user.slice(SERVICE_USER_PREFIX.length);
  return user.startsWith(SERVICE_USER_PREFIX) && isAppServiceName(name) ? name : undefined;
}

/** The users of an app and of its services. None if the store is not an app. */
export function appUsersOf(auth: AuthView): string[] {
  return isAppNamespace(auth) ? [APP_USER, ...auth.userNames().filter((user) => serviceOfUser(user) !== undefined)] : [];
}
