/** Ends the scoped tokens that a user has obtained in a store and its namespaces, and the jobs that they have declared. */
import { QuorateError, isQuorateError } from "../../../errors.ts";
import { afterWrite } from "../../../recipes/retry.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { revokeGenerations, updateGenerations } from "../../auth/token-generations.ts";
import { revokeOwner } from "../../auth/token-owners.ts";
import type { V1Services } from "../framework/services.ts";
import { updateAuthors } from "./author-job.ts";
import { contextAs } from "./job-context.ts";
import { stopRevokedSchedules } from "./schedule-job.ts";

/** Which tokens to revoke besides those that the store's user has obtained for others. */
export interface UserRevocation {
  /** Those that act as the user. */
  readonly includesOwn: boolean;
  /** In a namespace, those of the default store's user of that name. */
  readonly includesMainUser?: boolean;
}

/**
 * Revokes in as many stores as possible. The member must be up to date.
 * @returns whether the user had obtained tokens for others
 * @throws QuorateError with the names of the stores that have failed
 */
export async function revokeUserTokens(services: V1Services, name: string, revocation: UserRevocation): Promise<boolean> {
  const failures: { readonly place: string; readonly error: QuorateError }[] = [];
  let wasOwner = false;
  const revokeIn = async (target: V1Services, isOfMain: boolean): Promise<void> => {
    const context = contextAs(target, ROOT);
    const includesOwn = revocation.includesOwn && !isOfMain;
    try {
      if (includesOwn) await updateGenerations(context, name, (before) => revokeGenerations(before, target.wallMs()));
      const isOwner = await revokeOwner(context, target.member.store, { name, isOfMain });
      wasOwner ||= isOwner;
      if (includesOwn || isOwner) await afterWrite(() => stopRevokedJobs(target));
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      failures.push({ place: target.namespace ?? "this store", error });
    }
  };
  await revokeIn(services, false);
  for (const target of revocation.includesMainUser === true ? [services] : (services.namespaceServices?.() ?? []))
    await revokeIn(target, true);
  if (failures.length === 0) return wasOwner;
  const places = new Set(failures.map(({ place, error }) => `${place} (${error.message})`));
  const { code, reason, details } = failures[0]!.error;
  const message = `tokens of the user ${JSON.stringify(name)} may still be valid in ${[...places].join(", ")}: correct that, and repeat the request`;
  throw new QuorateError(code, reason, message, details);
}

/** Revokes the tokens of a deleted user, so that a new user of that name inherits none. As in etcd, a store without tokens is not written. */
export function revokeDeletedUser(services: V1Services, name: string): Promise<boolean> {
  return afterWrite(() => revokeUserTokens(services, name, { includesOwn: services.member.store.auth.tokenKey !== null }));
}

/** Stores in each schedule, target and subscription of a revoked token that it has stopped. */
export async function stopRevokedJobs(services: V1Services): Promise<void> {
  await updateAuthors(services);
  await stopRevokedSchedules(services);
}
