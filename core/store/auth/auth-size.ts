/** The size of users and roles, as their limit counts it: about the memory that they take. It is never stored. */
import type { Role, User } from "./auth-state.ts";
import type { Permission } from "./permissions.ts";

/** A user with the hash of its password, so that passwords can always be changed, or a role. */
const NAMED_BYTES = 256;
/** A permission of a role, or a role of a user. */
const GRANT_BYTES = 64;

/** Size of a new user or role. */
export const namedBytes = (name: string): number => NAMED_BYTES + name.length;

/** What a role adds to a user who has it. */
export const grantBytes = (role: string): number => GRANT_BYTES + role.length;

/** What a permission adds to a role. */
export const permissionBytes = ({ key, end }: Pick<Permission, "key" | "end">): number => GRANT_BYTES + key.length + end.length;

/** Size of a user, with the names of its roles. */
export const userBytes = ({ name, roles }: User): number => roles.reduce((sum, role) => sum + grantBytes(role), namedBytes(name));

/** Size of a role, with its permissions. */
export const roleBytes = ({ name, permissions }: Role): number =>
  permissions.reduce((sum, one) => sum + permissionBytes(one), namedBytes(name));
