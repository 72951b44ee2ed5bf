/** The store for runners. They write as a user, because anonymous writes are refused while authentication is on. */
import { QuorateError } from "../errors.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import type { Author, AuthorScope } from "../recipes/push/author.ts";
import { Scope } from "../tokens/scope.ts";
import { AuthorisedMember } from "../access/authorised-member.ts";
import type { Caller } from "../access/caller.ts";
import { isTokenRevoked } from "../access/revoked-tokens.ts";
import type { LeaderServices } from "./services.ts";
import { MemberStore } from "../local-store/member-store.ts";

/** The `problem` of a target, a subscription or a schedule. */
export const TOKEN_REVOKED =
  "the token with which it was declared has been revoked, or is from before a restore of the namespace: declare it again";

/** The store with the permissions of a user. @param more the rest of the caller */
export function contextAs(
  services: LeaderServices,
  user: string,
  more?: Omit<Caller, "user">,
): RecipeContext & { readonly store: MemberStore } {
  return { store: new MemberStore(new AuthorisedMember(services.member, { ...more, user }), services).forRecipe(), host: services.host };
}

/**
 * The store with the rights of the author of a target or a subscription. Roles are checked on each use. The token is only checked here, so
 * call this again for each batch of work.
 * @throws QuorateError permissionDenied, with a message that can be shown as the `problem`
 */
export function contextOfAuthor(services: LeaderServices, author: Author): RecipeContext {
  const store = new MemberStore(memberOfAuthor(services, author), services).forRecipe();
  store.nameCaller = () => ({ kind: "job", user: author.by || undefined });
  return { store, host: services.host };
}

/** The member behind `contextOfAuthor`, for local reads. @throws QuorateError permissionDenied */
export function memberOfAuthor(services: LeaderServices, author: Author): AuthorisedMember {
  const problem = problemOfAuthor(services, author);
  if (problem !== undefined) throw new QuorateError("permissionDenied", "permissionDenied", problem);
  const { by: user = "", token } = author;
  const caller = token === undefined ? { user } : { user, scope: scopeOf(token)! };
  return new AuthorisedMember(services.member, caller);
}

/** Why an author has no rights at all; undefined if the user and the token are valid. */
export function problemOfAuthor({ member: { store }, wallMs }: LeaderServices, { by, token }: Author): string | undefined {
  const { auth } = store;
  if (auth.enabled && by === undefined) return "it was declared before authentication was enabled: declare it again";
  if (auth.enabled && auth.user(by!) === undefined) return `its author ${by} no longer exists: declare it again`;
  if (token === undefined) return undefined;
  if (scopeOf(token) === undefined) return "its author was written by another program: declare it again";
  const { id, exp, revoked } = token;
  if (revoked === true) return TOKEN_REVOKED;
  if (exp !== undefined && wallMs() >= exp * 1_000) return "the token with which it was declared has expired: declare it again";
  return id !== undefined && isTokenRevoked(store, { ...token, id }, by) ? TOKEN_REVOKED : undefined;
}

const scopes = new WeakMap<AuthorScope, Scope>();

/** undefined if the stored value is malformed. */
function scopeOf(token: AuthorScope): Scope | undefined {
  try {
    if (!scopes.has(token)) scopes.set(token, new Scope({ restrictions: token.allow.map((allow) => ({ allow })) }));
    return scopes.get(token);
  } catch {
    return undefined;
  }
}
