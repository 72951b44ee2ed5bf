/** The part of the incident report that warns before the token of an app expires, and after it, or that of its jobs, was revoked. */
import * as z from "zod";
import type { MemberFacts } from "../../../replica/member-facts.ts";
import { APP_USER, isAppNamespace } from "../../auth/app-namespace.ts";
import { isAdministrator } from "../../auth/before-proposing.ts";
import { type Caller, nameOf } from "../../auth/caller.ts";
import { hasOtherAppToken, hasRefusedAppToken, hasRevokedReplacedToken } from "../../auth/revoked-token-use.ts";
import { readGenerations } from "../../auth/token-generations.ts";
import { hasRevokedAppToken } from "../../auth/token-owners.ts";
import type { V1Services } from "../framework/services.ts";
import { hasJobOfRevokedOwner } from "../jobs/revoked-owner-jobs.ts";

const WARNING_MS = 30 * 86_400_000;

export const expiringAppOut = z.object({
  name: z.string().optional().describe("Missing on Workers, where a report covers only its own namespace."),
  expiresAt: z.int().describe("In milliseconds since 1970."),
});

export const revokedAppOut = expiringAppOut.pick({ name: true }).extend({
  onlyJobs: z.boolean().optional().describe("Set if it needs no rotation, but has to declare its jobs again with its current token."),
  replaced: z.boolean().optional().describe("Set if a rotation has replaced the revoked token, so the current one has to be deployed."),
  unused: z.boolean().optional().describe("Set if it has another token, and neither a job nor a request has used the revoked one."),
});

interface AppsReport {
  readonly expiringApps?: z.infer<typeof expiringAppOut>[];
  readonly revokedApps?: z.infer<typeof revokedAppOut>[];
}

/**
 * Only administrators of the default store learn of other namespaces.
 * @param facts of each other member; undefined for one that has not responded
 */
export async function reportApps(
  services: V1Services,
  caller: Caller,
  facts: readonly (MemberFacts | undefined)[] = [],
): Promise<AppsReport> {
  const isAdmin = caller.scope === undefined && isAdministrator(services.member.store.auth, nameOf(caller));
  const others = isAdmin ? (services.namespaceServices?.() ?? []) : [];
  const expiringApps = [services, ...others].flatMap(({ namespace: name, member: { store } }) => {
    if (!isAppNamespace(store.auth)) return [];
    const expiresAt = readGenerations(store, APP_USER).expiresAtMs ?? Infinity;
    return expiresAt - services.wallMs() < WARNING_MS ? [{ name, expiresAt }] : [];
  });
  const revokedApps: z.infer<typeof revokedAppOut>[] = [];
  for (const one of [services, ...others]) {
    const { namespace: name, member } = one;
    // The jobs of the reporting store are listed one by one, but those of other namespaces are only counted.
    const isApp = one !== services || isAppNamespace(member.store.auth);
    const isReplaced = hasRevokedReplacedToken(member.store, one.wallMs());
    if (hasRevokedAppToken(member.store)) revokedApps.push({ name, ...((await isUnused(one, facts)) && { unused: true }) });
    else if (isReplaced && isRefused(one, facts)) revokedApps.push({ name, replaced: true });
    else if (isApp && (await hasJobOfRevokedOwner(one))) revokedApps.push({ name, onlyJobs: true });
    else if (isReplaced) revokedApps.push({ name, replaced: true, unused: true });
  }
  return { ...(expiringApps.length > 0 && { expiringApps }), ...(revokedApps.length > 0 && { revokedApps }) };
}

/** Whether a member is known to have refused the revoked token of an app. */
function isRefused(app: V1Services, facts: readonly (MemberFacts | undefined)[]): boolean {
  return hasRefusedAppToken(app.member.store, app.wallMs()) || facts.some((one) => one?.refusedApps?.includes(app.namespace ?? ""));
}

/** Whether an app works without its revoked token. A member that cannot tell may have refused it. */
async function isUnused(app: V1Services, facts: readonly (MemberFacts | undefined)[]): Promise<boolean> {
  const { store } = app.member;
  const isSent = isRefused(app, facts) || facts.some((one) => one?.refusedApps === undefined);
  return !isSent && hasOtherAppToken(store) && !(await hasJobOfRevokedOwner(app));
}
