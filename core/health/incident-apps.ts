/** The part of the incident report on the tokens of apps: those that end soon, have ended, or were revoked with their owner's. */
import * as z from "zod";
import { SHARED_FINDINGS_MAX, TOKEN_USES, type TokenProblem } from "../replica/cluster/member-facts.ts";
import { appUsersOf, isAppNamespace, serviceOfUser } from "../access/app-namespace.ts";
import { UNUSED_AFTER_MS, findReplacedTokens, findTokenProblems, worstOfEachUser } from "../access/app-token-expiry.ts";
import { isAdministrator } from "../access/before-proposing.ts";
import { type Caller, nameOf } from "../access/caller.ts";
import { hasOtherAppToken, hasRefusedAppToken, hasRevokedReplacedToken, refusedName } from "../access/revoked-token-use.ts";
import { hasRevokedAppToken, isOwnerRevoked } from "../access/token-owners.ts";
import type { HealthServices } from "./services.ts";
import type { PeerFacts } from "./service-problems.ts";
import { hasJobOfToken } from "../leader/token-jobs.ts";

export const rotatedAppOut = z.object({
  name: z.string().optional().describe("Missing on Workers, where a report covers only its own namespace."),
  service: z.string().optional().describe("Set if the token belongs to one service of the app."),
  expiresAt: z.int().describe("In milliseconds since 1970."),
});

export const expiringAppOut = rotatedAppOut.extend({
  cause: z.enum(["expiry", "rotation", "revocation"]).describe("Why the token ends."),
  use: z
    .enum(TOKEN_USES)
    .describe(
      "`failing`: it has been refused for 20 s or longer. `refused`: it was refused within 15 minutes. `sent`: it was accepted within 15 minutes. " +
        "`unknown`: it is the last token, and may be needed. `unused`: it is the last token, and has expired or was not sent for a day.",
    ),
  sentAt: z.int().optional().describe("When it was last sent, if that was within 15 minutes."),
});

export const revokedAppOut = rotatedAppOut.pick({ name: true, service: true }).extend({
  onlyJobs: z.boolean().optional().describe("Set if it needs no rotation, but has to declare its jobs again with its current token."),
  replaced: z.boolean().optional().describe("Set if a rotation has replaced the revoked token, so the current one has to be deployed."),
  unused: z
    .boolean()
    .optional()
    .describe("Set if neither a job nor a request has used the revoked token, and it has another one or was unused for a day."),
  unconfirmed: z.boolean().optional().describe("Set if it may need the revoked token, but no job has stopped and no request was refused."),
});

type ExpiringApp = z.infer<typeof expiringAppOut>;
type RevokedApp = z.infer<typeof revokedAppOut>;

interface AppsReport {
  readonly expiringApps?: ExpiringApp[];
  readonly rotatedApps?: z.infer<typeof rotatedAppOut>[];
  readonly revokedApps?: RevokedApp[];
}

/** Only administrators of the default store learn of other namespaces. */
export async function reportApps(services: HealthServices, caller: Caller, peers: PeerFacts = []): Promise<AppsReport> {
  const isAdmin = caller.scope === undefined && isAdministrator(services.member.store.auth, nameOf(caller));
  const others = isAdmin ? (services.namespaceServices?.() ?? []) : [];
  const report: Required<AppsReport> = { expiringApps: [], rotatedApps: [], revokedApps: [] };
  // The jobs of the reporting store are listed one by one, but those of other namespaces are only counted.
  for (const app of isAppNamespace(services.member.store.auth) ? [services, ...others] : others) {
    const { namespace: name } = app;
    const problems = tokenProblemsOf(app, peers);
    const revoked = await revocationsIn(app, peers, problems);
    const isListed = (service: string | undefined): boolean => revoked.some((one) => one.service === service && one.onlyJobs !== true);
    const ending = problems.map(({ user, endsAt, cause, use, sentAt }): ExpiringApp => {
      return { name, service: serviceOfUser(user), expiresAt: endsAt, cause, use, sentAt };
    });
    report.expiringApps.push(...ending.filter(({ service, cause }) => cause !== "revocation" || !isListed(service)));
    report.rotatedApps.push(...findReplacedTokens(app.member.store, app.wallMs()).map((one) => ({ name, ...one })));
    report.revokedApps.push(...revoked);
  }
  return Object.fromEntries(Object.entries(report).filter(([, list]) => list.length > 0));
}

/** The worst problem of each user of an app, by what the members have been sent. @param peers default: only this member counts */
export function tokenProblemsOf({ member, namespace, wallMs }: HealthServices, peers: PeerFacts = []): TokenProblem[] {
  const nowMs = wallMs();
  // A member forgets the use of tokens when it restarts, as a Worker does when it sleeps.
  const hasSeenADay = (startedAt: number): boolean => nowMs - startedAt >= UNUSED_AFTER_MS;
  const havePeersTold = peers.every(
    (facts) => facts?.tokenProblems !== undefined && facts.tokenProblems.length < SHARED_FINDINGS_MAX && hasSeenADay(facts.startedAt),
  );
  const own = findTokenProblems(member.store, nowMs, () => havePeersTold && hasSeenADay(member.status().startedAt));
  const ofPeers = peers.flatMap((facts) => facts?.tokenProblems ?? []).filter((one) => one.namespace === namespace);
  return worstOfEachUser([...own, ...ofPeers]);
}

/** An entry for the app and for each service that has lost a token, or one for jobs that have stopped although no such token is in use. */
async function revocationsIn(app: HealthServices, facts: PeerFacts, problems: readonly TokenProblem[]): Promise<RevokedApp[]> {
  const { namespace: name, member } = app;
  const hasStoppedJobs = await hasJobOfToken(app, ({ id }) => isOwnerRevoked(member.store, id));
  // A member that cannot tell may have refused a token.
  const isUnknown = facts.some((one) => one?.refusedApps === undefined);
  const lost = appUsersOf(member.store.auth).flatMap((user): RevokedApp[] => {
    const holder = { name, service: serviceOfUser(user) };
    const isSent = isRefused(app, user, facts);
    if (hasRevokedAppToken(member.store, user)) {
      if (isSent || hasStoppedJobs) return [holder];
      const isIdle = problems.some((one) => one.user === user && one.use === "unused");
      const isUnused = isIdle || (!isUnknown && hasOtherAppToken(member.store, user));
      return [{ ...holder, ...(isUnused ? { unused: true } : { unconfirmed: true }) }];
    }
    return hasRevokedReplacedToken(member.store, user, app.wallMs())
      ? [{ ...holder, replaced: true, ...(!isSent && { unused: true }) }]
      : [];
  });
  return hasStoppedJobs && lost.every(({ unused }) => unused) ? [{ name, onlyJobs: true }] : lost;
}

/** Whether a member is known to have refused the revoked token of an app's user. */
function isRefused(app: HealthServices, user: string, facts: PeerFacts): boolean {
  const name = refusedName(app.namespace ?? "", user);
  return hasRefusedAppToken(app.member.store, user, app.wallMs()) || facts.some((one) => one?.refusedApps?.includes(name));
}
