/** The part of the incident report that warns before the token of an app expires, and after it, or that of its jobs, was revoked. */
import * as z from "zod";
import type { MemberFacts } from "../../../replica/member-facts.ts";
import { appUsersOf, isAppNamespace, serviceOfUser } from "../../auth/app-namespace.ts";
import { findExpiringTokens, findReplacedTokens } from "../../auth/app-token-expiry.ts";
import { isAdministrator } from "../../auth/before-proposing.ts";
import { type Caller, nameOf } from "../../auth/caller.ts";
import { hasOtherAppToken, hasRefusedAppToken, hasRevokedReplacedToken, refusedName } from "../../auth/revoked-token-use.ts";
import { hasRevokedAppToken } from "../../auth/token-owners.ts";
import type { V1Services } from "../framework/services.ts";
import { hasJobOfRevokedOwner } from "../jobs/revoked-owner-jobs.ts";

export const expiringAppOut = z.object({
  name: z.string().optional().describe("Missing on Workers, where a report covers only its own namespace."),
  service: z.string().optional().describe("Set if the token belongs to one service of the app."),
  expiresAt: z.int().describe("In milliseconds since 1970."),
});

export const revokedAppOut = expiringAppOut.pick({ name: true, service: true }).extend({
  onlyJobs: z.boolean().optional().describe("Set if it needs no rotation, but has to declare its jobs again with its current token."),
  replaced: z.boolean().optional().describe("Set if a rotation has replaced the revoked token, so the current one has to be deployed."),
  unused: z.boolean().optional().describe("Set if it has another token, and neither a job nor a request has used the revoked one."),
});

type RevokedApp = z.infer<typeof revokedAppOut>;
/** Of each other member; undefined for one that has not responded. */
type Facts = readonly (MemberFacts | undefined)[];

interface AppsReport {
  readonly expiringApps?: z.infer<typeof expiringAppOut>[];
  readonly rotatedApps?: z.infer<typeof expiringAppOut>[];
  readonly revokedApps?: RevokedApp[];
}

/** Only administrators of the default store learn of other namespaces. */
export async function reportApps(services: V1Services, caller: Caller, facts: Facts = []): Promise<AppsReport> {
  const isAdmin = caller.scope === undefined && isAdministrator(services.member.store.auth, nameOf(caller));
  const others = isAdmin ? (services.namespaceServices?.() ?? []) : [];
  const inAll = (find: typeof findExpiringTokens): z.infer<typeof expiringAppOut>[] =>
    [services, ...others].flatMap(({ namespace: name, member }) => find(member.store, services.wallMs()).map((one) => ({ name, ...one })));
  const [expiringApps, rotatedApps] = [inAll(findExpiringTokens), inAll(findReplacedTokens)];
  const revokedApps: RevokedApp[] = [];
  // The jobs of the reporting store are listed one by one, but those of other namespaces are only counted.
  const apps = isAppNamespace(services.member.store.auth) ? [services, ...others] : others;
  for (const app of apps) revokedApps.push(...(await revocationsIn(app, facts)));
  return {
    ...(expiringApps.length > 0 && { expiringApps }),
    ...(rotatedApps.length > 0 && { rotatedApps }),
    ...(revokedApps.length > 0 && { revokedApps }),
  };
}

/** An entry for the app and for each service that has lost a token, or one for jobs that have stopped although no such token is in use. */
async function revocationsIn(app: V1Services, facts: Facts): Promise<RevokedApp[]> {
  const { namespace: name, member } = app;
  const hasStoppedJobs = await hasJobOfRevokedOwner(app);
  // A member that cannot tell may have refused a token.
  const isUnknown = facts.some((one) => one?.refusedApps === undefined);
  const lost = appUsersOf(member.store.auth).flatMap((user): RevokedApp[] => {
    const holder = { name, service: serviceOfUser(user) };
    const isSent = isRefused(app, user, facts);
    if (hasRevokedAppToken(member.store, user)) {
      const isUnused = !isSent && !isUnknown && !hasStoppedJobs && hasOtherAppToken(member.store, user);
      return [{ ...holder, ...(isUnused && { unused: true }) }];
    }
    return hasRevokedReplacedToken(member.store, user, app.wallMs())
      ? [{ ...holder, replaced: true, ...(!isSent && { unused: true }) }]
      : [];
  });
  return hasStoppedJobs && lost.every(({ unused }) => unused) ? [{ name, onlyJobs: true }] : lost;
}

/** Whether a member is known to have refused the revoked token of an app's user. */
function isRefused(app: V1Services, user: string, facts: Facts): boolean {
  const name = refusedName(app.namespace ?? "", user);
  return hasRefusedAppToken(app.member.store, user, app.wallMs()) || facts.some((one) => one?.refusedApps?.includes(name));
}
