/** Sets up the namespace of an app. Each step can be repeated, so the next run completes one that was interrupted. */
import { randomBytes } from "node:crypto";
import type { NamespaceStatus } from "../../../../core/api/admin/namespace-admin.ts";
import { APP_OWNER_ROLE, APP_USER, SIGNING_SECRET_KEY } from "../../../../core/access/app-namespace.ts";
import { GENERATIONS_PREFIX, type Generations } from "../../../../core/access/token-generations.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { ROOT } from "../../../../core/store/auth/auth-store.ts";
import { CommandError } from "../../../exit-codes.ts";
import type { Cluster } from "../../../connection/cluster.ts";

const REPEATABLE = { repeatable: true };
const ALL_KEYS = { permType: "READWRITE", key: btoa("\0"), range_end: btoa("\0") };
/** The length of a signing secret, which needs no padding in base64. */
export const SECRET_BYTES = 33;
/** The app can write the key, so its value must be checked before it goes into a file or a shell. */
const SECRET = /^whsec_[A-Za-z0-9+/]{44}$/;

/** Refuses a namespace that is in use by something else, whose clients would be locked out. */
export async function checkIsApp(namespace: Cluster, { name, authEnabled, keys }: NamespaceStatus): Promise<void> {
  if (!authEnabled && keys === 0) return;
  const refusal = `the namespace ${name} has data or users, and is not an app: choose another name`;
  const { roles } = await namespace.call<{ roles?: string[] }>("auth/user/get", { name: ROOT }, REPEATABLE).catch((error: unknown) => {
    if (!isQuorateError(error) || error.code === "unavailable" || error.code === "deadlineExceeded") throw error;
    throw new CommandError(`${refusal} (${error.message})`);
  });
  if (roles?.includes(APP_OWNER_ROLE) !== true) throw new CommandError(refusal);
}

/** Adds the users, which have no passwords, and turns on authentication. */
export async function secureNamespace(namespace: Cluster): Promise<void> {
  await ensureUser(namespace, ROOT, [ROOT, APP_OWNER_ROLE]);
  await ensureUser(namespace, APP_USER, [APP_USER]);
  await ensure(namespace, "role/grant", { name: APP_USER, perm: ALL_KEYS });
  await ensure(namespace, "enable", {});
}

/** Adds the user of the whole app again if it was deleted. The roles of one that exists stay as they are. */
export async function restoreAppUser(namespace: Cluster): Promise<void> {
  const { users = [] } = await namespace.call<{ users?: string[] }>("auth/user/list", {}, REPEATABLE);
  if (!users.includes(APP_USER)) await ensureUser(namespace, APP_USER, [APP_USER]);
}

/** Adds a user without a password, and its roles, unless they exist. */
export async function ensureUser(namespace: Cluster, user: string, roles: readonly string[]): Promise<void> {
  await ensure(namespace, "user/add", { name: user, options: { no_password: true } });
  for (const role of roles) {
    await ensure(namespace, "role/add", { name: role });
    await ensure(namespace, "user/grant", { user, role });
  }
}

async function ensure(namespace: Cluster, path: string, message: object): Promise<void> {
  await namespace.call(`auth/${path}`, message, REPEATABLE).catch((error: unknown) => {
    if (!isQuorateError(error) || !error.message.endsWith("name already exists")) throw error;
  });
}

/** Returns the secret that signs the app's jobs. The namespace keeps it, so that every machine gets the same one. */
export async function signingSecret(namespace: Cluster, { renew }: { readonly renew: boolean }): Promise<string> {
  const key = btoa(SIGNING_SECRET_KEY);
  const put = { key, value: btoa(`whsec_${randomBytes(SECRET_BYTES).toString("base64")}`) };
  const compare = renew ? [] : [{ key, target: "CREATE", create_revision: 0 }];
  await namespace.call("kv/txn", { compare, success: [{ request_put: put }] }, REPEATABLE);
  const secret = await readValue(namespace, key);
  if (!SECRET.test(secret)) throw new CommandError(`${SIGNING_SECRET_KEY} was overwritten: delete that key to get a new signing secret`);
  return secret;
}

/** Returns the generations that began with a user's last rotation and last revocation. */
export async function generationsOf(namespace: Cluster, user: string): Promise<Pick<Generations, "current" | "revokedBelow">> {
  const stored = await readValue(namespace, btoa(GENERATIONS_PREFIX + user));
  return stored === "" ? { current: 0, revokedBelow: 0 } : (JSON.parse(stored) as Generations);
}

/** Reads a key given in base64. The value of a missing key is empty. */
async function readValue(namespace: Cluster, key: string): Promise<string> {
  const { kvs } = await namespace.call<{ kvs?: { value?: string }[] }>("kv/range", { key }, REPEATABLE);
  return atob(kvs?.[0]?.value ?? "");
}
