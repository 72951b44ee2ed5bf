/**
 * Pools: nodes that share a load. Each node reports its capacity and its load. Callers choose a node based on a local copy of these
 * reports.
 *
 *     /quorate/lb/<pool>/<node>   {address?, capacity, inflight, cpu?, zone?, weight, updatedAt, owner}; see registry.ts
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errBadField } from "../../errors.ts";
import type { Host, ReadOptions, RecipeContext } from "../client-port.ts";
import { type StaleOptions, WatchSupervisor } from "../watch-supervisor.ts";
import { type FollowOptions, type KeysAsOf, readUnder } from "../follow.ts";
import { prefixOf } from "../names.ts";
import { type PickOptions, Picker, strategyOf } from "./picker.ts";
import { type RegistryState, readRegistry, registryIn, warnBadEntry, watchRegistry } from "./read-registry.ts";
import { type Entry, type Value, userFields } from "./registry.ts";
import { type Steps, inSlices, unsliced } from "../../flow/steps.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { FOLLOW_OPTIONS, READ_OPTIONS } from "./option-names.ts";
import { WatchedList } from "./watched-list.ts";

const KIND = "lb";

/** What a node reports about itself. */
export interface NodeStatus {
  /** Address at which callers reach the node. */
  address?: string | undefined;
  /** Number of calls that it can handle at once. Default 1. */
  capacity?: number | undefined;
  /** Number of calls in progress. Default 0. */
  inflight?: number | undefined;
  /** CPU load, from 0 to 1. */
  cpu?: number | undefined;
  /** Zone or region of the node. */
  zone?: string | undefined;
  /** Share of the calls, relative to other nodes. Default 1; 0: none. */
  weight?: number | undefined;
}

/** A node of a pool, with the status that it last reported. */
export interface PoolNode extends NodeStatus {
  /** ID of the node, unique within its pool. */
  id: string;
  capacity: number;
  inflight: number;
  weight: number;
  /** Revision of the last change. */
  revision: number;
}

export interface PoolState {
  /** The nodes of the pool. */
  nodes: readonly PoolNode[];
  /** Revision of the store as of which this result is correct. */
  revision: number;
  /** Changes whenever a node or its report changes. */
  etag: string;
}

/** The prefix of the keys of a pool's nodes. @throws QuorateError `badField` */
export function poolPrefix(pool: string): Bytes {
  return prefixOf(KIND, pool);
}

/** Adds the default values to a status. @throws QuorateError `badField` */
export function checkNode(status: NodeStatus): Value {
  const { capacity = 1, inflight = 0, weight = 1, cpu } = status;
  for (const [field, value] of Object.entries({ capacity, inflight, weight, cpu: cpu ?? 0 })) {
    if (!(value >= 0 && value <= 1e9)) throw errBadField(field, `${field} must be a number from 0 to 1000000000; it is ${value}`);
  }
  // A number in a string, as from a variable, would be concatenated in the sums over all nodes.
  return { ...status, capacity: Number(capacity), inflight: Number(inflight), weight: Number(weight) };
}

/** Reads the nodes of a pool. */
export async function readPool(context: RecipeContext, pool: string, options: ReadOptions = {}): Promise<PoolState> {
  refuseUnknown("readPool", options, READ_OPTIONS);
  const registry = await readRegistry(context, poolPrefix(pool), options);
  return inSlices(context.host, registry.entries.size, stateOf(nodeList(context.host, pool), registry));
}

/** Yields the nodes, now and after each change, and nothing during an outage. Ends without an error when the signal fires. */
export async function* watchPool(context: RecipeContext, pool: string, options: FollowOptions = {}): AsyncGenerator<PoolState, void, void> {
  refuseUnknown("watchPool", options, FOLLOW_OPTIONS);
  const list = nodeList(context.host, pool);
  for await (const registry of watchRegistry(context, poolPrefix(pool), options))
    yield await inSlices(context.host, registry.entries.size, stateOf(list, registry));
}

export interface PickNodeOptions extends PickOptions, ReadOptions {
  /** For the strategy `hash`. */
  key?: string | undefined;
}

/**
 * Reads a pool and chooses a node for one call, for callers that do not live long enough to keep a `Pool`.
 * @returns undefined if there is none
 */
export async function pickNode(context: RecipeContext, pool: string, options: PickNodeOptions = {}): Promise<PoolNode | undefined> {
  const { strategy, zone, key, ...read } = options;
  const { nodes } = await readPool(context, pool, read);
  return new Picker(context.host, { strategy: strategyOf({ strategy, zone }, key), zone }).pick(nodes, key);
}

/** A node that was chosen for one call. */
export interface Picked {
  /** The node that was chosen. */
  node: PoolNode;
  /** Call it at the end of the call, even if that failed. A failed call counts against the node. */
  done(result: { ok: boolean }): void;
}

/** A client-side load balancer over the nodes of a pool. */
export class Pool {
  readonly #picker: Picker;
  readonly #following: WatchSupervisor;
  readonly #list: WatchedList<PoolNode>;
  #nodes: readonly PoolNode[] = [];

  private constructor(context: RecipeContext, pool: string, { strategy, zone, onStale }: PickOptions & StaleOptions, read: KeysAsOf) {
    const prefix = poolPrefix(pool);
    let first: KeysAsOf | undefined = read;
    this.#picker = new Picker(context.host, { strategy, zone });
    this.#picker.subject = `the pool ${JSON.stringify(pool)}`;
    this.#list = nodeList(context.host, pool);
    this.#update(unsliced(registryIn(prefix, read)));
    this.#following = new WatchSupervisor(context.host, `the watch of the pool ${JSON.stringify(pool)}`, (attempt) => {
      const registries = watchRegistry(context, prefix, attempt, first);
      first = undefined; // a restart reads again
      return this.#follow(registries, attempt.signal);
    });
    this.#following.arrived();
    this.#following.reportTo(onStale);
  }

  /** Reads a pool and follows its changes. */
  static async open(context: RecipeContext, pool: string, options: PickOptions & ReadOptions & StaleOptions = {}): Promise<Pool> {
    refuseUnknown("pool.open", options, ["strategy", "zone", "onStale", ...READ_OPTIONS]);
    return new Pool(context, pool, options, await readUnder(context, poolPrefix(pool), options));
  }

  /**
   * Resolves when the nodes are current: at once, unless the host has stopped the watch, as a Worker does at the end of a request. It then
   * waits up to a second for the current state. Rejects while the store refuses the watch.
   */
  get ready(): Promise<void> {
    return this.#following.untilAvailable(() => {
      if (this.#following.failure) throw this.#following.failure.error;
      return true;
    });
  }

  /** Whether the nodes may be outdated because the watch is interrupted. It reconnects automatically until the pool is closed. */
  get stale(): boolean {
    return this.#following.isStale;
  }

  /** The nodes known to this client. */
  get nodes(): readonly PoolNode[] {
    this.#following.revive();
    return this.#nodes;
  }

  /** Chooses a node for one call; undefined if there is none. @param key for the strategy `hash` */
  pick(key?: string): Picked | undefined {
    const node = this.#picker.pick(this.nodes, key);
    if (node === undefined) return undefined;
    const epoch = this.#picker.began(node.id);
    let isOver = false;
    const done = ({ ok }: { readonly ok: boolean }): void => {
      if (!isOver) this.#picker.ended(node.id, ok, epoch);
      isOver = true;
    };
    return { node, done };
  }

  /** Stops watching the pool. */
  close(): void {
    this.#following.close();
  }

  async #follow(registries: AsyncIterable<RegistryState>, signal: AbortSignal): Promise<void> {
    for await (const registry of registries) {
      if (signal.aborted) return;
      this.#update(registry);
      this.#following.arrived();
    }
  }

  #update(registry: RegistryState): void {
    this.#nodes = unsliced(this.#list.update(registry)).items;
    const hasSameIds = registry.changes?.every(({ type }) => type === "update") === true;
    if (!hasSameIds) this.#picker.keep(registry.entries);
    this.#picker.observe(this.#nodes);
  }
}

function nodeList(host: Host, pool: string): WatchedList<PoolNode> {
  return new WatchedList((entry) => {
    const node = nodeOf(entry);
    if (node === undefined) warnBadEntry(host, poolPrefix(pool), entry.id, "a valid node");
    return node;
  });
}

function* stateOf(list: WatchedList<PoolNode>, registry: RegistryState): Steps<PoolState> {
  const { items: nodes, etag } = yield* list.update(registry);
  return { nodes, revision: registry.revision, etag };
}

/** @internal undefined if another program has written something else. Cached on the entry, as in services.ts. */
export function nodeOf(entry: Entry & { node?: PoolNode }): PoolNode | undefined {
  try {
    return (entry.node ??= {
      ...(checkNode(userFields(entry.value) as NodeStatus) as unknown as PoolNode),
      id: entry.id,
      revision: entry.revision,
    });
  } catch {
    return undefined;
  }
}
