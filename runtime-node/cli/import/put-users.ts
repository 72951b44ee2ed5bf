/** Imports users and roles into a running store, with their permissions and password hashes. */
import { encodeBase64 } from "../../../core/bytes/base64.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { isQuorateError } from "../../../core/errors.ts";
import type { Cluster } from "../../connection/cluster.ts";
import { patiently } from "../../import/patiently.ts";
import type { Users } from "../../import/source.ts";

/** The flag that adds users and roles even if that may bring back removed access, with its help. */
export const WITH_USERS = ["--with-users", "add the file's users, roles and permissions even if the store may have removed them"] as const;

/**
 * Adds the users and roles that are missing. Existing ones keep their passwords, and gain the imported roles and permissions. A store does
 * not remember what it has removed, so one that may have removed any stays as it is. The caller must pass `takesHashes`.
 * @param isForced adds them to any store
 * @returns what to tell the operator
 */
export async function putUsers(cluster: Cluster, users: Users, isForced: boolean): Promise<string> {
  const present = await readAccess(cluster);
  const missing = [...grantsIn(users)].filter(([grant]) => !present.grants.has(grant)).map(([, subject]) => subject);
  if (missing.length === 0) return `already present: ${countsOf(users)}`;
  if (present.hasOnlyGrown || isForced) {
    await addAll(cluster, users);
    return `added with their passwords: ${countsOf(users)}`;
  }
  const names = [...new Set(missing)].join(", ");
  return `Users and roles are unchanged. The file gives more access to: ${names}. It may have been removed on purpose; to add it, pass ${WITH_USERS[0]}`;
}

/** The numbers of users and roles, for messages. */
export const countsOf = (users: Users): string => `users (${users.userNames().length}), roles (${users.roleNames().length})`;

/** Identifies a user or a role, or one of its roles or permissions. */
const grantId = (...parts: readonly string[]): string => JSON.stringify(parts);

/** Each user, role, role of a user and permission, with the user or role to which it belongs. */
function* grantsIn(users: Users): Generator<readonly [grant: string, subject: string], void, void> {
  for (const name of users.userNames()) {
    yield [grantId("user", name), `user ${name}`];
    for (const role of users.user(name)!.roles) yield [grantId("user", name, role), `user ${name}`];
  }
  for (const name of users.roleNames()) {
    yield [grantId("role", name), `role ${name}`];
    for (const { type, key, end } of users.role(name)!.permissions)
      yield [grantId("role", name, type.toUpperCase(), encodeBase64(key), encodeBase64(end)), `role ${name}`];
  }
}

interface AuthReply {
  readonly users?: readonly string[];
  readonly roles?: readonly string[];
  readonly perm?: readonly { readonly permType?: string; readonly key?: string; readonly range_end?: string }[];
  readonly authRevision?: string;
}

/** Reads what `grantsIn` lists from a running store. */
async function readAccess(cluster: Cluster): Promise<{ readonly grants: ReadonlySet<string>; readonly hasOnlyGrown: boolean }> {
  const read = (path: string, message = {}): Promise<AuthReply> => patiently(() => cluster.call(path, message, { repeatable: true }));
  const grants = new Set<string>();
  for (const name of (await read("auth/user/list")).users ?? []) {
    grants.add(grantId("user", name));
    for (const role of (await read("auth/user/get", { name })).roles ?? []) grants.add(grantId("user", name, role));
  }
  for (const role of (await read("auth/role/list")).roles ?? []) {
    grants.add(grantId("role", role));
    for (const { permType = "READ", key = "", range_end = "" } of (await read("auth/role/get", { role })).perm ?? [])
      grants.add(grantId("role", role, permType, key, range_end));
  }
  // The revision starts at 1 and counts each change. So it shows whether there was any other than the additions that are still there.
  return { grants, hasOnlyGrown: Number((await read("auth/status")).authRevision) <= 1 + grants.size };
}

async function addAll(cluster: Cluster, users: Users): Promise<void> {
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
