/** etcd's Auth service. Source: etcd's rpc.proto, auth/store.go and etcdserver/apply_auth.go. */
import { decodeBase64 } from "../../../bytes/base64.ts";
import { errBadField, errRoleNotFound, errUserNotFound, isReason } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import type { AuthChange } from "../../../store/auth/auth-change.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { entryOfPermission } from "../../../tokens/role-entries.ts";
import type { KeyRange } from "../../../store/command.ts";
import { parseNewEntry, textsOf } from "../../../tokens/entry.ts";
import { checkNotAppUser, checkOtherAdministrator, checkOwnerRole, checkUsesPasswords } from "../../../access/app-logins.ts";
import type { Authenticator } from "../../../access/authenticator.ts";
import { checkUnscoped } from "../../../access/authorised-member.ts";
import { isAdministrator } from "../../../access/before-proposing.ts";
import { type Caller, nameOf } from "../../../access/caller.ts";
import type { SlicingHost } from "../../sliced-reply.ts";
import { PERMISSION_TYPES, roleGetReply, roleListReply, userGetReply, userListReply } from "./auth-lists.ts";
import type {
  AuthStatusResponseMessage,
  AuthenticateResponseMessage,
  NameMessage,
  NamePasswordMessage,
  RoleGetResponseMessage,
  RoleGrantPermissionRequestMessage,
  RoleMessage,
  RoleRevokePermissionRequestMessage,
  RolesMessage,
  UserAddRequestMessage,
  UserGrantRoleRequestMessage,
  UserRevokeRoleRequestMessage,
  UsersMessage,
} from "../codec/auth-messages.ts";
import type { LongReply } from "./long-reply.ts";
import type { HeaderOnly } from "../codec/messages.ts";
import { headerOf } from "./response-header.ts";
import type { Requester } from "../../../access/requester.ts";

/** A stored bcrypt or scrypt hash. bcrypt's cost ranges from 4 to 31. */
const PASSWORD_HASH =
  /^(\$2[aby]\$(?:0[4-9]|[12]\d|3[01])\$[./0-9A-Za-z]{53}|scrypt\$\d{1,6}\$[+/=0-9A-Za-z]{1,88}\$[+/=0-9A-Za-z]{1,88})$/;

function hashIn(base64: string): string {
  const hash = decodeBase64(base64);
  if (hash !== undefined && PASSWORD_HASH.test(hash)) return hash;
  throw errBadField("hashedPassword", "quorate: hashedPassword is not the base64 of a bcrypt or scrypt hash");
}

/** A permission that stands for an entry must be valid, and spelt as v1 would, so that revoking the entry finds it. */
function checkEntryIn(range: KeyRange): void {
  const entry = entryOfPermission(range);
  if (entry === undefined) return;
  const texts = textsOf(parseNewEntry(entry));
  if (texts.length > 1 || texts[0] !== entry) throw errBadField("perm.key", `quorate: grant this entry as ${texts.join(" and ")}`);
}

/** What the service needs from the rest of the server. */
export interface AuthHost extends SlicingHost {
  /** @throws QuorateError neededByApp if an app would stop with the tokens of this user */
  readonly checkNoAppDependsOn?: (name: string) => Promise<void>;
  /** Ends the scoped tokens that a user has made for themselves. */
  readonly endTokensOfPassword?: (name: string) => Promise<void>;
  /** Revokes the scoped tokens of a deleted user. Returns whether the user had obtained any for others. */
  readonly revokeDeletedUser?: (name: string) => Promise<boolean>;
  /** Called with the current state, before an administrator turns authentication on or off. @throws QuorateError to refuse that */
  readonly checkAuthSwitch?: ((enables: boolean) => void) | undefined;
}

/** etcd's messages have no field for this, so it comes from a header. */
export interface Forcing {
  /** Whether to skip the checks that protect an app. */
  readonly force: boolean;
}

export class AuthService {
  readonly #member: Member;
  readonly #authenticator: Authenticator;
  readonly #caller: Caller;
  readonly #host: AuthHost;

  /** @param member restricted to the caller's permissions */
  constructor(member: Member, authenticator: Authenticator, caller: Caller, host: AuthHost) {
    this.#member = member;
    this.#authenticator = authenticator;
    this.#caller = caller;
    this.#host = host;
  }

  enable(): Promise<HeaderOnly> {
    return this.#switch("enable");
  }

  disable(): Promise<HeaderOnly> {
    return this.#switch("disable");
  }

  /** Open to all callers, as in etcd: clients use it to find out whether they must authenticate. */
  async status(): Promise<AuthStatusResponseMessage> {
    await this.#member.readBarrier();
    const { enabled, revision } = this.#member.store.auth;
    return { header: headerOf(this.#member), enabled, authRevision: revision };
  }

  /** @throws QuorateError authNotEnabled, authFailed */
  async authenticate({ name, password }: NamePasswordMessage, requester?: Requester): Promise<AuthenticateResponseMessage> {
    const token = await this.#authenticator.authenticate(name, password, requester);
    return { header: headerOf(this.#member), token };
  }

  /** @throws QuorateError badField for a password hash that this store cannot verify; conflict for a password in an app */
  async userAdd({ name, password, options, hashedPassword }: UserAddRequestMessage, forcing: Forcing): Promise<HeaderOnly> {
    this.#checkAdmin(); // before the expensive hashing
    // A hash comes from an import or a restore, which copies users as they are.
    if (hashedPassword !== "") return this.#change({ op: "userAdd", name, hash: hashIn(hashedPassword) });
    const hash = options?.noPassword === true ? null : await this.#hash(password, forcing);
    return this.#change({ op: "userAdd", name, hash });
  }

  /** The deletion comes first, because it also works in a full store. Repeating the request completes a revocation that has failed. */
  async userDelete({ name }: NameMessage, { force }: Forcing): Promise<HeaderOnly> {
    if (!force) await this.#checkMayResign(name);
    if (!force && (await this.#mayDelete(name))) {
      checkNotAppUser(this.#member.store.auth, name);
      await this.#host.checkNoAppDependsOn?.(name);
    }
    const reply = await this.#change({ op: "userDelete", name }).catch((error: unknown) => {
      if (!isReason(error, "userNotFound")) throw error;
      return undefined;
    });
    const wasOwner = await this.#host.revokeDeletedUser?.(name);
    if (reply === undefined && wasOwner !== true) throw errUserNotFound();
    return reply ?? { header: headerOf(this.#member) };
  }

  /** Other deletions are left to the state machine, which refuses them as etcd does, and without naming any app. */
  async #mayDelete(name: string): Promise<boolean> {
    await this.#member.readBarrier();
    const { auth } = this.#member.store;
    const isAdmin = this.#caller.scope === undefined && isAdministrator(auth, this.#caller.user ?? "");
    return isAdmin && auth.user(name) !== undefined && !(auth.enabled && name === ROOT);
  }

  /** The password comes first, so that the old one cannot obtain further tokens. */
  async userChangePassword({ name, password }: NamePasswordMessage, forcing: Forcing): Promise<HeaderOnly> {
    this.#checkAdmin();
    const reply = await this.#change({ op: "userPassword", name, hash: await this.#hash(password, forcing) });
    await this.#host.endTokensOfPassword?.(name);
    return reply;
  }

  userGrant({ user, role }: UserGrantRoleRequestMessage): Promise<HeaderOnly> {
    return this.#change({ op: "userGrant", name: user, role });
  }

  async userRevoke({ name, role }: UserRevokeRoleRequestMessage): Promise<HeaderOnly> {
    if (role === ROOT) await this.#checkMayResign(name);
    return this.#change({ op: "userRevoke", name, role });
  }

  /** Users may read their own entry. */
  async userGet({ name }: NameMessage): Promise<RolesMessage | LongReply> {
    const auth = await this.#fresh();
    nameOf(this.#caller);
    if (!auth.enabled || nameOf(this.#caller) !== name) this.#checkAdmin();
    const user = auth.user(name);
    if (user === undefined) throw errUserNotFound();
    return userGetReply(headerOf(this.#member), user.roles, this.#host);
  }

  async userList(): Promise<UsersMessage | LongReply> {
    const auth = await this.#fresh();
    this.#checkAdmin();
    return userListReply(headerOf(this.#member), auth.userNames(), this.#host);
  }

  roleAdd({ name }: NameMessage): Promise<HeaderOnly> {
    return this.#change({ op: "roleAdd", name });
  }

  roleDelete({ role }: RoleMessage): Promise<HeaderOnly> {
    return this.#change({ op: "roleDelete", name: role });
  }

  /** Users may read their own roles. */
  async roleGet({ role: name }: RoleMessage): Promise<RoleGetResponseMessage | LongReply> {
    const auth = await this.#fresh();
    nameOf(this.#caller);
    const hasRole = auth.enabled && auth.user(nameOf(this.#caller))?.roles.includes(name) === true;
    if (!hasRole) this.#checkAdmin();
    const role = auth.role(name);
    if (role === undefined) throw errRoleNotFound();
    return roleGetReply(headerOf(this.#member), role.permissions, this.#host);
  }

  async roleList(): Promise<RolesMessage | LongReply> {
    const auth = await this.#fresh();
    this.#checkAdmin();
    return roleListReply(headerOf(this.#member), auth.roleNames(), this.#host);
  }

  async roleGrant({ name, perm }: RoleGrantPermissionRequestMessage): Promise<HeaderOnly> {
    this.#checkAdmin(); // before any error that reveals something
    if ((await this.#fresh()).role(name) === undefined) throw errRoleNotFound(); // before the permission is checked, as in etcd
    const type = PERMISSION_TYPES[perm?.permType ?? 0];
    if (perm === null) throw errBadField("perm", "etcdserver: permission not given");
    if (type === undefined) throw errBadField("perm.permType", `quorate: unknown permission type ${perm.permType}`);
    checkEntryIn({ key: perm.key, end: perm.rangeEnd });
    return this.#change({ op: "roleGrant", name, permission: { type, key: perm.key, end: perm.rangeEnd } });
  }

  roleRevoke({ role, key, rangeEnd }: RoleRevokePermissionRequestMessage): Promise<HeaderOnly> {
    return this.#change({ op: "roleRevoke", name: role, key, end: rangeEnd });
  }

  async #switch(op: "enable" | "disable"): Promise<HeaderOnly> {
    const { checkAuthSwitch } = this.#host;
    if (checkAuthSwitch !== undefined) {
      await this.#member.readBarrier();
      // Others get the usual refusal from the proposal.
      if (isAdministrator(this.#member.store.auth, this.#caller.user ?? "")) checkAuthSwitch(op === "enable");
    }
    return this.#change({ op });
  }

  /** Whether this is a namespace that can leave its logins to the default store. */
  get #hasDefaultStore(): boolean {
    return this.#authenticator.loginStores.length > 1;
  }

  async #hash(password: string, { force }: Forcing): Promise<string> {
    if (!force && this.#hasDefaultStore) checkUsesPasswords(await this.#fresh());
    return this.#authenticator.hash(password);
  }

  /** A caller who removes another administrator remains one, however it has signed in. */
  async #checkMayResign(name: string): Promise<void> {
    if (this.#hasDefaultStore && name === this.#caller.user) checkOtherAdministrator(await this.#fresh(), name);
  }

  async #change(change: AuthChange): Promise<HeaderOnly> {
    // Proposals are checked only while authentication is on, but turning it on again would complete the lockout.
    const { auth } = this.#member.store;
    if (!auth.enabled && this.#caller.user !== null) checkOwnerRole(auth, change);
    const { revision } = await this.#member.propose({ kind: "auth", change });
    return { header: headerOf(this.#member, revision) };
  }

  async #fresh(): Promise<Member["store"]["auth"]> {
    checkUnscoped(this.#caller);
    await this.#member.readBarrier();
    return this.#member.store.auth;
  }

  #checkAdmin(): void {
    this.#member.store.auth.checkAdmin(nameOf(this.#caller));
  }
}
