/** Keeps an administrator's tokens from being revoked while an app still runs on one of them. */
import { QuorateError } from "../errors.ts";
import { appUsersOf, isAppNamespace, serviceOfUser } from "../access/app-namespace.ts";
import { liveOwnerTagsOf } from "../access/revoked-token-use.ts";
import type { TokenOwner } from "../access/token-generations.ts";
import { tagOf, usedTagOf } from "../access/token-owners.ts";
import type { LeaderServices } from "./services.ts";
import { type UserRevocation, storesOfUser } from "./revoke-user.ts";
import { hasJobOfToken } from "./token-jobs.ts";

/** The member must be up to date. @throws QuorateError neededByApp */
export async function checkNoAppDependsOn(
  services: LeaderServices,
  name: string,
  reach: Pick<UserRevocation, "includesMainUser"> = {},
): Promise<void> {
  const dependents: string[] = [];
  for (const { target, isOfMain } of storesOfUser(services, reach)) dependents.push(...(await dependentsIn(target, { name, isOfMain })));
  if (dependents.length === 0) return;
  const message =
    `ending the tokens of the user ${JSON.stringify(name)} would stop ${dependents.join(", ")}: ` +
    "have another administrator run quorate app rotate, deploy the new token, sync the jobs, and wait for the overlap to end. " +
    "To end them now, use quorate user delete or quorate token revoke with --force";
  throw new QuorateError("failedPrecondition", "neededByApp", message);
}

async function dependentsIn(app: LeaderServices, owner: TokenOwner): Promise<string[]> {
  const { store } = app.member;
  const tag = isAppNamespace(store.auth) ? await usedTagOf(store, owner) : undefined;
  if (tag === undefined) return [];
  // A Worker's namespace does not know its name.
  const [whole, suffix] = app.namespace === undefined ? ["this app", ""] : [`the app ${app.namespace}`, ` of the app ${app.namespace}`];
  const holders = appUsersOf(store.auth).filter((user) => liveOwnerTagsOf(store, user, app.wallMs()).includes(tag));
  if (holders.length > 0)
    return holders.map(serviceOfUser).map((service) => (service === undefined ? whole : `the service ${service}${suffix}`));
  return (await hasJobOfToken(app, ({ id, revoked }) => tagOf(id) === tag && !revoked)) ? [`jobs of ${whole}`] : [];
}
