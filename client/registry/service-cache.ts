/**
 * What clients remember about a service between calls: its instances, and how their calls went.
 *
 * Calls refresh the list themselves and share no promise or client, because Workers cancel the work of a request that has ended.
 */
import { type ErrorCode, isQuorateError } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Instance, listServices } from "../../core/recipes/registry/services.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";
import { Balancer } from "./balancer/balancer.ts";
import { ServiceFallback } from "./service-fallback.ts";

/** How long a call waits for the store if it could use the previous list instead. */
const REFRESH_TIMEOUT_MS = 1_000;
const REFRESH_BACKOFF_MS = 5_000;
/** How long a read may take once the list is outdated. */
const SLOW_READ_MS = 10_000;
/** Pause between the extra reads for a service that keeps failing. */
const REREAD_PAUSE_MS = 500;
/** How often a call looks whether the extra read of another call has ended. */
const REREAD_POLL_MS = 10;
/** The store has answered, so the previous list must not hide the error. */
const REFUSALS: readonly ErrorCode[] = ["unauthenticated", "permissionDenied"];

export interface Freshness {
  readonly maxAgeMs: number;
  /** After this further time, the list is outdated. */
  readonly staleIfErrorMs: number;
  /** Whether the caller has chosen that time, which then also limits the use of instances that keep responding. */
  readonly isStrict: boolean;
  /** Whether the caller can use any of these instances. */
  readonly hasUsable: (instances: readonly Instance[]) => boolean;
}

export class ServiceCache {
  readonly balancer: Balancer;
  readonly #fallback: ServiceFallback;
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
    this.#fallback = new ServiceFallback(name, this.balancer);
  }

  /** When the read of the current list began, on the monotonic clock. */
  get readAtMs(): number {
    return this.#readAtMs;
  }

  /** Returns the listed instances, and reads them again if they are too old. */
  async list(context: RecipeContext, freshness: Freshness, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    await this.#refresh(context, freshness, signal);
    return this.#listed(context.host.monotonicMs(), freshness);
  }

  /** See `ServiceFallback.lost`. */
  lost(context: RecipeContext, { isStrict, staleIfErrorMs }: Freshness, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    return this.#fallback.lost(context, isStrict ? staleIfErrorMs : Infinity, signal);
  }

  /** Of an outdated list, only the instances that have kept responding remain. */
  #listed(nowMs: number, freshness: Freshness): readonly Instance[] {
    const isReduced = !freshness.isStrict && this.#isOutdated(nowMs, freshness);
    return isReduced ? this.#fallback.responding(nowMs) : this.#instances;
  }

  #isOutdated(nowMs: number, { maxAgeMs, staleIfErrorMs }: Freshness): boolean {
    return nowMs - this.#readAtMs >= maxAgeMs + staleIfErrorMs;
  }

  #hasResponding(nowMs: number, { isStrict, hasUsable }: Freshness): boolean {
    const hasList = this.#readAtMs > -Infinity; // a refused token ends it
    if (isStrict || !hasList) return false;
    return hasUsable(this.#fallback.responding(nowMs)) || hasUsable(this.#fallback.knownLost(nowMs, Infinity));
  }

  async #refresh(context: RecipeContext, freshness: Freshness, signal: AbortSignal | undefined): Promise<void> {
    const { maxAgeMs } = freshness;
    const { host } = context;
    const nowMs = host.monotonicMs();
    const ageMs = nowMs - this.#readAtMs;
    const isOutdated = this.#isOutdated(nowMs, freshness);
    const hasFallback = !isOutdated || this.#hasResponding(nowMs, freshness);
    if (ageMs < maxAgeMs || (hasFallback && nowMs < this.#noRefreshUntilMs)) return;
    if (isOutdated && hasFallback) return this.#readInBackground(context, signal);
    // Under load, one call refreshes for all. After an idle period, the list is too old for the others to use meanwhile.
    if (this.#isStoreFailing || ageMs < 2 * maxAgeMs) this.#noRefreshUntilMs = nowMs + REFRESH_TIMEOUT_MS;
    return this.#read(context, hasFallback ? REFRESH_TIMEOUT_MS : undefined, signal);
  }

  /** The call waits as long as usual, but the read continues. Otherwise a slow store could never replace an outdated list. */
  async #readInBackground(context: RecipeContext, signal: AbortSignal | undefined): Promise<void> {
    const { host } = context;
    this.#noRefreshUntilMs = host.monotonicMs() + SLOW_READ_MS;
    const read = this.#read(context, SLOW_READ_MS, undefined);
    host.background(read.catch(() => {})); // the next call is refused too
    await within(
      host,
      [signal],
      REFRESH_TIMEOUT_MS,
      (limited) => unlessAborted(read, limited),
      () => {},
    );
  }

  /**
   * Reads the list before it is too old, for a call that has no instance left. Concurrent calls share one read. While the same instances
   * keep failing, most calls get the known list at once.
   */
  async reread(context: RecipeContext, freshness: Freshness, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    const { host } = context;
    const isRereading = (): boolean => host.monotonicMs() < this.#rereadingUntilMs;
    const deadlineMs = host.monotonicMs() + REFRESH_TIMEOUT_MS;
    while (isRereading() && host.monotonicMs() < deadlineMs) await host.sleep(REREAD_POLL_MS, signal);
    const isDue = this.balancer.newFailures > this.#failuresAtReread || host.monotonicMs() >= this.#noRereadUntilMs;
    if (!isDue || isRereading()) return this.#listed(host.monotonicMs(), freshness);
    this.#failuresAtReread = this.balancer.newFailures;
    this.#noRereadUntilMs = -Infinity; // if this call is canceled, another one reads
    this.#rereadingUntilMs = host.monotonicMs() + REFRESH_TIMEOUT_MS;
    try {
      await this.#read(context, REFRESH_TIMEOUT_MS, signal);
      this.#noRereadUntilMs = host.monotonicMs() + (this.#isStoreFailing ? REFRESH_BACKOFF_MS : REREAD_PAUSE_MS);
      return this.#listed(host.monotonicMs(), freshness);
    } finally {
      this.#rereadingUntilMs = -Infinity;
    }
  }

  /** @param timeoutMs after which the previous list is kept; undefined if it cannot be used, so that every error is thrown */
  async #read(context: RecipeContext, timeoutMs: number | undefined, signal: AbortSignal | undefined): Promise<void> {
    const hasFallback = timeoutMs !== undefined;
    const { host } = context;
    const nowMs = host.monotonicMs();
    try {
      const { instances, revision } = await within(host, [signal], timeoutMs, (limited) =>
        listServices(context, this.#name, {}, { signal: limited }),
      );
      if (nowMs >= this.#readAtMs) {
        [this.#instances, this.#readAtMs] = [instances, nowMs];
        this.#fallback.update({ instances, revision, readAtMs: nowMs });
      }
      this.#noRefreshUntilMs = -Infinity;
      this.#isStoreFailing = false;
    } catch (error) {
      const isRefused = isQuorateError(error) && REFUSALS.includes(error.code);
      if (isRefused) this.#readAtMs = -Infinity;
      if (isRefused || !hasFallback || isCanceled(signal)) throw error;
      this.#noRefreshUntilMs = host.monotonicMs() + REFRESH_BACKOFF_MS;
      this.#isStoreFailing = true;
    }
  }
}

/** Whether the caller has lost interest. Unlike its timeout, that says nothing about the other side. */
function isCanceled(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true && (signal.reason as Error | null)?.name !== "TimeoutError";
}
