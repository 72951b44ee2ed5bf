/**
 * Authenticates requests to a namespace, which has its own users. A new namespace has none and would be open to all. So while
 * authentication is on in the default store and off in the namespace, only administrators of the default store have access. The namespace of an
 * app stays that way with authentication on, except that it also accepts its own scoped tokens. So it needs no password of its own.
 */
import type { Eventually } from "../flow/eventually.ts";
import type { Member } from "../replica/member.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyRange } from "../store/command.ts";
import type { Credentials } from "./credentials.ts";
import type { Requester } from "./requester.ts";
import { isAppNamespace } from "./app-namespace.ts";
import { Authenticator, type AuthenticatorOptions, type Login, hasPassword } from "./authenticator.ts";
import { AuthorisedMember, checkAdmin, checkRead } from "./authorised-member.ts";
import { isAdministrator } from "./before-proposing.ts";
import { type Caller, type ResolvedCaller, formatPermissionsKey } from "./caller.ts";
import { type VerifiedToken, scopedTokenIn } from "./scoped-tokens.ts";

export interface NamespaceAuthenticatorOptions extends AuthenticatorOptions {
  /** The default store and its authenticator. */
  readonly main: { readonly member: Member; readonly authenticator: Authenticator };
}

const REFUSED: Caller = { user: null };

export class NamespaceAuthenticator extends Authenticator {
  readonly #member: Member;
  readonly #main: NamespaceAuthenticatorOptions["main"];

  constructor(options: NamespaceAuthenticatorOptions) {
    super(options);
    this.#member = options.member;
    this.#main = options.main;
  }

  get #isGuarded(): boolean {
    const { auth } = this.#member.store;
    return this.#main.member.store.auth.enabled && (!auth.enabled || isAppNamespace(auth));
  }

  /** Whether the default store authenticates a request. */
  #usesMain(request: Credentials): boolean {
    if (!this.#isGuarded) return false;
    if (!this.#member.store.auth.enabled) return true;
    return request.header("authorization") === undefined ? Boolean(request.certificateName) : scopedTokenIn(request) === undefined;
  }

  #admit(caller: Caller): Caller {
    try {
      checkAdmin(this.#main.member, caller);
    } catch {
      return REFUSED;
    }
    const { auth } = this.#main.member.store;
    const own = this.#member.store.auth;
    const isAdmitted = (): boolean => caller.isCurrent?.() !== false && isAdministrator(auth, caller.user!);
    const session = caller.onRevoked && { onRevoked: caller.onRevoked };
    if (own.enabled && isAppNamespace(own))
      return {
        user: ROOT,
        mainUser: caller.user!,
        ...(caller.identity && { identity: caller.identity }), // it limits the lifetime of tokens
        ...(caller.isLoggedIn && { isLoggedIn: caller.isLoggedIn }),
        ...session,
        isCurrent: () => auth.enabled && isAppNamespace(own) && isAdmitted(),
      };
    // An anonymous caller, with the access that the namespace grants while its authentication is off, for as long as it is an administrator.
    return { user: "", ...session, isCurrent: isAdmitted };
  }

  /**
   * Permissions are checked on each use, because authentication can be enabled at any time.
   * @param caller a user of the default store
   */
  #memberAs(caller: Caller, request: Credentials): Member {
    return this.signedBy(caller, request, new AuthorisedMember(this.#member, this.#admit(caller)));
  }

  override prepare(request: Credentials): Promise<void> | undefined {
    return this.#usesMain(request) ? this.#main.authenticator.prepare(request) : super.prepare(request);
  }

  /**
   * While the namespace is guarded, the default store checks the password and issues the token. Its other users are refused here, because
   * a client whose fresh token is refused would log in again and again. An app also takes one of its tokens as the password of that
   * token's user, for etcd clients such as CoreDNS, which can only log in.
   * @throws QuorateError permissionDenied, and as `Authenticator.authenticate`
   */
  override async authenticate(name: string, password: string, requester?: Requester): Promise<string> {
    if (!this.#isGuarded) return super.authenticate(name, password, requester);
    if (await this.#isOwnTokenOf(name, password)) return password;
    const token = await this.#main.authenticator.authenticate(name, password, requester);
    checkAdmin(this.#main.member, { user: name });
    return token;
  }

  async #isOwnTokenOf(user: string, token: string): Promise<boolean> {
    const request: Credentials = { header: (name) => (name === "authorization" ? token : undefined) };
    if (this.#usesMain(request)) return false;
    await super.prepare(request);
    return super.callerOf(request).user === user;
  }

  override loginOf(request: Credentials): Promise<Login> {
    return this.#usesMain(request) ? this.#main.authenticator.loginOf(request) : super.loginOf(request);
  }

  override get loginStores(): readonly Member[] {
    return [this.#member, this.#main.member];
  }

  override acceptPassword(request: Credentials): Promise<void> {
    return this.#usesMain(request) ? this.#main.authenticator.acceptPassword(request) : super.acceptPassword(request);
  }

  override hasUserCertificate(request: Credentials): boolean {
    return this.#usesMain(request) ? this.#main.authenticator.hasUserCertificate(request) : super.hasUserCertificate(request);
  }

  override callerOf(request: Credentials): Caller {
    return this.#usesMain(request) ? this.#admit(this.#main.authenticator.callerOf(request)) : super.callerOf(request);
  }

  override async basicCaller(request: Credentials): Promise<Caller> {
    return this.#usesMain(request) ? this.#admit(await this.#main.authenticator.basicCaller(request)) : super.basicCaller(request);
  }

  override memberFor(request: Credentials): Member {
    return this.#usesMain(request) ? this.#memberAs(this.#main.authenticator.callerOf(request), request) : super.memberFor(request);
  }

  override basicMemberFor(request: Credentials): Member | Promise<Member> {
    if (!this.#usesMain(request)) return super.basicMemberFor(request);
    return this.#main.authenticator.basicCaller(request).then((caller) => this.#memberAs(caller, request));
  }

  protected override cachedToken(request: Credentials): VerifiedToken | undefined {
    return !this.#member.store.auth.enabled && this.#isGuarded ? undefined : super.cachedToken(request);
  }

  protected override resolvePrepared(request: Credentials): Eventually<ResolvedCaller> {
    return this.#usesMain(request) ? this.#resolveAdministrator(request) : super.resolvePrepared(request);
  }

  async #resolveAdministrator(request: Credentials): Promise<ResolvedCaller> {
    const { authenticator } = this.#main;
    const mainCaller = hasPassword(request) ? await authenticator.basicCaller(request) : authenticator.callerOf(request);
    const caller = this.#admit(mainCaller);
    // All administrators are one user here, but each can lose the role. The namespace may also have a user of the same name.
    const permissionsKey = caller === REFUSED ? formatPermissionsKey(caller) : `main ${caller.user} ${formatPermissionsKey(mainCaller)}`;
    return { caller, member: this.#memberAs(mainCaller, request), permissionsKey, author: mainCaller };
  }

  override checkRead(request: Credentials, range: KeyRange): void {
    if (this.#usesMain(request)) checkRead(this.#member.store.auth, this.callerOf(request), range);
    else super.checkRead(request, range);
  }
}
