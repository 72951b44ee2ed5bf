/** Revokes scoped tokens, and looks them up in this member's copy of the revocation list (core/store/revocation-list.ts). */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { createdAt, keysUnder, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { randomLease } from "../recipes/session/session.ts";
import type { CommandBody, KeyRange, RangeRequest } from "../store/command.ts";
import { keysToCheck } from "../store/lease/lease-keys.ts";
import { REVOCATION_LIST, checkKeepsRevocations, countRevocations } from "../store/revocation-list.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { StoreView } from "../store/store-view.ts";
import { type AppToken, recordTokenUse } from "./token-use.ts";
import { isAdministrator } from "./before-proposing.ts";
import type { Caller } from "./caller.ts";
import { generationEndMs, readGenerations } from "./token-generations.ts";
import { parseGeneration } from "./token-id.ts";
import { isOwnerRevoked, readOwner } from "./token-owners.ts";

/** Tolerated clock skew between members. */
const MARGIN_SECONDS = 300;
/** The name in an entry is cut to this length, so that a full store accepts the entry. */
const NAME_CHARS_MAX = 100;

const LIST_PREFIX = [REVOCATION_LIST.key];

/** The entries of derived tokens. */
export const DERIVED_ENTRIES: KeyRange = keysUnder(`${REVOCATION_LIST.key}derived/` as Bytes);

/** Identifies a token, without its signature. */
export interface TokenRef {
  /** Of the issued token. Those derived from it share it. */
  readonly id: string;
  /** See `derivationOf`. Missing or empty for an issued token. */
  readonly derivation?: string | undefined;
  /** ID of the key that signed it. */
  readonly kid?: string | undefined;
}

/** A text that is unique to a token, and with which those of its descendants begin. */
export const pathOf = ({ id, derivation = "" }: TokenRef): string => encodeURIComponent(id) + derivation;

/** The `pathOf` the token that an entry revokes. */
export function pathInEntry(key: Bytes): string {
  const { key: prefix } = key.startsWith(DERIVED_ENTRIES.key) ? DERIVED_ENTRIES : REVOCATION_LIST;
  return key.slice(prefix.length);
}

/** The issued token, and each step from it to this token. */
export function lineageOf({ id, derivation }: TokenRef): TokenRef[] {
  // An administrator can store anything as the author of a job.
  const steps = typeof derivation === "string" ? derivation.split("/") : [""];
  return steps.map((_, last) => ({ id, derivation: steps.slice(0, last + 1).join("/") }));
}

/** The entries of the tokens that are derived from this one. */
export const entriesBelow = (token: TokenRef): KeyRange => keysUnder(`${DERIVED_ENTRIES.key}${pathOf(token)}/` as Bytes);

/** Whether the list has an entry for the token, or for one that it is derived from. */
export function isRevoked(store: StoreView, token: TokenRef): boolean {
  return lineageOf(token).some((one) => countRevocations(store, oneKey(keyOf(one))) > 0);
}

/**
 * Returns a check whether a token was revoked or has ended by rotation. It runs several times in every request.
 * @param ofApp if set, each check counts as a use of this token
 */
export function prepareRevocationCheck(
  member: { readonly store: StoreView },
  token: TokenRef,
  user: string,
  ofApp?: AppToken,
): (wallMs: number) => boolean {
  const { id } = token;
  const [ofIssued, ...ofDerived] = lineageOf(token).map((one) => readOf(oneKey(keyOf(one)), { countOnly: true }));
  const generation = parseGeneration(id);
  const endsOf = followRevocations(member, (store) => {
    const isListed = (request: RangeRequest): boolean => store.range(request).count > 0;
    const isIssuedRevoked = isOwnerRevoked(store, id) || isListed(ofIssued!) || hasPasswordEnded(store, token, user);
    const issuedEndMs = isIssuedRevoked ? -Infinity : generationEndMs(readGenerations(store, user), generation);
    return { issuedEndMs, isDerivedListed: ofDerived.some(isListed) };
  });
  return (wallMs) => {
    const { issuedEndMs, isDerivedListed } = endsOf();
    if (ofApp !== undefined) recordTokenUse(member.store, ofApp, issuedEndMs, wallMs);
    return isDerivedListed || wallMs >= issuedEndMs;
  };
}

/** Returns a function for the current result of `read`, which may read only keys of the list. It runs again after one of those has changed. */
export function followRevocations<T>(member: { readonly store: StoreView }, read: (store: StoreView) => T): () => T {
  let known: { readonly versions: object; readonly version: number; readonly result: T } | undefined;
  let checkedAt = -1;
  return () => {
    const { store } = member;
    // A snapshot replaces the versions, which then count from the start.
    const { revision, prefixVersions: versions } = store;
    if (known?.versions === versions && checkedAt === revision) return known.result;
    const version = versions.of(LIST_PREFIX);
    if (known?.versions !== versions || known.version !== version) known = { versions, version, result: read(store) };
    checkedAt = revision;
    return known.result;
  };
}

/** Whether a token was revoked: by itself, with one that it is derived from, with all of its user or its owner, or with all others. */
export function isTokenRevoked(store: StoreView, token: TokenRef, user = ""): boolean {
  const { id, kid } = token;
  return (
    kid !== store.auth.tokenKey?.id ||
    isRevoked(store, token) ||
    isOwnerRevoked(store, id) ||
    parseGeneration(id) < readGenerations(store, user).revokedBelow
  );
}

/** Whether a user has made the token for themselves, and has got a new password since. */
export function hasPasswordEnded(store: StoreView, { id }: TokenRef, user: string): boolean {
  const { selfIssuedBelow } = readGenerations(store, user);
  if (selfIssuedBelow === undefined) return false;
  const owner = readOwner(store, id);
  const isSelfIssued = owner === undefined || (owner.isOfMain && user === ROOT);
  return isSelfIssued && parseGeneration(id) < (selfIssuedBelow[owner?.name ?? ""] ?? 0);
}

/**
 * Revokes a token and all tokens derived from it. Writes nothing if it is revoked already. An expired token also gets an entry for a few
 * minutes, because its schedules, targets and subscriptions outlive it.
 * @param wallMs this member's wall clock; members check expiry against their own clocks, which may lag behind the store's time
 * @param by name of the revoking user, for information only
 */
export async function revokeToken(context: RecipeContext, token: TokenRef, expSeconds: number, wallMs: number, by: string): Promise<void> {
  const { store, host } = context;
  const key = keyOf(token);
  if ((await store.range(readOf(oneKey(key), { countOnly: true }))).count > 0) return;
  const ttlSeconds = Math.max(0, expSeconds - Math.floor(Math.min(wallMs, host.clockMs()) / 1_000)) + MARGIN_SECONDS;
  const lease = randomLease(context);
  const request = txnOf([createdAt(key, 0)], [putOp(key, utf8Encode(by.slice(0, NAME_CHARS_MAX)), lease)]);
  await store.txn({ ...request, extras: { grants: [{ id: lease, ttlSeconds, isImplicit: true }] } });
}

/**
 * Refuses a command that would change the list, unless it comes from an administrator without a scope. The state machine repeats this
 * check, because entries may be added before the command is applied. It knows users but not scopes, so an administrator's scoped token may
 * not delete a range that includes the list even while that is empty.
 * @throws QuorateError permissionDenied
 */
export function checkRevocationList(store: StoreView, { user, scope }: Caller, body: CommandBody): void {
  const isAdmin = isAdministrator(store.auth, user ?? "");
  if (isAdmin && scope === undefined) return;
  checkKeepsRevocations(
    body,
    (lease, access) => keysToCheck(store.lease(lease), access),
    () => (isAdmin && store.auth.enabled) || countRevocations(store) > 0,
  );
}

function keyOf(token: TokenRef): Bytes {
  const { key: prefix } = token.derivation ? DERIVED_ENTRIES : REVOCATION_LIST;
  return (prefix + pathOf(token)) as Bytes;
}
