/**
 * Services: their instances, and the status of each. An instance that no longer renews its lease disappears after its TTL. One that is
 * draining should not be given new work.
 *
 *     /quorate/services/<name>/<instance>   {address, port?, scheme?, url?, zone?, weight, tags, version?, status, meta, check?,
 *                                           checked?, maintenance?, owner}; see registry.ts, service-check.ts and maintenance.ts
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errBadField } from "../../errors.ts";
import type { CallOptions, Host, ReadOptions, RecipeContext } from "../client-port.ts";
import type { KeyValue } from "../../store/command.ts";
import { type FollowOptions, readUnder, tagOf } from "../follow.ts";
import { kindPrefix, nameOfSegment, prefixOf } from "../names.ts";
import { type Candidate, Picker } from "./picker.ts";
import {
  type RegistryChangeType,
  type RegistryState,
  type RegistryChange,
  entryAfter,
  readRegistry,
  warnBadEntry,
  watchRegistry,
} from "./read-registry.ts";
import { type Entry, type Value, entryIn, userFields } from "./registry.ts";
import { type ServiceCheck, type Verdict, statusWith, checkSettingsOf } from "./service-check.ts";
import { type Steps, converted, inSlices } from "../../flow/steps.ts";
import { refuseOtherValue, refuseUnknown } from "../unknown-options.ts";
import { FILTER_OPTIONS, FOLLOW_OPTIONS, READ_OPTIONS } from "./option-names.ts";
import { urlInAddress } from "./address-url.ts";
import { endpointOf } from "./endpoint.ts";
import { WatchedList } from "./watched-list.ts";

const KIND = "services";

export const STATUSES = ["passing", "warning", "critical", "draining"] as const;
/** `draining`: it works, but should get no new work. */
export type ServiceStatus = (typeof STATUSES)[number];

export const WEIGHT_MAX = 1_000_000;

/** What an instance reports about itself. */
export interface ServiceInfo {
  /** Host name or IP address at which callers reach it. */
  address: string;
  /** Port of the instance. */
  port?: number | undefined;
  /** Scheme of the URL, such as `https`. */
  scheme?: string | undefined;
  /** Zone or region, which callers can filter by. */
  zone?: string | undefined;
  /** Share of the requests, relative to other instances. Default 1. */
  weight?: number | undefined;
  /** Labels that callers can filter by. */
  tags?: readonly string[] | undefined;
  /** A version for your own use. */
  version?: string | undefined;
  /** Instances that are `passing` are picked, and those with a `warning` if there are none. Default `passing`. */
  status?: ServiceStatus | undefined;
  /** JSON data for your own use. */
  meta?: Readonly<Record<string, unknown>> | undefined;
  /** How the server checks the instance. Default: it does not. Only the reported status and the lease count then. */
  check?: ServiceCheck | undefined;
}

type TextField = { [Name in keyof ServiceInfo]-?: string extends ServiceInfo[Name] ? Name : never }[keyof ServiceInfo];

/** A field that only describes an instance: see instance-labels.ts. */
export type Label = Exclude<TextField, "address" | "scheme">;

/** A registered instance of a service. */
export interface Instance extends ServiceInfo {
  /** ID of the instance, unique within its service. */
  id: string;
  /** Only if it was registered by its URL. */
  url?: string | undefined;
  weight: number;
  /** Labels that callers can filter by. */
  tags: readonly string[];
  /** Also `critical` if the server's check fails, or if its address cannot be called. */
  status: ServiceStatus;
  /** JSON data for your own use. */
  meta: Readonly<Record<string, unknown>>;
  /** Latest result of the server's check, or why its address cannot be called. */
  checked?: Verdict | undefined;
  /** Set while an operator keeps it `draining`. */
  maintenance?:
    | {
        /** The status that the instance reports itself. */
        reported: ServiceStatus;
      }
    | undefined;
  /** Revision of the last change. */
  revision: number;
  /** Revision at which it was registered. It changes if the instance disappears and comes back. */
  incarnation: number;
}

/** Selects instances that have all the given properties. */
export interface ServiceFilter {
  /** Only instances with this status. */
  status?: ServiceStatus | undefined;
  /** Only instances that have this tag. */
  tag?: string | undefined;
  /** Only instances in this zone. */
  zone?: string | undefined;
}

/** Options of `pickInstance`: which instances to consider, and how to choose one. */
export interface PickInstanceOptions extends ServiceFilter, CallOptions {
  /** Choose the same instance for the same key, as long as it exists. Default: at random, in proportion to the weights. */
  key?: string | undefined;
}

export interface ServiceList {
  /** The instances that match the filter. */
  instances: readonly Instance[];
  /** Revision of the store as of which this result is correct. */
  revision: number;
  /** Changes whenever the list does. */
  etag: string;
}

/**
 * A change in the list. `down` has a cause: `delete`, it left by itself; `expire`, its lease expired; `changed`, it no longer matches the
 * filter.
 */
export type ServiceChange =
  | { type: "up" | "changed"; instance: Instance }
  | { type: "down"; instance: Instance; cause: "delete" | "expire" | "changed" };

export interface ServiceStep extends ServiceList {
  /** null: the whole list was read again. */
  changes: readonly ServiceChange[] | null;
}

/** The instances of all services that have any. */
export interface ServiceCatalogue {
  /** By the name of the service, in the order of the names as they are in keys. */
  readonly services: ReadonlyMap<string, readonly Instance[]>;
  readonly revision: number;
  /** Changes whenever an instance does. */
  readonly etag: string;
}

/** The prefix of the keys of a service's instances. @throws QuorateError `badField` */
export function servicePrefix(name: string): Bytes {
  return prefixOf(KIND, name);
}

/** Adds the default values to an instance, also to a stored one. @throws QuorateError `badField` */
export function withDefaults(info: ServiceInfo): Value {
  const { address, port, weight = 1, tags = [], status = "passing", meta = {}, check } = info;
  if (typeof address !== "string" || address === "") throw errBadField("address", "address must be a non-empty string");
  if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port < 65_536))
    throw errBadField("port", "port must be from 1 to 65535");
  if (!(weight >= 0 && weight <= WEIGHT_MAX)) throw errBadField("weight", `weight must be a number from 0 to ${WEIGHT_MAX}`);
  if (!STATUSES.includes(status)) throw errBadField("status", `status must be one of ${STATUSES.join(", ")}`);
  if (check !== undefined) checkSettingsOf(check);
  return { ...info, weight, tags, status, meta };
}

/** Reads the instances of a service. A failure is always an error, and never an empty list. */
export async function listServices(
  context: RecipeContext,
  name: string,
  filter: ServiceFilter & CallOptions = {},
  options: ReadOptions = {},
): Promise<ServiceList> {
  refuseUnknown("services.list", filter, [...FILTER_OPTIONS, "signal"]);
  refuseUnknown("services.list", options, READ_OPTIONS);
  refuseOtherValue("status", filter.status, STATUSES);
  const registry = await readRegistry(context, servicePrefix(name), { ...options, signal: options.signal ?? filter.signal });
  return inSlices(context.host, registry.entries.size, serviceListOf(context.host, name, registry, filter));
}

/** The last catalogue of each store. Clients poll all instances every few seconds, and parsing their JSON is most of the work. */
const catalogues = new WeakMap<Host, { readonly state: string; readonly services: ReadonlyMap<string, readonly Instance[]> }>();

/** Reads the instances of all services. A failure is always an error, and never an empty list. */
export async function listAllServices(
  context: RecipeContext,
  filter: ServiceFilter = {},
  options: ReadOptions = {},
): Promise<ServiceCatalogue> {
  const { kvs, revision } = await readUnder(context, kindPrefix(KIND), options);
  const state = tagOf(kvs.map((kv) => ({ revision: kv.modRevision })));
  let last = catalogues.get(context.host);
  if (last?.state !== state)
    catalogues.set(context.host, (last = { state, services: await inSlices(context.host, kvs.length, servicesIn(kvs)) }));
  const services = chosenFrom(last.services, filter);
  return { services, revision, etag: tagOf([...services.values()].flat()) };
}

function chosenFrom(services: ReadonlyMap<string, readonly Instance[]>, filter: ServiceFilter): ReadonlyMap<string, readonly Instance[]> {
  const all = [...services].map(([name, instances]) => [name, instances.filter((one) => matchesFilter(filter, one))] as const);
  return new Map(all.filter(([, instances]) => instances.length > 0));
}

/** @param kvs keys of instances, in the order of the keys */
export function* servicesIn(kvs: readonly KeyValue[]): Steps<ReadonlyMap<string, readonly Instance[]>> {
  const start = kindPrefix(KIND).length;
  const services = new Map<string, Instance[]>();
  for (const kv of kvs) {
    yield;
    const end = kv.key.indexOf("/", start);
    const entry = end < 0 ? undefined : entryIn(kv.key.slice(0, end + 1) as Bytes, kv);
    const instance = entry && instanceOf(entry);
    if (instance === undefined) continue;
    const name = nameOfSegment(kv.key.slice(start, end) as Bytes);
    const known = services.get(name);
    if (known === undefined) services.set(name, [instance]);
    else known.push(instance);
  }
  return services;
}

/**
 * Reads the instances of a service and chooses one for one call. Without a `status` filter, it is a passing one, or one with a warning if
 * none is passing.
 * @returns undefined if there is none
 */
export async function pickInstance(
  context: RecipeContext,
  name: string,
  wanted: PickInstanceOptions = {},
  options: ReadOptions = {},
): Promise<Instance | undefined> {
  const { key: _, ...filter } = wanted;
  return pickFrom(context.host, await listServices(context, name, filter, options), wanted);
}

/** Chooses an instance of a list, as `pickInstance` does. */
export function pickFrom(host: Host, { instances }: ServiceList, { key, status }: PickInstanceOptions): Instance | undefined {
  const picker = new Picker(host, { strategy: key === undefined ? "weighted" : "hash" });
  for (const wanted of statusesToPick(status)) {
    const candidates = instances.filter((one) => one.status === wanted).map(candidateOf);
    const picked = picker.pick(candidates, key);
    if (picked !== undefined) return picked.instance;
  }
  return undefined;
}

/** @internal The statuses of the instances that a pick considers, the preferred one first. */
export function statusesToPick(status: ServiceStatus | undefined): readonly ServiceStatus[] {
  return status === undefined ? ["passing", "warning"] : [status];
}

/** @internal Whether a pick without a filter can choose an instance, at least if there is no better one. */
export function isUsable({ status, weight }: Pick<Instance, "status" | "weight">): boolean {
  return weight > 0 && statusesToPick(undefined).includes(status);
}

/** @internal Instances do not report their load. */
export function candidateOf(instance: Instance): Candidate & { readonly instance: Instance } {
  return { id: instance.id, weight: instance.weight, capacity: 1, inflight: 0, instance };
}

/**
 * Yields the instances of a service, now and after each change. During an outage it yields nothing: keep using the last list. Ends without
 * an error when the signal fires.
 * @param filter may also contain the options
 */
export async function* watchServices(
  context: RecipeContext,
  name: string,
  filter: ServiceFilter & FollowOptions = {},
  options: FollowOptions = {},
): AsyncGenerator<ServiceStep, void, void> {
  refuseUnknown("services.watch", filter, [...FILTER_OPTIONS, ...FOLLOW_OPTIONS]);
  refuseUnknown("services.watch", options, FOLLOW_OPTIONS);
  refuseOtherValue("status", filter.status, STATUSES);
  const { host } = context;
  const list = new WatchedList((entry) => chosen(filter, instanceOrWarning(host, name, entry)));
  const { signal, after, onFollowing } = filter;
  const following = { signal: options.signal ?? signal, after: options.after ?? after, onFollowing: options.onFollowing ?? onFollowing };
  for await (const registry of watchRegistry(context, servicePrefix(name), following)) {
    const { items: instances, etag } = await inSlices(host, registry.entries.size, list.update(registry));
    const changes = registry.changes && (await inSlices(host, registry.changes.length, serviceChanges(registry.changes, filter)));
    if (changes === null || changes.length > 0) yield { instances, revision: registry.revision, etag, changes };
  }
}

/** @internal The changes that a watcher with this filter sees. */
export function serviceChanges(changes: readonly RegistryChange[], filter: ServiceFilter): Steps<ServiceChange[]> {
  const shown = (entry: Entry | undefined): Instance | undefined => chosen(filter, entry && instanceIn(entry));
  return converted(changes, (change) => changeBetween(shown(change.before), shown(entryAfter(change)), change.type));
}

function changeBetween(was: Instance | undefined, now: Instance | undefined, type: RegistryChangeType): ServiceChange | undefined {
  if (now !== undefined) return { type: was === undefined ? "up" : "changed", instance: now };
  return was && { type: "down", instance: was, cause: type === "leave" ? "delete" : type === "fail" ? "expire" : "changed" };
}

/**
 * Caches the instance on its entry: only one of thousands changes at a time, and on a member all readers share the entries. A `WeakMap` of
 * that size would lengthen GC pauses.
 */
function instanceIn(entry: Entry & { instance?: Instance | undefined }): Instance | undefined {
  return (entry.instance ??= instanceOf(entry));
}

function instanceOrWarning(host: Host, name: string, entry: Entry): Instance | undefined {
  const instance = instanceIn(entry);
  if (instance === undefined) warnBadEntry(host, servicePrefix(name), entry.id, "a valid instance");
  return instance;
}

/** @internal The instances of a registry that match a filter. */
export function* serviceListOf(host: Host, name: string, { entries, revision }: RegistryState, filter: ServiceFilter): Steps<ServiceList> {
  const instances = yield* converted(entries.values(), (entry) => chosen(filter, instanceOrWarning(host, name, entry)));
  return { instances, revision, etag: tagOf(instances) };
}

const chosen = (filter: ServiceFilter, one: Instance | undefined): Instance | undefined =>
  one && matchesFilter(filter, one) ? one : undefined;

/** Whether a filter selects an instance. */
export function matchesFilter({ status, tag, zone }: ServiceFilter, one: Instance): boolean {
  return (
    (status === undefined || one.status === status) &&
    (tag === undefined || one.tags.includes(tag)) &&
    (zone === undefined || one.zone === zone)
  );
}

/** @internal The stored field that is true if nothing renews an instance. Lists omit it. */
export const ANNOUNCED = "isAnnounced";

type TypeCheck = (value: unknown) => boolean;

const isText = (value: unknown): boolean => typeof value === "string";

/** Other programs can write instances too, with any types. */
const TYPE_CHECKS: Readonly<Record<string, TypeCheck> & Record<Label, TypeCheck>> = {
  scheme: isText,
  url: isText,
  zone: isText,
  version: isText,
  weight: (value) => typeof value === "number",
  tags: (value) => Array.isArray(value) && value.every(isText),
  meta: (value) => typeof value === "object" && value !== null && !Array.isArray(value),
};

/** Whether readers accept this value for a field of an instance. */
export function hasRightType(name: string, field: unknown): boolean {
  return !Object.hasOwn(TYPE_CHECKS, name) || TYPE_CHECKS[name]!(field);
}

/** undefined if the value is not an instance. Descriptive fields with a wrong type are omitted, so that the instance stays usable. */
export function instanceOf({ id, value, revision, incarnation }: Entry): Instance | undefined {
  try {
    const fields = Object.entries(userFields(value)).filter(([name, field]) => name !== ANNOUNCED && hasRightType(name, field));
    const instance = withDefaults(Object.fromEntries(fields) as unknown as ServiceInfo) as unknown as Instance;
    const url = instance.url ?? urlInAddress(instance.address, instance.port);
    if (url !== undefined) instance.url = url;
    const endpoint = endpointOf(instance);
    if ("problem" in endpoint) instance.checked = { status: "critical", output: endpoint.problem };
    return { ...instance, status: statusWith(instance.status, instance.checked), id, revision, incarnation };
  } catch {
    return undefined;
  }
}
