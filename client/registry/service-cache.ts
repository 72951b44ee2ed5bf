/**
 * What clients remember about a service between calls: its instances, and which of them have just failed.
 *
 * Calls refresh the list themselves and share no promise or client, because Workers cancel the work of a request that has ended.
 */
import { type ErrorCode, isQuorateError } from "../../core/errors.ts";
import type { Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { Picker } from "../../core/recipes/registry/picker.ts";
import { type Instance, candidateOf, listServices } from "../../core/recipes/registry/services.ts";
import { within } from "../../core/recipes/scope.ts";
import { instanceUrl } from "./pick.ts";

/** How long a call waits for the store if it could use the previous list instead. */
const REFRESH_TIMEOUT_MS = 1_000;
const REFRESH_BACKOFF_MS = 5_000;
/** Pause between the extra reads for a service that keeps failing. */
const REREAD_PAUSE_MS = 500;
/** How often a call looks whether the extra read of another call has ended. */
const REREAD_POLL_MS = 10;
const AVOID_MS = 10_000;
/** The store has answered, so the previous list must not hide the error. */
const REFUSALS: readonly ErrorCode[] = ["unauthenticated", "permissionDenied"];

export interface Freshness {
  readonly maxAgeMs: number;
  readonly staleIfErrorMs: number;
}

export class ServiceCache {
  readonly #name: string;
  /** Until when each failed instance is avoided, by URL: a new deployment may have the ID of the one that failed. */
  readonly #avoided = new Map<string, number>();
  #instances: readonly Instance[] = [];
  #readAtMs = -Infinity;
  #noRefreshUntilMs = -Infinity;
  #isStoreFailing = false;
  #noRereadUntilMs = -Infinity;
  /** Deadline of the extra read that is in progress. */
  #rereadingUntilMs = -Infinity;
  /** Whether a working instance has failed since the last extra read began. */
  #hasNewFailure = false;

  constructor(name: string) {
    this.#name = name;
  }

  /** When the read of the current list began, on the monotonic clock. */
  get readAtMs(): number {
    return this.#readAtMs;
  }

  /** Returns all instances, and reads them again if they are too old. */
  async list(
    context: RecipeContext,
    { maxAgeMs, staleIfErrorMs }: Freshness,
    signal: AbortSignal | undefined,
  ): Promise<readonly Instance[]> {
    const { host } = context;
    const nowMs = host.monotonicMs();
    const ageMs = nowMs - this.#readAtMs;
    const hasFallback = ageMs < maxAgeMs + staleIfErrorMs;
    if (ageMs < maxAgeMs || (hasFallback && nowMs < this.#noRefreshUntilMs)) return this.#instances;
    // Under load, one call refreshes for all. After an idle period, the list is too old for the others to use meanwhile.
    if (this.#isStoreFailing || ageMs < 2 * maxAgeMs) this.#noRefreshUntilMs = nowMs + REFRESH_TIMEOUT_MS;
    return this.#read(context, hasFallback, signal);
  }

  /**
   * Reads the list before it is too old, for a call that has no instance left. Concurrent calls share one read. While the same instances
   * keep failing, most calls get the known list at once.
   */
  async reread(context: RecipeContext, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    const { host } = context;
    const isRereading = (): boolean => host.monotonicMs() < this.#rereadingUntilMs;
    const deadlineMs = host.monotonicMs() + REFRESH_TIMEOUT_MS;
    while (isRereading() && host.monotonicMs() < deadlineMs) await host.sleep(REREAD_POLL_MS, signal);
    const isDue = this.#hasNewFailure || host.monotonicMs() >= this.#noRereadUntilMs;
    if (!isDue || isRereading()) return this.#instances;
    this.#hasNewFailure = false;
    this.#noRereadUntilMs = -Infinity; // if this call is canceled, another one reads
    this.#rereadingUntilMs = host.monotonicMs() + REFRESH_TIMEOUT_MS;
    try {
      const instances = await this.#read(context, true, signal);
      this.#noRereadUntilMs = host.monotonicMs() + (this.#isStoreFailing ? REFRESH_BACKOFF_MS : REREAD_PAUSE_MS);
      return instances;
    } finally {
      this.#rereadingUntilMs = -Infinity;
    }
  }

  /** @param hasFallback whether to return the previous list if the store does not answer */
  async #read(context: RecipeContext, hasFallback: boolean, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    const { host } = context;
    const nowMs = host.monotonicMs();
    try {
      const { instances } = await within(host, [signal], hasFallback ? REFRESH_TIMEOUT_MS : undefined, (limited) =>
        listServices(context, this.#name, {}, { signal: limited }),
      );
      if (nowMs >= this.#readAtMs) [this.#instances, this.#readAtMs] = [instances, nowMs];
      this.#noRefreshUntilMs = -Infinity;
      this.#isStoreFailing = false;
    } catch (error) {
      const isRefused = isQuorateError(error) && REFUSALS.includes(error.code);
      if (isRefused) this.#readAtMs = -Infinity;
      if (isRefused || !hasFallback || isCanceled(signal)) throw error;
      this.#noRefreshUntilMs = host.monotonicMs() + REFRESH_BACKOFF_MS;
      this.#isStoreFailing = true;
    }
    return this.#instances;
  }

  /**
   * Chooses by weight. Prefers instances that have not just failed, then passing ones, then those of the zone.
   * @param instances at least one, all with a positive weight
   */
  pick(host: Host, instances: readonly Instance[], zone: string | undefined): Instance {
    for (const [url, untilMs] of this.#avoided) if (untilMs <= host.monotonicMs()) this.#avoided.delete(url);
    const working = prefer(instances, (instance) => !this.isAvoided(instance));
    const passing = prefer(working, ({ status }) => status === "passing");
    const near = zone === undefined ? passing : prefer(passing, (instance) => instance.zone === zone);
    return new Picker(host, { strategy: "weighted" }).pick(near.map(candidateOf))!.instance;
  }

  /** Whether an instance has just failed. */
  isAvoided(instance: Instance): boolean {
    return this.#avoided.has(instanceUrl(instance));
  }

  /** Makes a failed instance the last choice for a while. */
  avoid(host: Host, instance: Instance): void {
    this.#hasNewFailure ||= !this.isAvoided(instance);
    this.#avoided.set(instanceUrl(instance), host.monotonicMs() + AVOID_MS);
  }
}

/** Whether the caller has lost interest. Unlike its timeout, that says nothing about the other side. */
export function isCanceled(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true && (signal.reason as Error | null)?.name !== "TimeoutError";
}

/** The instances that match, or all if none does. */
function prefer(instances: readonly Instance[], matches: (instance: Instance) => boolean): readonly Instance[] {
  const matching = instances.filter(matches);
  return matching.length > 0 ? matching : instances;
}
