/** `/metrics` on client addresses. As in etcd, it needs no credentials, so only administrators see the names of apps, services and files. */
import type { Authenticator } from "../../core/access/authenticator.ts";
import { checkAdmin } from "../../core/access/authorised-member.ts";
import type { Credentials } from "../../core/access/credentials.ts";
import type { Metrics } from "../../core/api/metrics-port.ts";
import { isQuorateError } from "../../core/errors.ts";
import type { Member } from "../../core/replica/member.ts";

/** Every series that has a name from the data also has this label: see named-series.ts. */
const OF_NAMESPACE = /^\w+\{(?:.*,)?namespace=".*\n/gm;
const DIRECTORY = /,directory="(?:[^"\\]|\\.)*"/g;
/** A series and not just a comment, so that Prometheus can report that some of its alerts cannot fire. */
const NAMES_HIDDEN = `# HELP quorate_metrics_names_hidden Series with names are left out. To get them, scrape --listen-metrics-urls, or sign in as an administrator.
# TYPE quorate_metrics_names_hidden gauge
quorate_metrics_names_hidden 1
`;

export interface ClientMetricsDeps {
  readonly member: Member;
  readonly authenticator: Authenticator;
  /** Whether names are also hidden while authentication is off. */
  readonly alwaysHides: boolean;
}

export function metricsForClients(metrics: Metrics, { member, authenticator, alwaysHides }: ClientMetricsDeps): Metrics {
  const showsNames = async (reader: Credentials): Promise<boolean> => {
    try {
      checkAdmin(member, (await authenticator.resolveCaller(reader)).caller);
      return member.store.auth.enabled || !alwaysHides;
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      return false;
    }
  };
  return {
    contentType: metrics.contentType,
    render: async (reader) =>
      reader !== undefined && (await showsNames(reader)) ? metrics.render() : withoutNames(await metrics.render()),
  };
}

/** A metric that loses all its series is left out entirely, because an empty one would say that there is nothing to report. */
function withoutNames(page: string): string {
  const kept = page.split(/^(?=# HELP )/m).map((metric) => {
    const rest = metric.replaceAll(OF_NAMESPACE, "");
    return rest === metric || /^\w/m.test(rest) ? rest : "";
  });
  return NAMES_HIDDEN + kept.join("").replaceAll(DIRECTORY, "");
}
