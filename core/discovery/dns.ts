/**
 * The registry of services as DNS records, for name servers that read theirs from etcd, such as CoreDNS with its `etcd` plugin. The records
 * are computed when they are read, so they never differ from the registry, and nothing is stored.
 *
 *     /skydns/example/svc/web/i1        {"host":"10.0.0.7","port":80,"priority":10,"weight":1,"ttl":1}
 *     /skydns/example/svc/web/i1:text   {"text":"id=i1 zone=eu-1","ttl":1}
 *
 * With the domain `svc.example`, this is the instance `i1` of the service `web`: `web.svc.example` has the records of all its instances, and
 * `i1.web.svc.example` those of this one. `_web._tcp.svc.example` is the same, for programs that ask by the rules of RFC 2782. Only services whose names are labels in lower case have a name in DNS.
 * Source: CoreDNS, plugin/etcd.
 */
import { type Bytes, EMPTY, ZERO, ascii, toUint8Array } from "../bytes/bytes.ts";
import { crc32 } from "../bytes/crc32.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { kindPrefix } from "../recipes/names.ts";
import { type Instance, servicePrefix, servicesIn } from "../recipes/services.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import { unsliced } from "../recipes/slices.ts";
import { type KeyValue, NO_LEASE, type RangeRequest, type RangeResult } from "../store/command.ts";
import type { ReadBudget } from "../store/mvcc/read-budget.ts";
import { answerRange, answerSingle } from "../store/mvcc/range-request.ts";
import type { StoreView } from "../store/store-view.ts";
import { overlay } from "../overlay.ts";
import { inService, wholeWeights } from "./instances.ts";

export interface DnsOptions {
  /** Such as `svc.example`. */
  readonly domain: string;
  /** Clients are sent to instances in this zone as long as there are any. */
  readonly preferredZone?: string | undefined;
}

const ROOT = "/skydns/";
const LABEL = /^[a-z0-9](?:[a-z0-9_-]{0,61}[a-z0-9])?$/;
/** What a key has after the domain: the protocol, if there is one, and then the service. */
const SERVICE = /^((?:_[a-z]+\/_)?)([^/]+)\//;
/** Resolvers may keep a record for this long, so that a change is seen soon. */
const TTL_SECONDS = 1;
/** Lower numbers are used first. 10 is also what CoreDNS takes for records without a priority. */
const PRIORITY = { near: 10, far: 20 } as const;
/** Weights in SRV records have 16 bits (RFC 2782). */
const WEIGHT_MAX = 65_535;
/** One character string of a TXT record (RFC 1035, section 3.3.14). */
const TEXT_BYTES_MAX = 250;

const byKey = (a: KeyValue, b: KeyValue): number => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0);

/** A store in which the services can also be read as DNS records. Records that somebody has stored there stay, unless a service has the name. */
export function withDnsRecords(store: StoreView, options: DnsOptions): StoreView {
  const prefix = ascii(`${ROOT}${options.domain.toLowerCase().split(".").toReversed().join("/")}/`);
  const read = (request: RangeRequest, budget?: ReadBudget): RangeResult => {
    const stored = store.range(readOf({ key: request.key, end: request.end }, { revision: request.revision })).kvs;
    const computed = recordsIn(store, request, prefix, options);
    const names = new Set(computed.map(({ key }) => key));
    const kvs = [...stored.filter(({ key }) => !names.has(key)), ...computed].sort(byKey);
    if (request.end === EMPTY) return answerSingle(request, kvs[0], budget);
    const source = {
      count: () => kvs.length,
      first: (max: number) => kvs.slice(0, max),
      scan: (reverse: boolean) => (reverse ? kvs.toReversed() : kvs),
    };
    return answerRange(request, source, budget);
  };
  const isOurs = ({ key }: RangeRequest): boolean => key.startsWith(prefix);
  return overlay(store, {
    range: (request, budget) => (isOurs(request) ? read(request, budget) : store.range(request, budget)),
    openRange: (request) => (isOurs(request) ? read(request) : store.openRange(request)),
  });
}

/** The records in the range, in any order. */
function recordsIn(store: StoreView, request: RangeRequest, prefix: Bytes, options: DnsOptions): KeyValue[] {
  const { key, end, revision } = request;
  const [, protocol = "", name] = SERVICE.exec(key.slice(prefix.length)) ?? [];
  const base = ascii(prefix + protocol);
  const isOne = name !== undefined && (end === EMPTY || (end > key && end <= keysUnder(ascii(`${base}${name}/`)).end));
  if (isOne && !LABEL.test(name)) return [];
  const { kvs } = store.range(readOf(keysUnder(isOne ? servicePrefix(name) : kindPrefix("services")), { revision }));
  const isWanted = (at: Bytes): boolean => (end === EMPTY ? at === key : at >= key && (at < end || end === ZERO));
  return [...unsliced(servicesIn(kvs))]
    .filter(([service]) => LABEL.test(service))
    .flatMap(([service, instances]) => recordsOf(ascii(`${isOne ? base : prefix}${service}/`), instances, options))
    .filter((record) => isWanted(record.key));
}

function recordsOf(prefix: Bytes, instances: readonly Instance[], { preferredZone }: DnsOptions): KeyValue[] {
  const usable = unsliced(inService(instances));
  const weights = wholeWeights(usable, WEIGHT_MAX);
  return usable.flatMap((instance, at) => {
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
    // A record with a host has no text for CoreDNS, so the text has a record of its own, whose name nobody can ask for.
    return [recordAt(labelOf(id), host), recordAt(`${labelOf(id)}:text`, { text: textOf(instance), ttl: TTL_SECONDS })];
  });
}

/** The id itself, if it can be a label. Names in DNS do not distinguish upper and lower case. */
function labelOf(id: string): string {
  return LABEL.test(id)
    ? id
    : `id-${crc32(toUint8Array(utf8Encode(id)))
        .toString(16)
        .padStart(8, "0")}`;
}

/** What a TXT record says: as many of these as fit. */
function textOf({ id, version, zone, tags }: Instance): string {
  let text = "";
  for (const [name, value] of Object.entries({ id, version, zone, tags: tags.length > 0 ? tags.join(",") : undefined })) {
    const next = value === undefined ? text : `${text}${text === "" ? "" : " "}${name}=${value}`;
    if (utf8Encode(next).length <= TEXT_BYTES_MAX) text = next;
  }
  return text;
}
