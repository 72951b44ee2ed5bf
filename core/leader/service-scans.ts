/** Scans a member's own store for the instances of services. Checks no permission of the caller. */
import { type Bytes, prefixEnd, successor } from "../bytes/bytes.ts";
import { isQuorateError } from "../errors.ts";
import { kindPrefix } from "../recipes/names.ts";
import { withoutUserJson } from "../recipes/registry/entry-values.ts";
import { entryIn, registryKey } from "../recipes/registry/registry.ts";
import { type Instance, instanceOf, isUsable } from "../recipes/registry/services.ts";
import { keysUnder } from "../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { hasKeys, readKey, readPage, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { EXPIRY_RECORDS, type ExpiryRecord, parseRecord, segmentOfRecord } from "./expiry-records.ts";
import { cached } from "./scan-cache.ts";
import { REQUIREMENTS, RETIREMENTS, minOf, readStatements } from "./service-statements.ts";

/** The keys of all services. */
export const SERVICES: KeyRange = keysUnder(kindPrefix("services"));
/** Small, because the first instance of a service is usually enough, and an instance may be large. */
const PAGE_KEYS = 50;

type Registered = Pick<Instance, "status" | "weight" | "incarnation">;

/** A service that an operator requires. */
export interface Requirement {
  readonly min: number;
  /** Its usable instances, counted up to `min`. */
  readonly usable: number;
  /** Revision since which it is required. */
  readonly revision: number;
}

/** What the store holds of its services, by the segment of their name. */
export interface ServiceScan {
  /** The instances of each service, up to its first usable one. The others are skipped, because they cannot change its state. */
  readonly registered: ReadonlyMap<Bytes, readonly Registered[]>;
  /** The records of those that have had no usable instance since an expiry. */
  readonly lost: ReadonlyMap<Bytes, ExpiryRecord>;
  readonly required: ReadonlyMap<Bytes, Requirement>;
  readonly retired: ReadonlySet<Bytes>;
}

/** The name of the service of a key under `SERVICES`, as it is in the key. */
export const segmentOfInstance = (key: Bytes): Bytes => key.slice(SERVICES.key.length).split("/", 1)[0] as Bytes;

/** The keys of one service. @param segment its name, as it is in keys */
export const instancesUnder = (segment: Bytes): KeyRange => keysUnder(`${SERVICES.key}${segment}/` as Bytes);

/** undefined unless a key under `SERVICES` is a valid instance. It may lack its `meta`. */
export function instanceAt(kv: KeyValue | undefined): Instance | undefined {
  const entry = kv && entryIn(instancesUnder(segmentOfInstance(kv.key)).key, withoutUserJson(kv));
  return entry && instanceOf(entry);
}

/** undefined if no instance with this ID is registered. */
export function incarnationOf(store: Pick<StoreView, "range">, segment: Bytes, id: string): number | undefined {
  try {
    return readKey(store, registryKey(instancesUnder(segment).key, id), { keysOnly: true })?.createRevision;
  } catch (error) {
    if (isQuorateError(error)) return undefined; // a hand-written key may have an ID that is too long
    throw error;
  }
}

/** Whether a pick would find an instance. @param isIgnored selects instances that do not count */
export async function hasUsableInstance(
  services: LeaderServices,
  segment: Bytes,
  isIgnored: (id: string, incarnation: number) => boolean,
): Promise<boolean> {
  const counts = (instance: Instance): boolean => isUsable(instance) && !isIgnored(instance.id, instance.incarnation);
  return (await countInstances(services, segment, counts, 1)) > 0;
}

/** Counts the instances of a service that meet a condition. @param max the count at which it stops */
export async function countInstances(
  services: LeaderServices,
  segment: Bytes,
  counts: (instance: Instance) => boolean,
  max: number,
): Promise<number> {
  let count = 0;
  for await (const { kvs } of scanKeys(services, instancesUnder(segment), { limit: PAGE_KEYS })) {
    for (const kv of kvs) {
      const instance = instanceAt(kv);
      if (instance !== undefined && counts(instance) && ++count === max) return count;
    }
  }
  return count;
}

/** The records by the segment of their service, without the instances that are registered again. */
export async function readExpiries(services: LeaderServices): Promise<ReadonlyMap<Bytes, ExpiryRecord>> {
  const { store } = services.member;
  const records = new Map<Bytes, ExpiryRecord>();
  for await (const { kvs } of scanKeys(services, EXPIRY_RECORDS, { limit: PAGE_KEYS })) {
    for (const kv of kvs) {
      const [segment, record] = [segmentOfRecord(kv.key), parseRecord(kv)];
      const instances = record?.instances.filter(({ id }) => incarnationOf(store, segment, id) === undefined) ?? [];
      if (instances.length > 0) records.set(segment, { ...record!, instances });
    }
  }
  return records;
}

/** Reads the state of all services. */
export function scanServices(services: LeaderServices): Promise<ServiceScan> {
  const { store } = services.member;
  // A scan yields first, which would put a scrape of the metrics behind all queued reads.
  if (![SERVICES, EXPIRY_RECORDS, REQUIREMENTS, RETIREMENTS].some((range) => hasKeys(store, range)))
    return Promise.resolve({ registered: new Map(), lost: new Map(), required: new Map(), retired: new Set() });
  return cached(services, "services", async () => {
    const registered = await scanInstances(services);
    const records = await readExpiries(services);
    const retired = new Set<Bytes>();
    // The leader may not have ended a retirement yet.
    for (const [segment, { modRevision }] of await readStatements(services, RETIREMENTS)) {
      const [present, expired] = [registered.get(segment) ?? [], records.get(segment)?.instances ?? []];
      const hasReturned = present.some(isUsable) || [...present, ...expired].some(({ incarnation }) => incarnation > modRevision);
      if (!hasReturned) retired.add(segment);
    }
    const lost = new Map([...records].filter(([, { isDown }]) => isDown));
    return { registered, lost, required: await readRequirements(services), retired };
  });
}

async function readRequirements(services: LeaderServices): Promise<Map<Bytes, Requirement>> {
  const found = new Map<Bytes, Requirement>();
  for (const [segment, kv] of await readStatements(services, REQUIREMENTS)) {
    const min = minOf(kv);
    if (min === undefined) continue;
    found.set(segment, { min, usable: await countInstances(services, segment, isUsable, min), revision: kv.createRevision });
    if (found.size % PAGE_KEYS === 0) await services.scheduler.pause();
  }
  return found;
}

async function scanInstances({ member, scheduler }: LeaderServices): Promise<Map<Bytes, Registered[]>> {
  const found = new Map<Bytes, Registered[]>();
  const isDecided = (segment: Bytes): boolean => found.get(segment)?.slice(-1).some(isUsable) === true;
  for (let rest = SERVICES; ; await scheduler.pause()) {
    const { kvs, more } = readPage(member.store, rest, { limit: PAGE_KEYS });
    for (const kv of kvs) {
      const segment = segmentOfInstance(kv.key);
      const instance = isDecided(segment) ? undefined : instanceAt(kv);
      if (instance === undefined) continue;
      if (!found.has(segment)) found.set(segment, []);
      found.get(segment)!.push({ status: instance.status, weight: instance.weight, incarnation: instance.incarnation });
    }
    if (!more) return found;
    const lastKey = kvs.at(-1)!.key;
    const segment = segmentOfInstance(lastKey);
    rest = { ...rest, key: isDecided(segment) ? prefixEnd(instancesUnder(segment).key) : successor(lastKey) };
  }
}
