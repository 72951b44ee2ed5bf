/** The metrics of a member, for checks whose facts no API has. */
import type { ClientSettings } from "../../connection/client-settings.ts";
import type { Cluster } from "../../connection/cluster.ts";

/** @returns the page in Prometheus' text format; empty if the endpoint does not serve it */
export async function metricsAt(cluster: Cluster, endpoint: string): Promise<string> {
  try {
    const reply = await cluster.getAt(endpoint, "/metrics", await credentialsOf(cluster.settings));
    const text = await reply.text();
    return reply.ok ? text : "";
  } catch {
    return ""; // other checks report a member that does not respond
  }
}

/** Only an administrator gets the series of namespaces. A password, unlike a login, needs no leader. */
async function credentialsOf({ login, token }: ClientSettings): Promise<Record<string, string>> {
  if (login !== undefined) return { authorization: `Basic ${Buffer.from(`${login.name}:${login.password}`).toString("base64")}` };
  return token === undefined ? {} : { authorization: typeof token === "string" ? token : await token() };
}
