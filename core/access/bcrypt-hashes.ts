/**
 * Users imported from etcd have bcrypt hashes. These are retained until the password changes, so that the users can be migrated back to
 * etcd.
 */
import type { AuthView } from "../store/auth/auth-store.ts";
import type { Passwords } from "./authenticator.ts";

/** Whether a stored hash is a bcrypt hash, such as `$2a$10$…`. */
export const isBcryptHash = (hash: string): boolean => /^\$2[abxy]?\$/.test(hash);

/** Names of the users whose passwords an etcd cannot verify, because they were set here. */
export function usersWithoutBcrypt(auth: Pick<AuthView, "userNames" | "user">): string[] {
  return auth.userNames().filter((name) => {
    const hash = auth.user(name)?.hash ?? null;
    return hash !== null && !isBcryptHash(hash);
  });
}

/** @param matches checks a password against a bcrypt hash, off the event loop if the host can */
export function withBcrypt(passwords: Passwords, matches: Passwords["matches"]): Passwords {
  return {
    hash: (password) => passwords.hash(password),
    matches: (password, hash) => (isBcryptHash(hash) ? matches : passwords.matches)(password, hash),
  };
}
