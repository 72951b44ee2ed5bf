/**
 * `ETCD_ROOT_PASSWORD` and `ALLOW_NONE_AUTHENTICATION`, with the meaning that they have in Bitnami's etcd images: a password enables
 * authentication, and a member that must not be open does not start without one.
 */
import { readFileSync } from "node:fs";
import { passwords } from "../adapters/node-crypto/passwords.ts";
import { isQuorateError, isReason } from "../core/errors.ts";
import type { Member } from "../core/replica/member.ts";
import type { AuthChange } from "../core/store/auth/auth-change.ts";
import { ROOT } from "../core/store/auth/auth-store.ts";
import { ConfigError } from "./config/config-error.ts";
import { decodeText } from "./config/saved-text.ts";
import type { Logger } from "./observability/logger.ts";
import { CONSENT, hasConsent } from "./protected-mode.ts";
import { sleepMs } from "./timing.ts";

const PASSWORD = "ETCD_ROOT_PASSWORD";
const RETRY_MS = 100;

/**
 * Reads the password of `root` from the environment. `ETCD_ROOT_PASSWORD_FILE` takes precedence.
 * @param warn called if the password is probably not the intended one
 * @returns undefined if the store may start without authentication
 * @throws ConfigError if it may not, but there is no password
 */
export function rootPasswordIn(
  environment: Readonly<Record<string, string | undefined>>,
  warn?: (warning: string) => void,
): string | undefined {
  const path = environment[`${PASSWORD}_FILE`] ?? "";
  const password = path === "" ? (environment[PASSWORD] ?? "") : passwordInFile(path);
  if (/^\s|\s$|\n/.test(password)) {
    const source = path === "" ? PASSWORD : `the file in ${PASSWORD}_FILE`;
    warn?.(`${source} has leading or trailing whitespace or several lines; all of that is part of the password`);
  }
  if (password !== "") return password;
  if (hasConsent(environment)) return undefined;
  const allowed = (environment[CONSENT] ?? "").trim();
  const advice = `set ${PASSWORD} to the password of the user root, or ${CONSENT}=yes to run without authentication`;
  if (allowed !== "") throw new ConfigError(`${CONSENT} is ${JSON.stringify(allowed)}, but there is no password: ${advice}`);
  // Probably a secret that failed to load.
  if (environment[PASSWORD] !== undefined) throw new ConfigError(`${PASSWORD} is empty: ${advice}`);
  return undefined;
}

function passwordInFile(path: string): string {
  const refuse = (why: string): ConfigError => new ConfigError(`${PASSWORD}_FILE is ${JSON.stringify(path)}, which ${why}`);
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw refuse(`cannot be read: ${(error as Error).message}`);
  }
  const password = decodeText(bytes, refuse).replace(/\n+$/, "");
  if (password === "") throw refuse("is empty");
  return password;
}

/**
 * Enables authentication as soon as the cluster has a leader, unless it is on. Several members may do this at the same time.
 * @returns `isLocked` for the authenticators, and a promise that resolves once authentication is on. It never settles if the member stops
 */
export function enableAuthentication(
  member: Member,
  password: string,
  logger: Logger,
): { readonly isLocked: () => boolean; readonly done: Promise<void> } {
  let isDone = false;
  const done = untilEnabled(member, password, logger).then(() => void (isDone = true));
  return { isLocked: () => !isDone && !member.store.auth.enabled, done };
}

async function untilEnabled(member: Member, password: string, logger: Logger): Promise<void> {
  let hashed: string | undefined;
  const change = (one: AuthChange): Promise<unknown> => member.propose({ kind: "auth", change: one });
  for (;;) {
    try {
      await member.readBarrier();
      if (member.store.auth.enabled) return;
      hashed ??= await passwords.hash(password);
      // While the store was open, anybody could have created root, so its password is replaced.
      await change({ op: member.store.auth.user(ROOT) === undefined ? "userAdd" : "userPassword", name: ROOT, hash: hashed });
      await change({ op: "userGrant", name: ROOT, role: ROOT });
      await change({ op: "enable" });
      return logger.info(`authentication is enabled, and the user root has the password from ${PASSWORD}`);
    } catch (error) {
      if (isReason(error, "stopped")) return new Promise(() => {});
      // Otherwise there is no leader yet, or another member was faster.
      if (!isQuorateError(error)) logger.error({ error }, "cannot enable authentication; requests are refused until it succeeds");
      await sleepMs(RETRY_MS);
    }
  }
}
