/** The problems in a full incident report, as the overview lists them. */
import {
  type DownService,
  type Incident,
  type IncidentJob,
  type IncidentLine,
  callersText,
  causeText,
  expiringAppLines,
  failingJobsText,
  failuresText,
  incompleteLines,
  jobLines,
  revokedAppLines,
  shortServiceLines,
  unknownServiceLines,
} from "../../../diagnosis/incident.ts";
import { counted } from "../units.ts";
import { timeText } from "../when.tsx";
import { namespacesByOutage, splitDown } from "./outages.ts";

/** More expired services that nobody asks for share one line, so that they do not hide other problems. */
const EXPIRED_SHOWN_MAX = 3;

export interface Problem {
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

/** @param ofKeys the problems that the keys of services and locks show */
export function reportProblems(report: Partial<Incident>, ofKeys: readonly Problem[] = []): readonly Problem[] {
  return [
    ...withDownServices(ofKeys, report),
    ...incompleteLines(report).map(problemOf),
    ...revokedAppLines(report).map(problemOf),
    ...jobsProblems(report),
    ...namespacesByOutage(report).flatMap(jobsOfNamespace),
    ...expiringAppLines(report)
      .filter(({ state }) => state !== "ok")
      .map(problemOf),
  ];
}

export const problemOf = ({ what, state, found }: IncidentLine): Problem => ({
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

function unusableProblem({ service: name, since, callers = [], ...state }: DownService): Problem {
  const text = [
    causeText(state),
    ...(since === undefined ? [] : [`No usable instance since ${timeText(since)}`]),
    ...(callers.length === 0 ? [] : [`Last asked by ${callersText(callers)}`]),
  ].join(". ");
  return { tone: state.asked ? "bad" : "warn", name, text, page: "services", of: name };
}

/** A line for each of these services, and one for the rest. @param rest its tone and text */
function unusableProblems(shown: readonly DownService[], count: number, rest: Pick<Problem, "tone" | "text">): readonly Problem[] {
  if (count === shown.length) return shown.map(unusableProblem);
  const name = counted(count - shown.length, shown.length === 0 ? "service" : "more service");
  return [...shown.map(unusableProblem), { ...rest, name, page: "services" }];
}

/** The required services that have too few instances. */
function shortProblems(report: Partial<Incident>): readonly Problem[] {
  return shortServiceLines(report).map((line, at): Problem => {
    const name = report.shortServices?.first[at]?.service;
    return { ...problemOf(line), page: "services", ...(name !== undefined && { name, of: name }) };
  });
}

/** Outages come first. The line on a service with too few usable instances replaces the line on its failing instances. */
function withDownServices(ofKeys: readonly Problem[], report: Partial<Incident>): readonly Problem[] {
  const { asked, unasked } = splitDown(report);
  const registered = unasked.first.filter(({ cause }) => cause !== "expired");
  const warned = unasked.first.length - registered.length > EXPIRED_SHOWN_MAX ? registered : unasked.first;
  const names = new Set([...asked.first, ...warned, ...(report.shortServices?.first ?? [])].map(({ service }) => service));
  return [
    ...unusableProblems(asked.first, asked.count, { tone: "bad", text: "down" }),
    ...namespacesByOutage(report).flatMap(servicesOfNamespace),
    ...shortProblems(report),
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
