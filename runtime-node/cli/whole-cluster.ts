/**
 * For commands that seem to work on a whole cluster. An endpoint without a path addresses only the default store, so on a cluster with
 * namespaces they have to cover those too, or say that they do not. The path `/ns/default` asks for the default store alone.
 */
import type { ListedNamespace } from "../../core/api/admin/namespace-admin.ts";
import { DEFAULT_NAMESPACE } from "../../core/store/default-namespace.ts";
import { isQuorateError } from "../../core/errors.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { printError } from "../visible-text.ts";
import { Cluster } from "../connection/cluster.ts";
import { listNamespaces, namespaceEndpoint, namespaceIn, namespaceSettings } from "../connection/namespaces.ts";
import { CommandError } from "../exit-codes.ts";

/** Number of namespaces that a message names. */
const NAMES_MAX = 10;

/** The store that the path of the endpoints selects, which may be `default`; undefined if they have no such path. */
export function addressedStore({ settings: { endpoints } }: Cluster): string | undefined {
  const [first = ""] = endpoints;
  return namespaceIn(first) ?? (/^(?!unix).*\/ns\/default\/*$/.test(first) ? DEFAULT_NAMESPACE : undefined);
}

/**
 * The namespaces that share a cluster with the default store at the endpoints. Those of a Worker are left out, because each is an
 * independent store there. Callers who may not list namespaces get none: they cannot use the whole cluster anyway.
 * @param at asks only this endpoint, which then needs no leader
 * @throws QuorateError if the cluster does not respond
 */
export async function clusterNamespaces(cluster: Cluster, at?: string): Promise<ListedNamespace[]> {
  try {
    // A Worker lists only names with their times of creation.
    return (await listNamespaces(cluster, at)).filter(({ revision }) => revision !== undefined);
  } catch (error) {
    if (!isQuorateError(error) || isTransient(error)) throw error;
    return [];
  }
}

/** The namespaces that a command would leave out although the user has not selected a store. */
export async function omittedNamespaces(cluster: Cluster): Promise<ListedNamespace[]> {
  return addressedStore(cluster) === undefined ? clusterNamespaces(cluster) : [];
}

/** @returns text such as `the namespaces a and b` */
export function namesText(names: readonly string[]): string {
  const shown = names.length > NAMES_MAX ? [...names.slice(0, NAMES_MAX), `${names.length - NAMES_MAX} more`] : names;
  return `the namespace${names.length === 1 ? "" : "s"} ${new Intl.ListFormat("en").format(shown)}`;
}

export const namesOf = (namespaces: readonly ListedNamespace[]): string => namesText(namespaces.map(({ name }) => name));

/** The flag that selects a store, for messages. */
export function endpointsFlag({ settings }: Cluster, name: string): string {
  const urls = settings.endpoints.map((one) => (one.startsWith("unix") ? `URL/ns/${name}` : namespaceEndpoint(settings, one, name)));
  return `--endpoints ${urls.join(",")}`;
}

/** Stops a command that would copy only a part of the cluster. @param otherwise further advice @throws CommandError */
export async function requireOneStore(cluster: Cluster, command: string, otherwise: string): Promise<void> {
  const omitted = await omittedNamespaces(cluster);
  if (omitted.length === 0) return;
  throw new CommandError(
    `${command} covers one store, but this cluster also has ${namesOf(omitted)}. Run it for each with ${endpointsFlag(cluster, "NAME")}, ` +
      `where the default store is named default. ${otherwise}`,
  );
}

/** Says on standard error that a command has left out namespaces. Its own result stands even if they cannot be listed. */
export async function noteOmitted(cluster: Cluster, what: string): Promise<void> {
  if (addressedStore(cluster) !== undefined) return;
  // The members are asked directly, because some commands also work without a leader.
  const omitted = await Promise.any(cluster.settings.endpoints.map((at) => clusterNamespaces(cluster, at))).catch(() => []);
  if (omitted.length === 0) return;
  printError(`Note: ${what} only the default store, not ${namesOf(omitted)}. Select one with ${endpointsFlag(cluster, "NAME")}`);
}

/** Runs `use` with a connection to a namespace of the same cluster, which has the same credentials. */
export async function inNamespace<T>(cluster: Cluster, name: string, use: (namespace: Cluster) => Promise<T>): Promise<T> {
  // Members without namespaces do not know the path of the default store.
  if (name === (addressedStore(cluster) ?? DEFAULT_NAMESPACE)) return use(cluster);
  const namespace = await Cluster.open(namespaceSettings(cluster.settings, name));
  try {
    return await use(namespace);
  } finally {
    namespace.close();
  }
}
