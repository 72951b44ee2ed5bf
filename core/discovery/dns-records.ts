/** The DNS records of instances, as CoreDNS reads them. dns.ts shows their form. */
import { type Bytes, ascii, toUint8Array } from "../bytes/bytes.ts";
import { crc32 } from "../bytes/crc32.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import type { Instance } from "../recipes/registry/services.ts";
import type { Steps } from "../flow/steps.ts";
import { type KeyValue, NO_LEASE } from "../store/command.ts";
import { inService, wholeWeights } from "./instances.ts";

/** A DNS label, in lower case. */
export const LABEL = /^[a-z0-9](?:[a-z0-9_-]{0,61}[a-z0-9])?$/;
/** Short, so that resolvers see a change soon. */
const TTL_SECONDS = 1;
/** Lower numbers are used first. 10 is also what CoreDNS takes for records without a priority. */
const PRIORITY = { near: 10, far: 20 } as const;
/** Weights in SRV records have 16 bits (RFC 2782). */
const WEIGHT_MAX = 65_535;
/** One character string of a TXT record (RFC 1035, section 3.3.14). */
const TEXT_BYTES_MAX = 250;

/** Emits the records of a service's routable instances. @param prefix of their keys */
export function* recordsOf(
  prefix: Bytes,
  instances: readonly Instance[],
  preferredZone: string | undefined,
  take: (record: KeyValue) => void,
): Steps<void> {
  const usable = yield* inService(instances);
  const weights = wholeWeights(usable, WEIGHT_MAX);
  for (const [at, instance] of usable.entries()) {
    const { id, address, port, zone, revision, incarnation } = instance;
    const isNear = preferredZone === undefined || zone === preferredZone;
    const host = { host: address, port, priority: isNear ? PRIORITY.near : PRIORITY.far, weight: weights[at]!, ttl: TTL_SECONDS };
    const recordAt = (name: string, value: object): KeyValue => ({
      key: ascii(prefix + name),
      value: utf8Encode(JSON.stringify(value)),
      createRevision: incarnation,
      modRevision: revision,
      version: 1,
      lease: NO_LEASE,
    });
    take(recordAt(labelOf(id), host));
    // CoreDNS ignores the text of a record with a host, so the text gets its own record, under a name that cannot be queried.
    take(recordAt(`${labelOf(id)}:text`, { text: textOf(instance), ttl: TTL_SECONDS }));
    yield;
  }
}

/** The id itself, if it can be a label. Names in DNS do not distinguish upper and lower case. */
function labelOf(id: string): string {
  return LABEL.test(id)
    ? id
    : `id-${crc32(toUint8Array(utf8Encode(id)))
        .toString(16)
        .padStart(8, "0")}`;
}

/** The content of a TXT record: as many fields as fit. */
function textOf({ id, version, zone, tags }: Instance): string {
  let text = "";
  for (const [name, value] of Object.entries({ id, version, zone, tags: tags.length > 0 ? tags.join(",") : undefined })) {
    const next = value === undefined ? text : `${text}${text === "" ? "" : " "}${name}=${value}`;
    if (utf8Encode(next).length <= TEXT_BYTES_MAX) text = next;
  }
  return text;
}
