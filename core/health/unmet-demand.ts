/** Finds the services that callers keep asking this member for, although they have no usable instance. Checks no permission. */
import type { Bytes } from "../bytes/bytes.ts";
import type { UnmetDemand } from "../replica/cluster/member-facts.ts";
import { oneKey } from "../recipes/requests.ts";
import { hasKeys } from "../replica/read-keys.ts";
import { type Activity, isSustained } from "../access/activity.ts";
import { serviceOfRange, serviceRequestsOf } from "../local-store/service-requests.ts";
import type { HealthServices } from "./services.ts";
import { recordKey } from "../leader/expiry-records.ts";
import { ServiceLosses } from "./service-losses.ts";
import { hasUsableInstance, instancesUnder } from "../leader/service-scans.ts";

/** How old the result may be that a member gives to the others. */
const REVIEW_EVERY_MS = 5_000;
/** Services that are checked between two pauses. */
const SERVICES_AT_ONCE = 50;

/** The reviews of one store. */
export class DemandReview {
  /** The result of the last review. */
  unmet: readonly UnmetDemand[] = [];
  readonly #services: HealthServices;
  readonly #losses = new ServiceLosses();
  /** The version of its keys at which a requested service had a usable instance. */
  readonly #usableAt = new WeakMap<Activity, number>();
  #running: Promise<readonly UnmetDemand[]> | undefined;
  #startedMs = -Infinity;
  /** The last update of the losses. It never rejects. */
  #updating: Promise<unknown> = Promise.resolve();

  constructor(services: HealthServices) {
    this.#services = services;
  }

  /** Reviews the requests now, or joins a review that is in progress. */
  run(): Promise<readonly UnmetDemand[]> {
    this.#startedMs = this.#services.monotonicMs();
    return (this.#running ??= this.#review().finally(() => (this.#running = undefined)));
  }

  /** For a member of a cluster, whose peers read `unmet`. Cheap enough for every tick. */
  tick(): void {
    if (this.#services.monotonicMs() - this.#startedMs < REVIEW_EVERY_MS) return;
    this.run().catch((error: unknown) => this.#services.onInternalError(error));
  }

  /** Brings the losses up to date with the history. */
  async readLosses(): Promise<ServiceLosses> {
    const update = this.#updating.then(() => this.#losses.update(this.#services));
    this.#updating = update.catch(() => {});
    await update;
    return this.#losses;
  }

  async #review(): Promise<readonly UnmetDemand[]> {
    const { member, host, scheduler } = this.#services;
    const { store } = member;
    const [requests, nowMs] = [serviceRequestsOf(store), host.clockMs()];
    for (const range of store.watchedRanges?.() ?? []) {
      const segment = serviceOfRange(range);
      if (segment !== undefined) requests.addWatch(segment, nowMs);
    }
    const sustained = requests.current(nowMs).filter(([, activity]) => isSustained(activity, nowMs));
    const unusable: (readonly [Bytes, Activity])[] = [];
    for (const [at, [segment, activity]] of sustained.entries()) {
      if ((at + 1) % SERVICES_AT_ONCE === 0) await scheduler.pause();
      const isRegistered = hasKeys(store, instancesUnder(segment));
      if (isRegistered) requests.markKnown(segment);
      if (!isRegistered || !(await this.#isUsable(segment, activity))) unusable.push([segment, activity]);
    }
    if (unusable.length > 0) await this.readLosses();
    this.unmet = unusable.flatMap(([segment, activity]): UnmetDemand[] => {
      if (this.#losses.has(segment) || hasKeys(store, oneKey(recordKey(segment)))) requests.markKnown(segment);
      const since = this.#losses.lostAtMs(segment);
      if (!isSustained(activity, nowMs, since)) return [];
      return [{ segment, isKnown: requests.isKnown(segment), since, callers: requests.callersOf(segment) }];
    });
    return this.unmet;
  }

  async #isUsable(segment: Bytes, activity: Activity): Promise<boolean> {
    const version = this.#services.member.store.prefixVersions.of([instancesUnder(segment).key]);
    if (this.#usableAt.get(activity) === version) return true;
    const isUsable = await hasUsableInstance(this.#services, segment, () => false);
    if (isUsable) this.#usableAt.set(activity, version);
    return isUsable;
  }
}

const newReviewSlot = (): { review?: DemandReview } => ({});

/** The reviews of a store, which its requests and its timer share. */
export function demandReviewOf(services: HealthServices): DemandReview {
  return (services.member.store.locals.get(newReviewSlot).review ??= new DemandReview(services));
}
