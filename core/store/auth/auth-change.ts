/** Changes of users, roles and authentication, as stored in the log. Passwords are hashed before they get here. */
import type { Permission } from "./permissions.ts";
import type { Bytes } from "../../bytes/bytes.ts";

/** A change of users and roles, or a token. */
export type AuthChange =
  | { readonly op: "enable" }
  | { readonly op: "disable" }
  /** `hash` is null for a user without a password, who authenticates with a client certificate. */
  | { readonly op: "userAdd"; readonly name: string; readonly hash: string | null }
  | { readonly op: "userDelete"; readonly name: string }
  | { readonly op: "userPassword"; readonly name: string; readonly hash: string }
  | { readonly op: "userGrant"; readonly name: string; readonly role: string }
  | { readonly op: "userRevoke"; readonly name: string; readonly role: string }
  | { readonly op: "roleAdd"; readonly name: string }
  | { readonly op: "roleDelete"; readonly name: string }
  | { readonly op: "roleGrant"; readonly name: string; readonly permission: Permission }
  | { readonly op: "roleRevoke"; readonly name: string; readonly key: Bytes; readonly end: Bytes }
  /** A token issued after a password was verified, which all members accept from now on. `hash` is that of the verified password. */
  | { readonly op: "token"; readonly name: string; readonly token: string; readonly hash: string }
  /**
   * A new key for signing scoped tokens. With `first`, it is only used if there is no key yet; otherwise it replaces the current one and
   * invalidates all earlier tokens.
   */
  | { readonly op: "tokenKey"; readonly key: TokenKey; readonly first: boolean };

/** The key with which scoped tokens are signed. */
export interface TokenKey {
  readonly id: string;
  /** 32 random bytes. */
  readonly secret: Bytes;
  /** Newest first: see core/tokens/restored-key.ts. Not part of the state's hash, because releases before 0.5 store it unhashed. */
  readonly restores?: readonly string[];
}

/** The user on whose behalf a command is executed. Checked when the command is applied. */
export interface CommandAuth {
  /** Empty for an unauthenticated request. */
  readonly user: string;
  /** Revision of users and roles when the command was proposed. If they have changed since, the command has to be proposed again. */
  readonly revision: number;
}
