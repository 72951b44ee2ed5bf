/** Hides the names and sizes of namespaces from tenants, who can read `/metrics` on a client address without credentials. */
import type { Metrics } from "../../core/api/metrics-port.ts";

const OF_NAMESPACE = /^\w+\{(?:.*,)?namespace=".*\n/gm;

/** The same page without the series that have the label `namespace`. */
export function withoutNamespaces(metrics: Metrics): Metrics {
  return {
    contentType: metrics.contentType,
    render: async () => (await metrics.render()).replaceAll(OF_NAMESPACE, ""),
  };
}
