/**
 * A member restricted to one caller's permissions. Proposals carry the caller's name. Ranges of keys are checked when they are applied, all
 * other permissions before (before-proposing.ts, role-access.ts). Reads are checked immediately. It keeps nothing of a
 * request, so all requests with one scoped token share it.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { errAuthOldRevision, errInvalidAuthToken, errPermissionDenied, isQuorateError } from "../errors.ts";
import { overlay } from "../overlay.ts";
import { isSharedLease } from "../store/lease/shared-lease-ids.ts";
import type { CredentialCheck, Member, OnRevoked, PeerInfo, ProposalAttributes, ClusterChange } from "../replica/member.ts";
import type { CommandAuth } from "../store/auth/auth-change.ts";
import type { AuthView } from "../store/auth/auth-store.ts";
import type { Applied, CommandBody, KeyRange, LeaseId, RangeRequest, ResultOf, TxnRequest, TxnResult } from "../store/command.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import { LazyLease, keysToCheck } from "../store/lease/lease-keys.ts";
import { idsOf } from "../store/lease/lease-list.ts";
import type { StoreView } from "../store/store-view.ts";
import { touchTxn } from "../store/auth/touched-keys.ts";
import type { Need, Scope } from "../tokens/scope.ts";
import { type Caller, credentialCheckOf, nameOf } from "./caller.ts";
import { canRead, checkLease, checkProposal, checkUser, isAdministrator, leasesUsed } from "./before-proposing.ts";
import { checkOf, scopeAccess, userAccess } from "./lease-access.ts";
import { dependsOnLeases, proposerOf } from "./role-access.ts";
import { watchWhilePermitted } from "./watch-permission.ts";
import { checkRevocationList } from "./revoked-tokens.ts";
import { withAuthor } from "./schedule-author.ts";
import { FilteredV2Tree } from "./filtered-v2-tree.ts";
import { SecretFilter } from "./secret-filter.ts";
import { checkVerbs } from "./verb-access.ts";
import { ForwardingMember } from "../replica/forwarding.ts";

/** Commands that scoped tokens can allow. All others are refused. */
const SCOPED_COMMANDS: ReadonlySet<CommandBody["kind"]> = new Set<CommandBody["kind"]>([
  "put",
  "append",
  "delete",
  "txn",
  "add",
  "take",
  "v2",
  "leaseGrant",
  "leaseRevoke",
]);
/** Commands that require key permissions. Others require the role `root`, and for them the age of the token does not matter, as in etcd. */
const KEY_COMMANDS: ReadonlySet<CommandBody["kind"]> = new Set<CommandBody["kind"]>(["put", "append", "delete", "txn", "add", "take"]);

export class AuthorisedMember extends ForwardingMember {
  readonly #caller: Caller;
  /** Created on first use, because a write needs none. */
  #store: StoreView | undefined;
  readonly #checkCredentials: CredentialCheck | undefined;
  readonly #secrets: SecretFilter;

  constructor(member: Member, caller: Caller) {
    super(member);
    this.#caller = caller;
    this.#secrets = new SecretFilter(member.store, caller);
    this.#checkCredentials = credentialCheckOf(caller);
  }

  override get store(): StoreView {
    return (this.#store ??= authorisedStore(this.inner.store, this.#caller, this.#secrets));
  }

  override get onRevoked(): OnRevoked | undefined {
    return this.#caller.onRevoked;
  }

  /**
   * Users and roles may change between the proposal and its position in the log. The command is then proposed again and checked against the
   * new ones.
   */
  override async propose<B extends CommandBody>(body: B, attributes: ProposalAttributes = {}): Promise<Applied<ResultOf<B["kind"]>>> {
    const user = nameOf(this.#caller);
    const { store } = this.inner;
    const { session, author, isFromRecipe = false } = attributes;
    const isStale = this.#caller.scope === undefined ? undefined : this.#checkOrCatchUp(user, () => this.#checkScope(body, isFromRecipe));
    if (isStale !== undefined) await isStale;
    if (user !== "" || !store.auth.enabled) checkRevocationList(store, this.#caller, body);
    const authored = withAuthor(body, this.#caller, store.auth, isFromRecipe);
    const checkCredentials = this.#checkCredentials;
    if (!store.auth.enabled)
      return this.#filtered(this.#checkSecrets(body), this.inner.propose(authored, { session, author, auth: undefined, checkCredentials }));
    const known = KEY_COMMANDS.has(body.kind) ? this.#caller.revision : undefined;
    // A token can be newer than this member's roles, which decide about its grants in recipe terms.
    if ((known ?? 0) > store.auth.revision || dependsOnLeases(store.auth, user, body)) await this.inner.readBarrier();
    for (;;) {
      let auth: CommandAuth | undefined;
      let isFiltered = false;
      const behind = this.#checkOrCatchUp(user, () => {
        checkProposal(store, user, authored);
        const proposer = proposerOf(this.inner, user, body, isFromRecipe);
        isFiltered = this.#checkSecrets(body);
        const revision = known ?? store.auth.revision;
        auth = { user: proposer, revision: proposer === user ? revision : Math.min(revision, store.auth.revision) };
      });
      if (behind !== undefined) await behind;
      try {
        return await this.#filtered(isFiltered, this.inner.propose(authored, { session, author, auth, checkCredentials }));
      } catch (error) {
        if (known !== undefined || !isQuorateError(error) || error.reason !== "authOldRevision") throw error;
        await this.inner.readBarrier(); // so that this member knows the change
        if (this.#caller.isLoggedIn?.() === false) throw errInvalidAuthToken();
      }
    }
  }

  /** See `SecretFilter.checkTxn`. */
  #checkSecrets(body: CommandBody): boolean {
    return body.kind === "txn" && this.#secrets.checkTxn(body);
  }

  #filtered<A extends Applied>(isFiltered: boolean, proposal: Promise<A>): Promise<A> {
    return isFiltered ? proposal.then((applied) => ({ ...applied, result: this.#secrets.txn(applied.result as TxnResult) })) : proposal;
  }

  /** Runs a check. If it refuses a user or a token, this member may have stale permissions or keys, so it catches up and checks again. */
  #checkOrCatchUp(user: string, check: () => void): Promise<void> | undefined {
    try {
      check();
      return undefined;
    } catch (error) {
      const barrier = user === "" && this.#caller.scope === undefined ? undefined : this.inner.readBarrier();
      if (barrier === undefined) throw error;
      return barrier.then(check);
    }
  }

  /** Scopes only cover keys and the leases attached to them. Everything else is refused. */
  #checkScope(body: CommandBody, isFromRecipe: boolean): void {
    const { scope } = this.#caller;
    if (scope === undefined) return;
    if (!SCOPED_COMMANDS.has(body.kind)) throw errPermissionDenied();
    checkVerbs(this.inner, scopeAccess(scope), body, isFromRecipe);
    for (const lease of leasesUsed(body)) this.#checkScopeOfLease(scope, lease);
  }

  /** Requires access to all keys of the lease, as in etcd 3.7. */
  override async keepAlive(id: LeaseId, signal?: AbortSignal): Promise<number> {
    const { store } = this.inner;
    const user = nameOf(this.#caller);
    const { scope } = this.#caller;
    await this.#checkOrCatchUp(user, () => checkLease(store, user, id));
    if (scope !== undefined) this.#checkScopeOfLease(scope, id);
    return this.inner.keepAlive(id, signal, this.#checkCredentials);
  }

  #checkScopeOfLease(scope: Scope, id: LeaseId): void {
    if (isSharedLease(id)) return;
    for (const key of keysToCheck(this.inner.store.lease(id), checkOf(scopeAccess(scope), "write")))
      checkScope(scope, "write", { key, end: EMPTY });
  }

  override async leaseRemainingSeconds(id: LeaseId): Promise<number> {
    const { auth } = this.inner.store;
    const user = nameOf(this.#caller);
    await this.#checkOrCatchUp(user, () => checkUser(auth, user));
    return this.inner.leaseRemainingSeconds(id);
  }

  override async reconfigure(change: ClusterChange): Promise<PeerInfo | undefined> {
    checkAdmin(this.inner, this.#caller);
    return this.inner.reconfigure(change);
  }

  override snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    checkAdmin(this.inner, this.#caller);
    return this.inner.snapshot(write);
  }

  override async defragment(): Promise<void> {
    checkAdmin(this.inner, this.#caller);
    await this.inner.defragment();
  }
}

/** Requires the role `root`, without a scope. @throws QuorateError permissionDenied, invalidAuthToken, userEmpty */
export function checkAdmin(member: Member, caller: Caller): void {
  checkUnscoped(caller);
  member.store.auth.checkAdmin(nameOf(caller));
}

/** @throws QuorateError invalidAuthToken, authOldRevision, userEmpty, permissionDenied */
export function checkRead(auth: AuthView, caller: Caller, range: KeyRange): void {
  checkAccess(auth, caller, "read", range);
}

/** Requires an access by this member's state. @throws QuorateError invalidAuthToken, authOldRevision, userEmpty, permissionDenied */
export function checkAccess(auth: AuthView, caller: Caller, need: Need, range: KeyRange): void {
  const { revision } = caller;
  if (auth.enabled && revision !== undefined && revision < auth.revision) throw errAuthOldRevision();
  auth.checkRange(nameOf(caller), need, range);
  if (caller.scope !== undefined) checkScope(caller.scope, need, range);
}

/**
 * Requires a valid token. As in etcd, its auth revision must match: a member that has not applied that revision could decide wrongly.
 * @throws QuorateError invalidAuthToken, authOldRevision
 */
export function checkCurrent(auth: AuthView, caller: Caller): void {
  nameOf(caller);
  if (auth.enabled && caller.revision !== undefined && caller.revision !== auth.revision) throw errAuthOldRevision();
}

/** Whether a caller may read all keys of a range. */
export function mayRead(auth: AuthView, caller: Caller, range: KeyRange): boolean {
  const { revision, scope } = caller;
  if (auth.enabled && revision !== undefined && revision < auth.revision) return false;
  try {
    return auth.permits(nameOf(caller), "read", range) && scope?.permits("read", range) !== false;
  } catch (error) {
    if (isQuorateError(error)) return false;
    throw error;
  }
}

/** Refuses scoped tokens, for administration. @throws QuorateError permissionDenied */
export function checkUnscoped({ scope }: Caller): void {
  if (scope !== undefined) throw errPermissionDenied();
}

/** @throws QuorateError permissionDenied */
function checkScope(scope: Scope, need: Need, range: KeyRange): void {
  if (!scope.permits(need, range)) throw errPermissionDenied();
}

function authorisedStore(store: StoreView, caller: Caller, secrets: SecretFilter): StoreView {
  const checkKnown = (): void => checkCurrent(store.auth, caller);
  const isReadable = (key: Bytes): boolean =>
    canRead(store.auth, nameOf(caller), key) && (caller.scope === undefined || caller.scope.permits("read", { key, end: EMPTY }));
  const listLeases: StoreView["listLeases"] = (isShown) => {
    checkUnscoped(caller);
    const user = nameOf(caller);
    checkUser(store.auth, user);
    if (isAdministrator(store.auth, user)) return store.listLeases(isShown);
    return store.listLeases(
      (id) => isShown?.(id) !== false && keysToCheck(store.lease(id), checkOf(userAccess(store.auth, user), "read")).every(isReadable),
    );
  };
  const checkRange = (request: RangeRequest): void => {
    checkKnown();
    checkRead(store.auth, caller, request);
  };
  const checkTxn = (request: TxnRequest): void => {
    checkKnown();
    checkUser(store.auth, caller.user!); // a transaction without operations touches no keys
    store.auth.checkTxn(caller.user!, request);
    const { scope } = caller;
    if (scope !== undefined) touchTxn(request, (need, range) => checkScope(scope, need, range));
  };
  const checked: Partial<StoreView> = {
    range: (request, budget) => {
      checkRange(request);
      return secrets.checkRange(request) ? secrets.range(store.range(request, budget)) : store.range(request, budget);
    },
    openRange: (request) => {
      checkRange(request);
      return secrets.checkRange(request) ? secrets.openedRange(store.openRange(request)) : store.openRange(request);
    },
    readTxn: (request) => {
      checkTxn(request);
      return secrets.checkTxn(request) ? secrets.txn(store.readTxn(request)) : store.readTxn(request);
    },
    openTxn: (request) => {
      checkTxn(request);
      return secrets.checkTxn(request) ? secrets.openedTxn(store.openTxn(request)) : store.openTxn(request);
    },
    recorded: (session) => {
      const outcome = store.recorded?.(session);
      return outcome?.ok === true && outcome.result.op === "txn" ? { ...outcome, result: secrets.txn(outcome.result) } : outcome;
    },
    v2: new FilteredV2Tree(store, secrets),
    freezeVersions: () => {
      checkUnscoped(caller);
      store.auth.checkAdmin(nameOf(caller));
      return store.freezeVersions();
    },
    watch: (options) => {
      checkRead(store.auth, caller, options);
      return secrets.watcher(watchWhilePermitted(store, caller, options), options);
    },
    /** Only administrators see more of the author than the user name. */
    origin: (revision) => {
      const origin = store.origin(revision);
      const isAllowed = origin.author === null || (caller.scope === undefined && isAdministrator(store.auth, nameOf(caller)));
      return isAllowed ? origin : { ...origin, author: { user: origin.author.user, token: "", address: "", request: "" } };
    },
    /** Without the names of keys that the caller may not read. */
    lease: (id) => {
      checkUser(store.auth, nameOf(caller));
      const lease = store.lease(id);
      if (lease instanceof LazyLease) return lease.withKeys(isReadable);
      return lease === undefined || lease.keys.every(isReadable)
        ? lease
        : { ...lease, keys: lease.keys.filter(isReadable), isPartial: true };
    },
    /** Without leases that have such keys. */
    listLeases,
    leaseIds: () => idsOf(listLeases()),
  };
  return overlay(store, checked); // nothing else reads keys
}
