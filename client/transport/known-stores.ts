/**
 * What a process knows about each store. Many programs create a client for each request, and none of them should have to find it out again.
 * These are plain values and never promises or signals, which in a Worker belong to the request that has created them.
 */
import { BoundedMap } from "../../core/bounded-map.ts";
import type { Platform } from "../host.ts";
import { type Endpoints, endpointsOf } from "./endpoints.ts";
import { StoreStatus } from "./store-status.ts";

/** For programs with a namespace for each of many tenants. The clients of a forgotten store keep what they share. */
const STORES_MAX = 1_000;

export interface KnownStore {
  readonly endpoints: Endpoints;
  readonly status: StoreStatus;
  /** Whether it has ever responded, so that its address is right. */
  hasAnswered: boolean;
  /** Whether it is a Durable Object. */
  isHosted: boolean;
  /** Whether it sleeps behind a WebSocket. This and the next are undefined until a Quorate server has responded. */
  prefersSockets?: boolean;
  /** Whether the latest response came from a cluster that recognizes repeated requests. */
  hasFailover?: boolean;
  /** Whether the latest response came from a single server that recognizes them after a restart. */
  recognizesRepeats?: boolean;
  /** Whether it has sent heartbeats during a wait: see early-headers.ts. */
  sendsHeartbeats?: boolean;
  /** When a waiting call has last probed it, on the monotonic clock. */
  probedMs: number;
  /** Number of acquisitions in progress. */
  acquisitions: number;
}

interface Address {
  /** Shared by all routes, so that a new `fetch` for each request does not repeat the log lines. */
  readonly status: StoreStatus;
  readonly byRoute: WeakMap<object, KnownStore>;
}

const addressesByPlatform = /* @__PURE__ */ new WeakMap<Platform, BoundedMap<string, Address>>();

/**
 * Returns what the clients with this clock know about a store.
 * @param route a custom `fetch` or a binding, with which the same address can mean another store
 * @throws QuorateError `badField` for an invalid address
 */
export function knownStore(platform: Platform, urls: readonly string[], route: object = platform): KnownStore {
  const endpoints = endpointsOf(urls, platform);
  const url = endpoints.all.map((one) => one.url).join();
  const addresses = addressesByPlatform.get(platform) ?? new BoundedMap<string, Address>(STORES_MAX);
  addressesByPlatform.set(platform, addresses);
  const { status, byRoute } = addresses.use(url, () => ({ status: new StoreStatus(url, platform), byRoute: new WeakMap() }));
  const known = byRoute.get(route) ?? { endpoints, status, hasAnswered: false, isHosted: false, probedMs: -Infinity, acquisitions: 0 };
  byRoute.set(route, known);
  return known;
}

/** Records what the headers of a response say about the store. */
export function learn(known: KnownStore, headers: Pick<Headers, "get" | "has">): void {
  const prefersSockets = headers.get("quorate-watch") === "websocket";
  known.isHosted ||= prefersSockets;
  if (!headers.has("quorate-time")) return;
  known.hasAnswered = known.status.hasAnswered = true;
  known.prefersSockets ||= prefersSockets;
  known.hasFailover = headers.has("quorate-failover");
  known.recognizesRepeats = headers.has("quorate-repeats");
}

/** Whether one address stands for several members, so that the client cannot check the member at which a request waits. */
export const isBalanced = ({ endpoints, hasFailover }: KnownStore): boolean => endpoints.count === 1 && hasFailover === true;
