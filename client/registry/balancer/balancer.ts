/** Chooses the instance for each attempt at one service, and learns from the results. It keeps no client, promise or timer. */
import type { Host } from "../../../core/recipes/client-port.ts";
import { randomFraction } from "../../../core/recipes/registry/picker.ts";
import type { Instance } from "../../../core/recipes/registry/services.ts";
import { instanceUrl } from "../pick.ts";
import { Concurrency } from "./concurrency.ts";
import { Health, RANK } from "./health.ts";
import { RetryBudgets } from "./retry-budget.ts";
import { ServiceStats } from "./service-stats.ts";
import { type Target, TargetGroup, type Targets } from "./targets.ts";

/** A failure is new if its instance has had none for this long. */
const NEW_FAILURE_MS = 10_000;
/** An instance has stopped responding after this many attempts without any response, over at least this time. */
const SILENT_ATTEMPTS = 3;
const SILENT_MS = 10_000;

/** What an attempt needs from its instance. */
export interface Choice {
  readonly isRead: boolean;
  /** Where the request has been sent already. */
  readonly tried: readonly Target[];
  /** Whether to prefer zones in which it has not been tried. */
  readonly changesZone?: boolean;
  /** Whether to choose none rather than one that is full, ejected, stalled or keeps failing. */
  readonly needsHealthy?: boolean;
}

/** What is sent in an attempt. */
export interface AttemptOptions {
  readonly isRead: boolean;
  /** If so, another failure points to the request, and does not count against this instance. */
  readonly hasFailedElsewhere: boolean;
}

/** The status of a response, or why there was none. `overtaken`: another instance has promptly answered the same request. */
export type AttemptResult = number | "unreachable" | "broken" | "abandoned" | "overtaken";

interface KnownInstance {
  readonly health: Health;
  readonly writes: Health;
  readonly concurrency: Concurrency;
  /** Of its latest registration. */
  revision: number;
  respondedMs: number;
  failedMs: number;
  /** The attempts since its last response with any status, and when the first of them began. */
  silence?: { attempts: number; readonly sinceMs: number } | undefined;
}

/** The balancer of one service in one process. Times are on the monotonic clock. */
export class Balancer {
  readonly budgets = new RetryBudgets();
  /** How often an instance has failed after a while without failures. That may mean that it has been replaced. */
  newFailures = 0;
  readonly #name: string;
  readonly #stats = new ServiceStats();
  readonly #writeStats = new ServiceStats();
  /** Those that have been called, by URL. */
  readonly #instances = new Map<string, KnownInstance>();
  readonly #zones = new Map<string | undefined, Health>();

  constructor(name: string) {
    this.#name = name;
  }

  /** See `ServiceStats.lateMs`. */
  get lateMs(): number {
    return this.#stats.lateMs;
  }

  /** Records a new request, before its first attempt. */
  requested(nowMs: number, isRead: boolean, path: string): void {
    if (isRead) this.#stats.lastReadMs = nowMs;
    this.budgets.earn(path, nowMs);
  }

  /** Chooses by weight, in the first group that has an instance of the best rank. @returns undefined if none is left */
  choose(host: Host, { groups }: Targets, choice: Choice): Target | undefined {
    const random = (): number => randomFraction(host);
    const rankOf = this.#ranking(host, choice);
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
    return best.length === 0 ? undefined : new TargetGroup(best).draw(random);
  }

  /** Records an attempt. @returns the function that records its result */
  begin(host: Host, target: Target, { isRead, hasFailedElsewhere }: AttemptOptions): (result: AttemptResult) => void {
    const sentMs = host.monotonicMs();
    const known = this.#add(target);
    const healths = [...this.#healthsOf(target), ...(isRead ? [] : [known.writes])].map((health) => ({
      health,
      epoch: health.ejection.epoch,
    }));
    for (const { health } of healths) health.sent(target.url, sentMs);
    known.silence ??= { attempts: 0, sinceMs: sentMs };
    known.silence.attempts++;
    const end = known.concurrency.begin(sentMs);
    return (result) => {
      const nowMs = host.monotonicMs();
      const status = typeof result === "number" ? result : undefined;
      const isSuccess = status !== undefined && status < 500;
      const isShed = end(status, nowMs);
      if (status !== undefined) known.silence = undefined;
      for (const { health, epoch } of healths) {
        if (epoch < health.ejection.epoch) continue;
        if (isSuccess) health.succeeded(host, sentMs, nowMs);
        else if (result === "overtaken") health.overtaken(host, sentMs);
        else if (result === "unreachable") health.unreachable(host, sentMs);
        else if (result === "abandoned" || hasFailedElsewhere || isShed) health.abandoned(sentMs, nowMs);
        else health.failed(host, sentMs, status);
      }
      if (isSuccess) {
        known.respondedMs = nowMs;
        this.#stats.succeeded(nowMs - sentMs);
        if (isRead) known.writes.readSucceeded(sentMs);
        else this.#writeStats.succeeded(nowMs - sentMs);
      } else if (result !== "abandoned") {
        if (nowMs - known.failedMs >= NEW_FAILURE_MS) this.newFailures++;
        known.failedMs = nowMs;
      }
    };
  }

  /** Whether an instance or its zone is stalled or ejected, so that its open requests may get no response. */
  seemsHung(target: Target, nowMs: number): boolean {
    return this.#healthsOf(target).some((health) => health.isStalled(nowMs) || health.ejection.isActive(nowMs));
  }

  /** See `Health.isFailing`. */
  isFailing({ url }: Target): boolean {
    return this.#instances.get(url)?.health.isFailing === true;
  }

  /** When an instance last responded with a status below 500; -Infinity if it never has. */
  respondedMs({ url }: Pick<Target, "url">): number {
    return this.#instances.get(url)?.respondedMs ?? -Infinity;
  }

  /** Whether an instance no longer responds at all. Unlike an ejection, this needs no other instance to compare with. */
  hasStoppedResponding({ url }: Pick<Target, "url">, nowMs: number): boolean {
    const silence = this.#instances.get(url)?.silence;
    if (silence === undefined || silence.attempts < SILENT_ATTEMPTS) return false;
    return nowMs - silence.sinceMs >= Math.max(SILENT_MS, this.lateMs);
  }

  /** Forgets all other instances and zones. */
  keepOnly(instances: readonly Instance[]): void {
    const urls = new Set(instances.map(instanceUrl));
    const zones = new Set(instances.map(({ zone }) => zone));
    for (const url of this.#instances.keys()) if (!urls.has(url)) this.#instances.delete(url);
    for (const zone of this.#zones.keys()) if (!zones.has(zone)) this.#zones.delete(zone);
  }

  #ranking(host: Host, { isRead, tried, changesZone = false }: Choice): (target: Target) => number {
    const nowMs = host.monotonicMs();
    const mayProbe = tried.length === 0 && (isRead || !this.#stats.expectsReads(nowMs));
    const options = { mayProbe, compares: randomFraction(host) < 0.5 };
    return (target) => {
      if (tried.some(({ url }) => url === target.url)) return Infinity;
      this.#noticeRegistration(target);
      const healths = this.#healthsOf(target);
      for (const health of healths) health.review(host, nowMs);
      const isInTriedZone = changesZone && tried.some(({ instance }) => instance.zone === target.instance.zone);
      const ranks = healths.map((health) => health.rank(nowMs, options));
      if (isInTriedZone) ranks.push(RANK.doubtful);
      const known = this.#instances.get(target.url);
      if (known?.concurrency.isFull(nowMs)) ranks.push(RANK.full);
      if (known !== undefined && !isRead) {
        known.writes.review(host, nowMs);
        ranks.push(known.writes.rank(nowMs, { ...options, mayProbe: true })); // no read can test writes
      }
      return Math.max(RANK.healthy, ...ranks);
    };
  }

  /** An instance that has registered again may have been restarted, so it is tested before its ejection is over. */
  #noticeRegistration(target: Target): void {
    const known = this.#instances.get(target.url);
    if (known === undefined || target.instance.revision <= known.revision) return;
    known.revision = target.instance.revision;
    for (const health of [...this.#healthsOf(target), known.writes]) health.ejection.expire();
  }

  #healthsOf({ url, instance }: Target): Health[] {
    return [this.#instances.get(url)?.health, this.#zones.get(instance.zone)].filter((health) => health !== undefined);
  }

  #add({ url, instance: { id, zone, revision } }: Target): KnownInstance {
    const subject = (noun: string, name: string): string =>
      `the ${noun} ${JSON.stringify(name)} of the service ${JSON.stringify(this.#name)}`;
    if (zone !== undefined && !this.#zones.has(zone)) this.#zones.set(zone, new Health(this.#stats, "zone", subject("zone", zone)));
    if (!this.#instances.has(url))
      this.#instances.set(url, {
        health: new Health(this.#stats, "instance", subject("instance", id)),
        writes: new Health(this.#writeStats, "writes", `for writes, ${subject("instance", id)}`),
        concurrency: new Concurrency(),
        revision,
        respondedMs: -Infinity,
        failedMs: -Infinity,
      });
    return this.#instances.get(url)!;
  }
}
