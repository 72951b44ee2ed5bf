/**
 * Chooses a node of a pool, based on what the nodes report, on this client's own calls in progress, and on how its earlier calls went. All
 * of this stays in memory and is not shared with other clients.
 */
import { errBadField } from "../../errors.ts";
import { firstIndex } from "../../first-index.ts";
import type { Host } from "../client-port.ts";
import { Ejection } from "./ejection.ts";
import { highest } from "./rendezvous-hash.ts";
import { TwoChoices, sizeOf } from "./two-choices.ts";
import { refuseUnknown } from "../unknown-options.ts";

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
   * Default: `hash` if these options have a key, `zone` if they have a zone, and otherwise `p2c`.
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

/** A list of nodes prepared for picks. The optional parts are computed by the first pick that needs them. */
interface Prepared<T extends Candidate> {
  readonly able: readonly T[];
  readonly healthy: readonly T[];
  /** `healthy` is outdated when one of these ends. */
  readonly ejections: readonly Ejection[];
  choices?: TwoChoices<T>;
  /** For each healthy node, the sum of the weights up to and including its own. */
  weightSums?: readonly number[];
  zones?: Zones<T>;
}

/** The healthy nodes in and outside of the caller's zone. */
interface Zones<T extends Candidate> {
  readonly near: TwoChoices<T>;
  /** undefined if there are none. */
  readonly far: TwoChoices<T> | undefined;
  /** Of the caller's zone, with and without its ejected nodes. */
  readonly capacity: number;
  readonly healthyCapacity: number;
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
  /** Only this list stays prepared, because a caller may modify its own lists between picks. */
  #observed: readonly Candidate[] | undefined;
  #prepared: Prepared<Candidate> | undefined;

  /** Creates a picker. `host` is that of a client. @throws QuorateError `badField` */
  constructor(host: Host, options: PickOptions = {}) {
    const { strategy, zone } = options;
    refuseUnknown("Picker", options, ["strategy", "zone"]);
    checkStrategy({ strategy, zone });
    this.#host = host;
    this.#strategy = strategyOf(options);
    this.#zone = zone;
  }

  /** Chooses a node. @param key for `hash`; without one, it works like `p2c` @returns undefined if there is no node to choose */
  pick<T extends Candidate>(nodes: readonly T[], key?: string): T | undefined {
    if (key !== undefined) checkStrategy({ strategy: this.#strategy, zone: this.#zone }, key);
    const prepared = this.#prepare(nodes);
    if (this.#strategy === "hash" && key !== undefined) return highest(key, prepared.healthy, ({ weight }) => weight);
    if (this.#strategy === "weighted") return this.#weighted(prepared);
    if (this.#strategy === "zone") return this.#near((prepared.zones ??= zonesOf(prepared, this.#zone)));
    return this.#lessBusy((prepared.choices ??= new TwoChoices(prepared.healthy)));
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
    if (!ok) ejection.failed(this.#host);
    else if (mayPredateEjection) ejection.resetFailures();
    else ejection.succeeded(this.#host);
    if (!ok && ejection.isActive(this.#host.monotonicMs())) this.#prepared = undefined;
  }

  /** @internal Records a change of the pool, so that the usual capacity is also known to a caller that rarely picks. */
  observe(nodes: readonly Candidate[]): void {
    this.#observed = nodes;
    this.#prepared = undefined;
    if (this.#strategy === "zone") this.#usualNow(capacityOf(nodes.filter(({ zone }) => zone === this.#zone)));
  }

  /** Forgets nodes that no longer exist. */
  keep(ids: Pick<ReadonlySet<string>, "has">): void {
    for (const [id, { inflight }] of this.#known) if (!ids.has(id) && inflight === 0) this.#known.delete(id);
  }

  #of(id: string): NodeStats {
    if (!this.#known.has(id))
      this.#known.set(id, { inflight: 0, ejection: new Ejection(`the node ${JSON.stringify(id)} of ${this.subject}`) });
    return this.#known.get(id)!;
  }

  #prepare<T extends Candidate>(nodes: readonly T[]): Prepared<T> {
    const now = this.#host.monotonicMs();
    const isObserved = nodes === this.#observed;
    if (isObserved && this.#prepared?.ejections.every((ejection) => ejection.isActive(now))) return this.#prepared as Prepared<T>;
    const able = nodes.filter(({ capacity, weight }) => capacity > 0 && weight > 0);
    const ejected = able.flatMap(({ id }) => {
      const ejection = this.#known.get(id)?.ejection;
      return ejection?.isActive(now) ? [{ id, ejection }] : [];
    });
    // At most half of all nodes are avoided, those with the latest failures.
    ejected.sort((a, b) => b.ejection.failedMs - a.ejection.failedMs);
    const avoided = new Set(ejected.slice(0, Math.floor(able.length / 2)).map(({ id }) => id));
    const prepared = { able, healthy: able.filter(({ id }) => !avoided.has(id)), ejections: ejected.map(({ ejection }) => ejection) };
    if (isObserved) this.#prepared = prepared;
    return prepared;
  }

  #lessBusy<T extends Candidate>(choices: TwoChoices<T>): T | undefined {
    const ownCalls = ({ id }: T): number => this.#known.get(id)?.inflight ?? 0;
    return choices.pick(() => randomFraction(this.#host), ownCalls);
  }

  #weighted<T extends Candidate>(prepared: Prepared<T>): T | undefined {
    const { healthy } = prepared;
    let sum = 0;
    const sums = (prepared.weightSums ??= healthy.map(({ weight }) => (sum += weight)));
    const point = randomFraction(this.#host) * (sums.at(-1) ?? 0);
    return healthy[firstIndex(healthy.length - 1, (at) => sums[at]! <= point)];
  }

  /**
   * Chooses a node of the caller's zone, as long as at least half of its usual capacity is healthy. Below that, a growing part of the calls
   * goes to other zones.
   */
  #near<T extends Candidate>({ near, far, capacity, healthyCapacity }: Zones<T>): T | undefined {
    const usual = this.#usualNow(capacity);
    const share = usual === 0 ? 0 : Math.min(1, healthyCapacity / (usual / 2));
    const stays = far === undefined || (healthyCapacity > 0 && randomFraction(this.#host) < share);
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

/** The strategy to use. A key or a zone selects one, unless the caller has named one. */
export function strategyOf({ strategy, zone }: PickOptions, key?: string): Strategy {
  if (strategy) return strategy;
  if (key) return "hash";
  return zone ? "zone" : "p2c";
}

/** @throws QuorateError `badField` if there is no such strategy, or an option has no effect with it */
export function checkStrategy(options: PickOptions, key?: string): void {
  const strategy = strategyOf(options, key);
  if (!STRATEGIES.includes(strategy)) {
    throw errBadField("strategy", `strategy must be one of ${STRATEGIES.join(", ")}; it is ${JSON.stringify(strategy)}`);
  }
  const errUnused = (field: string, needed: Strategy) =>
    errBadField(field, `${field} has no effect with the strategy "${strategy}": remove it, or use the strategy "${needed}"`);
  if (options.zone && strategy !== "zone") throw errUnused("zone", "zone");
  if (key && strategy !== "hash") throw errUnused("key", "hash");
  if (!options.zone && strategy === "zone") throw errBadField("zone", 'the strategy "zone" needs the option zone');
}

/** At least 0 and less than 1. */
export function randomFraction(host: Host): number {
  let value = 0;
  for (const byte of host.randomBytes(4)) value = value * 256 + byte;
  return value / 2 ** 32;
}

function zonesOf<T extends Candidate>({ able, healthy }: Prepared<T>, zone: string | undefined): Zones<T> {
  const isNear = (node: Candidate): boolean => node.zone === zone;
  const near = healthy.filter(isNear);
  const far = healthy.filter((node) => !isNear(node));
  return {
    near: new TwoChoices(near),
    far: far.length === 0 ? undefined : new TwoChoices(far),
    capacity: capacityOf(able.filter(isNear)),
    healthyCapacity: capacityOf(near),
  };
}

function capacityOf(nodes: readonly Candidate[]): number {
  return nodes.reduce((sum, node) => sum + sizeOf(node), 0);
}
