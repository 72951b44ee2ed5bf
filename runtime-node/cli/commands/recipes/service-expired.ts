/** What the commands for services say about instances that have expired, and how they remove them. */
import { downText, expiredText } from "../../../../client/diagnosis/incident.ts";
import { type ExpiredService, downCauseOf } from "../../../../core/recipes/registry/expired-service.ts";
import type { Catalogue } from "../../../../core/discovery/instances.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { segmentOf } from "../../../../core/recipes/names.ts";
import { printError } from "../../../visible-text.ts";
import type { Cluster } from "../../connection/cluster.ts";
import { lineOf } from "../keys/past.ts";

const PATH = "/v1/expired-services";

/**
 * Reads the services that have expired instances.
 * @param name undefined: all that the caller may read
 * @returns undefined for etcd or an earlier release, which do not record them
 */
export async function readExpired(cluster: Cluster, name: string | undefined): Promise<readonly ExpiredService[] | undefined> {
  if (!(await cluster.servesV1())) return undefined;
  try {
    const { services } = await cluster.v1<{ readonly services: readonly ExpiredService[] }>("GET", PATH);
    return services.filter(({ service }) => (name ?? service) === service);
  } catch (error) {
    if (isQuorateError(error) && error.reason === "nothingThere") return undefined;
    throw error;
  }
}

/** Forgets the expired instances of a service, or one of them. */
export async function forgetExpired(cluster: Cluster, name: string, id: string | undefined): Promise<void> {
  await cluster.v1("DELETE", `${PATH}/${segmentOf(name)}${id === undefined ? "" : `?id=${encodeURIComponent(id)}`}`);
}

/** Names the services that are down or have expired instances. It writes to standard error, because scripts read the rows of a list. */
export function printProblems(registered: Catalogue, expired: readonly ExpiredService[]): void {
  const records = new Map(expired.map((record) => [record.service, record]));
  for (const name of new Set([...records.keys(), ...registered.keys()])) {
    const { down = false, instances = [], omitted = 0 } = records.get(name) ?? {};
    const cause = downCauseOf(registered.get(name) ?? [], down ? instances : []);
    const lost = { expired: instances.map((one) => ({ ...one, id: lineOf(one.id) })), omitted };
    if (cause !== undefined) printError(`${lineOf(name)} is ${downText({ ...lost, cause, ...(!down && { expired: [] }) })}`);
    if (instances.length > 0 && (cause === undefined || !down))
      printError(`${lineOf(name)} has instances that have expired: ${expiredText(lost)}`);
  }
}
