/**
 * The diagnostics that a member returns for the peer request `{ facts: true }`, so that any member can report on all, even without a
 * leader.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { SharedSettings } from "./shared-settings.ts";

/** The certificate that expires first in the file of a TLS setting. */
export interface CertificateExpiry {
  /** The flag without dashes, such as `peer-cert-file`. */
  readonly setting: string;
  readonly subject: string;
  /** In milliseconds since 1970. */
  readonly expiresAt: number;
  /** Why the changed files of this certificate are not in use. */
  readonly refused?: string | undefined;
  /** For authorities, the setting with their revocation lists, and the first `nextUpdate` in it. */
  readonly revocationList?: { readonly setting: string; readonly nextUpdate: number } | undefined;
}

/** A job that has stopped or keeps failing. */
export interface JobFact {
  /** Absent for the default store. */
  readonly namespace?: string | undefined;
  readonly job: string;
  readonly subject: string | null;
  readonly problem: string;
}

/** A service that callers keep asking a member for, although it has no usable instance. */
export interface UnmetDemand {
  /** Absent for the default store. */
  readonly namespace?: string | undefined;
  /** Its name, as it is in keys. */
  readonly segment: Bytes;
  /** Whether it is known to have had an instance. Otherwise a caller may have invented the name. */
  readonly isKnown: boolean;
  /** Since when it has had no usable one, if that is known, in milliseconds since 1970. */
  readonly since?: number | undefined;
  /** Who has last asked for it, as the incident report lists them. */
  readonly callers?: unknown;
}

/** What is known of the use of a token that has ended or ends soon, the worst first. The incident report describes them. */
export const TOKEN_USES = ["failing", "refused", "sent", "unknown", "unused"] as const;

/** A token of an app that has ended or ends soon. */
export interface TokenProblem {
  readonly namespace?: string | undefined;
  readonly user: string;
  readonly use: (typeof TOKEN_USES)[number];
  readonly cause: "expiry" | "rotation" | "revocation";
  /** In milliseconds since 1970; 0 for a revocation at an unknown time. */
  readonly endsAt: number;
  /** The time of its last request, if that was recent. */
  readonly sentAt?: number | undefined;
}

/** Maximum length of `MemberFacts.unmetDemand` and `MemberFacts.tokenProblems`. */
export const SHARED_FINDINGS_MAX = 500;

/** What other machines get at a client address that they can reach: everything, a refusal, or what their credentials allow. */
export const EXPOSURES = ["open", "refused", "authenticated"] as const;
export type Exposure = (typeof EXPOSURES)[number];

export interface MemberFacts {
  readonly version: string;
  /** The commit of its build, if it is known. */
  readonly commit?: string | undefined;
  /** Its clock, in milliseconds since 1970. */
  readonly clockMs: number;
  /** In milliseconds since 1970. */
  readonly startedAt: number;
  /** Last entry that it knows to be committed, and the last that it has applied. */
  readonly raftIndex: number;
  readonly appliedIndex: number;
  /** Size of its data on disk in bytes. */
  readonly diskBytes: number;
  /** Free space on that disk in bytes; null if unknown. */
  readonly freeBytes: number | null;
  /** Its data directory. */
  readonly directory?: string | undefined;
  /** The longest time that a write to the log took in the last minute, in milliseconds. */
  readonly slowestWriteMs: number;
  /** See `MemberStatus.problems`. */
  readonly problems: readonly string[];
  /** The certificates in use. */
  readonly certificates?: readonly CertificateExpiry[];
  /** What it has seen while it leads. */
  readonly jobProblems?: readonly JobFact[];
  /** The apps and services (see `refusedName`) whose revoked token it has recently refused. */
  readonly refusedApps?: readonly string[];
  readonly unmetDemand?: readonly UnmetDemand[];
  /** Only of users that have sent it a token. */
  readonly tokenProblems?: readonly TokenProblem[];
  /** Absent if it listens only on its own machine. */
  readonly exposure?: Exposure | undefined;
  readonly settings?: SharedSettings;
  /** The leases of all stores, their limit, and the namespace that has the most, unless the default store has. */
  readonly leases?: { readonly used: number; readonly max: number; readonly top?: { readonly namespace: string; readonly used: number } };
  /** Once a scheduled backup was attempted: the time of the last success (0 if none), the attempts since then, and the interval. */
  readonly backups?: { readonly succeededMs: number; readonly attempts: number; readonly everyMs: number };
}

/** What a member knows only from the requests that it has received. */
export type UsageFacts = Pick<MemberFacts, "refusedApps" | "unmetDemand" | "tokenProblems">;

const NUMBERS = ["clockMs", "startedAt", "raftIndex", "appliedIndex", "diskBytes", "slowestWriteMs"] as const;

/** Validates a peer's response. @returns undefined if it has another shape, as from another release */
export function parseMemberFacts(response: unknown): MemberFacts | undefined {
  if (typeof response !== "object" || response === null) return undefined;
  const facts = response as Partial<MemberFacts>;
  const { version, problems, freeBytes, certificates = [], jobProblems = [], refusedApps = [], settings, leases, backups } = facts;
  const isValid =
    typeof version === "string" &&
    typeof (facts.commit ?? "") === "string" &&
    typeof (facts.directory ?? "") === "string" &&
    typeof (facts.exposure ?? "") === "string" &&
    Array.isArray(problems) &&
    problems.every((problem) => typeof problem === "string") &&
    Array.isArray(certificates) &&
    certificates.every(isExpiry) &&
    Array.isArray(jobProblems) &&
    jobProblems.every(isJobFact) &&
    Array.isArray(refusedApps) &&
    isListOf(facts.unmetDemand, (one) => typeof one?.segment === "string") &&
    isListOf(facts.tokenProblems, (one) => typeof one?.user === "string" && Number.isFinite(one.endsAt)) &&
    Object.values(settings ?? {}).every((value) => typeof value === "string") &&
    (leases === undefined || [leases?.used, leases?.max].every(Number.isFinite)) &&
    (backups === undefined || [backups?.succeededMs, backups?.attempts, backups?.everyMs].every(Number.isFinite)) &&
    [freeBytes ?? 0, ...NUMBERS.map((name) => facts[name])].every(Number.isFinite);
  return isValid ? { ...(facts as MemberFacts), freeBytes: freeBytes ?? null } : undefined;
}

/** An omitted list is valid. */
function isListOf<T>(list: readonly T[] | undefined, isValid: (one: T | null) => boolean): boolean {
  return list === undefined || (Array.isArray(list) && list.every(isValid));
}

const isJobFact = (one: Partial<JobFact> | null): boolean =>
  typeof one?.job === "string" && typeof one.problem === "string" && (one.subject === null || typeof one.subject === "string");

const isExpiry = (one: Partial<CertificateExpiry> | null): boolean =>
  typeof one?.setting === "string" &&
  typeof one.subject === "string" &&
  Number.isFinite(one.expiresAt) &&
  typeof (one.refused ?? "") === "string" &&
  (one.revocationList === undefined || (typeof one.revocationList?.setting === "string" && Number.isFinite(one.revocationList.nextUpdate)));

/** `MemberFacts` with the timing that the requester measured. */
export interface SeenFacts extends MemberFacts {
  /** How far the peer's clock is ahead of the requester's, in milliseconds. Accurate to half of `tookMs`. */
  readonly aheadMs: number;
  readonly tookMs: number;
}
