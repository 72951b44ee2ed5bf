/**
 * The outages of applications in a full incident report. Its own verdict includes them too, but the console does not use that one: it
 * judges the cluster more often, and by the brief reports of all members.
 */
import { withVerdict } from "../../../diagnosis/diagnosis.ts";
import { type Incident, expiringAppLines, failingNamespaces, revokedAppLines } from "../../../diagnosis/incident.ts";
import { NAMESPACE_PATH } from "../../base.ts";
import { counted } from "../units.ts";

type Down = NonNullable<Incident["down"]>;

/** Splits the services without a usable instance into those that are down and those that nobody asks for. */
export function splitDown({
  down = { count: 0, first: [] },
  downCount: count = 0,
}: Partial<Incident>): Readonly<Record<"asked" | "unasked", Down>> {
  const first = down.first.filter((one) => one.asked);
  return { asked: { count, first }, unasked: { count: down.count - count, first: down.first.filter((one) => !one.asked) } };
}

/** The namespaces in which something has failed, first those with a service that is down. */
export const namespacesByOutage = (report: Partial<Incident>): ReturnType<typeof failingNamespaces> =>
  failingNamespaces(report).toSorted((a, b) => (b.downServices ?? 0) - (a.downServices ?? 0));

/** How many things have failed, without those that are only a warning. */
interface Failures {
  /** Services of this store. */
  readonly down: number;
  /** Services of other namespaces. */
  readonly downElsewhere: number;
  readonly refusedTokens: number;
  /** In this store and in other namespaces. */
  readonly jobs: number;
}

export function countFailures(report: Partial<Incident>): Failures {
  const elsewhere = (field: "downServices" | "jobs"): number => failingNamespaces(report).reduce((sum, one) => sum + (one[field] ?? 0), 0);
  return {
    down: splitDown(report).asked.count,
    downElsewhere: elsewhere("downServices"),
    refusedTokens: [...revokedAppLines(report), ...expiringAppLines(report)].filter(({ state }) => state === "bad").length,
    jobs: (report.jobs?.count ?? 0) + elsewhere("jobs"),
  };
}

function outagesOf(report: Incident): readonly string[] {
  const { count, first } = splitDown(report).asked;
  const { downElsewhere: elsewhere, refusedTokens: refused } = countFailures(report);
  return [
    ...(count === 0 ? [] : [count === 1 ? `the service ${first[0]!.service} is down` : `${counted(count, "service")} are down`]),
    ...(elsewhere === 0 ? [] : [`${counted(elsewhere, "service in a namespace is", "services in namespaces are")} down`]),
    ...(refused === 0 ? [] : [`${counted(refused, "token of an app is", "tokens of apps are")} being refused`]),
  ];
}

/** Adds the outages to a report whose verdict covers only the cluster. A problem of the cluster stays first, because it may be the cause. */
export function withOutages(report: Incident): Incident {
  const outages = outagesOf(report);
  if (outages.length === 0) return report;
  const text = new Intl.ListFormat("en").format(outages);
  const next = [...report.next, `\`quorate doctor --endpoints URL${NAMESPACE_PATH}\` names the cause of each outage.`];
  if (report.state !== "ok")
    return { ...report, state: "bad", summary: `${report.summary} Also, ${text}.`, works: `In the store: ${report.works}`, next };
  const times = splitDown(report).asked.first.flatMap(({ since }) => since ?? []);
  const since = times.length === 0 ? {} : { since: Math.min(...times) };
  return withVerdict(report, { state: "bad", summary: `The cluster works, but ${text}.`, ...since, works: "The store itself.", next });
}
