/** Adds the outages of applications to the verdict on the cluster, which may be healthy while their users get errors. */
import type { IncidentReport } from "./incident-report.ts";
import { NAMES_MAX } from "./incident-setup.ts";

type Verdict = Omit<IncidentReport, "members">;

/** The parts of the report that show an outage. */
interface Findings {
  readonly down: { readonly first: readonly { readonly service: string; readonly asked: boolean; readonly since?: number | undefined }[] };
  readonly downCount: number;
  readonly namespaceFailures?: readonly { readonly downServices?: number | undefined }[];
  readonly expiringApps?: readonly { readonly use: string }[];
  readonly revokedApps?: readonly { readonly unused?: boolean | undefined; readonly unconfirmed?: boolean | undefined }[];
}

/** A problem of the cluster stays first, because it may be the cause. */
export function withOutages(cluster: Verdict, findings: Findings): Verdict {
  const outages = [servicesText(findings), namespacesText(findings), tokensText(findings)].filter((text) => text !== undefined);
  if (outages.length === 0) return cluster;
  const times = findings.down.first.flatMap(({ asked, since }) => (asked && since !== undefined ? [since] : []));
  const isHealthy = cluster.state === "ok";
  return {
    state: "bad",
    summary: [...(isHealthy ? [] : [cluster.summary]), ...outages].join(" "),
    since: isHealthy && times.length > 0 ? Math.min(...times) : cluster.since,
    works: cluster.works,
    next: [...cluster.next, "`quorate doctor` names the cause of each outage."],
  };
}

function servicesText({ down, downCount }: Findings): string | undefined {
  if (downCount === 0) return undefined;
  const names = down.first.slice(0, Math.min(downCount, NAMES_MAX)).map(({ service }) => service);
  if (downCount === 1) return `The service ${names[0]} is down.`;
  const others = downCount > names.length ? [`${downCount - names.length} more`] : [];
  return `The services ${new Intl.ListFormat("en").format([...names, ...others])} are down.`;
}

function namespacesText({ namespaceFailures = [] }: Findings): string | undefined {
  const count = namespaceFailures.reduce((sum, { downServices = 0 }) => sum + downServices, 0);
  if (count === 0) return undefined;
  return count === 1 ? "A service in a namespace is down." : `${count} services in namespaces are down.`;
}

function tokensText({ expiringApps = [], revokedApps = [] }: Findings): string | undefined {
  const failing = expiringApps.filter(({ use }) => use === "failing");
  const revoked = revokedApps.filter(({ unused, unconfirmed }) => unused !== true && unconfirmed !== true);
  const count = failing.length + revoked.length;
  if (count === 0) return undefined;
  return count === 1 ? "The token of an app is being refused." : `${count} tokens of apps are being refused.`;
}
