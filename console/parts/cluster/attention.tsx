/** Problems that need attention, the worst first, each with a link to its page. */
import { isQuorateError } from "../../../core/errors.ts";
import { type Diagnosis, farClockLines, uncheckedLines } from "../../../client/diagnosis/diagnosis.ts";
import {
  type DownService,
  type Incident,
  type IncidentJob,
  type IncidentLine,
  causeText,
  expiringAppLines,
  failingJobsText,
  failuresText,
  incompleteLines,
  isOutage,
  jobLines,
  revokedAppLines,
  rotatedAppLines,
  unknownServiceLines,
  upgradeHoldLines,
  versionLines,
} from "../../../client/diagnosis/incident.ts";
import { useMemo } from "preact/hooks";
import { waitQueuesOf, waitsIn, displayName } from "../../../core/recipes/locks/holders.ts";
import { send } from "../../api.ts";
import { NAMESPACE } from "../../base.ts";
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { useLive } from "../keys/changes.ts";
import type { ClusterState } from "./cluster.ts";
import { diagnosis } from "./diagnosis.ts";
import { namespacesByOutage, splitDown } from "./outages.ts";
import { Space } from "./space.tsx";
import { Failure, Nothing } from "../failure.tsx";
import { Icon } from "../icon.tsx";
import { type Instance, instanceIn } from "../recipes/instances.ts";
import { healthOf } from "../recipes/service-health.ts";
import { Name } from "../name.tsx";
import { hasNamespaces } from "../namespaces/namespaces.ts";
import { StoreLink } from "../namespaces/store-link.tsx";
import { usePoll } from "../poll.ts";
import { NAMES_MAX } from "../recipes/names-of.ts";
import { CONFIG, type Rollout, rolloutsNow, upToDate } from "../recipes/rollouts.ts";
import { counted } from "../units.ts";
import { type KeysAt, useKeys } from "../keys/use-keys.ts";
import { timeText } from "../when.tsx";

/** Polling interval for rollouts, which need one request per name. */
const PACE_MS = 5_000;
/** Polling interval for the full incident report, which has the problems of jobs and queues. */
const REPORT_MS = 10_000;
const PREFIXES = ["/quorate/services/", "/quorate/locks/", "/quorate/rw/"];
/** Problems shown. If there are more, they have a common cause, and a longer list would not help to find it. */
const SHOWN_MAX = 50;
/** More expired services that nobody asks for share one line, so that they do not hide other problems. */
const EXPIRED_SHOWN_MAX = 3;

interface Problem {
  readonly tone: "bad" | "warn";
  /** Name of the affected member, service, queue and so on. */
  readonly name: string;
  readonly text: string;
  /** Page with the details, and the path within it. */
  readonly page: "incident" | "services" | "locks" | "queues" | "config" | "schedules" | "jobs" | "overview";
  readonly of?: string;
  /** Set if the page is in the console of another store. */
  readonly namespace?: string;
}

/** Problems of services and locks. */
function problemsOfKeys([services = [], locks = [], rw = []]: KeysAt["keys"]): readonly Problem[] {
  const { rings } = waitsIn([...waitQueuesOf("locks", locks), ...waitQueuesOf("rw", rw)]);
  return [
    ...rings.map((ring): Problem => {
      const text = `${ring.map(({ who }) => displayName(who)).join(" and ")} are waiting for each other`;
      return { tone: "bad", name: "Deadlock", text, page: "locks" };
    }),
    ...servicesProblems(services.flatMap(instanceIn)),
  ];
}

const UNCHECKED_ROLLOUTS: Problem = {
  tone: "warn",
  name: "Not everything was checked",
  text: `Only the first ${NAMES_MAX} configurations were checked.`,
  page: "config",
};

function rolloutsProblems(rollouts: readonly { readonly name: string; readonly rollout: Rollout }[]): readonly Problem[] {
  return [
    ...(rollouts.length < NAMES_MAX ? [] : [UNCHECKED_ROLLOUTS]),
    ...rollouts.flatMap(({ name, rollout }): Problem[] => {
      const { current, all } = upToDate(rollout);
      const text = `${counted(all, "consumer")}: ${all - current} outdated`;
      return current === all ? [] : [{ tone: "warn", name, text, page: "config", of: name }];
    }),
  ];
}

const problemOf = ({ what, state, found }: IncidentLine): Problem => ({
  tone: state === "bad" ? "bad" : "warn",
  name: what,
  text: found,
  page: "incident",
});

function jobsProblems(report: Partial<Incident>): readonly Problem[] {
  const { jobs, deadLetters } = report;
  const problems = jobLines(report).map((line): Problem => ({ ...problemOf(line), ...pageOfJob(line) }));
  if (deadLetters !== undefined && deadLetters.count > deadLetters.first.length)
    problems.unshift({ tone: "warn", name: "Queues", text: `${counted(deadLetters.count, "queue")} have dead letters`, page: "queues" });
  if (jobs !== undefined && jobs.count > jobs.first.length)
    problems.unshift({ tone: "bad", name: "Jobs", text: failingJobsText(jobs.count), page: "incident" });
  return problems;
}

function unusableProblem({ service: name, since, ...state }: DownService): Problem {
  const text = `${causeText(state)}${since === undefined ? "" : `. No usable instance since ${timeText(since)}`}`;
  return { tone: isOutage(state) ? "bad" : "warn", name, text, page: "services", of: name };
}

/** A line for each of these services, and one for the rest. @param rest its tone and text */
function unusableProblems(shown: readonly DownService[], count: number, rest: Pick<Problem, "tone" | "text">): readonly Problem[] {
  if (count === shown.length) return shown.map(unusableProblem);
  const name = counted(count - shown.length, shown.length === 0 ? "service" : "more service");
  return [...shown.map(unusableProblem), { ...rest, name, page: "services" }];
}

/** Outages come first. A service without a usable instance replaces the line on its failing instances. */
function withDownServices(ofKeys: readonly Problem[], report: Partial<Incident>): readonly Problem[] {
  const { asked, unasked } = splitDown(report);
  const registered = unasked.first.filter(({ cause }) => cause !== "expired");
  const warned = unasked.first.length - registered.length > EXPIRED_SHOWN_MAX ? registered : unasked.first;
  const names = new Set([...asked.first, ...warned].map(({ service }) => service));
  return [
    ...unusableProblems(asked.first, asked.count, { tone: "bad", text: "down" }),
    ...namespacesByOutage(report).flatMap(servicesOfNamespace),
    ...ofKeys.filter(({ page, name }) => page !== "services" || !names.has(name)),
    ...unusableProblems(warned, unasked.count, { tone: "warn", text: "no usable instance, and no caller is known" }),
    ...unknownServiceLines(report).map(problemOf),
  ];
}

/** Subscriptions have no page of their own. */
function pageOfJob({ kind, queue }: Partial<IncidentJob>): Pick<Problem, "page" | "of"> {
  if (queue !== undefined) return { page: "queues", of: queue };
  return { page: kind === "schedule" ? "schedules" : "incident" };
}

type NamespaceFailures = ReturnType<typeof namespacesByOutage>[number];

/** It leads to a page of the namespace that lists all that it counts. */
function namespaceProblem(namespace: string, problem: Pick<Problem, "tone" | "text" | "page">): readonly Problem[] {
  return problem.text === "" ? [] : [{ name: `namespace ${namespace}`, namespace, ...problem }];
}

function servicesOfNamespace({ namespace, ...failures }: NamespaceFailures): readonly Problem[] {
  const text = failuresText({ ...failures, jobs: 0, deadLetters: 0 });
  return namespaceProblem(namespace, { tone: (failures.downServices ?? 0) === 0 ? "warn" : "bad", text, page: "services" });
}

function jobsOfNamespace({ namespace, jobs = 0, deadLetters = 0, onlyDefinedJobs }: NamespaceFailures): readonly Problem[] {
  const text = failuresText({ jobs, deadLetters });
  return namespaceProblem(namespace, { tone: jobs === 0 ? "warn" : "bad", text, page: onlyDefinedJobs ? "jobs" : "overview" });
}

/** Known problems of the applications that use the store. */
function useWork(): {
  readonly problems: readonly Problem[];
  readonly report: Partial<Incident>;
  readonly isKnown: boolean;
  readonly error: unknown;
} {
  const keys = useKeys(PREFIXES);
  const rollouts = useLive({ prefix: CONFIG }, rolloutsNow, { paceMs: PACE_MS });
  const report = usePoll((signal) => send<Incident>({ method: "GET", path: "/v1/incident" }, signal), REPORT_MS);
  const ofKeys = useMemo(() => problemsOfKeys(keys.value?.keys ?? []), [keys.value]);
  return {
    problems: [
      ...withDownServices(ofKeys, report.value ?? {}),
      ...incompleteLines(report.value ?? {}).map(problemOf),
      ...revokedAppLines(report.value ?? {}).map(problemOf),
      ...jobsProblems(report.value ?? {}),
      ...namespacesByOutage(report.value ?? {}).flatMap(jobsOfNamespace),
      ...expiringAppLines(report.value ?? {})
        .filter(({ state }) => state !== "ok")
        .map(problemOf),
      ...rolloutsProblems(rollouts.value?.rollouts ?? []),
    ],
    report: report.value ?? {},
    isKnown: [keys, rollouts, report].every(({ value, error }) => value !== undefined && error === undefined),
    error: keys.error ?? rollouts.error ?? report.error,
  };
}

function servicesProblems(instances: readonly Instance[]): Problem[] {
  return healthOf(instances).flatMap(({ name, instances: { length: all }, counts: { critical, warning } }) => {
    if (critical + warning === 0) return [];
    const unhealthy = [critical === 0 ? "" : `${critical} critical`, warning === 0 ? "" : `${warning} warning`].filter(
      (text) => text !== "",
    );
    const text = `${counted(all, "instance")}: ${unhealthy.join(", ")}`;
    return [{ tone: "warn", name, text, page: "services", of: name } as const];
  });
}

/** The verdict of `quorate doctor`, and members that only this browser cannot reach. */
function clusterProblems({ members }: ClusterState, found: Diagnosis | undefined): readonly Problem[] {
  const isReported = (id: string): boolean => found?.members.some((one) => one.id === id && !one.reachable) === true;
  const silent = members.filter(({ id, status }) => status === undefined && !isReported(id));
  const problems: Problem[] = [];
  if (found !== undefined && found.state !== "ok")
    problems.push({ tone: found.state === "bad" ? "bad" : "warn", name: "Cluster", text: found.summary, page: "incident" });
  for (const line of found === undefined ? [] : [...farClockLines(found), ...versionLines(found), ...uncheckedLines(found)])
    problems.push(problemOf(line));
  if (silent.length > 0) {
    const text = `${silent.length === 1 ? "is" : "are"} not responding to this browser.`;
    problems.push({ tone: "warn", name: silent.map(({ name }) => name).join(", "), text, page: "incident" });
  }
  return problems;
}

export function Attention({ cluster }: { readonly cluster: ClusterState }) {
  const { problems, report, isKnown, error } = useWork();
  const all = [...clusterProblems(cluster, diagnosis.value), ...problems].toSorted((a, b) => a.tone.localeCompare(b.tone));
  const notes = [...rotatedAppLines(report), ...expiringAppLines(report)].filter(({ state }) => state === "ok");
  const isHealthy =
    all.length === 0 && cluster.alarms.length === 0 && report.space === undefined && isKnown && diagnosis.value !== undefined;
  return (
    <section class="attention" aria-label="Needs attention">
      {isQuorateError(error) && error.reason === "permissionDenied" ? (
        <Nothing>You do not have permission to see the state of services, locks, queues and rollouts.</Nothing>
      ) : (
        error !== undefined && <Failure error={error} />
      )}
      {isHealthy && (
        <p class="well">
          <Icon name="good" /> No problems with members, services, locks, queues, jobs or rollouts.
        </p>
      )}
      {all.length > 0 && (
        <ul>
          {all.slice(0, SHOWN_MAX).map((problem) => (
            <Row key={`${problem.page} ${problem.tone} ${problem.name}`} {...problem} />
          ))}
        </ul>
      )}
      {all.length > SHOWN_MAX && <Nothing>and {counted(all.length - SHOWN_MAX, "more", "more")}</Nothing>}
      <Space of={report.space} />
      {isKnown && NAMESPACE === undefined && hasNamespaces.value && report.namespaceFailures === undefined && (
        <Nothing>
          Other <Link to="namespaces">namespaces</Link> were not checked. Each reports its failures in its own overview.
        </Nothing>
      )}
      {notes.map(({ what, found }) => (
        <Nothing key={`${what} ${found}`}>
          For the {what}, {found}.
        </Nothing>
      ))}
      {upgradeHoldLines(report).map(({ what, found }) => (
        <Nothing key={what}>
          The {what} {found}.
        </Nothing>
      ))}
    </section>
  );
}

function Row({ tone, name, text, page, of, namespace }: Problem) {
  const to = of === undefined ? page : `${page}/${nameSegment(of)}`;
  const content = (
    <>
      <Icon name={page} />
      <strong>
        <Name text={name} />
      </strong>
      <span>{text}</span>
    </>
  );
  return (
    <li class={tone}>
      {namespace === undefined ? (
        <Link to={to}>{content}</Link>
      ) : (
        <StoreLink name={namespace} to={to}>
          {content}
        </StoreLink>
      )}
    </li>
  );
}
