/** What clients remember about a service between calls: its instances, and how their calls went. */
import { type ErrorCode, isQuorateError } from "../../core/errors.ts";
import type { Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { Instance, ServiceList } from "../../core/recipes/registry/services.ts";
import { CachedRead } from "../cached/cached-read.ts";
import { type Tagged, type TaggedRoute, readIfChanged } from "../cached/conditional-read.ts";
import { parseResponse } from "../wire/calls.ts";
import { Balancer } from "./balancer/balancer.ts";
import { isFailure } from "./balancer/health.ts";
import type { Target } from "./balancer/targets.ts";
import type { Call } from "./same-program.ts";
import { type DatedList, ServiceFallback } from "./service-fallback.ts";

/** How a call waits for the store if it could use the previous list instead, and if it could not. */
const WITH_FALLBACK = { waitMs: 1_000, backoffMs: 5_000 };
const WITHOUT_FALLBACK = { waitMs: undefined, backoffMs: 0 };
/** Pause between the extra reads for a service that keeps failing. */
const REREAD_PAUSE_MS = 500;
/** A failure is new if its instance has had none for this long. */
const NEW_FAILURE_MS = 10_000;
/** The store has answered, so the previous list must not hide the error. */
const REFUSALS: readonly ErrorCode[] = ["unauthenticated", "permissionDenied"];

type Instances = readonly Instance[];

export interface Freshness {
  readonly maxAgeMs: number;
  /** After this further time, the list is outdated. */
  readonly staleIfErrorMs: number;
  /** Whether the caller has chosen that time, which then also limits the use of instances that keep working. */
  readonly isStrict: boolean;
  /** Whether the caller can use any of these instances. */
  readonly hasUsable: (instances: readonly Instance[]) => boolean;
}

export class ServiceCache {
  readonly balancer: Balancer;
  readonly #fallback: ServiceFallback;
  readonly #list: CachedRead<Tagged<Instances>>;
  /** The recent failures of instances, by URL. */
  readonly #failedMs = new Map<string, number>();
  /** The number of the last extra read. */
  #reread = 0;
  #noRereadUntilMs = -Infinity;
  /** Whether an instance has begun to fail since then. That may mean that it has been replaced. */
  #hasNewFailure = false;

  constructor(name: string) {
    this.balancer = new Balancer(name);
    this.#fallback = new ServiceFallback(name);
    this.#list = new CachedRead({
      read: (context, known, signal) => readIfChanged(context, serviceRoute(name), known, signal),
      isRefusal: (error) => isQuorateError(error) && REFUSALS.includes(error.code),
      onRead: ({ content, revision }, readAtMs) => this.#update({ instances: content, revision, readAtMs }),
    });
  }

  /** Changes with each read of the list. */
  get version(): number {
    return this.#list.valueRead;
  }

  /** Returns the listed instances, and reads them again if they are too old. */
  async list(context: RecipeContext, freshness: Freshness, signal: AbortSignal | undefined): Promise<Instances> {
    const { host } = context;
    const hasFallback = !this.#isOutdated(host, freshness) || this.#hasWorking(host.monotonicMs(), freshness);
    const policy = { maxAgeMs: freshness.maxAgeMs, ...(hasFallback ? WITH_FALLBACK : WITHOUT_FALLBACK) };
    const { isCurrent, error } = await this.#list.refresh(context, policy, signal);
    if (isCurrent) return this.#list.value?.content ?? [];
    if (this.#list.isFailing) this.#fallback.missedStore(host.monotonicMs(), freshness.maxAgeMs);
    if (!hasFallback) throw error;
    return this.#listed(host, freshness);
  }

  /**
   * Reads the list before it is too old, for a call that has no instance left. While the same instances keep failing, most calls get the
   * known list at once.
   */
  async reread(context: RecipeContext, freshness: Freshness, signal: AbortSignal | undefined): Promise<Instances> {
    const { host } = context;
    const isPending = (): boolean => this.version < this.#reread;
    const isDue = this.#hasNewFailure || host.monotonicMs() >= this.#noRereadUntilMs;
    if (isDue && !isPending()) [this.#reread, this.#hasNewFailure] = [this.#list.nextRead, false];
    if (isPending()) {
      await this.#list.refresh(context, { ...WITH_FALLBACK, maxAgeMs: freshness.maxAgeMs, minRead: this.#reread }, signal);
      this.#noRereadUntilMs = host.monotonicMs() + REREAD_PAUSE_MS;
    }
    return this.#listed(host, freshness);
  }

  /** See `ServiceFallback.lost`. */
  lost(context: RecipeContext, { isStrict, staleIfErrorMs }: Freshness, signal: AbortSignal | undefined): Promise<Instances> {
    return this.#fallback.lost(context, isStrict ? staleIfErrorMs : undefined, signal);
  }

  /** Records the result of each attempt. */
  record(target: Target, call: Call): void {
    this.#fallback.record(target, call);
    if (!isFailure(call.result)) return;
    this.#hasNewFailure ||= call.atMs - (this.#failedMs.get(target.url) ?? -Infinity) >= NEW_FAILURE_MS;
    this.#failedMs.set(target.url, call.atMs);
  }

  #update(list: DatedList): void {
    const callable = this.#fallback.update(list);
    if (callable !== undefined) this.balancer.keepOnly(callable);
    for (const [url, failedMs] of this.#failedMs) if (list.readAtMs - failedMs >= NEW_FAILURE_MS) this.#failedMs.delete(url);
  }

  /** The last list. If the store has not confirmed it, the results of calls decide which of its instances remain. */
  #listed(host: Host, freshness: Freshness): Instances {
    const isConfirmed = this.#list.ageMs(host) <= freshness.maxAgeMs + WITH_FALLBACK.waitMs;
    if (isConfirmed) return this.#list.value?.content ?? [];
    return this.#fallback.unconfirmed(host.monotonicMs(), !freshness.isStrict && this.#isOutdated(host, freshness));
  }

  #isOutdated(host: Host, { maxAgeMs, staleIfErrorMs }: Freshness): boolean {
    return this.#list.ageMs(host) >= maxAgeMs + staleIfErrorMs;
  }

  #hasWorking(nowMs: number, { isStrict, hasUsable }: Freshness): boolean {
    const hasList = this.version > 0; // a refused token ends it
    if (isStrict || !hasList) return false;
    return hasUsable(this.#fallback.unconfirmed(nowMs, true)) || hasUsable(this.#fallback.knownLost(nowMs, undefined));
  }
}

function serviceRoute(name: string): TaggedRoute<Instances> {
  const asState = ({ instances, revision }: ServiceList): Tagged<Instances> => ({ content: instances, revision });
  return {
    path: `/v1/services/${segmentOf(name)}`,
    parse: (body) => asState(parseResponse<ServiceList>(body, "instances")),
  };
}
