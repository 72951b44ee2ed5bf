/**
 * The registry of services as DNS records, for name servers that read theirs from etcd, such as CoreDNS with its `etcd` plugin. The records
 * are computed when they are read, and cached until the service changes, so they never differ from the registry. Nothing is stored.
 *
 *     /skydns/example/svc/web/i1        {"host":"10.0.0.7","port":80,"priority":10,"weight":1,"ttl":1}
 *     /skydns/example/svc/web/i1:text   {"text":"id=i1 zone=eu-1","ttl":1}
 *
 * With the domain `svc.example`, this is the instance `i1` of the service `web`: `web.svc.example` has the records of all its instances, and
 * `i1.web.svc.example` those of this one. `_web._tcp.svc.example` is for SRV queries (RFC 2782), and only it lists all
 * instances that have a host name instead of an IP address. dns-names.ts says which services have a name in DNS.
 * Source: CoreDNS, plugin/etcd.
 */
import { type Bytes, EMPTY, ascii } from "../bytes/bytes.ts";
import { needsParsing, parsedKeys } from "../recipes/registry/parsed-store.ts";
import { overlay } from "../overlay.ts";
import { kindPrefix } from "../recipes/names.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import { servicePrefix, servicesIn } from "../recipes/registry/services.ts";
import { type Steps, converted, unsliced } from "../flow/steps.ts";
import type { KeyValue, RangeRequest, RangeResult } from "../store/command.ts";
import { ComputedRange } from "../store/mvcc/computed-range.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import { LongRange, syncReadBudget } from "../store/mvcc/long-range.ts";
import { executeRange, executeSingle } from "../store/mvcc/range-request.ts";
import type { ReadBudget } from "../store/mvcc/read-budget.ts";
import { sortInSlices } from "../store/mvcc/sliced-sort.ts";
import type { StoreView } from "../store/store-view.ts";
import { isQueryLabel, labelOwners, ownerOf } from "./dns-names.ts";
import { type CachedRecords, RecordCache } from "./dns-cache.ts";
import { type RecordOptions, recordsOf } from "./dns-records.ts";

export interface DnsOptions {
  /** Such as `svc.example`. */
  readonly domain: string;
  /** Clients are sent to instances in this zone as long as there are any. */
  readonly preferredZone?: string | undefined;
  /** Called for each query for the current records of a service. @param exists whether it has an instance */
  readonly onQuery?: ((name: string, exists: boolean) => void) | undefined;
}

const ROOT = "/skydns/";
/** What a key has after the domain: the protocol, if there is one, and then the service. */
const SERVICE = /^((?:_[a-z]+\/_)?)([^/]+)\//;
/** Records for this many instances are computed without yielding, in one or two milliseconds. */
const INSTANCES_AT_ONCE = 128;
/** Cost of computing one instance's records, in keys scanned and in temporary memory. */
const INSTANCE_COST = 50;
const INSTANCE_BYTES = 1_024;

/** The reads that serve a request for records. */
interface Query extends RecordOptions {
  readonly request: RangeRequest;
  /** Reads explicitly stored records. */
  readonly stored: RangeRequest;
  /** Reads the instances that can have records in the range. */
  readonly instances: RangeRequest;
  /** Key prefix of the records, up to the service name. */
  readonly base: Bytes;
  /** Only for the current records of one service. */
  readonly cached: CachedRecords | undefined;
}

/** Wraps a store so that services can also be read as DNS records. Stored records stay visible, unless a service has the same name. */
export function withDnsRecords(store: StoreView, { domain, preferredZone, onQuery }: DnsOptions): StoreView {
  const prefix = ascii(`${ROOT}${domain.toLowerCase().split(".").toReversed().join("/")}/`);
  const cache = new RecordCache(store);
  const isOurs = ({ key }: RangeRequest): boolean => key.startsWith(prefix);
  const queryOf = (request: RangeRequest): Query => {
    const { key, end, revision } = request;
    const [, protocol = "", name] = SERVICE.exec(key.slice(prefix.length)) ?? [];
    const isOne = name !== undefined && (end === EMPTY || (end > key && end <= keysUnder(ascii(`${prefix}${protocol}${name}/`)).end));
    const stored = readOf({ key, end }, { revision });
    // Counting keys is cheap only at the latest revision, so a read of the past looks for the owner of the name among all services.
    const isCurrent = isOne && revision <= 0;
    const owner = isCurrent ? ownerIn(store, name) : undefined;
    if (isCurrent && isQueryLabel(name)) onQuery?.(owner ?? name, owner !== undefined);
    const range = isCurrent ? instancesOf(owner) : keysUnder(kindPrefix("services"));
    const wanted = end === EMPTY || (isOne && protocol !== "") ? "targets" : "addresses";
    const base = isOne ? ascii(prefix + protocol) : prefix;
    const cached = owner === undefined ? undefined : cache.open(request, [prefix, range.key]);
    return { request, stored, instances: readOf(range, { revision }), base, preferredZone, wanted, cached };
  };
  return overlay(store, {
    range: (request, budget) => (isOurs(request) ? read(store, queryOf(request), budget) : store.range(request, budget)),
    openRange: (request) => (isOurs(request) ? open(store, queryOf(request)) : store.openRange(request)),
    // Even a few instances take longer than other light reads.
    isLight: (request) => ("compare" in request || !isOurs(request)) && store.isLight?.(request) !== false,
  });
}

/** The name of the service that owns a label. */
function ownerIn(store: StoreView, label: string): string | undefined {
  const all = kindPrefix("services");
  const exists = (start: string): boolean => store.range(readOf(keysUnder(ascii(all + start)), { countOnly: true })).count > 0;
  return isQueryLabel(label) ? ownerOf(label, exists) : undefined;
}

/** The keys of a service; an empty range if there is none. */
function instancesOf(name: string | undefined): Pick<RangeRequest, "key" | "end"> {
  const all = kindPrefix("services");
  return name === undefined ? { key: all, end: all } : keysUnder(servicePrefix(name));
}

function read(store: StoreView, query: Query, budget: ReadBudget | undefined): RangeResult {
  const known = query.cached?.get();
  if (known !== undefined && isShort(known)) return select(query, known, budget);
  const countOf = (request: RangeRequest): number => store.range({ ...request, countOnly: true }).count;
  if (budget?.scan(countOf(query.stored) + INSTANCE_COST * countOf(query.instances)) === false) return { kvs: [], more: true, count: 0 };
  if (known !== undefined) return select(query, known, budget);
  return respond(query, store.range(query.stored).kvs, store.range(query.instances).kvs, budget);
}

function open(store: StoreView, query: Query): RangeResult | LongRange {
  const known = query.cached?.get();
  if (known !== undefined && isShort(known)) return select(query, known);
  const budget = syncReadBudget();
  const { count } = store.range({ ...query.instances, countOnly: true }, budget);
  const stored = store.openRange(query.stored);
  let instances = budget.isTooLong || count <= INSTANCES_AT_ONCE ? store.openRange(query.instances) : undefined;
  if ("kvs" in stored && instances !== undefined && "kvs" in instances && isFew(instances))
    return respond(query, stored.kvs, instances.kvs);
  const { revision } = store;
  return new ComputedRange(query.request, {
    revision,
    *keys() {
      // Large lists are read only after memory is reserved, since a thousand requests may be waiting for it.
      const claimed = instances === undefined ? count : 0;
      yield INSTANCE_BYTES * claimed;
      const records = query.cached?.get();
      if (records !== undefined) return records;
      const latest = Math.max(revision, store.compactedRevision); // the client requested no revision, so compaction must not fail the read
      instances ??= store.openRange({ ...query.instances, revision: query.request.revision > 0 ? query.request.revision : latest });
      const [own, all] = [yield* keysOf(stored), yield* keysOf(instances)];
      yield INSTANCE_BYTES * (own.length + all.length - claimed);
      return yield* recordsIn(query, own, yield* parsedKeys(all));
    },
    release: () => [stored, instances].forEach((found) => found instanceof LongRange && found.release()),
  });
}

/** An instance has two records. */
const isShort = (records: readonly KeyValue[]): boolean => records.length <= 2 * INSTANCES_AT_ONCE;

const isFew = ({ count, kvs }: RangeResult): boolean => count <= INSTANCES_AT_ONCE && !kvs.some(needsParsing);

function* keysOf(found: RangeResult | LongRange): Steps<readonly KeyValue[]> {
  if (!(found instanceof LongRange)) return found.kvs;
  const kvs: KeyValue[] = [];
  yield* found.prepare(() => 0);
  for (const slice of found.slices()) yield void kvs.push(...slice);
  return kvs;
}

/** Computes the response without yielding. */
function respond(query: Query, stored: readonly KeyValue[], instances: readonly KeyValue[], budget?: ReadBudget): RangeResult {
  return select(query, unsliced(recordsIn(query, stored, instances)), budget);
}

/** Applies the request's limit, order and filters to its records. */
function select(query: Query, kvs: readonly KeyValue[], budget?: ReadBudget): RangeResult {
  if (query.request.end === EMPTY) return executeSingle(query.request, kvs[0], budget);
  const source = {
    count: () => kvs.length,
    first: (max: number) => kvs.slice(0, max),
    scan: (reverse: boolean) => (reverse ? kvs.toReversed() : kvs),
  };
  return executeRange(query.request, source, budget);
}

/** The records in the range, in byte order. Each step takes about a millisecond. */
function* recordsIn(query: Query, stored: readonly KeyValue[], instances: readonly KeyValue[]): Steps<readonly KeyValue[]> {
  const byName = new Map<Bytes, KeyValue>();
  const take = (record: KeyValue): void => void (isInRange(record.key, query.request) && byName.set(record.key, record));
  const collect = function* (): Steps<void> {
    yield* converted(stored, take);
    const services = yield* servicesIn(instances);
    for (const [label, name] of yield* labelOwners(services.keys()))
      yield* recordsOf(ascii(`${query.base}${label}/`), services.get(name)!, query, take);
  };
  let entries = 0;
  for (const _ of collect()) if (++entries % INSTANCES_AT_ONCE === 0) yield;
  const records = yield* sortInSlices([...byName.values()], (a, b) => (a.key < b.key ? -1 : 1));
  // Stored records can have any size, and a short cached list is sent without yielding.
  if (stored.length === 0) query.cached?.set(records);
  return records;
}
