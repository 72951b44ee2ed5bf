/**
 * What clients remember about a service between calls: its instances, and how their calls went.
 *
 * Calls refresh the list themselves and share no promise or client, because Workers cancel the work of a request that has ended.
 */
import { type ErrorCode, isQuorateError } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Instance, listServices } from "../../core/recipes/registry/services.ts";
import { within } from "../../core/recipes/scope.ts";
import { Balancer } from "./balancer/balancer.ts";

/** How long a call waits for the store if it could use the previous list instead. */
const REFRESH_TIMEOUT_MS = 1_000;
const REFRESH_BACKOFF_MS = 5_000;
/** Pause between the extra reads for a service that keeps failing. */
const REREAD_PAUSE_MS = 500;
/** How often a call looks whether the extra read of another call has ended. */
const REREAD_POLL_MS = 10;
/** The store has answered, so the previous list must not hide the error. */
const REFUSALS: readonly ErrorCode[] = ["unauthenticated", "permissionDenied"];

export interface Freshness {
  readonly maxAgeMs: number;
  readonly staleIfErrorMs: number;
}

export class ServiceCache {
  readonly balancer: Balancer;
  readonly #name: string;
  #instances: readonly Instance[] = [];
  #readAtMs = -Infinity;
  #noRefreshUntilMs = -Infinity;
  #isStoreFailing = false;
  #noRereadUntilMs = -Infinity;
  /** Deadline of the extra read that is in progress. */
  #rereadingUntilMs = -Infinity;
  /** `Balancer.newFailures` when the last extra read began. */
  #failuresAtReread = 0;

  constructor(name: string) {
    this.#name = name;
    this.balancer = new Balancer(name);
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
    const isDue = this.balancer.newFailures > this.#failuresAtReread || host.monotonicMs() >= this.#noRereadUntilMs;
    if (!isDue || isRereading()) return this.#instances;
    this.#failuresAtReread = this.balancer.newFailures;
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
      this.balancer.keepOnly(this.#instances);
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
}

/** Whether the caller has lost interest. Unlike its timeout, that says nothing about the other side. */
function isCanceled(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true && (signal.reason as Error | null)?.name !== "TimeoutError";
}
