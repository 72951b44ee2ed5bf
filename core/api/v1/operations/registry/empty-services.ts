/**
 * Adds the services without instances to a list for Traefik. It drops the routers of a service that is not listed, and sends their requests
 * to whichever router matches next. For a service without servers, it responds with 503. Checks no permission of the caller.
 */
import { type Bytes, toUint8Array } from "../../../../bytes/bytes.ts";
import { crc32 } from "../../../../bytes/crc32.ts";
import { utf8Encode } from "../../../../bytes/utf8.ts";
import { isName, nameOfSegment } from "../../../../recipes/names.ts";
import type { ServiceCatalogue } from "../../../../recipes/registry/services.ts";
import type { KeyRange } from "../../../../store/command.ts";
import type { V1Services } from "../../framework/services.ts";
import { EXPIRY_RECORDS } from "../../../../leader/expiry-records.ts";
import { SERVICES, instancesUnder } from "../../../../leader/service-scans.ts";
import { REQUIREMENTS, RETIREMENTS, readStatements } from "../../../../leader/service-statements.ts";
import { demandReviewOf } from "../../../../health/unmet-demand.ts";

/** The prefixes of the keys on which the result of `withEmptyServices` depends. */
export const KNOWN_SERVICE_PREFIXES: readonly Bytes[] = [SERVICES, REQUIREMENTS, RETIREMENTS, EXPIRY_RECORDS].map(({ key }) => key);

/**
 * Adds the services that are required or have had an instance, unless they are retired.
 * @param list must have been read before this call, so that no service is missed whose last instance leaves in between
 * @param readable the parts of `SERVICES` that the caller may read
 */
export async function withEmptyServices(
  services: V1Services,
  list: ServiceCatalogue,
  readable: readonly KeyRange[],
): Promise<ServiceCatalogue> {
  const known = new Set((await demandReviewOf(services).readLosses()).segments());
  for (const range of [REQUIREMENTS, EXPIRY_RECORDS])
    for (const segment of (await readStatements(services, range)).keys()) known.add(segment);
  for (const segment of (await readStatements(services, RETIREMENTS)).keys()) known.delete(segment);
  const isReadable = ({ key, end }: KeyRange): boolean => readable.some((part) => part.key <= key && end <= part.end);
  const names = [...known].filter((segment) => isReadable(instancesUnder(segment))).map(nameOfSegment);
  const all = [...new Set([...list.services.keys(), ...names.filter(isName)])].toSorted();
  const checksum = crc32(toUint8Array(utf8Encode(JSON.stringify(all))));
  return {
    ...list,
    services: new Map(all.map((name) => [name, list.services.get(name) ?? []])),
    etag: list.etag.replace(/"$/, `-${checksum}"`),
  };
}
