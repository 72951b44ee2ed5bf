/** Approximate memory use of users and roles, as counted against their limit. It is never stored. */
import type { Role, User } from "./auth-state.ts";
import type { Permission } from "./permissions.ts";

/** Overhead of a user or role. Includes the password hash, so that passwords can be changed even at the limit. */
const NAMED_BYTES = 256;
/** Overhead of granting a permission to a role, or a role to a user. */
const GRANT_BYTES = 64;

/** Size of a new user or role. */
export const namedBytes = (name: string): number => NAMED_BYTES + name.length;

/** Size that granting a role adds to a user. */
export const grantBytes = (role: string): number => GRANT_BYTES + role.length;

/** Size that a permission adds to a role. */
export const permissionBytes = ({ key, end }: Pick<Permission, "key" | "end">): number => GRANT_BYTES + key.length + end.length;

/** Size of a user, with the names of its roles. */
export const userBytes = ({ name, roles }: User): number => roles.reduce((sum, role) => sum + grantBytes(role), namedBytes(name));

/** Size of a role, with its permissions. */
export const roleBytes = ({ name, permissions }: Role): number =>
  permissions.reduce((sum, one) => sum + permissionBytes(one), namedBytes(name));
