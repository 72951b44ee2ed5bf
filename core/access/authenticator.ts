/**
 * Authenticates requests by token, certificate, or name and password. While authentication is off, requests are not checked and cost
 * nothing extra.
 *
 * Each API has one way to get a `Member` that is restricted to its caller:
 *
 *     v1                  resolveCaller, or resolveForwarded if another member has authenticated the caller
 *     v2                  basicMemberFor
 *     v3, one request     prepare, then memberFor
 *     v3, a stream        prepare, then streamMemberFor
 *
 * Only v3 takes two steps, so that a request with nothing to wait for needs no promise. `callerOf` and `checkRead` are second steps too.
 *
 * A login returns a simple token (simple-tokens.ts), or a signed one if signing keys are configured (signed-tokens.ts). The
 * console exchanges it for a session (session-tokens.ts).
 */
import { decodeBase64 } from "../bytes/base64.ts";
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { utf8Decode } from "../bytes/utf8.ts";
import { errAuthFailed, errAuthNotEnabled, errNoLeader } from "../errors.ts";
import { errStalled } from "../replica/cluster/leadership.ts";
import type { Member } from "../replica/member.ts";
import type { Credentials } from "./credentials.ts";
import { CacheBudget, TextCache } from "../flow/text-cache.ts";
import type { KeyRange } from "../store/command.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import { isSessionToken } from "../tokens/session-mark.ts";
import { type Eventually, andThen } from "../flow/eventually.ts";
import type { QueueMeters } from "../flow/queue-meter.ts";
import { Semaphore } from "../flow/semaphore.ts";
import { type Audit, AuditedMember } from "./audited-member.ts";
import { AuthoredMember } from "./authored-member.ts";
import { AuthorisedMember, checkRead } from "./authorised-member.ts";
import { type Caller, type ResolvedCaller, authorName, formatPermissionsKey } from "./caller.ts";
import { CONCURRENT_PASSWORD_CHECKS, limitPasswordCheck } from "./password-checks.ts";
import type { PlatformIdentities, PlatformIdentity } from "./platform-identities.ts";
import { RevocationMonitor } from "./revocation-monitor.ts";
import { ScopedTokenReader, type VerifiedToken, bareTokenIn, isValidFor, scopedTokenIn } from "./scoped-tokens.ts";
import { type Session, sessionVerifier } from "./session-tokens.ts";
import { SignedTokenReader, type SignedToken, type SignedTokens } from "./signed-tokens.ts";
import { SimpleTokens, isSimpleToken } from "./simple-tokens.ts";
import type { Requester } from "./requester.ts";
import { type ForwardedCaller, ForwardedCallers } from "./forwarded-caller.ts";

/** Slow password hashing, off the event loop. */
export interface Passwords {
  hash(password: string): Promise<string>;
  matches(password: string, hash: string): Promise<boolean>;
}

export interface AuthenticatorOptions {
  readonly member: Member;
  readonly passwords: Passwords;
  /** Returns unpredictable text of letters and digits. */
  readonly randomToken: () => string;
  readonly monotonicMs: () => number;
  /** Milliseconds since 1970. */
  readonly wallMs: () => number;
  /** Default: simple tokens. */
  readonly signedTokens?: SignedTokens | undefined;
  /** Platforms whose jobs and functions may sign in with their workload identity. Default: none. */
  readonly identities?: PlatformIdentities | undefined;
  /** Whether `certificateName` comes from the host itself, which knows the user, and not from a certificate. Default: no. */
  readonly hostNamesUsers?: boolean | undefined;
  /** Called for each change that a client requests. Without it, auditing costs nothing. */
  readonly audit?: Audit | undefined;
  /** A simple token expires when it has not been used for this time. Default: five minutes, as in etcd. */
  readonly tokenIdleMs?: number | undefined;
  /** Whether requests are refused for now, because authentication is about to be enabled. Default: never. */
  readonly isLocked?: (() => boolean) | undefined;
  readonly meters?: QueueMeters;
}

const ANONYMOUS: Caller = { user: "" };
const REFUSED: Caller = { user: null };
/** Anybody can attempt a login, so the name must not make its audit record large. */
const AUDITED_NAME_CHARS_MAX = 256;
/** Cache budget for clients that send a password with every request. */
const BASIC_BUDGET = new CacheBudget(2 * 1024 * 1024);

/** Whether a request uses basic authentication. */
export function hasPassword(request: Pick<Credentials, "header">): boolean {
  return /^basic /i.test(request.header("authorization") ?? "");
}

function sessionTokenIn(request: Credentials): string | undefined {
  const token = bareTokenIn(request);
  return token !== undefined && isSessionToken(token) ? token : undefined;
}

/** A caller, and the store that has its user. */
export interface Login {
  readonly member: Member;
  readonly caller: Caller;
}

export class Authenticator {
  readonly #options: AuthenticatorOptions;
  readonly #signed: SignedTokenReader<SignedToken> | null;
  readonly #identities: SignedTokenReader<PlatformIdentity> | null;
  readonly #scoped: ScopedTokenReader;
  readonly #sessions: SignedTokenReader<Session>;
  readonly #forwarded: ForwardedCallers;
  readonly #simple: SimpleTokens;
  /** Shared by all anonymous requests, which are the majority while authentication is off. */
  readonly #anonymous: Member;
  readonly #basic = new TextCache<{ readonly user: string; readonly hash: string }>(BASIC_BUDGET);
  /** See `acceptPassword`. */
  readonly #byPassword = new WeakMap<Credentials, Caller>();
  /** Requests with a wrong password. One that is authenticated several times is checked and audited once. */
  readonly #refused = new WeakSet<Credentials>();
  readonly #checks: Semaphore;
  /** Hash that matches no user. It is checked for unknown users if the administrator has no password. */
  #dummyHash: Promise<string> | null = null;

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
    this.#checks = new Semaphore(CONCURRENT_PASSWORD_CHECKS, options.meters?.passwords);
    this.#signed = options.signedTokens === undefined ? null : new SignedTokenReader(options.signedTokens);
    this.#identities = options.identities === undefined ? null : new SignedTokenReader(options.identities);
    const revocations = new RevocationMonitor(() => options.member.store);
    const verifying = { member: options.member, revocations, wallMs: options.wallMs, caughtUp: () => this.#caughtUp() };
    this.#scoped = new ScopedTokenReader({ ...verifying, key: () => options.member.store.auth.tokenKey });
    this.#sessions = new SignedTokenReader(sessionVerifier(verifying));
    this.#forwarded = new ForwardedCallers(options.member, options.wallMs, options.audit !== undefined);
    this.#simple = new SimpleTokens(options);
    this.#anonymous = new AuthorisedMember(options.member, ANONYMOUS);
    options.member.store.auth.listen({
      token: (token, user) => this.#simple.add(token, user),
      revoked: (user) => {
        this.#simple.revoke(user);
        this.#basic.clear();
        if (user === null) revocations.checkAll(); // a snapshot may have replaced the key
      },
      keyReplaced: () => revocations.checkAll(),
    });
  }

  // ---- v3

  /**
   * The first step: verifies a token, or waits until this member knows it.
   * @returns undefined if there is nothing to wait for
   * @throws QuorateError issuerAway; noLeader while the store is locked or a stalled member does not know the token, so that clients try
   *   again
   */
  prepare(request: Credentials): Promise<void> | undefined {
    if (this.#isLocked) return Promise.reject(errNoLeader());
    return this.#verifyToken(request)?.then(() => {
      // The token may be newer than the state of this member.
      if (this.#options.member.status().isStalled === true && this.callerOf(request).user === null) throw errStalled({ isUnsent: true });
    });
  }

  #verifyToken(request: Credentials): Promise<void> | undefined {
    const scoped = scopedTokenIn(request);
    if (scoped !== undefined) return this.#scoped.prepare(request, scoped);
    const session = sessionTokenIn(request);
    if (session !== undefined) return this.#sessions.prepare(request, session);
    const identity = this.#identityIn(request);
    if (identity !== undefined) return this.#identities!.prepare(request, identity);
    if (this.#signed === null) return this.#awaitToken(request);
    const token = request.header("authorization");
    return token === undefined ? undefined : this.#signed.prepare(request, token);
  }

  /**
   * Clients rotate between members, so a simple token just issued by another member may not have arrived here yet. For an unknown token,
   * this member first catches up with the commit index. (etcd waits for the index in the token.)
   */
  #awaitToken(request: Credentials): Promise<void> | undefined {
    const token = request.header("authorization");
    if (token === undefined || this.#simple.has(token) || !isSimpleToken(token)) return undefined;
    return this.#caughtUp();
  }

  /**
   * Replaces `prepare` for a request with basic authentication. Unlike a login, it needs no leader.
   * @throws QuorateError authFailed, tooManyRequests, waitCanceled; noLeader while the store is locked
   */
  async acceptPassword(request: Credentials): Promise<void> {
    if (this.#isLocked) throw errNoLeader();
    const { auth } = this.#options.member.store;
    const caller = auth.enabled ? await this.basicCaller(request) : ANONYMOUS;
    if (auth.enabled && caller.user === "") throw errAuthFailed();
    this.#byPassword.set(request, caller);
  }

  /** Whether authentication is on. */
  get isEnabled(): boolean {
    return this.#options.member.store.auth.enabled;
  }

  /**
   * Returns the member restricted to the client's permissions, or the member itself while authentication is off. An unknown token is
   * refused even then, as in etcd 3.4, because the client expects to act as a specific user.
   */
  memberFor(request: Credentials): Member {
    const { member, hostNamesUsers = false } = this.#options;
    const { enabled } = member.store.auth;
    const isOpen = !enabled && !hostNamesUsers && !this.#isLocked;
    if (isOpen && request.header("authorization") === undefined) return this.signedBy(ANONYMOUS, request, member);
    const caller = this.callerOf(request);
    const needsChecks = enabled || caller.user === null || caller.scope !== undefined;
    return this.signedBy(caller, request, needsChecks ? new AuthorisedMember(member, caller) : member);
  }

  /**
   * Like `memberFor`, for a stream of requests. Its client is authenticated once, because a stream can last longer than a token, and again
   * when authentication has been turned on or off.
   */
  streamMemberFor(request: Credentials): () => Member {
    const { auth } = this.#options.member.store;
    let [member, enabled] = [this.memberFor(request), auth.enabled];
    return () => {
      if (auth.enabled !== enabled) [member, enabled] = [this.memberFor(request), auth.enabled];
      return member;
    };
  }

  /**
   * Whether a JSON gateway request has a client certificate that identifies a user in other APIs. The gateway only supports tokens. etcd's
   * gateway is itself a gRPC client, so etcd refuses such requests rather than run them as a different user. So does this server.
   */
  hasUserCertificate(request: Credentials): boolean {
    const { member, hostNamesUsers = false } = this.#options;
    return !hostNamesUsers && member.store.auth.enabled && request.certificateName !== undefined && request.certificateName !== "";
  }

  /**
   * The user of a request: by the token in the header `authorization`, as in etcd's gateway, or without one by the client's certificate.
   */
  callerOf(request: Credentials): Caller {
    if (this.#isLocked) return REFUSED;
    const token = request.header("authorization");
    if (token === undefined || this.#isForHostApp(request, token)) return { user: request.certificateName ?? "" };
    const byPassword = this.#byPassword.get(request);
    if (byPassword !== undefined) return byPassword;
    if (scopedTokenIn(request) !== undefined) return this.#scoped.callerOf(request);
    const session = this.#sessions.of(request)?.caller;
    if (session !== undefined) return session.isCurrent() ? session : REFUSED;
    const identity = this.#identities?.of(request) ?? undefined;
    if (identity !== undefined) return { user: identity.user, identity, ...(identity.scope && { scope: identity.scope }) };
    if (this.#signed !== null) return this.#signed.of(request) ?? { user: null };
    return this.#simple.callerOf(token);
  }

  /**
   * While authentication is off, a bearer token that cannot be one of this store's is meant for middleware or a proxy, and is ignored.
   * etcd's clients send their tokens without `Bearer`, so they still learn that a token is stale.
   */
  #isForHostApp(request: Credentials, header: string): boolean {
    if (this.#options.member.store.auth.enabled || !(request.isBearer ?? /^bearer /i.test(header))) return false;
    const token = bareTokenIn(request)!;
    const isLoginToken = this.#signed === null ? isSimpleToken(token) : token.split(".").length === 3;
    return !isLoginToken && !isSessionToken(token) && !this.#hasUniversalToken(request);
  }

  /** @throws QuorateError userEmpty, invalidAuthToken, permissionDenied */
  checkRead(request: Credentials, range: KeyRange): void {
    const { auth } = this.#options.member.store;
    if (auth.enabled || this.#isLocked || request.header("authorization") !== undefined) checkRead(auth, this.callerOf(request), range);
  }

  // ---- v1

  /**
   * Accepts tokens, certificates and passwords. A password is ignored while authentication is off. A request may still be waiting,
   * streaming or opening watches when authentication gets enabled, so its member checks permissions from then on.
   * @throws QuorateError as `prepare` and `basicCaller`
   */
  resolveCaller(request: Credentials): Eventually<ResolvedCaller> {
    const known = this.cachedToken(request);
    if (known === undefined || !isValidFor(known, request)) return andThen(this.prepare(request), () => this.resolvePrepared(request));
    const { caller, member } = known;
    return { caller, member: this.signedBy(caller, request, member), permissionsKey: caller.permissionsKey };
  }

  /** The scoped token of a request, if this store accepts such tokens now and has verified it before. */
  protected cachedToken(request: Credentials): VerifiedToken | undefined {
    const token = bareTokenIn(request);
    return token === undefined || this.#isLocked ? undefined : this.#scoped.cached(token);
  }

  protected resolvePrepared(request: Credentials): Eventually<ResolvedCaller> {
    const usesPassword = hasPassword(request) && !this.#isLocked;
    const found = !usesPassword ? this.callerOf(request) : this.isEnabled ? this.basicCaller(request) : ANONYMOUS;
    return andThen(found, (caller) =>
      this.#withMember({ caller, permissionsKey: caller.permissionsKey ?? formatPermissionsKey(caller) }, request),
    );
  }

  #withMember({ caller, author = caller, permissionsKey }: ForwardedCaller, request: Credentials): ResolvedCaller {
    const restricted = permissionsKey === "" ? this.#anonymous : new AuthorisedMember(this.#options.member, caller);
    return { caller, member: this.signedBy(author, request, restricted), permissionsKey };
  }

  /** See `ForwardedCallers.format`. */
  describeCaller(caller: ForwardedCaller): Bytes | undefined {
    return this.#forwarded.format(caller);
  }

  /** Like `resolveCaller`, for a caller that another member has authenticated. @returns undefined as `ForwardedCallers.parse` does */
  resolveForwarded(description: Bytes, request: Credentials): ResolvedCaller | undefined {
    const caller = this.#forwarded.parse(description);
    return caller && this.#withMember(caller, request);
  }

  // ---- v2, and passwords in other APIs

  /** The member restricted to the user of `basicCaller`, or the member itself while authentication is off. */
  basicMemberFor(request: Credentials): Member | Promise<Member> {
    const { member } = this.#options;
    if (this.#isLocked) return Promise.reject(errNoLeader());
    if (!member.store.auth.enabled && !this.#hasUniversalToken(request)) return this.signedBy(ANONYMOUS, request, member);
    return this.basicCaller(request).then((caller) => this.signedBy(caller, request, new AuthorisedMember(member, caller)));
  }

  /**
   * The user of a request by name and password, as in v2; without them, by the client's certificate.
   * @returns a caller without a name if there are no credentials, or wrong ones
   * @throws QuorateError tooManyRequests, waitCanceled
   */
  async basicCaller(request: Credentials): Promise<Caller> {
    if (this.#isLocked) throw errNoLeader();
    const header = request.header("authorization");
    if (header === undefined) return { user: request.certificateName ?? "" };
    if (this.#hasUniversalToken(request)) {
      await this.prepare(request);
      return this.callerOf(request);
    }
    const { auth } = this.#options.member.store;
    const known = (): Caller | undefined => {
      const found = this.#basic.get(header);
      const isLoggedIn = (): boolean => auth.user(found!.user)?.hash === found!.hash;
      return found !== undefined && isLoggedIn() ? { user: found.user, isLoggedIn } : undefined;
    };
    const caller = known();
    if (caller !== undefined) return caller;
    const [, encoded] = /^basic (.*)$/i.exec(header) ?? [];
    const text = utf8Decode(decodeBase64(encoded ?? "") ?? EMPTY);
    const colon = text.indexOf(":");
    const original = request.original ?? request;
    if (colon < 0 || this.#refused.has(original)) return ANONYMOUS;
    const [user, password] = [text.slice(0, colon), text.slice(colon + 1)];
    const check = async (): Promise<Caller> => {
      const hash = await this.#check(user, password, request).catch(() => null);
      if (hash === null) {
        this.#refused.add(original);
        return ANONYMOUS;
      }
      this.#basic.set(header, { user, hash }, text.length);
      return known() ?? { user, isLoggedIn: () => false }; // the password changed during the check
    };
    // After a restart, hundreds of clients with the same password wait here together.
    return limitPasswordCheck(this.#checks, request, async () => known() ?? check());
  }

  // ---- logins

  /**
   * Checks a password and issues a token. The token of the request itself does not matter: clients send the expired one that they want to
   * replace.
   * @throws QuorateError authNotEnabled, authFailed, verifyOnly, tooManyRequests, waitCanceled
   */
  async authenticate(name: string, password: string, requester?: Requester): Promise<string> {
    const { member, randomToken, signedTokens } = this.#options;
    if (member.store.auth.enabled) await member.readBarrier();
    // It may just have been enabled through another member. Without a leader, waiting would block the client's serializable reads.
    else if (member.status().leaderId !== "0") await this.#caughtUp();
    if (!member.store.auth.enabled) throw errAuthNotEnabled();
    const hash = await limitPasswordCheck(this.#checks, requester, () => this.#check(name, password, requester));
    if (signedTokens !== undefined) {
      const { auth } = member.store;
      if (auth.user(name)?.hash !== hash) throw errAuthFailed(); // the password changed after the check
      return signedTokens.sign(name, auth.revision);
    }
    const token = `${randomToken()}.${member.status().appliedIndex}`;
    await member.propose({ kind: "auth", change: { op: "token", name, token, hash } });
    return token;
  }

  /** Like `resolveCaller`, but as the store that has the user sees the caller. @throws QuorateError as `resolveCaller` */
  async loginOf(request: Credentials): Promise<Login> {
    return { member: this.#options.member, caller: (await this.resolveCaller(request)).caller };
  }

  /** The stores whose users can sign in here. */
  get loginStores(): readonly Member[] {
    return [this.#options.member];
  }

  hash(password: string): Promise<string> {
    return limitPasswordCheck(this.#checks, undefined, () => this.#options.passwords.hash(password));
  }

  /** @returns the hash that the password matches. @throws QuorateError authFailed */
  async #check(name: string, password: string, requester: Requester | undefined): Promise<string> {
    const { member, passwords, audit } = this.#options;
    const { auth } = member.store;
    const hash = auth.user(name)?.hash ?? null;
    this.#dummyHash ??= passwords.hash("nobody has this password");
    // Use root's hash for unknown users so that timing matches: hashes imported from etcd have a different cost than ours.
    const against = hash ?? auth.user(ROOT)?.hash ?? (await this.#dummyHash);
    const matches = await passwords.matches(password, against);
    if (matches && hash !== null) return hash;
    // Each record follows a password check, so the limit on those also limits the rate of records.
    const subject = name.slice(0, AUDITED_NAME_CHARS_MAX);
    if (auth.enabled) audit?.({ ...requester?.source, user: "", operation: "authenticate", subject, error: "authFailed" });
    throw errAuthFailed();
  }

  // ---- shared by all APIs

  get #isLocked(): boolean {
    return this.#options.isLocked?.() === true;
  }

  /** Wraps a member so that changes are attributed to the caller, in the store and in the audit log. */
  protected signedBy(caller: Caller, request: Credentials, member: Member): Member {
    const { audit } = this.#options;
    const authored = new AuthoredMember(member, request, caller);
    if (audit === undefined) return authored;
    const { tokenId, identity } = caller;
    const tokenOwner = caller.tokenOwner?.();
    const token = tokenId === undefined ? {} : { scoped: true as const, tokenId, ...(tokenOwner !== undefined && { tokenOwner }) };
    const means = identity === undefined ? token : { identity: identity.subject };
    const client = { ...request.source, user: authorName(caller), ...means };
    return new AuditedMember(authored, audit, client, this.#options.member.store);
  }

  /** The platform identity token in the `authorization` header, with or without `Bearer`. */
  #identityIn(request: Credentials): string | undefined {
    const { identities } = this.#options;
    const token = identities === undefined ? undefined : bareTokenIn(request);
    return token !== undefined && identities!.isFromPlatform(token) ? token : undefined;
  }

  /** Whether a request has a token that every API accepts, even where etcd only supports basic authentication. */
  #hasUniversalToken(request: Credentials): boolean {
    return scopedTokenIn(request) !== undefined || this.#identityIn(request) !== undefined;
  }

  /** If this fails, the caller continues with the local state: an unknown token, for example, is refused. */
  #caughtUp(): Promise<void> | undefined {
    return this.#options.member.readBarrier()?.catch(() => {});
  }
}
