/** The DNS records of instances, as CoreDNS reads them. dns.ts shows their form. */
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { hostKind } from "../recipes/registry/endpoint.ts";
import type { Instance } from "../recipes/registry/services.ts";
import { type Steps, converted } from "../flow/steps.ts";
import { type KeyValue, NO_LEASE } from "../store/command.ts";
import { hashedLabel, labelOwners } from "./dns-names.ts";
import { inService, portOf, wholeWeights } from "./instances.ts";

/** Short, so that resolvers see a change soon. */
const TTL_SECONDS = 1;
/** Lower numbers are used first. 10 is also what CoreDNS takes for records without a priority. */
const PRIORITY = { near: 10, far: 20 } as const;
/** Weights in SRV records have 16 bits (RFC 2782). */
const WEIGHT_MAX = 65_535;
/** One character string of a TXT record (RFC 1035, section 3.3.14). */
const TEXT_BYTES_MAX = 250;

/** What a name server has asked for. */
export interface RecordOptions {
  readonly preferredZone: string | undefined;
  /** `addresses`: `web.DOMAIN`. `targets`: `_web._tcp.DOMAIN`, or the record of one instance. */
  readonly wanted: "addresses" | "targets";
}

/** Emits the records of a service's routable instances. @param prefix of their keys */
export function* recordsOf(
  prefix: Bytes,
  instances: readonly Instance[],
  { preferredZone, wanted }: RecordOptions,
  take: (record: KeyValue) => void,
): Steps<void> {
  const isNear = ({ zone }: Instance): boolean => preferredZone === undefined || zone === preferredZone;
  const routable = yield* inService(instances);
  const usable = wanted === "addresses" ? yield* withOneAliasAtMost(routable, isNear) : routable;
  const weights = wholeWeights(usable, WEIGHT_MAX);
  // Of all instances, so that a name does not move to another one while its owner drains.
  const owners = yield* labelOwners(instances.map(({ id }) => id));
  for (const [at, instance] of usable.entries()) {
    const { id, address, revision, incarnation } = instance;
    const priority = isNear(instance) ? PRIORITY.near : PRIORITY.far;
    const host = { host: address, port: portOf(instance), priority, weight: weights[at]!, ttl: TTL_SECONDS };
    const recordAt = (name: string, value: object): KeyValue => ({
      key: ascii(prefix + name),
      value: utf8Encode(JSON.stringify(value)),
      createRevision: incarnation,
      modRevision: revision,
      version: 1,
      lease: NO_LEASE,
    });
    const label = owners.get(id.toLowerCase()) === id ? id.toLowerCase() : hashedLabel(id);
    take(recordAt(label, host));
    // CoreDNS ignores the text of a record with a host, so the text gets its own record, under a name that cannot be queried.
    take(recordAt(`${label}:text`, { text: txtContent(instance), ttl: TTL_SECONDS }));
    yield;
  }
}

/**
 * CoreDNS turns each host name into a CNAME record, but a name may have only one, and no addresses beside it (RFC 2181, section 10.1).
 * @returns the instances with an IP address; if there are none, one with a host name, preferring the near zone and then the highest weight
 */
function* withOneAliasAtMost(instances: readonly Instance[], isNear: (one: Instance) => boolean): Steps<readonly Instance[]> {
  const numeric = yield* converted(instances, (one) => (hostKind(one.address) === "name" ? undefined : one));
  if (numeric.length > 0 || instances.length === 0) return numeric;
  const isBetter = (a: Instance, b: Instance): boolean => (isNear(a) === isNear(b) ? a.weight > b.weight : isNear(a));
  return [instances.reduce((best, one) => (isBetter(one, best) ? one : best))];
}

/** The content of a TXT record: as many fields as fit. */
function txtContent({ id, version, zone, tags }: Instance): string {
  let text = "";
  for (const [name, value] of Object.entries({ id, version, zone, tags: tags.length > 0 ? tags.join(",") : undefined })) {
    const next = value === undefined ? text : `${text}${text === "" ? "" : " "}${name}=${value}`;
    if (utf8Encode(next).length <= TEXT_BYTES_MAX) text = next;
  }
  return text;
}
