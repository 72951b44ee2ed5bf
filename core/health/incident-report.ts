/**
 * Diagnoses a cluster from one member's point of view: a summary, what still works, and the next steps. It needs no leader, so it is
 * available during an outage.
 */
import * as z from "zod";
import { hexId } from "../bytes/hex-id.ts";
import { EXPOSURES, type SeenFacts } from "../replica/cluster/member-facts.ts";
import type { MemberStatus, PeerInfo } from "../replica/member.ts";
import { NO_ANSWER, type TransportStats } from "../replica/transport-port.ts";
import type { Alarm } from "../store/command.ts";
import type { NamespaceLeases } from "../store/lease/lease-capacity.ts";
import { NAMES_MAX, namespaceLeaseLimits, setupProblems } from "./incident-setup.ts";

export interface IncidentInput {
  /** The reporting member. */
  readonly memberId: string;
  readonly status: MemberStatus;
  readonly members: readonly PeerInfo[];
  /** The connections to the other members. */
  readonly links: readonly TransportStats[];
  /** The alarms of the default store. In a namespace, only those that affect it. */
  readonly alarms: readonly Alarm[];
  /** When the first of them was raised, in milliseconds since 1970. */
  readonly alarmedSince?: number | undefined;
  /** The namespace that the report is for. Absent for the default store. */
  readonly namespace?: string | undefined;
  /** The alarms of that namespace, or of all namespaces if the report is for the default store. */
  readonly namespaceAlarms?: readonly SeenNamespaceAlarm[];
  /** The lease limits of the same namespaces. */
  readonly namespaceLeases?: readonly NamespaceLeases[];
  /** The status that each member reported, by ID. */
  readonly facts?: ReadonlyMap<string, SeenFacts>;
  /** When `facts` were requested, and when the last request completed or timed out, on the same clock as `links`. */
  readonly askedMs?: number;
  readonly nowMs?: number;
  /** Whether the caller administers the default store. */
  readonly isAdmin?: boolean;
}

export interface SeenNamespaceAlarm extends Alarm {
  /** Absent if the caller may not know it. */
  readonly namespace?: string | undefined;
  readonly since?: number | undefined;
}

export interface IncidentReport {
  /** `warning`: the store works, but another failure may cause an outage. */
  readonly state: "ok" | "warning" | "bad";
  readonly summary: string;
  /** In milliseconds since 1970; undefined if it is unknown or nothing is wrong. */
  readonly since?: number | undefined;
  readonly works: string;
  /** What to do, in this order. Commands are between backticks. */
  readonly next: readonly string[];
  readonly members: readonly SeenMember[];
}

const figure = (description: string) => z.number().optional().describe(description);

/** A member, as seen by the reporting member. */
export const memberOut = z.object({
  id: z.string(),
  name: z.string(),
  role: z.enum(["leader", "follower", "learner"]),
  reachable: z.boolean().describe("Whether this member is connected to it."),
  problem: z.string().optional().describe("Why it is unreachable, or the problem that it reports."),
  since: z.int().optional().describe("When it was connected or lost, in milliseconds since 1970."),
  version: z.string().optional().describe("This and the following fields are missing if it does not respond."),
  commit: z.string().optional().describe("The commit of its build, if it is known."),
  lag: figure("Number of log entries that it has yet to apply."),
  diskBytes: figure("Disk space of its log and snapshots, including preallocated space."),
  freeBytes: figure("Free space on that disk."),
  directory: z.string().optional().describe("Its data directory, if that disk is nearly full."),
  slowestWriteMs: figure("The longest time that a write to the log took in the last minute."),
  aheadMs: figure("How far its clock is ahead of this member's."),
  startedAt: figure("In milliseconds since 1970."),
  certificates: z
    .array(
      z.object({
        setting: z.string(),
        subject: z.string(),
        expiresAt: z.number().describe("In milliseconds since 1970."),
        refused: z.string().optional().describe("Why the member keeps this certificate although its files have changed."),
        revocationList: z
          .object({ setting: z.string(), nextUpdate: z.number().describe("In milliseconds since 1970.") })
          .optional()
          .describe("For authorities, the setting with their revocation lists, and when the first of these is due for renewal."),
      }),
    )
    .optional()
    .describe("For each of its TLS settings, such as `peer-cert-file`, the certificate that expires first."),
  settings: z
    .record(z.string(), z.string())
    .optional()
    .describe("For administrators of the default store: the settings on which members should agree. Keys are hashed."),
  exposure: z
    .enum(EXPOSURES)
    .optional()
    .describe("For administrators of the default store: how it treats clients on other machines, if they can connect."),
});
export type SeenMember = Readonly<z.infer<typeof memberOut>>;

const ALL_WORKS = "The store accepts all requests.";
const LOCAL_READS =
  "Each member answers reads of its own data: `quorate get KEY --consistency s`. Writes, other reads, locks and leases wait.";
const WORKS_WHEN_FULL = "Reads, deletions, the end of leases and locks, and taking messages out of queues work.";
const WORKS_WITHOUT_WRITERS =
  "Each member answers reads of its own data: `quorate get KEY --consistency s`. All writes wait or fail, even deletions, logins and the end of leases and locks.";
/** How the problem of a member begins whose log, or a snapshot that it needs, does not fit on its disk. */
const LOG_FULL = "the disk is full";
const ALARM_ENDS = "The alarm ends by itself once a tenth of the quota has been free for 10 seconds. An administrator can end it earlier:";
const FREE_SPACE =
  "Free space there, for example with `journalctl --vacuum-size=200M`, or enlarge the disk. 32 MiB and the size of the last snapshot are enough, and the store then continues by itself.";
const RUN_DOCTOR = "Run `quorate doctor --config-file FILE` on its machine, and look at the end of its log.";
/** As for `quorate doctor`. */
const CLOCKS_MS_MAX = 1_000;
/** Below this, the log may soon run out of space. */
const FREE_BYTES_MIN = 512 * 1024 * 1024;
/** Below this, an alarm is attributed to the disk and not to the quota, because the log preallocates 32 MiB. */
const FULL_BYTES = 32 * 1024 * 1024;

/** A member that sends nothing for this long after a status request may be suspended. */
const SILENT_MS = 900;

type Diagnosis = Omit<IncidentReport, "members">;

export function incidentReport(facts: IncidentInput): IncidentReport {
  const members = seenMembers(facts);
  const outage =
    withoutQuorum(facts, members) ??
    withoutWriters(facts, members) ??
    withoutRoom(facts, members) ??
    brokenStore(facts, members) ??
    brokenNamespace(facts);
  const responding = members.flatMap(({ id, name, role }) => {
    const reported = facts.facts?.get(id);
    return reported === undefined ? [] : [{ ...reported, name, isLeader: role === "leader" }];
  });
  const isAdmin = facts.isAdmin === true;
  const showsNames = isAdmin || facts.namespace !== undefined;
  const problems = [...setupProblems(responding, isAdmin), ...namespaceLeaseLimits(facts.namespaceLeases ?? [], showsNames)];
  const setup = problems.map((problem) => ({ works: ALL_WORKS, ...problem }));
  const diagnosis = outage ?? [atRisk(facts, members), alarmedNamespaces(facts), ...setup].reduce(combined) ?? HEALTHY;
  return { ...diagnosis, members };
}

/** Neither problem may hide the other. */
function combined(first: Diagnosis | undefined, second: Diagnosis | undefined): Diagnosis | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  const state = second.state === "bad" ? second.state : first.state;
  const works = [first.works, second.works].filter((text) => text !== ALL_WORKS).join(" ") || ALL_WORKS;
  return { ...first, state, summary: `${first.summary} ${second.summary}`, works, next: [...first.next, ...second.next] };
}

const HEALTHY: Diagnosis = { state: "ok", summary: "Nothing is wrong with the cluster.", works: ALL_WORKS, next: [] };

const unreachableVoters = (members: readonly SeenMember[]): readonly SeenMember[] =>
  members.filter(({ role, reachable }) => role !== "learner" && !reachable);

/** How many more voters the cluster can lose; negative: it has lost its majority. */
function faultTolerance(members: readonly SeenMember[]): number {
  const voters = members.filter(({ role }) => role !== "learner");
  return Math.ceil(voters.length / 2) - 1 - unreachableVoters(members).length;
}

function withoutQuorum({ memberId }: IncidentInput, members: readonly SeenMember[]): Diagnosis | undefined {
  if (faultTolerance(members) >= 0) return undefined;
  const unreachable = unreachableVoters(members);
  const here = nameOf(members, memberId);
  // The other members may have a quorum without this one, which cannot detect that.
  const isCertain = unreachable.length <= members.filter(({ role }) => role !== "learner").length / 2;
  const effect = isCertain ? "so there is no majority, and nothing can be written" : `so nothing can be written through ${here}`;
  return {
    state: "bad",
    summary: `${namesOf(unreachable)} cannot be reached from ${here}, ${effect}.`,
    since: quorumLostAt(members),
    works: isCertain ? LOCAL_READS : `If a majority of the members reach each other, everything works through them. If not: ${LOCAL_READS}`,
    next: [
      `${restartAdvice(unreachable)} As long as their disks are intact, nothing is lost.`,
      "Only if a majority of the disks is lost for good: continue with the remaining members, as docs/operations/troubleshooting.md says under “Quorum lost”.",
    ],
  };
}

/** Too many logs have used up their reserve, or are on unreachable members, for a majority to write anything. */
function withoutWriters({ memberId, facts }: IncidentInput, members: readonly SeenMember[]): Diagnosis | undefined {
  const voters = members.filter(({ role }) => role !== "learner");
  const isLogFull = (id: string): boolean => facts?.get(id)?.problems.some((problem) => problem.startsWith(LOG_FULL)) === true;
  const full = voters.filter(({ id, reachable }) => reachable && isLogFull(id));
  if (full.length <= faultTolerance(members)) return undefined;
  const unreachable = unreachableVoters(members);
  const isAnyLost = unreachable.length > 0;
  const lost = isAnyLost ? `, and ${namesOf(unreachable)} cannot be reached from ${nameOf(members, memberId)}` : "";
  const effect = voters.length === 1 ? "nothing can be written" : "no majority can write";
  // As in `withoutQuorum`, the others may have a majority without this member.
  const othersWithRoom = voters.filter((one) => one.id !== memberId && !full.includes(one));
  const exception = 2 * othersWithRoom.length > voters.length ? `, unless the others reach ${namesOf(unreachable)}` : "";
  return {
    state: "bad",
    summary: `${disksOf(full)} full${lost}, so ${effect}${exception}.`,
    works: WORKS_WITHOUT_WRITERS,
    next: [FREE_SPACE, ...(isAnyLost ? [restartAdvice(unreachable)] : [])],
  };
}

/** Too many disks are full for a majority. The alarm is then the leader's, in each store that has refused a write. */
function withoutRoom(input: IncidentInput, members: readonly SeenMember[]): Diagnosis | undefined {
  const { status, alarms, namespaceAlarms = [], alarmedSince } = input;
  const voters = members.filter(({ role }) => role !== "learner");
  const full = voters.filter(hasFullDisk);
  const isRefusing = [...alarms, ...namespaceAlarms].some(({ alarm }) => alarm === "nospace");
  const isCorrupt = alarms.some(({ alarm }) => alarm === "corrupt");
  if (isCorrupt || 2 * full.length < voters.length) return undefined;
  if (isRefusing) return fullDisksOf(full, alarmedSince ?? earliest(namespaceAlarms));
  if (status.isStalled !== true) return undefined;
  // A stalled member does not learn of an alarm, and the others may still have room in their logs.
  return {
    state: "bad",
    summary: `${disksOf(full)} full or nearly full, so the store may refuse new data at any time.`,
    works: `Use another member, because this one applies no writes. ${WORKS_WHEN_FULL}`,
    next: [FREE_SPACE],
  };
}

const hasFullDisk = ({ freeBytes = Infinity }: SeenMember): boolean => freeBytes < FULL_BYTES;

/** Such as "The disk of b (/var/lib/quorate) is". */
function disksOf(members: readonly SeenMember[]): string {
  const named = namesOf(members.map((one) => (one.directory === undefined ? one : { ...one, name: `${one.name} (${one.directory})` })));
  return members.length === 1 ? `The disk of ${named} is` : `The disks of ${named} are`;
}

function brokenStore(
  { status, alarms, alarmedSince: since, memberId }: IncidentInput,
  members: readonly SeenMember[],
): Diagnosis | undefined {
  const problems = withoutAlarms(status.problems);
  if (problems.length > 0) {
    const { directory } = members.find(({ id }) => id === memberId) ?? {};
    return {
      state: "bad",
      summary: `${nameOf(members, memberId)} has a problem: ${problems.join("; ")}.`,
      works: "The other members work if a majority of them does.",
      next: [...(directory === undefined ? [] : [`Free space on the disk of ${directory}, or enlarge it.`]), RUN_DOCTOR],
    };
  }
  if (status.leaderId === "0") {
    return {
      state: "bad",
      summary: "There is no leader, although a majority of the members can be reached.",
      since: status.leaderSince,
      works: LOCAL_READS,
      next: [
        "Wait: an election takes less than a second or two.",
        "If it lasts longer, run `quorate doctor --config-file FILE` on each machine. A disk that is full or slow is the usual cause.",
      ],
    };
  }
  const corrupt = alarms.find(({ alarm }) => alarm === "corrupt");
  if (corrupt !== undefined) {
    // The alarm does not say who has raised it. To disarm that of a mirror would leave two stores that accept writes.
    const name = nameOf(members, corrupt.memberId);
    return {
      state: "bad",
      summary: `The data of ${name} differs from that of the others, or the cut-over of a mirror has frozen the store, so writes are refused.`,
      since,
      works: `Reads and watches work, but may be wrong at ${name} if its data differs.`,
      next: [
        "If the store has moved, use its new address and skip the other steps. To abandon a cut-over, run the mirror with `--thaw`.",
        `Otherwise, remove ${name}: \`quorate member remove ${hexId(corrupt.memberId)}\`. Then add it again with an empty disk, as docs/operations/cluster.md says under “Replace a disk or a machine”.`,
        "Run `quorate alarm disarm`.",
      ],
    };
  }
  return alarms.length === 0 ? undefined : fullStore(since);
}

const fullDisksOf = (full: readonly SeenMember[], since: number | undefined): Diagnosis => ({
  state: "bad",
  summary: `${disksOf(full)} full, so the store accepts no more data.`,
  since,
  works: WORKS_WHEN_FULL,
  next: [FREE_SPACE],
});

const fullStore = (since: number | undefined): Diagnosis => ({
  state: "bad",
  summary: "The store is full, so it accepts no more data.",
  since,
  works: WORKS_WHEN_FULL,
  next: [
    "Delete unused keys, for example with `quorate del KEY --prefix`, or have an administrator run `quorate compact` if the history is kept.",
    `${ALARM_ENDS} \`quorate alarm disarm\`.`,
  ],
});

/** The alarms of the namespace that the report is for. Its commands name the namespace, or they would act on the default store. */
function brokenNamespace({ namespace, namespaceAlarms = [] }: IncidentInput): Diagnosis | undefined {
  if (namespace === undefined || namespaceAlarms.length === 0) return undefined;
  const since = earliest(namespaceAlarms);
  const there = `--endpoints URL/ns/${namespace}`;
  // Diverged members raise CORRUPT in the default store, so here a client has raised it.
  if (namespaceAlarms.some(({ alarm }) => alarm === "corrupt")) {
    return {
      state: "bad",
      summary: `The namespace ${namespace} accepts no writes: it has the alarm CORRUPT, which the cut-over of a mirror raises.`,
      since,
      works: "Reads and watches work.",
      next: [`If the namespace has moved, use its new address. Otherwise, have an administrator run \`quorate alarm disarm ${there}\`.`],
    };
  }
  return {
    state: "bad",
    summary: `The namespace ${namespace} is full, so it accepts no more data.`,
    since,
    works: WORKS_WHEN_FULL,
    next: [
      `Delete unused keys, for example with \`quorate del KEY --prefix ${there}\`, or ask an administrator of the cluster to raise the quota of the namespace.`,
      `${ALARM_ENDS} \`quorate alarm disarm ${there}\`.`,
    ],
  };
}

/** For the cluster, the alarm of a namespace is a warning, because all other stores keep working. */
function alarmedNamespaces({ namespace, namespaceAlarms = [] }: IncidentInput): Diagnosis | undefined {
  if (namespace !== undefined || namespaceAlarms.length === 0) return undefined;
  const names = [...new Set(namespaceAlarms.flatMap((alarm) => alarm.namespace ?? []))];
  const shown = names.length > NAMES_MAX ? [...names.slice(0, NAMES_MAX), `${names.length - NAMES_MAX} more`] : names;
  const one = names.length === 0 ? "At least one namespace" : `The namespace ${names[0]}`;
  return {
    state: "warning",
    summary:
      names.length > 1
        ? `The namespaces ${new Intl.ListFormat("en").format(shown)} have an alarm, so they accept no more data.`
        : `${one} has an alarm, so it accepts no more data.`,
    since: earliest(namespaceAlarms),
    works: "The default store and the other namespaces work.",
    next: [
      names.length === 0
        ? "Tell an administrator, whose report names the namespace."
        : "Run `quorate namespace list` to compare sizes and quotas. For NOSPACE, raise the quota or have keys deleted, and then run `quorate alarm disarm --endpoints URL/ns/NAME`. CORRUPT in a namespace is raised by the cut-over of a mirror.",
    ],
  };
}

function earliest(alarms: readonly SeenNamespaceAlarm[]): number | undefined {
  return alarms
    .flatMap(({ since }) => since ?? [])
    .toSorted((a, b) => a - b)
    .at(0);
}

/** Problems that do not affect service yet. */
function atRisk({ memberId }: IncidentInput, members: readonly SeenMember[]): Diagnosis | undefined {
  const warning = (summary: string, next: string, since?: number): Diagnosis => ({
    state: "warning",
    summary,
    since,
    works: ALL_WORKS,
    next: [next],
  });
  const unreachable = unreachableVoters(members);
  if (unreachable.length > 0) {
    const spare = faultTolerance(members);
    const impact = spare === 0 ? "The cluster cannot lose another member." : `The cluster can lose ${spare} more.`;
    return warning(
      `${namesOf(unreachable)} cannot be reached from ${nameOf(members, memberId)}. ${impact}`,
      restartAdvice(unreachable),
      lossesOf(unreachable).at(-1),
    );
  }
  const learners = members.filter(({ reachable }) => !reachable);
  if (learners.length > 0) {
    const impact = `${learners.length === 1 ? "It has" : "They have"} no vote, so the cluster can lose as many others as before.`;
    return warning(
      `${namesOf(learners)} cannot be reached from ${nameOf(members, memberId)}. ${impact}`,
      `${restartAdvice(learners)} If a new member is running, check that its --initial-advertise-peer-urls lead to its --listen-peer-urls.`,
      lossesOf(learners).at(-1),
    );
  }
  const full = members.filter(({ freeBytes = Infinity }) => freeBytes < FREE_BYTES_MIN);
  if (full.length > 0) {
    const each = full.map((one) => `${disksOf([one])} nearly full: ${Math.floor(one.freeBytes! / 1024 ** 2)} MiB are left.`);
    return warning(each.join(" "), "Free some space there, or give it a larger disk.");
  }
  const unhealthy = members.find(({ reachable, problem }) => reachable && problem !== undefined);
  if (unhealthy !== undefined) return warning(`${unhealthy.name} has a problem: ${unhealthy.problem}.`, RUN_DOCTOR);
  const wrong = members.find(({ aheadMs = 0 }) => Math.abs(aheadMs) > CLOCKS_MS_MAX);
  if (wrong === undefined) return undefined;
  const seconds = (Math.abs(wrong.aheadMs!) / 1_000).toFixed(1);
  const here = nameOf(members, memberId);
  return warning(
    `The clock of ${wrong.name} is ${seconds} s ${wrong.aheadMs! > 0 ? "ahead of" : "behind"} that of ${here}.`,
    "Look at both with `timedatectl`, and synchronise them with NTP. Tokens, certificates and schedules depend on them; leases and locks do not.",
  );
}

/** Alarms are reported separately. */
const withoutAlarms = (problems: readonly string[]): readonly string[] => problems.filter((problem) => !problem.startsWith("alarm "));

function seenMembers(input: IncidentInput): readonly SeenMember[] {
  const { status, members, facts, isAdmin } = input;
  const newest = Math.max(status.raftIndex, ...[...(facts?.values() ?? [])].map(({ raftIndex }) => raftIndex));
  const seen = members.map(({ id, name, learner }): SeenMember => {
    const reported = facts?.get(id);
    const { reachable, since, problem = problemsOf(reported).join("; ") } = contactWith(id, input);
    return {
      id,
      name: name === "" ? hexId(id) : name,
      role: learner ? "learner" : id === status.leaderId ? "leader" : "follower",
      reachable,
      ...(problem === "" ? {} : { problem }),
      ...(since === undefined ? {} : { since: Math.floor(since) }),
      ...(reported === undefined ? {} : reportedFields(reported, newest)),
      ...(isAdmin === true && reported?.settings !== undefined && { settings: reported.settings }),
      ...(isAdmin === true && reported?.exposure !== undefined && { exposure: reported.exposure }),
    };
  });
  return seen.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** What the reporting member knows about its connection to a member. */
interface Contact {
  readonly reachable: boolean;
  readonly since?: number | undefined;
  readonly problem?: string | undefined;
}

function contactWith(id: string, { memberId, links, facts, askedMs = 0, nowMs = 0 }: IncidentInput): Contact {
  const link = links.find(({ peer }) => peer === id);
  if (id === memberId || link === undefined) return { reachable: true }; // without connections, a store has one member
  const { heardAt = nowMs } = link;
  const hasReacted = facts?.has(id) === true || heardAt >= askedMs;
  const isSilent = link.connected && !hasReacted && nowMs - askedMs >= SILENT_MS;
  if (isSilent) return { reachable: false, since: heardAt, problem: NO_ANSWER };
  return { reachable: link.connected, since: link.changedAt, problem: link.problem ?? undefined };
}

function problemsOf({ problems = [], freeBytes = null }: Partial<SeenFacts> = {}): readonly string[] {
  return [...withoutAlarms(problems), ...(freeBytes !== null && freeBytes < FREE_BYTES_MIN ? ["its disk is nearly full"] : [])];
}

function reportedFields(facts: SeenFacts, newest: number) {
  const { version, commit, appliedIndex, diskBytes, freeBytes, slowestWriteMs, aheadMs, startedAt, certificates = [] } = facts;
  const tls = certificates.length === 0 ? {} : { certificates: [...certificates] };
  const isLow = freeBytes !== null && freeBytes < FREE_BYTES_MIN;
  const free = freeBytes === null ? {} : { freeBytes, ...(isLow && facts.directory !== undefined && { directory: facts.directory }) };
  const build = commit === undefined ? { version } : { version, commit };
  return { ...build, lag: Math.max(0, newest - appliedIndex), diskBytes, ...free, slowestWriteMs, aheadMs, startedAt, ...tls };
}

const nameOf = (members: readonly SeenMember[], id: string): string => members.find((one) => one.id === id)?.name ?? hexId(id);

function namesOf(members: readonly SeenMember[]): string {
  return new Intl.ListFormat("en").format(members.map(({ name }) => name));
}

function restartAdvice(unreachable: readonly SeenMember[]): string {
  const hanging = unreachable.filter(({ problem }) => problem?.startsWith(NO_ANSWER));
  const gone = unreachable.filter((one) => !hanging.includes(one));
  const where = gone.length === 1 ? "on its machine" : "on each machine";
  const start = `Start ${namesOf(gone)}, for example with \`systemctl start quorate\` ${where}, or repair the network between the members if it is a partition. Restart a process that runs but hangs.`;
  // Starting a running process has no effect.
  const [runs, machine] = hanging.length === 1 ? ["runs, but does", "its machine"] : ["run, but do", "each machine"];
  const restart = `${namesOf(hanging)} ${runs} not answer: look at ${machine}, and restart with \`systemctl restart quorate\`.`;
  return [...(gone.length > 0 ? [start] : []), ...(hanging.length > 0 ? [restart] : [])].join(" ");
}

/** When each member became unreachable, ascending. */
const lossesOf = (unreachable: readonly SeenMember[]): readonly number[] =>
  unreachable.flatMap(({ since }) => since ?? []).toSorted((a, b) => a - b);

/** When the quorum was lost. Later failures do not matter. */
const quorumLostAt = (members: readonly SeenMember[]): number | undefined =>
  lossesOf(unreachableVoters(members)).at(faultTolerance(members));
