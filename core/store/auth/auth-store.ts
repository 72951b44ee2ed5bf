/**
 * Users, roles and permissions, as part of the replicated state. The rules are those of etcd 3.4 (auth/store.go and
 * etcdserver/apply_auth.go), verified against the responses of a running etcd; see https://etcd.io/docs/v3.4/op-guide/authentication/.
 *
 * Users with the role `root` may do everything. Changing users and roles requires `root`, and accessing a key requires a permission of one
 * of the user's roles.
 */
import { type Bytes, EMPTY, ZERO } from "../../bytes/bytes.ts";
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
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";
import { type Entry, commonOf, entryPermits, readableRangesOf } from "../../tokens/entry.ts";
import type { Need } from "../../tokens/verbs.ts";
import { type CommandBody, type KeyRange, type TxnRequest, isLeaderCommand } from "../command.ts";
import { isInRange } from "../mvcc/key-range.ts";
import type { AuthChange, CommandAuth, TokenKey } from "./auth-change.ts";
import { grantBytes, namedBytes, permissionBytes, roleBytes, userBytes } from "./auth-size.ts";
import { type AuthState, type Role, type User, hashAuth } from "./auth-state.ts";
import { ByName } from "./by-name.ts";
import { PermissionCache } from "./permission-cache.ts";
import type { Permission } from "./permissions.ts";
import { isImplied } from "./implied-access.ts";
import { type KeysOf, touchCommand, touchTxn } from "./touched-keys.ts";

export type { Role, User };

/** Name of the administrator and of the administrator's role. */
export const ROOT = "root";

/** Added bytes that cost as much as scanning a key. This throttles large changes, so that few are in flight when the limit is reached. */
const BYTES_PER_COST = 4;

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
  /** Checks access to a range of keys, by ranges or in recipe terms. @throws QuorateError userEmpty, permissionDenied */
  checkRange(user: string, need: Need, range: KeyRange): void;
  /** Like `checkRange`, but returns a boolean: creating an error takes far longer than the check. */
  permits(user: string, need: Need, range: KeyRange): boolean;
  /** Like `permits`, by etcd's rules alone. The state machine decides by these, so they can never change. */
  permitsByRanges(user: string, need: "read" | "write", range: KeyRange): boolean;
  /** What the roles of a user grant in recipe terms: see core/tokens/role-entries.ts. */
  entriesOf(user: string): readonly Entry[];
  /** The ranges that a user may read, in any order and possibly overlapping. Dedup records are left out. */
  readableRanges(user: string): readonly KeyRange[];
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
  revoked(user: string | null): void;
  /** All scoped tokens are revoked. */
  keyReplaced?(): void;
}

/** Users and roles of the store. */
export class AuthStore implements AuthView {
  #enabled = false;
  #revision = 1;
  #users = new ByName<User>();
  #roles = new ByName<Role>();
  #tokenKey: TokenKey | null = null;
  #listener: AuthListener | null = null;
  #bytes = 0;
  readonly #permissions: PermissionCache = new PermissionCache(this);

  listen(listener: AuthListener): void {
    this.#listener = listener;
  }

  get enabled(): boolean {
    return this.#enabled;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Size of all users and roles, see auth-size.ts. */
  get bytes(): number {
    return this.#bytes;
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
    return this.#users.all().map(({ name }) => name);
  }

  roleNames(): string[] {
    return this.#roles.all().map(({ name }) => name);
  }

  // ---- changes

  /** Applies a change, or changes nothing and throws. @throws QuorateError the same errors as etcd */
  apply(change: AuthChange): void {
    const grants = (): string => JSON.stringify([this.#users.all(), this.#roles.all()]);
    let before = "";
    verify(() => void (before = grants()));
    const added = this.bytesAddedBy(change);
    if (this.#execute(change)) {
      this.#revision++;
      this.#bytes += added;
      if (change.op === "roleDelete" || change.op === "roleGrant" || change.op === "roleRevoke") this.#permissions.forget(change.name);
    } else {
      // Without a new revision, commands authorised before the change would still be executed.
      verify(() => assert(grants() === before, () => `the change ${change.op} of users or roles has no revision`));
    }
  }

  /** The cost of a change: roughly the number of users and permissions that it scans. */
  costOf(change: AuthChange): number {
    if (change.op === "roleDelete") return this.#users.size;
    const cost = Math.floor(this.bytesAddedBy(change) / BYTES_PER_COST);
    if (change.op !== "roleGrant" && change.op !== "roleRevoke") return cost;
    return cost + this.#permissions.size + (this.#roles.get(change.name)?.permissions.length ?? 0);
  }

  /** How much a change would add to `bytes`, ignoring any bytes that it frees. */
  bytesAddedBy(change: AuthChange): number {
    if (change.op === "userAdd") return this.#users.has(change.name) ? 0 : namedBytes(change.name);
    if (change.op === "roleAdd") return this.#roles.has(change.name) ? 0 : namedBytes(change.name);
    if (change.op === "userGrant") return this.#users.get(change.name)?.roles.includes(change.role) === false ? grantBytes(change.role) : 0;
    if (change.op !== "roleGrant") return 0;
    const role = this.#roles.get(change.name);
    return role === undefined || positionOf(role, change.permission).isTaken ? 0 : permissionBytes(change.permission);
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
        this.#users.put({ name: change.name, hash: change.hash, roles: [] });
        return true;
      case "userDelete":
        if (this.#enabled && change.name === ROOT) throw errInvalidAuthManagement();
        this.#bytes -= userBytes(this.#requireUser(change.name));
        this.#users.delete(change.name);
        this.#listener?.revoked(change.name);
        return true;
      case "userPassword":
        this.#users.put({ ...this.#requireUser(change.name), hash: change.hash });
        this.#listener?.revoked(change.name);
        return true;
      case "userGrant":
        return this.#grant(change.name, change.role);
      case "userRevoke":
        return this.#revoke(change.name, change.role);
      case "roleAdd":
        if (change.name === "") throw errRoleEmpty();
        if (this.#roles.has(change.name)) throw errRoleExists();
        this.#roles.put({ name: change.name, permissions: [] });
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
        if (!change.first) this.#listener?.keyReplaced?.();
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
    this.#listener?.revoked(null);
    return true;
  }

  #grant(name: string, role: string): boolean {
    const user = this.#requireUser(name);
    if (role !== ROOT && !this.#roles.has(role)) throw errRoleNotFound();
    if (user.roles.includes(role)) return false;
    this.#users.put({ ...user, roles: [...user.roles, role].toSorted() });
    return true;
  }

  #revoke(name: string, role: string): boolean {
    if (this.#enabled && name === ROOT && role === ROOT) throw errInvalidAuthManagement();
    const user = this.#requireUser(name);
    if (!user.roles.includes(role)) throw errRoleNotGranted();
    this.#take(user, role);
    return true;
  }

  #take(user: User, role: string): void {
    this.#users.put({ ...user, roles: user.roles.filter((one) => one !== role) });
    this.#bytes -= grantBytes(role);
  }

  #deleteRole(name: string): boolean {
    if (this.#enabled && name === ROOT) throw errInvalidAuthManagement();
    this.#bytes -= roleBytes(this.#requireRole(name));
    this.#roles.delete(name);
    for (const user of this.#users.all()) if (user.roles.includes(name)) this.#take(user, name);
    return true;
  }

  #grantPermission(name: string, permission: Permission): boolean {
    const role = this.#requireRole(name);
    const { at, isTaken } = positionOf(role, permission);
    const permissions = role.permissions.toSpliced(at, isTaken ? 1 : 0, permission);
    this.#roles.put({ ...role, permissions });
    return true;
  }

  #revokePermission(name: string, key: Bytes, end: Bytes): boolean {
    const role = this.#requireRole(name);
    const { at, isTaken } = positionOf(role, { key, end });
    if (!isTaken) throw errPermissionNotGranted();
    this.#roles.put({ ...role, permissions: role.permissions.toSpliced(at, 1) });
    this.#bytes -= permissionBytes({ key, end });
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

  checkRange(user: string, need: Need, range: KeyRange): void {
    if (!this.permits(user, need, range)) throw errRefused(user);
  }

  permits(user: string, need: Need, range: KeyRange): boolean {
    if (this.permitsByRanges(user, need === "read" ? "read" : "write", range)) return true;
    const common = commonOf(range);
    if (this.entriesOf(user).some((entry) => entryPermits(entry, need, common))) return true;
    return isImplied(need, common, (access, recipe) => this.permitsByRanges(user, access, recipe));
  }

  entriesOf(user: string): readonly Entry[] {
    const known = this.#users.get(user);
    return known === undefined ? [] : this.#permissions.of(known.roles).entries;
  }

  readableRanges(user: string): readonly KeyRange[] {
    const known = this.#users.get(user);
    if (!this.#enabled || known?.roles.includes(ROOT) === true) return [{ key: ZERO, end: ZERO }];
    if (known === undefined) return [];
    const { read, entries } = this.#permissions.of(known.roles);
    return [...read.ranges, ...entries.flatMap(readableRangesOf)];
  }

  permitsByRanges(user: string, need: "read" | "write", { key, end }: KeyRange): boolean {
    if (!this.#enabled) return true;
    const known = user === "" ? undefined : this.#users.get(user);
    if (known === undefined) return false;
    if (known.roles.includes(ROOT)) return true;
    const isAllowed = this.#permissions.of(known.roles)[need].covers(key, end);
    verify(() => end === EMPTY && this.#checkVerdict(known, need, key, isAllowed));
    return isAllowed;
  }

  /** Verifies the access decision for a single key against the unmerged permissions. */
  #checkVerdict({ name, roles }: User, need: "read" | "write", wanted: Bytes, isAllowed: boolean): void {
    const all = roles.flatMap((role) => this.#roles.get(role)?.permissions ?? []);
    const allows = ({ type, key, end }: Permission): boolean =>
      (type === need || type === "readwrite") && key !== EMPTY && isInRange(wanted, { key, end });
    const verdict = isAllowed ? "may" : "may not";
    assert(all.some(allows) === isAllowed, () => `${name} ${verdict} ${need} ${JSON.stringify(wanted)}, contrary to the roles`);
  }

  checkTxn(user: string, request: TxnRequest): void {
    touchTxn(request, (need, range) => this.checkRange(user, need, range));
  }

  /**
   * Checks whether the proposer of a command may execute it. Called when the command is applied.
   * @throws QuorateError authOldRevision, userEmpty, permissionDenied
   */
  checkCommand(command: CommandBody, auth: CommandAuth | undefined, keysOf: KeysOf): void {
    if (!this.#enabled || isLeaderCommand(command)) return;
    const user = auth?.user ?? "";
    if (auth !== undefined && user !== "" && auth.revision < this.#revision) throw errAuthOldRevision();
    if (command.kind !== "auth") {
      // As in etcd 3.4, granting leases, compaction and alarms require no permission.
      touchCommand(command, keysOf, (need, range) => {
        if (!this.permitsByRanges(user, need, range)) throw errRefused(user);
      });
    } else if (command.change.op === "tokenKey" ? !command.change.first : command.change.op !== "token") this.checkAdmin(user);
  }

  /** Checks that all granted roles exist, that root is not locked out, and that `dump` is complete. O(n). @throws InvariantError */
  check(): void {
    assert(isSorted(this.userNames()) && isSorted(this.roleNames()), () => "users or roles are not in the order of their names");
    for (const user of this.#users.all()) {
      const { name } = user;
      assert(this.#users.get(name) === user, () => `user ${name} is not found by its name`);
      assert(isSorted(user.roles), () => `the roles of ${name} are not sorted, or repeat: ${user.roles.join()}`);
      const missing = user.roles.filter((role) => role !== ROOT && !this.#roles.has(role));
      assert(missing.length === 0, () => `user ${name} has the roles ${missing.join()}, which do not exist`);
    }
    for (const { name, permissions } of this.#roles.all()) {
      const ranges = new Set(permissions.map(({ key, end }) => JSON.stringify([key, end])));
      assert(ranges.size === permissions.length, () => `role ${name} has two permissions for one range`);
      const isOrdered = permissions.every(({ key }, at) => at === 0 || permissions[at - 1]!.key <= key);
      assert(isOrdered, () => `the permissions of role ${name} are not in the order of their keys`);
    }
    this.#permissions.check();
    const copy = new AuthStore();
    copy.load(this.dump());
    assert(copy.hash() === this.hash(), () => "not everything about users and roles is saved");
    assert(copy.bytes === this.#bytes, () => `users and roles have ${copy.bytes} bytes, but count as ${this.#bytes}`);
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
      users: this.#users.all(),
      roles: this.#roles.all(),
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
    this.#users = new ByName(state.users);
    this.#roles = new ByName(state.roles);
    this.#bytes = state.users.reduce((sum, user) => sum + userBytes(user), 0) + state.roles.reduce((sum, role) => sum + roleBytes(role), 0);
    this.#tokenKey = state.tokenKey ?? null;
    this.#permissions.clear();
    this.#listener?.revoked(null);
  }
}

const errRefused = (user: string): Error => (user === "" ? errUserEmpty() : errPermissionDenied());

/** Index of a role's permission for a range, or its insertion point: after permissions with the same key, as in etcd. */
function positionOf({ permissions }: Role, { key, end }: KeyRange): { readonly at: number; readonly isTaken: boolean } {
  let at = firstIndex(permissions.length, (one) => permissions[one]!.key < key);
  for (; permissions[at]?.key === key; at++) if (permissions[at]!.end === end) return { at, isTaken: true };
  return { at, isTaken: false };
}

function isSorted(names: readonly string[]): boolean {
  return names.every((name, at) => at === 0 || names[at - 1]! < name);
}
