/** The metrics of a member, for checks whose facts no API has. */
import type { Cluster } from "../connection/cluster.ts";

/** @returns the page in Prometheus' text format; empty if the endpoint does not serve it */
export async function metricsAt(cluster: Cluster, endpoint: string): Promise<string> {
  try {
    const reply = await cluster.getAt(endpoint, "/metrics");
    const text = await reply.text();
    return reply.ok ? text : "";
  } catch {
    return ""; // other checks report a member that does not respond
  }
}
