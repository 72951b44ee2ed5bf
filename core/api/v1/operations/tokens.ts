/** Operations for scoped tokens: see core/tokens. */
import * as z from "zod";
import { QuorateError, errBadField, errInvalidAuthToken, errUserNotFound, isQuorateError, isReason } from "../../../errors.ts";
import { afterWrite } from "../../../recipes/retry.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { REVOCATIONS_WHEN_FULL_MAX, countRevocations } from "../../../store/revocation-list.ts";
import type { StoreView } from "../../../store/store-view.ts";
import { checkAdmin } from "../../../access/authorised-member.ts";
import { checkUser, isAdministrator } from "../../../access/before-proposing.ts";
import { type Caller, nameOf } from "../../../access/caller.ts";
import { admitDerivedRevocation } from "../../../access/derived-revocations.ts";
import { TEMPORARY_MS_MAX } from "../../../access/app-token.ts";
import { type TokenRef, isRevoked, pathOf, prepareRevocationCheck, revokeToken } from "../../../access/revoked-tokens.ts";
import { scopedTokenIn } from "../../../access/scoped-tokens.ts";
import { rotateGenerations, updateGenerations } from "../../../access/token-generations.ts";
import { expiryIn, mayBeOfStore } from "../../../access/token-id.ts";
import { TokenIssuer, storeIdOf } from "../../../access/token-issuer.ts";
import { isOwnerRevoked, registerOwner } from "../../../access/token-owners.ts";
import { identifyCaller } from "../framework/callers.ts";
import { RequestCredentials } from "../framework/request-credentials.ts";
import type { V1Services } from "../framework/services.ts";
import { checkNoAppDependsOn } from "../../../leader/dependent-apps.ts";
import { contextAs } from "../../../leader/runner-context.ts";
import { revokeUserTokens, stopRevokedJobs } from "../../../leader/revoke-user.ts";
import { durationField } from "../framework/fields.ts";
import { operation } from "../framework/operation.ts";
import { empty, json } from "../framework/reply.ts";
import { GROUPS } from "./operation-groups.ts";

const create = operation("POST", "/v1/tokens", () => ({
  group: GROUPS.tokens,
  repeat: "none", // a recorded reply would store the token
  summary: "Creates a scoped token, with a subset of its user's permissions.",
  description:
    "Entries of `allow` have the form `kind:name:verbs`, such as `locks:deploy-*:acquire` or `kv:/app/*:read,write`. The holder of a token can derive a narrower one from it without a request.",
  body: z.strictObject({
    allow: z.array(z.string()).min(1),
    ttl: durationField,
    user: z.string().min(1).optional().describe("Create the token for this user. Requires the role `root`."),
    overlap: durationField
      .optional()
      .describe("With `user`: all earlier tokens of that user expire after this time, such as `24h`. Their jobs keep running."),
    act: z
      .strictObject({
        method: z.enum(["GET", "PUT", "POST", "PATCH", "DELETE"]),
        path: z.string().startsWith("/v1/", "must start with /v1/"),
      })
      .optional()
      .describe("Allow only this request: its method, and its path with the query."),
  }),
  replies: {
    201: {
      description: "The token.",
      schema: z.object({
        token: z.string(),
        id: z.string().describe("Revokes this token and those derived from it."),
        expiresAt: z.int().describe("In milliseconds since 1970."),
      }),
    },
  },
  handle: async (call) => {
    const { member, services } = call;
    const { allow, ttl, act, user, overlap } = call.body;
    if (ttl === 0) throw errBadField("ttl", "ttl: must be above 0, or the token has expired before you get it");
    const caller = await identifyCaller(call);
    if (user !== undefined) {
      await checkManagesTokens(services, caller);
      if (services.member.store.auth.user(user) === undefined) throw errUserNotFound();
    } else if (overlap !== undefined) throw errBadField("overlap", "overlap: requires user");
    const register =
      user === undefined ? undefined : (expiresAtMs: number, tag: string) => registerToken(services, user, { expiresAtMs, tag, overlap });
    const ownerTag = (): Promise<string> => recordOwner(services, caller, user);
    // An identity limits the lifetime of its tokens, also of those for another user.
    const subject = user === undefined ? caller : { user, ...(caller.identity && { identity: caller.identity }) };
    const given = await new TokenIssuer(services).issue(subject, {
      allow,
      ttlMs: ttl,
      act,
      register,
      ownerTag,
    });
    if (overlap !== undefined) member.audit?.record({ operation: "tokenRotate", subject: user! });
    member.audit?.record({ operation: "tokenCreate", subject: given.id, allow, expiresAt: given.expiresAtMs });
    return json(201, { token: given.token, id: given.id, expiresAt: given.expiresAtMs });
  },
}));

/** Checks a request that concerns the tokens of a named user. @throws QuorateError permissionDenied */
async function checkManagesTokens({ member }: V1Services, caller: Caller): Promise<void> {
  await member.readBarrier();
  checkAdmin(member, caller);
}

/** Returns the caller's tag if the token will act as another user; otherwise an empty text. */
async function recordOwner(services: V1Services, caller: Caller, user: string | undefined): Promise<string> {
  const isOfMain = caller.mainUser !== undefined;
  const name = caller.mainUser ?? nameOf(caller);
  if (!isOfMain && (name === "" || name === (user ?? name))) return "";
  const tag = await registerOwner(contextAs(services, ROOT), services.member.store, { name, isOfMain });
  checkAdmin(services.member, caller); // a deletion of the caller in the meantime would have missed this tag
  return tag;
}

/** Records expiry and owner of a token for the incident report, after a rotation if there is an overlap. Returns the token's generation. */
async function registerToken(
  services: V1Services,
  user: string,
  { expiresAtMs, tag, overlap }: { readonly tag: string; readonly expiresAtMs: number; readonly overlap: number | undefined },
): Promise<number> {
  const isValid = (one: string): boolean => one !== "" && !isOwnerRevoked(services.member.store, one);
  const { current } = await updateGenerations(contextAs(services, ROOT), user, (stored) => {
    const before = { ...stored, ownerTags: (stored.ownerTags ?? []).filter(isValid) };
    const after = overlap === undefined ? before : rotateGenerations(before, services.wallMs(), overlap);
    const ownerTags = [...new Set(after.ownerTags).add(tag)].filter(isValid);
    const isTemporary = expiresAtMs - services.wallMs() <= TEMPORARY_MS_MAX;
    const lastExpiresAtMs = Math.max(after.lastExpiresAtMs ?? after.expiresAtMs ?? 0, isTemporary ? 0 : expiresAtMs);
    return { ...after, ownerTags, expiresAtMs: Math.min(expiresAtMs, after.expiresAtMs ?? Infinity), lastExpiresAtMs };
  });
  return current;
}

const revoke = operation("POST", "/v1/tokens/revoke", () => ({
  group: GROUPS.tokens,
  repeat: "none", // a repeat is harmless, and a full disk would refuse the record of the request
  summary: "Revokes a scoped token, and all derived from it.",
  description:
    "Send the token itself, which anyone who has it may do, or its ID, which requires the role `root`. The token that it is derived from stays valid. Its streams and waiting calls end, and its schedules, targets and subscriptions stop. A token belongs to one namespace, and must be revoked there, but the default store of a cluster revokes an ID in its namespaces too. If it is also the credential of the request, and has already expired or been revoked, the response is 401 with `ended: true`.",
  body: z.strictObject({
    token: z.string().optional(),
    id: z.string().optional(),
    user: z
      .string()
      .min(1)
      .optional()
      .describe(
        "Instead of one token, revoke all that this user has or has obtained for others. In the default store, this includes its namespaces. Requires the role `root`.",
      ),
    force: z.boolean().optional().describe("With `user`: revoke even if an app runs on one of these tokens. Otherwise that returns 409."),
  }),
  replies: { 204: { description: "The token is invalid." } },
  handle: async (call) => {
    const { member, services } = call;
    const { token, id, user: owner, force = false } = call.body;
    const caller = await identifyCaller(call);
    const { store } = services.member;
    const isOwnToken = token !== undefined && token === scopedTokenIn(new RequestCredentials(call.request));
    const isRefused = caller.user === null || caller.isCurrent?.() === false;
    if (isOwnToken && isRefused) throw await explainRefusal(services, token);
    const user = nameOf(caller);
    checkUser(store.auth, user);
    if (owner !== undefined) {
      if ((token ?? id) !== undefined) throw errBadField("user", "user: cannot be combined with token or id");
      await checkManagesTokens(services, caller);
      const exists = store.auth.user(owner) !== undefined;
      const record = { operation: "tokenRevokeUser", subject: owner } as const;
      const revocation = { includesOwn: exists, includesMainUser: caller.mainUser !== undefined };
      if (!force) await checkNoAppDependsOn(services, owner, revocation);
      const wasOwner = await afterWrite(() => revokeUserTokens(services, owner, revocation)).catch((error: unknown) => {
        // Some stores may have revoked them.
        const failed = { ...record, error: isQuorateError(error) ? error.reason : "internal" };
        member.audit?.record(failed);
        throw error;
      });
      if (!exists && !wasOwner) throw errUserNotFound();
      member.audit?.record(record);
      return empty(204);
    }
    if (force) throw errBadField("force", "force: requires user");
    if ((token === undefined) === (id === undefined)) throw errBadField("token", "token: send either the token or its id, but not both");
    if (id !== undefined) await checkManagesTokens(services, caller);
    const revoked = token === undefined ? { id: id!, exp: expiryIn(id!) } : await new TokenIssuer(services).identify(token);
    if (revoked === null) return empty(204);
    if (id !== undefined) checkIssuedHere(services, id);
    await addEntry(services, caller, revoked).catch(async (error: unknown) => {
      throw isOwnToken && isReason(error, "invalidAuthToken") ? await explainRefusal(services, token) : error;
    });
    member.audit?.record({ operation: "tokenRevoke", subject: pathOf(revoked) });
    await afterWrite(() => stopRevokedJobs(services));
    if (id !== undefined) await afterWrite(() => revokeInNamespaces(services, revoked, user));
    return empty(204);
  },
}));

const mayHaveIssued = ({ member }: V1Services, id: string): boolean => mayBeOfStore(id, storeIdOf(member.store.auth));

/** @throws QuorateError badField if neither this store nor one of its namespaces has issued the ID */
function checkIssuedHere(services: V1Services, id: string): void {
  if (mayHaveIssued(services, id) || services.namespaceServices?.().some((one) => mayHaveIssued(one, id)) === true) return;
  throw errBadField(
    "id",
    "id: was not issued by this store, so nothing was revoked: send it to the cluster and the namespace that issued it",
  );
}

/**
 * The default store lists an ID in all namespaces that may have issued its token.
 * @throws QuorateError with the names of the namespaces that have failed, after trying all
 */
async function revokeInNamespaces(services: V1Services, token: TokenRef & { readonly exp: number }, by: string): Promise<void> {
  const issuers = (services.namespaceServices?.() ?? []).filter(
    (one) => one.member.store.auth.tokenKey !== null && mayHaveIssued(one, token.id),
  );
  const failures = new Map<string | undefined, QuorateError>();
  await Promise.all(
    issuers.map(async (issuer) => {
      try {
        await revokeToken(contextAs(issuer, ROOT), token, token.exp, services.wallMs(), by);
        await stopRevokedJobs(issuer);
      } catch (error) {
        if (!isQuorateError(error)) throw error;
        failures.set(issuer.namespace, error);
      }
    }),
  );
  const [first] = failures.values();
  if (first === undefined) return;
  const places = [...failures].map(([name, { message }]) => `${name} (${message})`).join(", ");
  const message = `the token may still be valid in ${places}: correct that, and repeat the request`;
  throw new QuorateError(first.code, first.reason, message, first.details);
}

/**
 * The error for a token that cannot authenticate its own revocation. Only one that has ended gets 401, which clients take for success.
 * @throws QuorateError badField if this store has not issued it
 */
async function explainRefusal(services: V1Services, token: string): Promise<QuorateError> {
  const known = await new TokenIssuer(services).identify(token);
  const nowMs = services.wallMs();
  const hasEnded = known === null || nowMs >= known.exp * 1_000 || prepareRevocationCheck(services.member, known, known.user)(nowMs);
  if (hasEnded) {
    const { code, reason, message } = errInvalidAuthToken();
    return new QuorateError(code, reason, message, { ended: true });
  }
  const problem = "the token is not revoked: it is valid only for another request or a later time, so revoke it with other credentials";
  return new QuorateError("permissionDenied", "permissionDenied", problem);
}

/** Adds a token to the revocation list. @throws QuorateError noSpace */
async function addEntry(services: V1Services, caller: Caller, token: TokenRef & { readonly exp: number }): Promise<void> {
  const { member, wallMs } = services;
  // Root writes the entry, but only while the caller is valid. The revocation itself may end the caller's token.
  const isCurrent = (): boolean => caller.isCurrent?.() !== false || isRevoked(member.store, token);
  const write = (): Promise<void> => revokeToken(contextAs(services, ROOT, { isCurrent }), token, token.exp, wallMs(), caller.user ?? "");
  const isListed = isRevoked(member.store, token);
  if (!isListed) checkRoomFor(caller, member.store);
  if (!token.derivation) return write();
  if (isListed || isRevoked(member.store, { id: token.id })) return;
  return isUnscopedAdmin(caller, member.store) ? write() : admitDerivedRevocation(member, token, write);
}

const isUnscopedAdmin = ({ user, scope }: Caller, { auth }: StoreView): boolean => scope === undefined && isAdministrator(auth, user ?? "");

/** A full store accepts a limited number of revocations. Half of them are reserved for administrators. @throws QuorateError noSpace */
export function checkRoomFor(caller: Caller, store: StoreView): void {
  if (!store.alarms().some(({ alarm }) => alarm === "nospace")) return;
  const max = REVOCATIONS_WHEN_FULL_MAX / (isUnscopedAdmin(caller, store) ? 1 : 2);
  if (countRevocations(store) < max) return;
  const message = `the store is full, and ${max} tokens are revoked already: free space, or revoke all tokens, which needs none`;
  throw new QuorateError("resourceExhausted", "noSpace", message);
}

const revokeAll = operation("POST", "/v1/tokens/void", () => ({
  group: GROUPS.tokens,
  summary: "Revokes all existing scoped tokens and sessions of this namespace. Requires the role `root`.",
  replies: { 204: { description: "All tokens created so far are invalid." } },
  handle: async ({ member, services }) => {
    await new TokenIssuer(services).revokeAll(member);
    member.audit?.record({ operation: "tokenRevokeAll" });
    await afterWrite(() => stopRevokedJobs(services));
    return empty(204);
  },
}));

export const tokenOperations = [create, revoke, revokeAll] as const;
