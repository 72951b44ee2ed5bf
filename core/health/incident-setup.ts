/** The part of the verdict that covers the members' settings, scheduled backups and the lease limits. */
import type { MemberFacts } from "../replica/cluster/member-facts.ts";
import { ESSENTIAL_SETTINGS, SHARED_SETTINGS } from "../replica/cluster/shared-settings.ts";
import { type LeaseLimitUse, type NamespaceLeases, dataLeasesMax } from "../store/lease/lease-capacity.ts";

/** The facts of a member that has responded. */
export interface NamedFacts extends MemberFacts {
  readonly name: string;
  readonly isLeader: boolean;
}

/** See `IncidentReport`. */
export interface SetupProblem {
  readonly state: "warning" | "bad";
  readonly summary: string;
  /** Absent if everything works. */
  readonly works?: string;
  readonly next: readonly string[];
}

/** As in the alert `QuorateBackupTooOld`. */
export const BACKUP_INTERVALS_MAX = 2;
/** Fractions of the lease limit. Leases keep expiring, so a cluster that refuses some is often just below it. */
const LEASES_USED = { warning: 0.8, bad: 0.99 };
/** Number of namespaces that a summary names. */
export const NAMES_MAX = 3;
const SHORTEN_TTLS = "Shorten the TTLs of keys, each of which has its own lease.";

/** Finds all such problems. @param isAdmin whether the caller may know the names of namespaces */
export function setupProblems(members: readonly NamedFacts[], isAdmin: boolean): SetupProblem[] {
  return [leaseLimit(members, isAdmin), differentSettings(members), overdueBackup(members)].filter((one) => one !== undefined);
}

function differentSettings(members: readonly NamedFacts[]): SetupProblem | undefined {
  const differences = SHARED_SETTINGS.flatMap((setting) => {
    const values = [...new Set(members.flatMap(({ settings }) => settings?.[setting] ?? []))];
    if (values.length < 2) return [];
    const first = values.find((value) => value !== "");
    const groups = values.map((value) => {
      const names = members.filter(({ settings }) => settings?.[setting] === value).map(({ name }) => name);
      return `${value === "" ? "not set" : value === first ? "one value" : "another"} on ${new Intl.ListFormat("en").format(names)}`;
    });
    return [{ isEssential: ESSENTIAL_SETTINGS.some((one) => one === setting), text: `--${setting} (${groups.join("; ")})` }];
  });
  if (differences.length === 0) return undefined;
  const summary = `The members differ in ${differences.map(({ text }) => text).join(", ")}.`;
  const next = ["Give all members the same settings, and restart them one at a time. If such a change is in progress, finish it."];
  if (!differences.some(({ isEssential }) => isEssential)) return { state: "warning", summary, next };
  return { state: "bad", summary, works: "What needs these settings can fail, depending on which member leads or is asked.", next };
}

function overdueBackup(members: readonly NamedFacts[]): SetupProblem | undefined {
  const leader = members.find(({ isLeader }) => isLeader);
  if (leader?.backups === undefined) return undefined;
  const { everyMs, attempts } = leader.backups;
  // A new leader may not have heard of the last backup yet.
  const lastMs = Math.max(...members.map(({ backups }) => backups?.succeededMs ?? 0));
  // The first attempt may still be running.
  if (lastMs === 0 ? attempts < 2 : leader.clockMs - lastMs <= BACKUP_INTERVALS_MAX * everyMs) return undefined;
  const minutes = Math.ceil((leader.clockMs - lastMs) / 60_000);
  const last = lastMs === 0 ? "none has succeeded yet" : `the last verified one is about ${minutes} min old`;
  return {
    state: "bad",
    summary: `A backup is overdue: ${last}.`,
    works: "Requests do not depend on backups.",
    next: [`Search the log of ${leader.name} for "backup failed", and check --backup-to.`],
  };
}

/** Only the leader enforces the limit. */
function leaseLimit(members: readonly NamedFacts[], isAdmin: boolean): SetupProblem | undefined {
  const leases = members.find(({ isLeader }) => isLeader)?.leases;
  if (leases === undefined || !isNearLimit(leases)) return undefined;
  const { used, max } = leases;
  const top = isAdmin ? leases.top : undefined;
  const holder = top === undefined ? "" : `, ${top.used} of them in the namespace ${top.namespace}`;
  const summary = `${used} of the cluster's ${max} leases are in use${holder}.`;
  const next = [
    ...(top === undefined ? [] : [`Limit that namespace: \`quorate namespace limit ${top.namespace} --max-leases N\`.`]),
    SHORTEN_TTLS,
    "Revoke unused leases, or raise --max-leases on all members. With little memory, the limit is lower than that setting.",
  ];
  return { ...judgeLeases(leases, summary, "in every namespace"), next };
}

/** Reports the namespaces that are closest to their own lease limits. @param showsNames whether the caller may know them */
export function namespaceLeaseLimits(namespaces: readonly NamespaceLeases[], showsNames: boolean): SetupProblem[] {
  const near = namespaces.filter(isNearLimit).toSorted((a, b) => b.used / b.max - a.used / a.max);
  const shown = near.slice(0, showsNames ? NAMES_MAX : 1);
  const problems = shown.map((leases, at): SetupProblem => {
    const { namespace, used, max } = leases;
    const owner = showsNames ? `the namespace ${namespace}` : "a namespace";
    const verdict = judgeLeases(leases, `${used} of the ${max} leases of ${owner} are in use.`, `in ${owner}`);
    if (!showsNames) return { ...verdict, next: ["Tell an administrator, whose report names the namespace."] };
    const raise = `Revoke unused leases, or raise the limit: \`quorate namespace limit ${namespace} --max-leases N\`.`;
    return { ...verdict, next: at === 0 ? [SHORTEN_TTLS, raise] : [raise] };
  });
  if (shown.length === near.length) return problems;
  return [...problems, { state: "warning", summary: `In all, ${near.length} namespaces are at or near their lease limits.`, next: [] }];
}

/** A limit of 0 turns leases off on purpose. Under a very small one, data is refused before the usual warning. */
function isNearLimit({ used, max }: LeaseLimitUse): boolean {
  return max > 0 && used >= Math.min(LEASES_USED.warning * max, dataLeasesMax(max));
}

/** What a limit that is nearly reached refuses. @param where the namespaces that it covers, as the end of a sentence */
function judgeLeases({ used, max }: LeaseLimitUse, summary: string, where: string): Omit<SetupProblem, "next"> {
  const dataMax = dataLeasesMax(max);
  if (used < LEASES_USED.bad * dataMax) return { state: "warning", summary };
  if (used < LEASES_USED.bad * max) {
    const refused = `Beyond ${dataMax}, keys with a TTL are refused ${where}.`;
    return { state: "bad", summary: `${summary} ${refused}`, works: `Locks, sessions, services and keys without a TTL work ${where}.` };
  }
  return { state: "bad", summary, works: `Existing leases work. At the limit, new leases, locks and sessions are refused ${where}.` };
}
