/** Scans a member's own store for the instances of services. Checks no permission of the caller. */
import { type Bytes, prefixEnd, successor } from "../../../bytes/bytes.ts";
import { isQuorateError } from "../../../errors.ts";
import { kindPrefix } from "../../../recipes/names.ts";
import { entryIn, registryKey } from "../../../recipes/registry/registry.ts";
import { type Instance, instanceOf, isUsable } from "../../../recipes/registry/services.ts";
import { keysUnder, readOf } from "../../../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import { hasKeys, readKey, scanKeys } from "../../read-keys.ts";
import type { V1Services } from "../framework/services.ts";
import { EXPIRY_RECORDS, type ExpiryRecord, parseRecord, segmentOfRecord } from "./expiry-records.ts";
import { cached } from "./failure-scans.ts";

/** The keys of all services. */
export const SERVICES: KeyRange = keysUnder(kindPrefix("services"));
/** Small, because the first instance of a service is usually enough, and an instance may be large. */
const PAGE_KEYS = 50;

type Registered = Pick<Instance, "status" | "weight">;

/** What the store holds of its services, by the segment of their name. */
export interface ServiceScan {
  /** The instances of each service, up to its first usable one. The others are skipped, because they cannot change its state. */
  readonly registered: ReadonlyMap<Bytes, readonly Registered[]>;
  /** The records of those that have had no usable instance since an expiry. */
  readonly lost: ReadonlyMap<Bytes, ExpiryRecord>;
}

/** The name of the service of a key under `SERVICES`, as it is in the key. */
export const segmentOfInstance = (key: Bytes): Bytes => key.slice(SERVICES.key.length).split("/", 1)[0] as Bytes;

/** The keys of one service. @param segment its name, as it is in keys */
export const instancesUnder = (segment: Bytes): KeyRange => keysUnder(`${SERVICES.key}${segment}/` as Bytes);

/** undefined unless a key under `SERVICES` is a valid instance. */
export function instanceAt(kv: KeyValue | undefined): Instance | undefined {
  const entry = kv && entryIn(instancesUnder(segmentOfInstance(kv.key)).key, kv);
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
  services: V1Services,
  segment: Bytes,
  isIgnored: (id: string, incarnation: number) => boolean,
): Promise<boolean> {
  const counts = (instance: Instance | undefined): boolean =>
    instance !== undefined && isUsable(instance) && !isIgnored(instance.id, instance.incarnation);
  for await (const { kvs } of scanKeys(services, instancesUnder(segment), { limit: PAGE_KEYS }))
    if (kvs.some((kv) => counts(instanceAt(kv)))) return true;
  return false;
}

/** The records by the segment of their service, without the instances that are registered again. */
export async function readExpiries(services: V1Services): Promise<ReadonlyMap<Bytes, ExpiryRecord>> {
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
export function scanServices(services: V1Services): Promise<ServiceScan> {
  const { store } = services.member;
  // A scan yields first, which would put a scrape of the metrics behind all queued reads.
  if (!hasKeys(store, SERVICES) && !hasKeys(store, EXPIRY_RECORDS)) return Promise.resolve({ registered: new Map(), lost: new Map() });
  return cached(services, "services", async () => ({
    registered: await scanInstances(services),
    lost: new Map([...(await readExpiries(services))].filter(([, { isDown }]) => isDown)),
  }));
}

async function scanInstances({ member, scheduler }: V1Services): Promise<Map<Bytes, Registered[]>> {
  const found = new Map<Bytes, Registered[]>();
  const isDecided = (segment: Bytes): boolean => found.get(segment)?.slice(-1).some(isUsable) === true;
  for (let rest = SERVICES; ; await scheduler.pause()) {
    const { kvs, more } = member.store.range(readOf(rest, { limit: PAGE_KEYS, skipCount: true }));
    for (const kv of kvs) {
      const segment = segmentOfInstance(kv.key);
      const instance = isDecided(segment) ? undefined : instanceAt(kv);
      if (instance === undefined) continue;
      if (!found.has(segment)) found.set(segment, []);
      found.get(segment)!.push({ status: instance.status, weight: instance.weight });
    }
    if (!more) return found;
    const lastKey = kvs.at(-1)!.key;
    const segment = segmentOfInstance(lastKey);
    rest = { ...rest, key: isDecided(segment) ? prefixEnd(instancesUnder(segment).key) : successor(lastKey) };
  }
}
