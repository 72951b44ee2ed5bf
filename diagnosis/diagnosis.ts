/**
 * Judges a cluster by the incident reports of all members that respond. `quorate doctor` and the console both show this verdict.
 *
 * One member cannot tell a peer that is down from one that it is cut off from. Several reports can: if a member is known to run, because it
 * answers the caller or another member, and a third one cannot reach it, there is a network partition.
 */
import { type Incident, type IncidentLine, type IncidentMember, type IncidentState, reachesMajority } from "./incident.ts";

/** The report that describes the cluster best, with a verdict that takes the other reports into account. */
export interface Diagnosis extends Incident {
  /** Whether one of the reporting members has a leader and reaches a majority. */
  readonly hasQuorum: boolean;
  readonly isPartitioned: boolean;
}

type Verdict = Pick<Incident, "state" | "summary" | "since" | "works" | "next">;

/** The alert `QuorateCertificateExpiresSoon` uses the same period. */
const CERTIFICATE_DAYS_MIN = 14;
const DAY_MS = 86_400_000;
/** The default tolerance of `verifyDelivery`. */
const CLOCK_MINUTES_MAX = 5;
const SEVERITY: Readonly<Record<IncidentState, number>> = { ok: 0, warning: 1, bad: 2 };
const LIST = new Intl.ListFormat("en");

/** The verdict for endpoints that do not share their data. */
export const SEPARATE_CLUSTERS: Verdict = {
  state: "bad",
  summary: "The endpoints belong to different clusters.",
  works: "Each has its own data, so a lock can be granted once in each.",
  next: [
    "Correct the endpoints. If they should be one cluster, choose the one whose data to keep, stop the other servers, move their data directories away, and start them with `--join`.",
  ],
};

/**
 * Combines the reports of the members.
 * @param reports at least one; of several by the same member, the first counts
 */
export function diagnose(reports: readonly Incident[]): Diagnosis {
  const views = reports.filter((one, at) => reports.findIndex(({ seenBy }) => seenBy === one.seenBy) === at);
  const serving = views.filter(serves);
  const hasQuorum = serving.length > 0;
  const [worst] = (hasQuorum ? serving : views).toSorted((a, b) => SEVERITY[b.state] - SEVERITY[a.state] || reached(b) - reached(a));
  if (reports.some((one) => reports.some((other) => areSeparate(one, other))))
    return withVerdict({ ...worst!, hasQuorum, isPartitioned: false }, SEPARATE_CLUSTERS);
  const running = runningMembers(views);
  const cut = views.filter(({ members }) => members.some(({ id, reachable }) => !reachable && running.has(id)));
  const isPartitioned = cut.length > 0;
  if (isPartitioned) {
    const [widest] = (hasQuorum ? serving : views).toSorted((a, b) => reached(b) - reached(a));
    return withVerdict({ ...widest!, hasQuorum, isPartitioned }, partition({ widest: widest!, worst: worst!, views, cut, running }));
  }
  const verdict = hasQuorum ? withCertificates(worst!) : withoutQuorum(worst!);
  return withVerdict({ ...worst!, hasQuorum, isPartitioned }, verdict);
}

/** Replaces the verdict of a report, and keeps its details. */
export function withVerdict<T extends Incident>(report: T, { state, summary, since, works, next }: Verdict): T {
  const { since: _, ...details } = report;
  return { ...details, state, summary, works, next, ...(since === undefined ? {} : { since }) } as T;
}

/** Servers that were founded with the same settings have the same IDs, but have started at different times. */
function areSeparate(one: Incident, other: Incident): boolean {
  const [first, second] = [one, other].map(({ members, seenBy }) => members.find(({ id }) => id === seenBy));
  if (first === undefined || second === undefined) return false; // it is joining, or was removed
  if (first.id === second.id) return first.startedAt !== second.startedAt;
  return !one.members.some(({ id }) => other.members.some((member) => member.id === id));
}

const reached = ({ members }: Incident): number => members.filter(({ reachable }) => reachable).length;

/** A member that was just cut off still names its leader, and a leader itself. So the connections count too. */
const serves = (view: Incident): boolean =>
  reachesMajority(view) && view.members.some(({ role, reachable }) => role === "leader" && reachable);

/** IDs of the members that have answered the caller or another member. An open connection alone proves nothing. */
function runningMembers(views: readonly Incident[]): ReadonlySet<string> {
  const answered = views.flatMap(({ members }) => members.filter(({ reachable, version }) => reachable && version !== undefined));
  return new Set([...views.map(({ seenBy }) => seenBy), ...answered.map(({ id }) => id)]);
}

const namesOf = (members: readonly IncidentMember[]): string => LIST.format(members.map(({ name }) => name));
const reporterOf = ({ members, seenBy }: Incident): string => members.find(({ id }) => id === seenBy)?.name ?? BigInt(seenBy).toString(16);
const verb = (members: readonly unknown[], one: string, several: string): string => (members.length === 1 ? one : several);

function withoutQuorum(view: Incident): Verdict {
  if (reachesMajority(view)) return { ...view, state: "bad", summary: `A leader election is in progress. ${view.summary}` };
  return { ...view, state: "bad", summary: `Quorum lost: ${view.summary}` };
}

interface Partition {
  /** The view of the largest group, and the one with the worst state in it. */
  readonly widest: Incident;
  readonly worst: Incident;
  readonly views: readonly Incident[];
  /** The views in which a running member is unreachable. */
  readonly cut: readonly Incident[];
  readonly running: ReadonlySet<string>;
}

function partition({ widest, worst, views, cut, running }: Partition): Verdict {
  const missedIn = ({ members }: Incident) => members.filter(({ id, reachable }) => !reachable && running.has(id));
  const links = cut.map((view) => `${reporterOf(view)} cannot reach ${namesOf(missedIn(view))}`).join("; ");
  const [group, isolated] = [widest.members.filter(({ reachable }) => reachable), missedIn(widest)];
  const down = widest.members.filter(({ id, reachable }) => !reachable && !running.has(id));
  const times = cut.flatMap(missedIn).flatMap(({ since }) => since ?? []);
  const since = times.length === 0 ? {} : { since: Math.min(...times) };
  const { name, problem } = missedIn(cut[0]!)[0]!;
  const reason = problem === undefined ? "" : ` For ${name}, ${reporterOf(cut[0]!)} reports: ${problem}.`;
  const next = [
    `Repair the network between the members: check --initial-advertise-peer-urls, firewalls, routes, DNS and the certificates of their peer URLs.${reason}`,
    ...(down.length === 0
      ? []
      : [
          `${namesOf(down)} ${verb(down, "answers", "answer")} nobody, and may be down: look at ${verb(down, "its machine", "their machines")}.`,
        ]),
    "Do not use --force-new-cluster, which would leave two clusters. The members catch up by themselves when they are connected again.",
  ];
  if (!serves(widest)) {
    const summary = reachesMajority(widest)
      ? `Network partition: ${links}. ${namesOf(group)} are a majority, and their leader election is in progress.`
      : `Quorum lost in a network partition: ${links}. These members are running, but none of them reaches a majority.`;
    return { state: "bad", summary, ...since, works: widest.works, next };
  }
  const stranded = widest.members.filter(({ id }) => views.some((view) => view.seenBy === id && !serves(view)));
  const others = group.filter((one) => !stranded.includes(one));
  const what =
    isolated.length === 0 ? links : `${namesOf(isolated)} ${verb(isolated, "is", "are")} running, but cut off from ${namesOf(group)}`;
  const summary = `Network partition: ${what}. The cluster still has quorum.`;
  // A full store, for example, is a second problem, and decides what works.
  if (worst.state === "bad")
    return { state: "bad", summary: `${summary} ${worst.summary}`, ...since, works: worst.works, next: [...next, ...worst.next] };
  // A member that the leader cannot dial may still reach everyone, and see no problem itself.
  const isLeaderCut = cut.some(({ members, seenBy }) => members.some(({ id, role }) => id === seenBy && role === "leader"));
  if (stranded.length === 0) return { state: isLeaderCut ? "bad" : "warning", summary, ...since, works: widest.works, next };
  const works = `Everything works through ${namesOf(others)}. Through ${namesOf(stranded)}, only reads with \`--consistency s\` work, and they may be out of date.`;
  return { state: "bad", summary, ...since, works, next };
}

/** Judges the time at which a certificate expires. */
export function expiryOf(expiresAt: number, nowMs: number): Pick<IncidentLine, "state" | "found"> {
  const days = Math.floor((expiresAt - nowMs) / DAY_MS);
  const date = new Date(expiresAt).toISOString();
  if (days < 0) return { state: "bad", found: `expired on ${date}` };
  const left = days === 0 ? "less than a day" : `${days} more ${days === 1 ? "day" : "days"}`;
  return { state: days < CERTIFICATE_DAYS_MIN ? "warning" : "ok", found: `valid for ${left}, until ${date}` };
}

/** The certificates of all members, the one that expires first at the start. */
function certificatesOf({ members, time }: Incident) {
  const all = members.flatMap(({ name, certificates = [] }) =>
    certificates.map((one) => ({ name, ...one, ...expiryOf(one.expiresAt, time) })),
  );
  return all.toSorted((a, b) => a.expiresAt - b.expiresAt);
}

const RENEW = "Replace the file; the member reloads it without a restart. Remove an authority that is no longer used from its file.";
const CORRECT = "Correct the files before the member restarts, because it then loads them as they are.";

/** A certificate is the verdict only if nothing else is as bad. */
function withCertificates(view: Incident): Verdict {
  const all = certificatesOf(view);
  const [first] = all;
  const kept = all.find(({ refused }) => refused !== undefined);
  if (kept !== undefined && view.state !== "bad" && first!.state !== "bad") {
    const own = `${kept.name} keeps its previous certificate in --${kept.setting}, and refuses the changed files: ${kept.refused}.`;
    return {
      state: "bad",
      summary: view.state === "ok" ? own : `${own} ${view.summary}`,
      works: view.works,
      next: [CORRECT, ...view.next],
    };
  }
  if (first === undefined || SEVERITY[first.state] <= SEVERITY[view.state]) return view;
  const isExpired = first.state === "bad";
  const own = `The certificate in --${first.setting} of ${first.name} ${isExpired ? "" : "is only "}${first.found}.`;
  return {
    state: first.state,
    summary: view.state === "ok" ? own : `${own} ${view.summary}`,
    works: isExpired ? "Open connections continue. New ones that depend on this certificate are refused." : view.works,
    next: [RENEW, ...view.next],
  };
}

/** A line for each certificate that needs attention, or else one for the certificate that expires first. None without TLS. */
export function certificateLines(view: Incident): readonly IncidentLine[] {
  const all = certificatesOf(view);
  const due = all.flatMap(({ name, setting, subject, state, found, refused }): IncidentLine[] => {
    const what = `certificate in --${setting} of member ${name}`;
    if (refused !== undefined)
      return [
        {
          what,
          state: "bad",
          found: `the changed files are refused: ${refused}. The previous certificate stays in use (${found}). ${CORRECT}`,
        },
      ];
    return state === "ok" ? [] : [{ what, state, found: `${subject} ${state === "bad" ? "" : "is "}${found}. ${RENEW}` }];
  });
  due.push(...outdatedListLines(view));
  if (due.length > 0) return due;
  return all.slice(0, 1).map(({ name, setting, found }) => ({
    what: "certificates",
    state: "ok",
    found: `the first to expire, in --${setting} of member ${name}, is ${found}`,
  }));
}

/** No warning comes in advance, because many authorities renew their lists only hours before the date. */
function outdatedListLines(view: Incident): IncidentLine[] {
  return certificatesOf(view).flatMap(({ name, revocationList: list }): IncidentLine[] => {
    if (list === undefined || list.nextUpdate >= (view.time ?? 0)) return [];
    const effect = "Its certificates are still refused, but later revocations are unknown to the member. Replace the file.";
    const found = `out of date since ${new Date(list.nextUpdate).toISOString()}. ${effect}`;
    return [{ what: `revocation list in --${list.setting} of member ${name}`, state: "warning", found }];
  });
}

/** A line for each member whose clock is so far from the caller's that deliveries fail. Members cannot notice an error that they share. */
export function farClockLines({ members, time, receivedAt }: Incident): readonly IncidentLine[] {
  if (time === undefined || receivedAt === undefined) return [];
  return members.flatMap(({ name, aheadMs }): IncidentLine[] => {
    const minutes = aheadMs === undefined ? 0 : (time + aheadMs - receivedAt) / 60_000;
    if (Math.abs(minutes) < CLOCK_MINUTES_MAX) return [];
    const found =
      `${Math.round(Math.abs(minutes))} minutes ${minutes > 0 ? "ahead of" : "behind"} this machine. With a wrong clock on the leader, ` +
      "receivers refuse deliveries with 401, and schedules run at the wrong time. Synchronise both clocks with NTP";
    return [{ what: `clock of member ${name}`, state: "bad", found }];
  });
}

/** A line for what the verdict does not cover, if there is anything. */
export function uncheckedLines({ unchecked = [] }: Incident): readonly IncidentLine[] {
  if (unchecked.length === 0) return [];
  const found = `not checked for ${LIST.format(unchecked)}: a member did not report in time`;
  return [{ what: "settings and limits", state: "warning", found }];
}
