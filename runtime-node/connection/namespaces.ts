/** Finds the namespaces behind the endpoints of a command, for commands that work on a whole cluster. */
import type { ListedNamespace, NamespacePage } from "../../core/api/admin/namespace-admin.ts";
import type { Cluster } from "./cluster.ts";
import { type ClientSettings, isSecure, urlOf } from "./client-settings.ts";

const PATH = "/admin/namespaces";
const OF_NAMESPACE = /\/ns\/([^/]+)\/*$/;

/** The namespace that the path of an endpoint selects; undefined for the default store. */
export function namespaceIn(endpoint: string): string | undefined {
  const name = endpoint.startsWith("unix") ? undefined : OF_NAMESPACE.exec(endpoint)?.[1];
  return name === "default" ? undefined : name;
}

/** The URL of a namespace at the member of an endpoint. */
export function namespaceEndpoint(settings: ClientSettings, endpoint: string, name: string): string {
  return `${urlOf(endpoint, isSecure(settings)).replace(OF_NAMESPACE, "")}/ns/${name}`;
}

/** The same settings with the endpoints of a namespace, for `Cluster.open`. */
export function namespaceSettings(settings: ClientSettings, name: string): ClientSettings {
  return { ...settings, endpoints: settings.endpoints.map((endpoint) => namespaceEndpoint(settings, endpoint, name)) };
}

/**
 * Lists the namespaces besides the default store, by name. There are none behind etcd, or behind the endpoint of a namespace.
 * @param at asks only this endpoint, which then needs no leader
 * @throws QuorateError also if the caller is not an administrator
 */
export async function listNamespaces(cluster: Cluster, at?: string): Promise<ListedNamespace[]> {
  const endpoints = at === undefined ? cluster.settings.endpoints : [at];
  if (endpoints.some((endpoint) => namespaceIn(endpoint) !== undefined)) return [];
  if (!(await servesAdmin(cluster, endpoints))) return [];
  return (await allNamespaces(cluster, at)).filter(({ name }) => name !== "default");
}

/** Reads all pages of the list, which on Workers includes `default`. @param at see `listNamespaces` @throws QuorateError */
export async function allNamespaces(cluster: Cluster, at?: string, { withFailures = false } = {}): Promise<ListedNamespace[]> {
  const all: ListedNamespace[] = [];
  for (let more = true; more;) {
    const path = `${PATH}?after=${all.at(-1)?.name ?? ""}${withFailures ? "&failures" : ""}`;
    const page = await (at === undefined
      ? cluster.v1<NamespacePage>("GET", path)
      : cluster.v1At<NamespacePage>(at, `${path}&serializable`));
    all.push(...page.namespaces);
    more = page.more && page.namespaces.length > 0;
  }
  return all;
}

/** Whether the endpoints have the admin API. True if none responds, so that the next request reports why. */
export function servesAdmin(cluster: Cluster, endpoints = cluster.settings.endpoints): Promise<boolean> {
  return Promise.any(endpoints.map((endpoint) => cluster.headAt(endpoint, PATH))).then(
    ({ status }) => status !== 404,
    () => true,
  );
}
