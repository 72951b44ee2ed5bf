/** The instances of all services, as far as the caller may read them. */
import { errPermissionDenied, isReason } from "../../../../errors.ts";
import { inSlices } from "../../../../flow/steps.ts";
import { tagOf } from "../../../../recipes/follow.ts";
import { gainsFromParsing, parsedKeys } from "../../../../recipes/registry/parsed-store.ts";
import {
  type ServiceCatalogue,
  type ServiceFilter,
  listAllServices,
  matchesFilter,
  servicesIn,
} from "../../../../recipes/registry/services.ts";
import type { KeyRange } from "../../../../store/command.ts";
import { type CurrentList, type ListSource, currentList } from "../../framework/list-cache.ts";
import type { Call } from "../../framework/operation.ts";
import { keysIn, readableParts } from "../../framework/readable-keys.ts";
import { SERVICES } from "../../../../leader/service-scans.ts";
import { KNOWN_SERVICE_PREFIXES, withEmptyServices } from "./empty-services.ts";

interface CatalogueRequest extends Pick<ListSource<ServiceCatalogue>, "toJson"> {
  readonly filter?: ServiceFilter;
  /** Names what `toJson` produces. */
  readonly format: string | undefined;
  /** The header `If-None-Match`. */
  readonly known?: string | undefined;
}

/**
 * A caller that may read no service at all is refused. An empty list would make a load balancer that has lost its role drop all backends.
 * @throws QuorateError permissionDenied
 */
export async function readableServices(call: Call, request: CatalogueRequest): Promise<CurrentList> {
  const { filter = {}, format, known, toJson } = request;
  const all = { prefixes: [SERVICES.key], variant: [filter, format], toJson };
  // The list for Traefik also depends on keys that no grant covers.
  const hasEmptyServices = format === "traefik";
  if (!hasEmptyServices) {
    try {
      return await currentList(call, { ...all, read: (options) => listAllServices(call.context, filter, options) }, { known });
    } catch (error) {
      if (!isReason(error, "permissionDenied")) throw error;
    }
  }
  const parts = await readableParts(call, SERVICES);
  if (parts.length === 0) throw errPermissionDenied();
  const { auth } = call.services.member.store;
  const authRevision = auth.revision;
  const read = async (): Promise<ServiceCatalogue> => {
    const list = await readParts(call, parts, filter);
    if (hasEmptyServices) return withEmptyServices(call.services, list, parts);
    return { ...list, services: new Map([...list.services].filter(([, instances]) => instances.length > 0)) };
  };
  const prefixes = hasEmptyServices ? KNOWN_SERVICE_PREFIXES : all.prefixes;
  const list = await currentList(
    call,
    { prefixes, variant: [...all.variant, parts, authRevision], isAuthorized: true, read, toJson },
    { known },
  );
  // The caller may have lost a role while it waited for another reader.
  return auth.revision === authRevision ? list : readableServices(call, request);
}

/** Includes the services of which the filter selects no instance. */
async function readParts(call: Call, parts: readonly KeyRange[], filter: ServiceFilter): Promise<ServiceCatalogue> {
  const { context, services } = call;
  const { revision } = services.member.store;
  const stored = await keysIn(call, parts);
  const kvs = stored.some(gainsFromParsing) ? await inSlices(context.host, Infinity, parsedKeys(stored)) : stored;
  const all = await inSlices(context.host, kvs.length, servicesIn(kvs));
  const found = new Map([...all].map(([name, instances]) => [name, instances.filter((one) => matchesFilter(filter, one))]));
  // Other roles can show other services with the same count and newest revision.
  const etag = tagOf([...found.values()].flat()).replace(/"$/, `-${services.member.store.auth.revision}"`);
  return { services: found, revision, etag };
}
