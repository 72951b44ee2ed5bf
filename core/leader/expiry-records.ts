/**
 * What the store remembers of service instances whose TTL has ended. The records are not under the prefix of the services, so that lists,
 * their ETags and their watchers do not notice them.
 *
 *     /quorate/expired-services/<name>   an `ExpiryRecord`, as JSON
 */
import * as z from "zod";
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { authorityOf } from "../discovery/instances.ts";
import { kindPrefix } from "../recipes/names.ts";
import type { ExpiredInstance } from "../recipes/registry/expired-service.ts";
import { labelEntries, mapLabels } from "../recipes/registry/instance-labels.ts";
import type { Instance } from "../recipes/registry/services.ts";
import { keysUnder } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";

/** The keys of all records. */
export const EXPIRY_RECORDS: KeyRange = keysUnder(kindPrefix("expired-services"));
/** Maximum number of services with a record. */
export const RECORDS_MAX = 500;
/** Maximum number of instances in a record. */
export const EXPIRED_MAX = 20;
/** Longer texts of an instance are cut, which limits the size of a record. */
const TEXT_MAX = 200;

/** An expired instance, as it is stored and reported. */
export const expiredInstanceOut = z.object({
  id: z.string(),
  address: z.string().describe("Its URL, or else its host and port."),
  ...mapLabels(() => z.string().optional()),
  output: z.string().optional().describe("Why its health check was failing, if it was."),
  inMaintenance: z.boolean().optional().describe("Set if an operator had taken it out of traffic."),
  expected: z.boolean().optional().describe("Set if it was draining, or was an announcement that has reached its TTL."),
  incarnation: z.int(),
  expiredAt: z.int().describe("In milliseconds since 1970."),
});

const recordIn = z.object({ isDown: z.boolean(), instances: z.array(expiredInstanceOut), omitted: z.int() });

/** The expired instances of one service. */
export interface ExpiryRecord {
  /** Whether the service has had no usable instance since the last expiry. */
  readonly isDown: boolean;
  /** The newest first. */
  readonly instances: readonly ExpiredInstance[];
  /** Number of earlier ones that exceeded `EXPIRED_MAX`. */
  readonly omitted: number;
}

/** @param segment the name of a service, as it is in keys */
export const recordKey = (segment: Bytes): Bytes => (EXPIRY_RECORDS.key + segment) as Bytes;

/** Reverses `recordKey`. */
export const segmentOfRecord = (key: Bytes): Bytes => key.slice(EXPIRY_RECORDS.key.length) as Bytes;

/** undefined if there is no key, or another program has written it. */
export function parseRecord(kv: KeyValue | undefined): ExpiryRecord | undefined {
  return kv && recordIn.safeParse(objectIn(kv.value)).data;
}

/** The value of a record's key. */
export const encodeRecord = (record: ExpiryRecord): Bytes => utf8Encode(JSON.stringify(record));

const cut = (text: string): string => (text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}…` : text);

/** What is remembered of an instance. @param isAnnounced whether nothing was meant to renew it */
export function toExpired(instance: Instance, isAnnounced: boolean, expiredAt: number): ExpiredInstance {
  const { id, status, checked, maintenance, incarnation } = instance;
  const isExpected = status === "draining" || (isAnnounced && status !== "critical");
  const output = checked?.status === "critical" && typeof checked.output === "string" ? checked.output : undefined;
  return {
    id,
    address: cut(instance.url ?? authorityOf(instance)),
    ...Object.fromEntries(labelEntries(instance).map(([label, text]) => [label, cut(text)])),
    ...(output !== undefined && { output: cut(output) }),
    ...(maintenance !== undefined && { inMaintenance: true }),
    ...(isExpected && { expected: true }),
    incarnation,
    expiredAt,
  };
}

/** Adds instances to a record. The service counts as down until the runner has seen a usable instance. */
export function withExpired(record: ExpiryRecord | undefined, added: readonly ExpiredInstance[]): ExpiryRecord {
  const ids = new Set(added.map(({ id }) => id));
  const all = [...added, ...(record?.instances ?? []).filter(({ id }) => !ids.has(id))];
  const instances = all.slice(0, EXPIRED_MAX);
  return { isDown: true, instances, omitted: (record?.omitted ?? 0) + all.length - instances.length };
}
