/** Ends the scoped tokens that a user has obtained in a store and its namespaces, and the jobs that they have declared. */
import { QuorateError, isQuorateError } from "../errors.ts";
import { afterWrite } from "../recipes/retry.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import { appUsersOf } from "../access/app-namespace.ts";
import { endSelfIssued, revokeGenerations, updateGenerations } from "../access/token-generations.ts";
import { revokeOwner, usedTagOf } from "../access/token-owners.ts";
import type { LeaderServices } from "./services.ts";
import { updateAuthors } from "./author-runner.ts";
import { contextAs } from "./runner-context.ts";
import { stopRevokedSchedules } from "./schedule-runner.ts";

/** Which tokens to revoke besides those that the store's user has obtained for others. */
export interface UserRevocation {
  /** Those that act as the user. */
  readonly includesOwn: boolean;
  /** In a namespace, those of the default store's user of that name. */
  readonly includesMainUser?: boolean;
}

interface StoreOfUser {
  readonly target: LeaderServices;
  /** Whether the user belongs to the default store, and this is a namespace. */
  readonly isOfMain: boolean;
}

/**
 * Revokes in as many stores as possible. The member must be up to date.
 * @returns whether the user had obtained tokens for others
 * @throws QuorateError with the names of the stores that have failed
 */
export async function revokeUserTokens(services: LeaderServices, name: string, revocation: UserRevocation): Promise<boolean> {
  let wasOwner = false;
  await endInEach(storesOfUser(services, revocation), name, async ({ target, isOfMain }) => {
    const context = contextAs(target, ROOT);
    const includesOwn = revocation.includesOwn && !isOfMain;
    if (includesOwn) await updateGenerations(context, name, (before) => revokeGenerations(before, target.wallMs()));
    const isOwner = await revokeOwner(context, target.member.store, { name, isOfMain });
    wasOwner ||= isOwner;
    if (includesOwn || isOwner) await afterWrite(() => stopRevokedJobs(target));
  });
  return wasOwner;
}

/**
 * Ends the tokens that a user has made for themselves, also as the root of an app. As in etcd, a store without tokens is not written.
 * @throws QuorateError with the names of the stores that have failed
 */
export function endTokensOfPassword(services: LeaderServices, name: string): Promise<void> {
  const endIn = async ({ target, isOfMain }: StoreOfUser): Promise<void> => {
    const { store } = target.member;
    // The tokens that releases before 0.5 have issued to apps name no owner, and would count as the user's own.
    const mayHaveTokens = isOfMain
      ? (await usedTagOf(store, { name, isOfMain })) !== undefined
      : store.auth.tokenKey !== null && !appUsersOf(store.auth).includes(name);
    if (!mayHaveTokens) return;
    const [user, maker] = isOfMain ? [ROOT, name] : [name, ""];
    await updateGenerations(contextAs(target, ROOT), user, (before) => endSelfIssued(before, maker, target.wallMs()));
  };
  return afterWrite(() => endInEach(storesOfUser(services), name, endIn));
}

/** The stores in which a user can have obtained tokens. */
export function storesOfUser(services: LeaderServices, { includesMainUser }: Pick<UserRevocation, "includesMainUser"> = {}): StoreOfUser[] {
  const namespaces = includesMainUser === true ? [services] : (services.namespaceServices?.() ?? []);
  return [{ target: services, isOfMain: false }, ...namespaces.map((target) => ({ target, isOfMain: true }))];
}

/** Continues after a failure, because stopping would leave more tokens valid. */
async function endInEach(stores: readonly StoreOfUser[], name: string, endIn: (store: StoreOfUser) => Promise<void>): Promise<void> {
  const failures: { readonly place: string; readonly error: QuorateError }[] = [];
  for (const store of stores) {
    await endIn(store).catch((error: unknown) => {
      if (!isQuorateError(error)) throw error;
      failures.push({ place: store.target.namespace ?? "this store", error });
    });
  }
  if (failures.length === 0) return;
  const places = new Set(failures.map(({ place, error }) => `${place} (${error.message})`));
  const { code, reason, details } = failures[0]!.error;
  const message = `tokens of the user ${JSON.stringify(name)} may still be valid in ${[...places].join(", ")}: correct that, and repeat the request`;
  throw new QuorateError(code, reason, message, details);
}

/** Revokes the tokens of a deleted user, so that a new user of that name inherits none. As in etcd, a store without tokens is not written. */
export function revokeDeletedUser(services: LeaderServices, name: string): Promise<boolean> {
  return afterWrite(() => revokeUserTokens(services, name, { includesOwn: services.member.store.auth.tokenKey !== null }));
}

/** Stores in each schedule, target and subscription of a revoked token that it has stopped. */
export async function stopRevokedJobs(services: LeaderServices): Promise<void> {
  await updateAuthors(services);
  await stopRevokedSchedules(services);
}
