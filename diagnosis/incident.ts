/** Formats the report of `GET /v1/incident` as text, for `quorate doctor` and the console's download. It contains names, but no values. */
import type { ItemOf, ReplyOf } from "../core/api/v1/reply-types.ts";
import { spaceLines } from "./space.ts";

type Report = ReplyOf<"GET /v1/incident">;

export type Incident = Report & {
  /** When the report arrived, by the caller's clock. The caller adds it. */
  readonly receivedAt?: number;
};

export type IncidentState = Report["state"];

export type IncidentMember = ItemOf<Report["members"]>;

/** A service without a usable instance. */
export type DownService = ItemOf<NonNullable<Report["down"]>["first"]>;

/** The expired instances, the outages and the requirements of services. */
export type ServiceRecords = Omit<ReplyOf<"GET /v1/expired-services">, "revision">;

export type IncidentJob = ItemOf<NonNullable<Report["jobs"]>["first"]>;

/** What has failed in a namespace. */
export type FailureCounts = Partial<Omit<ItemOf<Report["namespaceFailures"]>, "namespace">>;

interface Listed<T> {
  readonly count: number;
  readonly first: readonly T[];
}

export interface IncidentLine {
  readonly what: string;
  readonly state: IncidentState;
  readonly found: string;
}

const KINDS = { locks: "lock", elections: "election", rw: "read-write lock", sem: "semaphore", barriers: "barrier" } as const;
const JOBS = { target: "push target", schedule: "schedule", subscription: "subscription", check: "health check" } as const;
const CONSUMED = { queues: "queue", topics: "topic", config: "configuration" } as const;

/** Names an app, or one of its services. A Worker does not report the app's name. */
function holderText(name: string | undefined, service: string | undefined): string {
  if (service === undefined) return name === undefined ? "app" : `app ${name}`;
  return name === undefined ? `service ${service}` : `service ${service} of app ${name}`;
}

/** Unlike a rotation, it ends none of the holder's other tokens, which other programs may need. */
const issueCommand = (name: string | undefined, service: string | undefined): string =>
  `quorate app create ${name ?? "NAME"}${service === undefined ? "" : ` --service ${service}`}`;

/** A line for each app or service with a token that has ended or ends soon. */
export function expiringAppLines({ expiringApps = [], namespace, time = 0 }: Partial<Incident>): readonly IncidentLine[] {
  const where = namespace === undefined ? "" : ` at the address without /ns/${namespace}`;
  return expiringApps.map(({ name, service, expiresAt, cause, use, sentAt }): IncidentLine => {
    const hasEnded = expiresAt <= time;
    const end = {
      expiry: `${hasEnded ? "expired" : "expires"} at ${exact(expiresAt)}`,
      rotation: `is from before the last rotation, and ${hasEnded ? "ended" : "ends"} at ${exact(expiresAt)}`,
      revocation: "was revoked",
    }[cause];
    const lastSent = sentAt === undefined ? "" : `, last at ${exact(sentAt)}`;
    const found = {
      failing: `its requests keep being refused${lastSent}, because their token ${end}`,
      refused: `a request was refused${lastSent}, because its token ${end}`,
      sent: `a token that is still being sent${lastSent}, ${end}`,
      unknown: `one of its tokens ${end}`,
      unused: `its token ${end}, and is not being sent`,
    }[use];
    const issue = `${issueCommand(name, service)}${where}, and deploy the new token`;
    const renewal = use === "unused" ? `If it is still needed, run ${issue}` : `Run ${issue}`;
    const advice = cause === "expiry" ? renewal : "Deploy the current token wherever this one is still in use";
    const state = use === "failing" ? "bad" : use === "unused" ? "ok" : "warning";
    return { what: holderText(name, service), state, found: `${found}. ${advice}` };
  });
}

/** A line for each rotation whose overlap has not ended. It is no problem, because a rotation is part of normal operation. */
export function rotatedAppLines({ rotatedApps = [] }: Partial<Incident>): readonly IncidentLine[] {
  return rotatedApps.map(({ name, service, expiresAt }) => ({
    what: holderText(name, service),
    state: "ok",
    found: `its tokens from before the rotation end at ${exact(expiresAt)}. Deploy the new one before then`,
  }));
}

/** A line for each app that has lost its token, or the one that declared its jobs, unless nothing uses it. */
export function revokedAppLines({ revokedApps = [] }: Partial<Incident>): readonly IncidentLine[] {
  return revokedApps
    .filter(({ unused }) => unused !== true)
    .map(({ name, service, onlyJobs, replaced, unconfirmed }) => ({
      what: holderText(name, service),
      state: unconfirmed === true ? "warning" : "bad",
      found: onlyJobs
        ? "jobs have stopped, because the token that declared them was revoked with those of the administrator who issued it. If the app still uses that token, deploy its current one. Then run quorate app sync with the current token, or declare the jobs again"
        : replaced
          ? "its token from before the last rotation was revoked with those of the administrator who issued it. Deploy the current token wherever the earlier one is still in use, and sync the app's jobs"
          : `its token was revoked with those of the administrator who issued it. Run ${issueCommand(name, service)}, deploy the new token, and sync the app's jobs`,
    }));
}

/** Such as "5 dead letters, 1 service down". Empty if nothing has failed. */
export function failuresText(failures: FailureCounts): string {
  const { jobs = 0, deadLetters = 0, criticalServices = 0, revokedToken = false } = failures;
  const { downServices = 0, shortServices = 0, expiredServices = 0, drainedServices = 0 } = failures;
  const counted = (count: number, noun: string, state = ""): string[] =>
    count === 0 ? [] : [`${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}${state}`];
  return [
    ...(revokedToken ? ["a revoked token"] : []),
    ...counted(downServices, "service", " down"),
    ...(jobs === 0 ? [] : [failingJobsText(jobs)]),
    ...counted(deadLetters, "dead letter"),
    ...counted(criticalServices, "service", " with a critical instance"),
    ...counted(shortServices, "service", " with too few instances"),
    ...counted(expiredServices, "service", " with only expired instances"),
    ...counted(drainedServices, "service", " out of traffic"),
  ].join(", ");
}

/** Number of expired instances that a line names. */
const NAMED_MAX = 5;

/** Names expired instances with their times, such as "a at 2027-01-02T08:00:00.000Z". */
export function expiredText({ expired, omitted }: Pick<DownService, "expired" | "omitted">): string {
  const named = expired.slice(0, NAMED_MAX).map(({ id, expiredAt }) => `${id} at ${exact(expiredAt)}`);
  const others = expired.length - named.length + omitted;
  return `${named.join(", ")}${others === 0 ? "" : `, and ${others.toLocaleString("en")} more`}`;
}

const CAUSES: Readonly<Record<DownService["cause"], string>> = {
  expired: "its instances have expired",
  critical: "its instances are critical",
  draining: "its instances are draining, in maintenance or have weight 0",
  removed: "no instance is registered",
};

/** Says whether a service is down, and why it cannot take requests. */
export function causeText(one: Pick<DownService, "asked" | "cause">): string {
  const state = one.asked ? "down" : one.cause === "draining" ? "out of traffic" : "unusable";
  return `${state}, because ${CAUSES[one.cause]}`;
}

/** Like `causeText`, with the expired instances. */
export function downText(one: Omit<DownService, "service">): string {
  if (one.expired.length === 0) return causeText(one);
  return `${causeText(one)}${one.cause === "expired" ? "" : " or have expired"}: ${expiredText(one)}`;
}

/** Names the callers of a service, such as "user shop with token 3f2a from 10.0.0.7, a DNS query". */
export function callersText(callers: NonNullable<DownService["callers"]>): string {
  const names = callers.map(({ kind, user, token, address }) => {
    if (kind !== "request") return kind === "dns" ? "a DNS query" : "a push job";
    return `${user ? `user ${user}` : "a client"}${token ? ` with token ${token}` : ""}${address ? ` from ${address}` : ""}`;
  });
  return names.join(", ");
}

/** Says why it is an outage that a service has no usable instance, since when, and who has asked for it. */
export function outageText({ required, since, callers }: Pick<DownService, "required" | "since" | "callers">): string {
  const duration = since === undefined ? "" : `, and it has had no usable instance${began(since)}`;
  return `${required ? "It is required" : "Callers ask for it"}${duration}${callers ? `. Last asked by ${callersText(callers)}` : ""}`;
}

function downAdvice(one: DownService): string {
  const { asked, cause } = one;
  const remedies = one.required ? "Provide an instance" : "Provide an instance, stop the callers";
  if (asked) return `. ${outageText(one)}. ${remedies}, or retire it with quorate service remove`;
  if (cause !== "expired") return "";
  return ". No caller is known to ask for it, so this warning ends after an hour. Start it again, or if it is no longer needed, run quorate service remove with its name";
}

/** A line for each service without a usable instance. */
function downLines({ down, downCount = 0 }: Partial<Incident>): readonly IncidentLine[] {
  const lines = (down?.first ?? []).map((one): IncidentLine => {
    return { what: `service ${one.service}`, state: one.asked ? "bad" : "warning", found: downText(one) + downAdvice(one) };
  });
  const hasMoreOutages = downCount > lines.length; // the outages come first
  const rest = more(down, "services have no usable instance");
  return [...lines, ...rest.map((line): IncidentLine => (hasMoreOutages ? { ...line, state: "bad" } : line))];
}

/** A line for each required service that has too few instances. */
export function shortServiceLines({ shortServices }: Partial<Incident>): readonly IncidentLine[] {
  const lines = (shortServices?.first ?? []).map(({ service, min, usable }): IncidentLine => {
    return { what: `service ${service}`, state: "warning", found: `has only ${usable} of ${min} required instances` };
  });
  return [...lines, ...more(shortServices, "services have too few instances")];
}

/** One line for the names that callers ask for in vain, if there are any. */
export function unknownServiceLines({ unknownServices }: Partial<Incident>): readonly IncidentLine[] {
  if (unknownServices === undefined) return [];
  const names = unknownServices.first.slice(0, NAMED_MAX);
  const others = unknownServices.count > names.length ? ` and ${unknownServices.count - names.length} more` : "";
  const found = `callers keep asking for ${names.join(", ")}${others}, of which no instance is known. Check the name and the namespace in the caller and in the service`;
  return [{ what: "unknown services", state: "warning", found }];
}

/** A line for each part that the report has not examined completely. */
export function incompleteLines({ incomplete = [] }: Partial<Incident>): readonly IncidentLine[] {
  const kinds = incomplete.flatMap((kind) => (kind === "services" ? [] : [`${CONSUMED[kind]}s`]));
  const gaps = [
    [
      incomplete.includes("services"),
      "services",
      "too many have expired instances, so older ones may be missing. The leader's log names them. Remove those that are retired",
    ],
    [
      kinds.length > 0,
      "consumers",
      `not all ${new Intl.ListFormat("en").format(kinds)} were examined, because there are too many or some are unreadable. Delete those that are no longer used`,
    ],
  ] as const;
  return gaps.flatMap(([applies, what, found]) => (applies ? [{ what, state: "warning" as const, found }] : []));
}

/** One line for each job or queue of the store that has a problem, dead letters, or both. */
export function jobLines({ jobs, deadLetters }: Partial<Incident>): readonly (IncidentLine & Partial<IncidentJob>)[] {
  const failing = jobs?.first ?? [];
  const dead = new Map(deadLetters?.first.map(({ queue, count }) => [queue, failuresText({ deadLetters: count })]));
  return [
    ...failing.map((job) => {
      const letters = dead.get(job.queue ?? "");
      return {
        ...job,
        what: jobTitle(job),
        state: "bad" as const,
        found: letters === undefined ? job.problem : `${job.problem}; ${letters}`,
      };
    }),
    ...[...dead]
      .filter(([queue]) => !failing.some((job) => job.queue === queue))
      .map(([queue, found]) => ({ queue, what: `queue ${queue}`, state: "warning" as const, found })),
  ];
}

/** The failures of other namespaces, except for tokens, which have their own lines. */
export function failingNamespaces({
  namespaceFailures = [],
}: Partial<Incident>): readonly (FailureCounts & { readonly namespace: string })[] {
  return namespaceFailures.map((one) => ({ ...one, revokedToken: false })).filter((one) => failuresText(one) !== "");
}

/** A line on the upgrade hold, if there is one. */
export function upgradeHoldLines({ upgradeHoldEndsAt: endsAt, time = 0 }: Partial<Incident>): readonly IncidentLine[] {
  if (endsAt === undefined) return [];
  const isOverdue = endsAt <= time;
  const found = isOverdue
    ? `ended at ${exact(endsAt)}, but the upgrade is not complete yet. All members must be running the new release`
    : `ends at ${exact(endsAt)}. Until then you can return to the earlier release, and some new features are unavailable`;
  return [{ what: "upgrade hold", state: isOverdue ? "warning" : "ok", found }];
}

/** The version of a member with its commit, such as "1.2.3 (0a1b2c3d)"; undefined if it has not reported one. */
export function buildOf(incident: Incident, memberId: string): string | undefined {
  // A Worker reports its version only for the store as a whole.
  const { version, commit } = (memberId === incident.seenBy ? incident : incident.members.find(({ id }) => id === memberId)) ?? {};
  return commit === undefined ? version : `${version} (${commit})`;
}

/** A line that names the members of each build, if there are several. */
export function versionLines(incident: Incident): readonly IncidentLine[] {
  const known = incident.members.map(({ id, name }) => ({ name, build: buildOf(incident, id) })).filter(({ build }) => build !== undefined);
  const builds = [...new Set(known.map(({ build }) => build))];
  if (builds.length < 2) return [];
  const namesOf = (wanted: string | undefined): string[] => known.filter(({ build }) => build === wanted).map(({ name }) => name);
  const groups = builds.map((build) => `${build} on ${new Intl.ListFormat("en").format(namesOf(build))}`);
  return [{ what: "versions", state: "warning", found: `the members differ: ${groups.join("; ")}. Finish the upgrade, or roll it back` }];
}

/** All lines of the report: problems first, then general information. */
export function incidentLines(incident: Incident): readonly IncidentLine[] {
  const { members, alarms, namespaceAlarms = [], failing, held, still, jobs, deadLetters } = incident;
  const nameOf = (id: string): string => members.find((one) => one.id === id)?.name ?? BigInt(id).toString(16);
  const lines: readonly IncidentLine[] = [
    { what: "cluster", state: incident.state, found: verdictOf(incident) },
    ...alarms.map(({ member, alarm }) => ({
      what: `alarm of member ${nameOf(member)}`,
      state: "bad" as const,
      found: alarm.toUpperCase(),
    })),
    ...namespaceAlarms.map(({ namespace, alarm, since }) => ({
      what: namespace === undefined ? "alarm of a namespace" : `alarm of namespace ${namespace}`,
      // CORRUPT is the intended state of a namespace after the cut-over of a mirror.
      state: alarm === "nospace" ? ("bad" as const) : ("warning" as const),
      found: `${alarm.toUpperCase()}${began(since)}`,
    })),
    ...members.map((one) => {
      const what = `member ${one.name}`;
      const found = memberText(one, buildOf(incident, one.id));
      if (!one.reachable || reachesMajority(incident)) return { what, state: stateOf(one), found };
      return { what, state: "warning" as const, found: `running, but without a majority; ${found}` };
    }),
    ...(incident.space ?? []).flatMap(spaceLines),
    ...versionLines(incident),
    ...downLines(incident),
    ...shortServiceLines(incident),
    ...unknownServiceLines(incident),
    ...(failing?.first ?? []).map(({ service, id, status, output, since }) => ({
      what: `service ${service}/${id}`,
      state: "warning" as const,
      found: `${status}${output === "" ? "" : `: ${output}`}${began(since)}`,
    })),
    ...more(failing, "instances fail"),
    ...(held?.first ?? []).map(({ kind, name, owner, since, waiting, deadlock }) => {
      const others = waiting === 0 ? "" : `; ${waiting} ${waiting === 1 ? "waits" : "wait"}${deadlock ? ", and this is a deadlock" : ""}`;
      const found = `${kind === "barriers" ? "closed" : "held"} by ${owner}${began(since)}${others}`;
      return { what: `${KINDS[kind]} ${name}`, state: waiting > 0 ? ("warning" as const) : ("ok" as const), found };
    }),
    ...more(held, "locks are held for long"),
    ...(still?.first ?? []).map(({ kind, name, consumer, behind, since }) => ({
      what: `${CONSUMED[kind]} ${name}`,
      state: "warning" as const,
      found: `${stalledText(kind, consumer, behind)}${began(since)}`,
    })),
    ...more(still, "consumers stand still"),
    ...heldQueueLines(incident),
    ...incompleteLines(incident),
    ...jobLines(incident),
    ...more(jobs, "jobs have stopped or keep failing"),
    ...more(deadLetters, "queues have dead letters"),
    ...revokedAppLines(incident),
    ...expiringAppLines(incident),
    ...rotatedAppLines(incident),
    ...upgradeHoldLines(incident),
    ...failingNamespaces(incident).map(({ namespace, ...failures }) => ({
      what: `namespace ${namespace}`,
      state: (failures.jobs ?? 0) + (failures.downServices ?? 0) === 0 ? ("warning" as const) : ("bad" as const),
      found: `${failuresText(failures)}. For details, run quorate doctor --endpoints URL/ns/${namespace}`,
    })),
  ];
  return lines.map(({ what, state, found }) => ({ what: singleLine(what), state, found: singleLine(found) }));
}

/** Whether the reporting member reaches a majority of the voters. */
export function reachesMajority({ members }: Incident): boolean {
  const voters = members.filter(({ role }) => role !== "learner");
  return voters.filter(({ reachable }) => reachable).length > voters.length / 2;
}

function verdictOf({ state, summary, since, works, next }: Incident): string {
  if (state === "ok") return summary;
  return [`${summary}${since === undefined ? "" : ` This began at ${exact(since)}.`}`, works, ...next].join(" ");
}

const more = (list: Listed<unknown> | undefined, what: string): readonly IncidentLine[] =>
  list === undefined || list.count <= list.first.length
    ? []
    : [{ what: "more", state: "warning", found: `${list.count - list.first.length} other ${what}` }];

/** Names a job, such as "schedule nightly". */
export const jobTitle = ({ kind, name }: IncidentJob): string => (name === null ? `all ${JOBS[kind]}s` : `${JOBS[kind]} ${name}`);

/** Says how many jobs have a problem. */
export const failingJobsText = (count: number): string =>
  count === 1 ? "1 job has stopped or keeps failing" : `${count.toLocaleString("en")} jobs have stopped or keep failing`;

/** Queues whose condition is not met. That is intended, so they are no warnings. */
function heldQueueLines({ heldQueues }: Pick<Incident, "heldQueues">): readonly IncidentLine[] {
  const lines = (heldQueues?.first ?? []).map(({ name, waitsFor, behind, since }) => {
    const messages = `${behind.toLocaleString("en")} ${behind === 1 ? "message" : "messages"}`;
    return { what: `queue ${name}`, found: `its condition holds ${messages}${began(since)}, and waits for ${waitsFor}` };
  });
  return [...lines, ...more(heldQueues, "queues wait for their condition")].map((line) => ({ ...line, state: "ok" }));
}

/** Describes a stalled consumer. */
export function stalledText(kind: "queues" | "topics" | "config", consumer: string | undefined, behind = 0): string {
  if (kind === "config") return `${consumer} uses an old revision`;
  const left = `${behind.toLocaleString("en")} ${kind === "queues" ? "message" : "event"}${behind === 1 ? "" : "s"}`;
  return kind === "queues" ? `nobody takes its ${left}` : `${consumer} has ${left} left, and does not go on`;
}

const stateOf = ({ reachable, problem }: IncidentMember): IncidentState => (!reachable ? "bad" : problem === undefined ? "ok" : "warning");

function memberText(member: IncidentMember, build: string | undefined): string {
  const { role, reachable, problem, since, version, lag = 0, diskBytes = 0, freeBytes, slowestWriteMs = 0, aheadMs = 0 } = member;
  if (!reachable) return `not reachable${began(since)}${problem === undefined ? "" : `: ${problem}`}`;
  const wrong = problem === undefined ? "" : `; ${problem}`;
  if (version === undefined) return `${role}${build === undefined ? "" : `, version ${build}`}${wrong}`;
  const details = [
    role,
    `version ${build}`,
    `${lag.toLocaleString("en")} log entries behind`,
    `${mebibytes(diskBytes)} allocated on disk`,
    ...(freeBytes === undefined ? [] : [`${mebibytes(freeBytes)} free`]),
    `writes took up to ${slowestWriteMs} ms`,
    `clock ${clockSkewText(aheadMs)}`,
  ];
  return `${details.join(", ")}${wrong}`;
}

/** Describes clock skew. Harmless skew is omitted: members log warnings only from 1 s on. */
export function clockSkewText(aheadMs: number): string {
  if (Math.abs(aheadMs) <= 1_000) return "agrees";
  return `${(Math.abs(aheadMs) / 1_000).toFixed(1)} s ${aheadMs > 0 ? "ahead" : "behind"}`;
}

const exact = (ms: number): string => new Date(ms).toISOString();
const began = (ms: number | undefined): string => (ms === undefined ? "" : ` since ${exact(ms)}`);
const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 1024 ** 2).toLocaleString("en")} MiB`;
/** User-chosen names may contain line breaks, or control characters that affect the following text. */
const singleLine = (text: string): string => text.replaceAll(/[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu, "\ufffd");

/** The report as a file. */
export function incidentText(incident: Incident): string {
  const seenBy = incident.members.find(({ id }) => id === incident.seenBy)?.name ?? incident.seenBy;
  const store = incident.namespace === undefined ? "Quorate" : `Quorate, namespace ${incident.namespace}`;
  const head = `${store}, as seen by member ${singleLine(seenBy)} at ${exact(incident.time)}`;
  return [head, "", ...incidentLines(incident).map(lineText), ""].join("\n");
}

/** The form in which `quorate doctor` prints a finding. */
export const lineText = ({ what, state, found }: IncidentLine): string => `${state.padEnd(7)} ${what}: ${found}`;
