/** What the commands for services say about instances that have expired, and how they remove them. */
import { expiredText } from "../../../../client/diagnosis/incident.ts";
import type { ExpiredService } from "../../../../core/recipes/registry/expired-service.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { segmentOf } from "../../../../core/recipes/names.ts";
import { printError } from "../../../visible-text.ts";
import type { Cluster } from "../../connection/cluster.ts";
import { lineOf } from "../keys/past.ts";

const PATH = "/v1/expired-services";

/**
 * Reads the services that have expired instances. There are none in etcd or an earlier release, which do not record them.
 * @param name undefined: all that the caller may read
 */
export async function readExpired(cluster: Cluster, name: string | undefined): Promise<readonly ExpiredService[]> {
  if (!(await cluster.servesV1())) return [];
  try {
    const { services } = await cluster.v1<{ readonly services: readonly ExpiredService[] }>("GET", PATH);
    return services.filter(({ service }) => (name ?? service) === service);
  } catch (error) {
    if (isQuorateError(error) && error.reason === "nothingThere") return [];
    throw error;
  }
}

/** Forgets the expired instances of a service, or one of them. */
export async function forgetExpired(cluster: Cluster, name: string, id: string | undefined): Promise<void> {
  await cluster.v1("DELETE", `${PATH}/${segmentOf(name)}${id === undefined ? "" : `?id=${encodeURIComponent(id)}`}`);
}

/** Names them on standard error, because scripts read the rows of a list. */
export function printExpired(services: readonly ExpiredService[]): void {
  for (const { service, down, instances, omitted } of services) {
    const state = down ? "is down. Its instances have expired" : "has instances that have expired";
    printError(
      `${lineOf(service)} ${state}: ${expiredText({ expired: instances.map((one) => ({ ...one, id: lineOf(one.id) })), omitted })}`,
    );
  }
}
