/**
 * Users, roles and permissions, as part of the replicated state. The rules are those of etcd 3.4 (auth/store.go and
 * etcdserver/apply_auth.go), verified against the responses of a running etcd; see https://etcd.io/docs/v3.4/op-guide/authentication/.
 *
 * Users with the role `root` may do everything. Changing users and roles requires `root`, and accessing a key requires a permission of one
 * of the user's roles.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import {
  errAuthFailed,
  errAuthOldRevision,
  errInvalidAuthManagement,
  errPermissionDenied,
  errPermissionNotGranted,
  errRoleEmpty,
  errRoleExists,
  errRoleNotFound,
  errRoleNotGranted,
  errRootRoleNotExist,
  errRootUserNotExist,
  errUserEmpty,
  errUserExists,
  errUserNotFound,
} from "../../errors.ts";
import { assert, must, verify } from "../../invariant.ts";
import type { CommandBody, KeyRange, TxnRequest } from "../command.ts";
import { isInRange } from "../mvcc/key-range.ts";
import type { AuthChange, CommandAuth, TokenKey } from "./auth-change.ts";
import { type AuthState, type Role, type User, hashAuth } from "./auth-state.ts";
import { type Permission, RangeSet } from "./permissions.ts";
import { type KeysOf, touchCommand, touchTxn } from "./touched-keys.ts";

export type { Role, User };

/** Name of the administrator and of the administrator's role. */
export const ROOT = "root";

/** Read access to users and roles, and permission checks. */
export interface AuthView {
  readonly enabled: boolean;
  /** Increases with every change of users and roles. */
  readonly revision: number;
  user(name: string): User | undefined;
  role(name: string): Role | undefined;
  /** Sorted. */
  userNames(): string[];
  roleNames(): string[];
  /** The key for signing scoped tokens; null if there is none yet. */
  readonly tokenKey: TokenKey | null;
  /** Checks that a user is an administrator. @throws QuorateError userEmpty, permissionDenied */
  checkAdmin(user: string): void;
  /** Checks access to a range of keys. @throws QuorateError userEmpty, permissionDenied */
  checkRange(user: string, need: "read" | "write", range: KeyRange): void;
  /** The same without an error, which takes far longer than the check. */
  permits(user: string, need: "read" | "write", range: KeyRange): boolean;
  /** Checks access to all keys of a transaction. @throws QuorateError userEmpty, permissionDenied */
  checkTxn(user: string, request: TxnRequest): void;
  /** Sets the listener for new and revoked tokens. */
  listen(listener: AuthListener): void;
}

/** Keeps track of valid tokens. */
export interface AuthListener {
  /** A token is valid from now on. */
  token(token: string, user: string): void;
  /** All tokens of this user are revoked; null for all users. */
  voided(user: string | null): void;
}

/** Users and roles of the store. */
export class AuthStore implements AuthView {
  #enabled = false;
  #revision = 1;
  #users = new Map<string, User>();
  #roles = new Map<string, Role>();
  #tokenKey: TokenKey | null = null;
  #listener: AuthListener | null = null;
  /** Merged permissions by user. */
  readonly #ranges = new Map<string, { readonly read: RangeSet; readonly write: RangeSet }>();

  listen(listener: AuthListener): void {
    this.#listener = listener;
  }

  get enabled(): boolean {
    return this.#enabled;
  }

  get revision(): number {
    return this.#revision;
  }

  get tokenKey(): TokenKey | null {
    return this.#tokenKey;
  }

  user(name: string): User | undefined {
    return this.#users.get(name);
  }

  role(name: string): Role | undefined {
    return this.#roles.get(name);
  }

  userNames(): string[] {
    return [...this.#users.keys()].toSorted();
  }

  roleNames(): string[] {
    return [...this.#roles.keys()].toSorted();
  }

  // ---- changes

  /** Applies a change, or changes nothing and throws. @throws QuorateError the same errors as etcd */
  apply(change: AuthChange): void {
    const rights = (): string => JSON.stringify([...this.#users.values(), ...this.#roles.values()]);
    let before = "";
    verify(() => void (before = rights()));
    const concerned = this.#concernedBy(change);
    if (this.#execute(change)) {
      this.#revision++;
      for (const name of concerned) this.#ranges.delete(name);
    } else {
      // Commands that were allowed before it would still be executed.
      verify(() => assert(rights() === before, () => `the change ${change.op} of users or roles has no revision`));
    }
  }

  /** About how many users and permissions are looked at for a change. */
  effortOf(change: AuthChange): number {
    if (change.op === "roleDelete") return this.#users.size;
    if (change.op !== "roleGrant" && change.op !== "roleRevoke") return 0;
    return this.#ranges.size + (this.#roles.get(change.name)?.permissions.length ?? 0);
  }

  /** The users whose merged permissions a change can make wrong. Merging thousands again takes milliseconds. */
  #concernedBy(change: AuthChange): string[] {
    if (change.op === "userDelete" || change.op === "userGrant" || change.op === "userRevoke") return [change.name];
    if (change.op !== "roleDelete" && change.op !== "roleGrant" && change.op !== "roleRevoke") return [];
    return [...this.#ranges.keys()].filter((name) => this.#users.get(name)?.roles.includes(change.name) === true);
  }

  /** @returns whether the change increases the revision. As in etcd, enabling authentication does not. */
  #execute(change: AuthChange): boolean {
    switch (change.op) {
      case "enable":
        return this.#enable();
      case "disable":
        return this.#disable();
      case "userAdd":
        if (change.name === "") throw errUserEmpty();
        if (this.#users.has(change.name)) throw errUserExists();
        this.#users.set(change.name, { name: change.name, hash: change.hash, roles: [] });
        return true;
      case "userDelete":
        if (this.#enabled && change.name === ROOT) throw errInvalidAuthManagement();
        if (!this.#users.delete(change.name)) throw errUserNotFound();
        this.#listener?.voided(change.name);
        return true;
      case "userPassword":
        this.#users.set(change.name, { ...this.#requireUser(change.name), hash: change.hash });
        this.#listener?.voided(change.name);
        return true;
      case "userGrant":
        return this.#grant(change.name, change.role);
      case "userRevoke":
        return this.#revoke(change.name, change.role);
      case "roleAdd":
        if (change.name === "") throw errRoleEmpty();
        if (this.#roles.has(change.name)) throw errRoleExists();
        this.#roles.set(change.name, { name: change.name, permissions: [] });
        return true;
      case "roleDelete":
        return this.#deleteRole(change.name);
      case "roleGrant":
        return this.#grantPermission(change.name, change.permission);
      case "roleRevoke":
        return this.#revokePermission(change.name, change.key, change.end);
      case "token": {
        // The password may have changed since it was verified.
        const user = this.#users.get(change.name);
        if (!this.#enabled || user === undefined || user.hash !== change.hash) throw errAuthFailed();
        this.#listener?.token(change.token, change.name);
        return false;
      }
      case "tokenKey":
        if (!change.first || this.#tokenKey === null) this.#tokenKey = change.key;
        return false;
    }
  }

  #enable(): boolean {
    if (this.#enabled) return false;
    const root = this.#users.get(ROOT);
    if (root === undefined) throw errRootUserNotExist();
    if (!root.roles.includes(ROOT)) throw errRootRoleNotExist();
    this.#enabled = true;
    return false;
  }

  #disable(): boolean {
    if (!this.#enabled) return false;
    this.#enabled = false;
    this.#listener?.voided(null);
    return true;
  }

  #grant(name: string, role: string): boolean {
    const user = this.#requireUser(name);
    if (role !== ROOT && !this.#roles.has(role)) throw errRoleNotFound();
    if (user.roles.includes(role)) return false;
    this.#users.set(name, { ...user, roles: [...user.roles, role].toSorted() });
    return true;
  }

  #revoke(name: string, role: string): boolean {
    if (this.#enabled && name === ROOT && role === ROOT) throw errInvalidAuthManagement();
    const user = this.#requireUser(name);
    if (!user.roles.includes(role)) throw errRoleNotGranted();
    this.#users.set(name, { ...user, roles: user.roles.filter((one) => one !== role) });
    return true;
  }

  #deleteRole(name: string): boolean {
    if (this.#enabled && name === ROOT) throw errInvalidAuthManagement();
    if (!this.#roles.delete(name)) throw errRoleNotFound();
    for (const user of this.#users.values()) {
      if (user.roles.includes(name)) this.#users.set(user.name, { ...user, roles: user.roles.filter((one) => one !== name) });
    }
    return true;
  }

  #grantPermission(name: string, permission: Permission): boolean {
    const role = this.#requireRole(name);
    // A permission for an existing range replaces it in place. A new one is inserted after those with the same key, as in etcd.
    const at = role.permissions.findIndex(({ key, end }) => key === permission.key && end === permission.end);
    const permissions =
      at >= 0
        ? role.permissions.with(at, permission)
        : [...role.permissions, permission].toSorted((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
    this.#roles.set(name, { ...role, permissions });
    return true;
  }

  #revokePermission(name: string, key: Bytes, end: Bytes): boolean {
    const role = this.#requireRole(name);
    const permissions = role.permissions.filter((one) => one.key !== key || one.end !== end);
    if (permissions.length === role.permissions.length) throw errPermissionNotGranted();
    this.#roles.set(name, { ...role, permissions });
    return true;
  }

  #requireUser(name: string): User {
    const user = this.#users.get(name);
    if (user === undefined) throw errUserNotFound();
    return user;
  }

  #requireRole(name: string): Role {
    const role = this.#roles.get(name);
    if (role === undefined) throw errRoleNotFound();
    return role;
  }

  // ---- permission checks

  checkAdmin(user: string): void {
    if (!this.#enabled) return;
    if (user === "") throw errUserEmpty();
    if (this.#users.get(user)?.roles.includes(ROOT) !== true) throw errPermissionDenied();
  }

  checkRange(user: string, need: "read" | "write", range: KeyRange): void {
    if (!this.permits(user, need, range)) throw user === "" ? errUserEmpty() : errPermissionDenied();
  }

  permits(user: string, need: "read" | "write", { key, end }: KeyRange): boolean {
    if (!this.#enabled) return true;
    const known = user === "" ? undefined : this.#users.get(user);
    if (known === undefined) return false;
    if (known.roles.includes(ROOT)) return true;
    const isAllowed = this.#rangesOf(known)[need].covers(key, end);
    verify(() => end === EMPTY && this.#checkVerdict(known, need, key, isAllowed));
    return isAllowed;
  }

  /** Compares the verdict on a single key with the permissions as they were granted. */
  #checkVerdict({ name, roles }: User, need: "read" | "write", wanted: Bytes, isAllowed: boolean): void {
    const all = roles.flatMap((role) => this.#roles.get(role)?.permissions ?? []);
    const allows = ({ type, key, end }: Permission): boolean =>
      (type === need || type === "readwrite") && key !== EMPTY && isInRange(wanted, { key, end });
    const verdict = isAllowed ? "may" : "may not";
    assert(all.some(allows) === isAllowed, () => `${name} ${verdict} ${need} ${JSON.stringify(wanted)}, unlike the roles say`);
  }

  #rangesOf(user: User): { readonly read: RangeSet; readonly write: RangeSet } {
    let ranges = this.#ranges.get(user.name);
    if (ranges === undefined) this.#ranges.set(user.name, (ranges = this.#mergedRanges(user)));
    return ranges;
  }

  #mergedRanges(user: User): { readonly read: RangeSet; readonly write: RangeSet } {
    const all = user.roles.flatMap((role) => this.#roles.get(role)?.permissions ?? []);
    return {
      read: new RangeSet(all.filter(({ type }) => type !== "write")),
      write: new RangeSet(all.filter(({ type }) => type !== "read")),
    };
  }

  checkTxn(user: string, request: TxnRequest): void {
    touchTxn(request, (need, range) => this.checkRange(user, need, range));
  }

  /**
   * Checks whether the proposer of a command may execute it. Called when the command is applied.
   * @throws QuorateError authOldRevision, userEmpty, permissionDenied
   */
  checkCommand(command: CommandBody, auth: CommandAuth | undefined, keysOf: KeysOf): void {
    if (!this.#enabled || isInternal(command)) return;
    const user = auth?.user ?? "";
    if (auth !== undefined && user !== "" && auth.revision < this.#revision) throw errAuthOldRevision();
    if (command.kind !== "auth") {
      // As in etcd 3.4, granting leases, compaction and alarms require no permission.
      touchCommand(command, keysOf, (need, range) => this.checkRange(user, need, range));
    } else if (command.change.op === "tokenKey" ? !command.change.first : command.change.op !== "token") this.checkAdmin(user);
  }

  /** Checks that every role of a user exists, that nobody is locked out, and that all is saved. O(n). @throws InvariantError */
  check(): void {
    for (const [name, user] of this.#users) {
      assert(user.name === name, () => `user ${user.name} is stored as ${name}`);
      assert(isSorted(user.roles), () => `the roles of ${name} are not sorted, or repeat: ${user.roles.join()}`);
      const missing = user.roles.filter((role) => role !== ROOT && !this.#roles.has(role));
      assert(missing.length === 0, () => `user ${name} has the roles ${missing.join()}, which do not exist`);
    }
    for (const [name, { permissions }] of this.#roles) {
      const ranges = new Set(permissions.map(({ key, end }) => JSON.stringify([key, end])));
      assert(ranges.size === permissions.length, () => `role ${name} has two permissions for one range`);
      const isOrdered = permissions.every(({ key }, at) => at === 0 || permissions[at - 1]!.key <= key);
      assert(isOrdered, () => `the permissions of role ${name} are not in the order of their keys`);
    }
    for (const [name, known] of this.#ranges) {
      const user = must(this.#users.get(name), () => `permissions of ${name} are cached, who is no user`);
      const { read, write } = this.#mergedRanges(user);
      assert(known.read.equals(read) && known.write.equals(write), () => `${name} is judged by permissions that have changed`);
    }
    const copy = new AuthStore();
    copy.load(this.dump());
    assert(copy.hash() === this.hash(), () => "not everything about users and roles is saved");
    const hasRoot = this.#users.get(ROOT)?.roles.includes(ROOT) === true;
    assert(!this.#enabled || hasRoot, () => "authentication is enabled without an administrator");
  }

  // ---- snapshots and hashes

  get #isNew(): boolean {
    return this.#revision === 1 && this.#tokenKey === null;
  }

  /** Users and roles as they are now; null if there never were any. */
  freeze(): AuthState | null {
    if (this.#isNew) return null;
    return {
      enabled: this.#enabled,
      revision: this.#revision,
      users: this.userNames().map((name) => this.#users.get(name)!),
      roles: this.roleNames().map((name) => this.#roles.get(name)!),
      ...(this.#tokenKey === null ? {} : { tokenKey: this.#tokenKey }),
    };
  }

  /** Hash of users and roles; 0 if there never were any. */
  hash(): number {
    if (this.#isNew) return 0;
    const slices = hashAuth(this.freeze());
    for (let step = slices.next(); ; step = slices.next()) if (step.done === true) return step.value;
  }

  /** Users and roles as JSON; null if there never were any. */
  dump(): string | null {
    return this.#isNew ? null : JSON.stringify(this.freeze());
  }

  /** Replaces all users and roles. @param text a result of `dump` */
  load(text: string | null): void {
    const state: AuthState = text === null ? { enabled: false, revision: 1, users: [], roles: [] } : (JSON.parse(text) as AuthState);
    this.#enabled = state.enabled;
    this.#revision = state.revision;
    this.#users = new Map(state.users.map((user) => [user.name, user]));
    this.#roles = new Map(state.roles.map((role) => [role.name, role]));
    this.#tokenKey = state.tokenKey ?? null;
    this.#ranges.clear();
    this.#listener?.voided(null);
  }
}

/** Whether the cluster itself, and not a client, has sent this command. */
function isInternal(command: CommandBody): boolean {
  const { kind } = command;
  if (kind === "leaseRevoke") return command.term !== 0;
  return kind === "leaseCheckpoint" || kind === "hashMark" || kind === "hashVerify" || kind === "rules";
}

function isSorted(names: readonly string[]): boolean {
  return names.every((name, at) => at === 0 || names[at - 1]! < name);
}
