/** Finds out from the history which names have been services, and when each has last lost a usable instance. */
import { BoundedMap } from "../bounded-map.ts";
import { type Bytes, standalone } from "../bytes/bytes.ts";
import { isEntrySegment } from "../recipes/registry/registry.ts";
import { isUsable } from "../recipes/registry/services.ts";
import type { KeyValue } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { WatchEvent } from "../store/watch/watcher.ts";
import { SUSTAINED_MS } from "../access/activity.ts";
import type { HealthServices } from "./services.ts";
import { writtenAt } from "../replica/read-keys.ts";
import { SERVICES, instanceAt, instancesUnder, segmentOfInstance } from "../leader/service-scans.ts";

/** Beyond this, the services that have changed least recently are forgotten. */
const NAMES_MAX = 10_000;
const STEP_BYTES = 64 * 1024;
/** Only such instances are parsed, which would otherwise dominate the run time. */
const MAY_BE_UNUSABLE = /critical|draining|"weight":\s*0/;

function isUsableKey(kv: KeyValue): boolean {
  if (!MAY_BE_UNUSABLE.test(kv.value)) return true;
  const instance = instanceAt(kv);
  return instance !== undefined && isUsable(instance);
}

/** An instance that has lasted less than a restart takes, as in a crash loop, has not ended the earlier loss. */
function timeOfLoss(store: StoreView, { kv, prev }: Pick<WatchEvent, "kv" | "prev">, earlierMs: number | undefined): number | undefined {
  const lostMs = writtenAt(store, kv.modRevision);
  const registeredMs = prev === null ? undefined : writtenAt(store, prev.createRevision);
  if (lostMs === undefined || registeredMs === undefined || earlierMs === undefined) return lostMs;
  const isShortSuccessor = registeredMs >= earlierMs && lostMs - registeredMs < SUSTAINED_MS;
  return isShortSuccessor ? earlierMs : lostMs;
}

/** Reads each revision at most once, and only when `update` is called. */
export class ServiceLosses {
  /** In milliseconds since 1970; undefined if the history does not tell. */
  readonly #lostAtMs = new BoundedMap<Bytes, number | undefined>(NAMES_MAX);
  #nextRevision = 1;

  /** Whether the service has had an instance, as far as the history was read. */
  has(segment: Bytes): boolean {
    return this.#lostAtMs.has(segment);
  }

  /** The services that have had an instance, as far as the history was read. */
  segments(): Iterable<Bytes> {
    return this.#lostAtMs.keys();
  }

  /** For a service without a usable instance, this is since when it has had none. */
  lostAtMs(segment: Bytes): number | undefined {
    return this.#lostAtMs.get(segment);
  }

  /** Reads the revisions since the last call. Calls must not overlap. */
  async update(services: HealthServices): Promise<void> {
    const { store } = services.member;
    const { revision } = store;
    await store.untilEventsQueued?.();
    while (this.#nextRevision <= revision) {
      if (this.#nextRevision <= store.compactedRevision) this.#skipTo(store.compactedRevision + 1);
      await this.#readUpTo(services, revision);
    }
  }

  /** A service may have been usable in the revisions that are skipped. */
  #skipTo(revision: number): void {
    for (const segment of Array.from(this.#lostAtMs.keys())) this.#lostAtMs.set(segment, undefined);
    this.#nextRevision = revision;
  }

  /** Ends early if a compaction overtakes it. */
  async #readUpTo(services: HealthServices, revision: number): Promise<void> {
    const filters = { noPut: false, noDelete: false, prevKv: true };
    const { store } = services.member;
    const watcher = store.watch({ ...SERVICES, ...filters, startRevision: this.#nextRevision, isBrief: true, onReady: () => {} });
    try {
      while (this.#nextRevision <= revision) {
        const taken = watcher.take(STEP_BYTES);
        if (taken?.kind === "compacted") return this.#skipTo(taken.compactRevision + 1);
        for (const event of taken?.events ?? []) this.#add(services, event);
        this.#nextRevision = (taken?.revision ?? revision) + 1;
        await services.scheduler.pause();
      }
    } finally {
      watcher.close();
    }
  }

  #add({ member }: HealthServices, { type, kv, prev }: WatchEvent): void {
    const segment = segmentOfInstance(kv.key);
    if (!isEntrySegment(kv.key.slice(instancesUnder(segment).key.length))) return;
    const wasUsable = prev === null ? type === "delete" : isUsableKey(prev);
    const isLoss = wasUsable && (type === "delete" || !isUsableKey(kv));
    const earlierMs = this.#lostAtMs.get(segment);
    const lostAtMs = isLoss ? timeOfLoss(member.store, { kv, prev }, earlierMs) : earlierMs;
    this.#lostAtMs.set(standalone(segment), lostAtMs);
  }
}
