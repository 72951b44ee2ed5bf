/**
 * Chooses a node of a pool, based on what the nodes report, on this client's own calls in progress, and on how its earlier calls went. All
 * of this stays in memory and is not shared with other clients.
 */
import type { Host } from "../client-port.ts";
import { Ejection } from "./ejection.ts";
import { highest } from "./rendezvous-hash.ts";
import { TwoChoices, sizeOf } from "./two-choices.ts";
import { warnUnknown } from "../unknown-options.ts";

/**
 * `p2c`: the less busy of two random nodes. `weighted`: at random, in proportion to the weights. `zone`: nodes of the same zone, as long as
 * enough of them are healthy. `hash`: by a key.
 */
export const STRATEGIES = ["p2c", "weighted", "zone", "hash"] as const;
/** How a node is chosen. `STRATEGIES` describes the choices. */
export type Strategy = (typeof STRATEGIES)[number];

/** A node that can be chosen. */
export interface Candidate {
  /** Unique among the candidates. */
  id: string;
  /** Number of calls that it can handle at once. */
  capacity: number;
  /** Number of calls in progress, as last reported. */
  inflight: number;
  /** A higher weight gives the node more calls. A node with weight 0 is never chosen. */
  weight: number;
  /** Where the node runs, for the strategy `zone`. */
  zone?: string | undefined;
}

export interface PickOptions {
  /**
   * `p2c`: the less busy of two random nodes. `weighted`: at random by weight. `zone`: prefers the caller's zone. `hash`: by a key.
   * Default `p2c`.
   */
  strategy?: Strategy | undefined;
  /** Zone of the caller, for the strategy `zone`. */
  zone?: string | undefined;
}

/** What this client knows about a node. */
interface NodeStats {
  inflight: number;
  readonly ejection: Ejection;
}

/** Time in which the usual capacity moves halfway towards the current one. */
const USUAL_HALF_LIFE_MS = 600_000;

/** Chooses nodes for the calls of one client. */
export class Picker {
  /** @internal Names the pool in the log. */
  subject = "a pool";
  readonly #host: Host;
  readonly #strategy: Strategy;
  readonly #zone: string | undefined;
  readonly #known = new Map<string, NodeStats>();
  /** Usual capacity of the caller's zone. */
  #usual = 0;
  #usualAtMs = 0;
  /** Its capacity since `#usualAtMs`. */
  #present = 0;

  /** Creates a picker. `host` is that of a client. */
  constructor(host: Host, options: PickOptions = {}) {
    const { strategy = "p2c", zone } = options;
    warnUnknown(host, "Picker", options, ["strategy", "zone"]);
    warnAboutStrategy(host, { strategy, zone });
    this.#host = host;
    this.#strategy = strategy;
    this.#zone = zone;
  }

  /** Chooses a node. @param key for `hash`; without one, it works like `p2c` @returns undefined if there is no node to choose */
  pick<T extends Candidate>(nodes: readonly T[], key?: string): T | undefined {
    if (key !== undefined) warnAboutStrategy(this.#host, { strategy: this.#strategy, zone: this.#zone }, key);
    const able = nodes.filter(({ capacity, weight }) => capacity > 0 && weight > 0);
    const aside = this.#ejected(able);
    const healthy = able.filter(({ id }) => !aside.has(id));
    if (this.#strategy === "hash" && key !== undefined) return highest(key, healthy, ({ weight }) => weight);
    if (this.#strategy === "weighted") return this.#weighted(healthy, ({ weight }) => weight);
    if (this.#strategy === "zone") return this.#near(able, healthy);
    return this.#lessBusy(healthy);
  }

  /** Records the beginning of a call to a node. @returns the `epoch` for `ended` */
  began(id: string): number {
    const known = this.#of(id);
    known.inflight++;
    return known.ejection.epoch;
  }

  /**
   * Records the end of a call. A failed call counts against the node.
   * @param epoch what `began` has returned. With it, a call that began before the node was last avoided does not count
   */
  ended(id: string, ok: boolean, epoch?: number): void {
    const known = this.#of(id);
    known.inflight = Math.max(0, known.inflight - 1);
    const { ejection } = known;
    if (epoch !== undefined && epoch < ejection.epoch) return;
    const mayPredateEjection = epoch === undefined && ejection.isActive(this.#host.monotonicMs());
    if (!ok) ejection.failed(this.#host, { reason: "its calls fail" });
    else if (mayPredateEjection) ejection.resetFailures();
    else ejection.succeeded(this.#host);
  }

  /** @internal Records a change of the pool, so that the usual capacity is also known to a caller that rarely picks. */
  observe(nodes: readonly Candidate[]): void {
    this.keep(new Set(nodes.map(({ id }) => id)));
    this.#usualNow(capacityOf(nodes.filter(({ zone }) => zone === this.#zone)));
  }

  /** Forgets nodes that no longer exist. */
  keep(ids: ReadonlySet<string>): void {
    for (const [id, { inflight }] of this.#known) if (!ids.has(id) && inflight === 0) this.#known.delete(id);
  }

  #of(id: string): NodeStats {
    if (!this.#known.has(id))
      this.#known.set(id, { inflight: 0, ejection: new Ejection(`the node ${JSON.stringify(id)} of ${this.subject}`) });
    return this.#known.get(id)!;
  }

  /** Ejected nodes: at most half of all, latest failure first. */
  #ejected(nodes: readonly Candidate[]): ReadonlySet<string> {
    const now = this.#host.monotonicMs();
    const ejected = nodes.flatMap(({ id }) => {
      const ejection = this.#known.get(id)?.ejection;
      return ejection?.isActive(now) ? [{ id, failedMs: ejection.failedMs }] : [];
    });
    ejected.sort((a, b) => b.failedMs - a.failedMs);
    return new Set(ejected.slice(0, Math.floor(nodes.length / 2)).map(({ id }) => id));
  }

  #lessBusy<T extends Candidate>(nodes: readonly T[]): T | undefined {
    const ownCalls = ({ id }: T): number => this.#known.get(id)?.inflight ?? 0;
    return new TwoChoices(nodes).pick(() => randomFraction(this.#host), ownCalls);
  }

  #weighted<T extends Candidate>(nodes: readonly T[], weight: (node: T) => number): T | undefined {
    let rest = randomFraction(this.#host) * nodes.reduce((sum, node) => sum + weight(node), 0);
    return nodes.find((node) => (rest -= weight(node)) < 0) ?? nodes.at(-1);
  }

  /**
   * Chooses a node of the caller's zone, as long as at least half of its usual capacity is healthy. Below that, a growing part of the calls
   * goes to other zones.
   */
  #near<T extends Candidate>(all: readonly T[], healthy: readonly T[]): T | undefined {
    const isNear = ({ zone }: Candidate): boolean => zone === this.#zone;
    const near = healthy.filter(isNear);
    const far = healthy.filter((node) => !isNear(node));
    const usual = this.#usualNow(capacityOf(all.filter(isNear)));
    const share = usual === 0 ? 0 : Math.min(1, capacityOf(near) / (usual / 2));
    const stays = far.length === 0 || (near.length > 0 && randomFraction(this.#host) < share);
    return this.#lessBusy(stays ? near : far);
  }

  #usualNow(present: number): number {
    const now = this.#host.monotonicMs();
    const faded = (this.#usual - this.#present) * 0.5 ** ((now - this.#usualAtMs) / USUAL_HALF_LIFE_MS);
    this.#usual = Math.max(present, this.#present + faded);
    this.#usualAtMs = now;
    this.#present = present;
    return this.#usual;
  }
}

/** Warns about options that have no effect with the strategy. */
export function warnAboutStrategy(host: Host, { strategy = "p2c", zone }: PickOptions, key?: string): void {
  const warn = (message: string): void => host.warn?.(message, message);
  if (!STRATEGIES.includes(strategy)) warn(`a pool has no strategy ${JSON.stringify(strategy)}: use one of ${STRATEGIES.join(", ")}`);
  if (zone !== undefined && strategy !== "zone") warn('a pool ignores the zone unless the strategy is "zone"');
  if (zone === undefined && strategy === "zone") warn('the strategy "zone" needs the option "zone"');
  if (key !== undefined && strategy !== "hash") warn('a pool ignores the key unless the strategy is "hash"');
}

/** At least 0 and less than 1. */
export function randomFraction(host: Host): number {
  let value = 0;
  for (const byte of host.randomBytes(4)) value = value * 256 + byte;
  return value / 2 ** 32;
}

function capacityOf(nodes: readonly Candidate[]): number {
  return nodes.reduce((sum, node) => sum + sizeOf(node), 0);
}
