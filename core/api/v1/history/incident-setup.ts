/** The part of the verdict that covers the members' settings, scheduled backups and the lease limit. */
import type { MemberFacts } from "../../../replica/member-facts.ts";
import { ESSENTIAL_SETTINGS, SHARED_SETTINGS } from "../../../replica/shared-settings.ts";
import { dataLeasesMax } from "../../../store/lease/lease-capacity.ts";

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
  if (leases === undefined || leases.used < LEASES_USED.warning * leases.max) return undefined;
  const { used, max } = leases;
  const top = isAdmin ? leases.top : undefined;
  const holder = top === undefined ? "" : `, ${top.used} of them in the namespace ${top.namespace}`;
  const summary = `${used} of the cluster's ${max} leases are in use${holder}.`;
  const next = [
    ...(top === undefined ? [] : [`Limit that namespace: \`quorate namespace limit ${top.namespace} --max-leases N\`.`]),
    "Shorten the TTLs of keys, each of which has its own lease.",
    "Revoke unused leases, or raise --max-leases on all members. With little memory, the limit is lower than that setting.",
  ];
  const dataMax = dataLeasesMax(max);
  if (used < LEASES_USED.bad * dataMax) return { state: "warning", summary, next };
  if (used < LEASES_USED.bad * max) {
    const refused = `Beyond ${dataMax}, keys with a TTL are refused in every namespace.`;
    return { state: "bad", summary: `${summary} ${refused}`, works: "Locks, sessions, services and keys without a TTL work.", next };
  }
  return {
    state: "bad",
    summary,
    works: "Existing leases work. At the limit, new leases, locks and sessions are refused in every namespace.",
    next,
  };
}
