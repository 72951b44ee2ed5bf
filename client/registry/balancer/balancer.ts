/** Chooses the instance for each attempt at one service, and learns from the results. It keeps no client, promise or timer. */
import type { Host } from "../../../core/recipes/client-port.ts";
import { randomFraction } from "../../../core/recipes/registry/picker.ts";
import type { Instance } from "../../../core/recipes/registry/services.ts";
import { instanceUrl } from "../pick.ts";
import type { Answer } from "./answers.ts";
import { Concurrency } from "./concurrency.ts";
import { type AttemptResult, Health } from "./health.ts";
import { RetryBudget } from "./retry-budget.ts";
import { type Target, TargetGroup, type Targets } from "./targets.ts";

/** How suitable an instance is for a request. The lowest rank is chosen. */
const RANK = { healthy: 0, inFailedZone: 1, full: 2, ejected: 3 } as const;

/** How long an ejected instance waits for a read to test it, before a write does. Only a read can be repeated. */
const WRITE_DELAY_MS = 2_000;

/** What an attempt needs from its instance. */
export interface Choice {
  readonly isRead: boolean;
  /** Where the request has been sent already. */
  readonly tried: readonly Target[];
  /** Whether the request may get no further attempt. It then prefers a zone that it has not tried, because a whole zone can fail. */
  readonly mayBeLast: boolean;
  /** Whether to choose none rather than one that is full or ejected. */
  readonly needsHealthy?: boolean;
}

interface KnownInstance {
  readonly health: Health;
  /** An instance can answer reads and fail writes, for example when its disk is full. */
  readonly writes: Health;
  readonly concurrency: Concurrency;
}

/** The balancer of one service in one process. Times are on the monotonic clock. */
export class Balancer {
  readonly budget = new RetryBudget();
  readonly #name: string;
  readonly #answers: Readonly<Record<"instances" | "writes" | "zones", Answer[]>> = { instances: [], writes: [], zones: [] };
  /** Those that have been called, by URL. */
  readonly #instances = new Map<string, KnownInstance>();
  readonly #zones = new Map<string | undefined, Health>();

  constructor(name: string) {
    this.#name = name;
  }

  /** Chooses by weight, in the first group that has an instance of the best rank. @returns undefined if none is left */
  choose(host: Host, { groups }: Targets, choice: Choice): Target | undefined {
    const random = (): number => randomFraction(host);
    const nowMs = host.monotonicMs();
    const rankOf = (target: Target): number => this.#rank(host, target, choice, nowMs);
    let best: readonly Target[] = [];
    let bestRank = choice.needsHealthy ? RANK.full : Infinity;
    for (const group of groups) {
      const first = group.draw(random);
      if (rankOf(first) === RANK.healthy) return first;
      const sample = group.sample(random);
      const ranks = sample.map(rankOf);
      const rank = Math.min(...ranks);
      if (rank >= bestRank) continue;
      best = sample.filter((_, at) => ranks[at] === rank);
      bestRank = rank;
      if (rank === RANK.healthy) break;
    }
    if (best.length === 0) return undefined;
    const areAllEjected = bestRank === RANK.ejected && choice.tried.length === 0;
    if (areAllEjected)
      for (const health of best.flatMap((target) => this.#healthsOf(target, choice.isRead))) health.usedAsLastResort(nowMs);
    return new TargetGroup(best).draw(random);
  }

  /** Records an attempt: see `Health.begin`. @returns the function that records its result */
  begin(host: Host, target: Target, isRead: boolean, isRetry = false): (result: AttemptResult) => void {
    const sentMs = host.monotonicMs();
    const endRequest = this.#add(target).concurrency.begin(sentMs);
    const records = this.#healthsOf(target, isRead).map((health) => health.begin(host, target.url, sentMs, isRetry));
    return (result) => {
      const nowMs = host.monotonicMs();
      endRequest(typeof result === "number" ? result : undefined);
      for (const record of records) record(result, nowMs);
    };
  }

  /** Whether the open requests at an instance will probably get no response. */
  hasStoppedAnswering(target: Target, nowMs: number): boolean {
    return this.#healthsOf(target, true).some((health) => health.hasStoppedAnswering(nowMs));
  }

  /** Whether the last result of an instance was a failure. */
  isFailing({ url }: Target): boolean {
    return this.#instances.get(url)?.health.isFailing === true;
  }

  /** Forgets all other instances and zones. */
  keepOnly(instances: readonly Instance[]): void {
    const urls = new Set(instances.map(instanceUrl));
    const zones = new Set(instances.map(({ zone }) => zone));
    for (const url of this.#instances.keys()) if (!urls.has(url)) this.#instances.delete(url);
    for (const zone of this.#zones.keys()) if (!zones.has(zone)) this.#zones.delete(zone);
  }

  #rank(host: Host, target: Target, { isRead, tried, mayBeLast }: Choice, nowMs: number): number {
    if (tried.some(({ url }) => url === target.url)) return Infinity;
    // A request that has failed already must not be the test of an ejected instance.
    const delayMs = tried.length > 0 ? Infinity : isRead ? 0 : WRITE_DELAY_MS;
    if (this.#healthsOf(target, isRead).some((health) => health.isEjected(host, nowMs, delayMs))) return RANK.ejected;
    if (this.#instances.get(target.url)?.concurrency.isFull(nowMs)) return RANK.full;
    const hasTriedZone = tried.some(({ instance }) => instance.zone === target.instance.zone);
    return mayBeLast && hasTriedZone ? RANK.inFailedZone : RANK.healthy;
  }

  #healthsOf({ url, instance }: Target, isRead: boolean): Health[] {
    const known = this.#instances.get(url);
    return [this.#zones.get(instance.zone), known?.health, isRead ? undefined : known?.writes].filter((health) => health !== undefined);
  }

  #add({ url, instance: { id, zone } }: Target): KnownInstance {
    const { instances, writes, zones } = this.#answers;
    const subject = (noun: string, name: string): string =>
      `the ${noun} ${JSON.stringify(name)} of the service ${JSON.stringify(this.#name)}`;
    if (zone !== undefined && !this.#zones.has(zone)) this.#zones.set(zone, new Health(subject("zone", zone), zones, true));
    if (!this.#instances.has(url))
      this.#instances.set(url, {
        health: new Health(subject("instance", id), instances),
        writes: new Health(`for writes, ${subject("instance", id)}`, writes),
        concurrency: new Concurrency(),
      });
    return this.#instances.get(url)!;
  }
}
