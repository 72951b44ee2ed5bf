/** Imports users and roles into a running store, with their permissions and password hashes. */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { isQuorateError } from "../../core/errors.ts";
import type { AuthView } from "../../core/store/auth/auth-store.ts";
import type { Cluster } from "../cli/connection/cluster.ts";
import { patiently } from "./patiently.ts";

export type Users = Pick<AuthView, "userNames" | "user" | "roleNames" | "role">;

/**
 * Adds all users and roles. Existing ones keep their passwords, and gain the imported roles and permissions.
 * @returns false if nothing was changed, because the store is etcd, which accepts no hashes, or the caller is not an administrator
 */
export async function putUsers(cluster: Cluster, users: Users): Promise<boolean> {
  if (!(await takesHashes(cluster))) return false;
  for (const name of users.roleNames()) {
    await unlessThere(call(cluster, "auth/role/add", { name }));
    for (const { type, key, end } of users.role(name)!.permissions) {
      const perm = { permType: type.toUpperCase(), key: encodeBase64(key), range_end: encodeBase64(end) };
      await call(cluster, "auth/role/grant", { name, perm });
    }
  }
  for (const name of users.userNames()) {
    const { hash, roles } = users.user(name)!;
    const hashedPassword = hash === null ? "" : encodeBase64(utf8Encode(hash));
    await unlessThere(call(cluster, "auth/user/add", { name, hashedPassword, options: { no_password: true } }));
    for (const role of roles) await call(cluster, "auth/user/grant", { user: name, role });
  }
  return true;
}

/**
 * Whether the caller is an administrator of a Quorate store. Probes with an invalid user, which every store refuses. Only Quorate complains
 * about the hash, and only to administrators.
 */
export async function takesHashes(cluster: Cluster): Promise<boolean> {
  const impossible = { name: "", hashedPassword: "?", options: { no_password: true } };
  return call(cluster, "auth/user/add", impossible).then(
    () => false,
    (error: unknown) => isQuorateError(error) && error.message.startsWith("quorate: hashedPassword"),
  );
}

async function unlessThere(adding: Promise<unknown>): Promise<void> {
  await adding.catch((error: unknown) => {
    if (!isQuorateError(error) || !/already exists/.test(error.message)) throw error;
  });
}

const call = (cluster: Cluster, path: string, message: object): Promise<unknown> => patiently(() => cluster.call(path, message));
