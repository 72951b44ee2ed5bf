/**
 * The client. It needs only `fetch`, so it runs in edge functions, browsers and servers. Connecting opens no socket and starts no timer;
 * the client uses both only while something is held or watched.
 *
 * A client is also the context in which recipes run, so each recipe is a function that takes it: `acquireLock(q, "deploy")`.
 */
import { errBadField } from "../core/errors.ts";
import type { Host, RecipeContext } from "../core/recipes/client-port.ts";
import type { ObjectBinding } from "./transport/binding.ts";
import { type KnownStore, knownStore } from "./transport/known-stores.ts";
import { log } from "./log.ts";
import { type ClientHost, type Platform, platform, timer } from "./host.ts";
import { type Fetch, type HttpStore, type OpenSocket, type RetryOptions, type Token, httpStore } from "./transport/http-store.ts";
import { Keys } from "./keys/keys.ts";
import { markDynamic, stopPrerendering } from "./prerendering.ts";
import { processBatches } from "./transport/process-batches.ts";
import { hostDefer } from "./transport/request-context.ts";
import { routeOf } from "./transport/route.ts";
import { socketBody } from "./transport/socket-body.ts";
import { type StoreClock, storeClock } from "./transport/store-clock.ts";
import { explainLateRenewal } from "./transport/worker-limits.ts";
import { Txn } from "./keys/txn.ts";
import { type Codec, text } from "./keys/values.ts";
import { v1Wire } from "./wire/v1.ts";
import type { Wire, ClientStore } from "./wire/wire.ts";
import { warnOnce } from "./warnings.ts";
import { refuseOptions, refuseUnknown } from "../core/recipes/unknown-options.ts";

export interface ConnectOptions {
  /** URL of the store. For a cluster, list the URLs of its members in `endpoints` instead. */
  url?: string | undefined;
  /** URLs of the members of one cluster. */
  endpoints?: readonly string[] | undefined;
  /** `env.NAMESPACES` of a Worker with its own store, instead of a URL. Requests bypass the network and have the owner's permissions. */
  binding?: ObjectBinding | undefined;
  /** Namespace to use with `binding`. Default: `default`. With a URL, it is part of the path: `https://…/ns/orders`. */
  namespace?: string | undefined;
  /** With `binding`: the store's `JURISDICTION`. Each jurisdiction has its own namespaces. `fromEnv` sets this and `locationHint`. */
  jurisdiction?: string | undefined;
  /** With `binding`: the store's `LOCATION_HINT`, for a namespace that does not exist yet. */
  locationHint?: string | undefined;
  /** Access token, or a function that returns one. */
  token?: Token | undefined;
  /** Function that sends all requests. Default: the global `fetch`, or `node:http` on Node if nothing replaces or observes that. */
  fetch?: Fetch | undefined;
  /**
   * For whom your own `fetch` acts: any name if that is always the same, or a function that names the current user and namespace. Each
   * caller has its own caches, and only a fixed name lets concurrent calls share a request. With `fetch` and without `token`,
   * `services.fetch` and the `config` middleware need this option.
   */
  caller?: string | (() => string) | undefined;
  /** Number of attempts for each request, and their timeout. */
  retry?: RetryOptions | undefined;
  /** `waitUntil` of an edge function's context. It keeps the function alive for renewals and releases after the response. */
  waitUntil?: ((work: Promise<unknown>) => void) | undefined;
  /** Protocol to use. Default: the v1 API. For etcd, pass `etcdWire()`. */
  wire?: Wire | undefined;
  /** Clock, timers and random numbers, for tests. */
  platform?: Platform | undefined;
}

/** A client of the store. Pass it to the recipes. */
export class Client implements RecipeContext {
  /** The low-level interface through which the recipes reach the store. */
  readonly store: ClientStore;
  /** The clock, timers and background work of the platform. */
  readonly host: Host;
  /** All keys, with text values. */
  readonly kv: Keys<string>;

  constructor(store: ClientStore, host: Host) {
    this.store = store;
    this.host = host;
    this.kv = this.keys("", text);
  }

  /** The keys that begin with `prefix`, with text values. */
  keys(prefix: string): Keys<string>;
  /** The keys that begin with `prefix`, with values of the codec. */
  keys<T, In>(prefix: string, codec: Codec<T, In>): Keys<T, In>;
  keys(prefix: string, codec: Codec<unknown> = text as Codec<unknown>): Keys<unknown> {
    refuseOptions("q.keys", arguments[2]);
    return new Keys(this, prefix, codec);
  }

  /** Starts a transaction. */
  txn(): Txn {
    refuseOptions("q.txn", arguments[0]);
    return new Txn(this.store, this.host);
  }
}

/** Creates a client from a URL or options. @throws QuorateError `badField` if an address is invalid */
export function connect(options: ConnectOptions | string): Client {
  refuseSecondArgument(arguments[1]);
  // JavaScript callers may pass an unset variable. It is rejected like an empty URL.
  const given = typeof options === "string" ? { url: options } : ((options as ConnectOptions | undefined) ?? {});
  checkOptions(given);
  const { store, host } = openStore(given);
  return new Client(store, host);
}

/** @internal Many clients take options after the URL. A number is the index that `map` passes. @throws QuorateError `badField` */
export function refuseSecondArgument(given: unknown): void {
  if (given !== undefined && typeof given !== "number") throw errBadField("options", "connect takes one argument: write { url, token }");
}

/** The names of `ConnectOptions`. */
export const CONNECT_OPTIONS = [
  "url",
  "endpoints",
  "binding",
  "namespace",
  "jurisdiction",
  "locationHint",
  "token",
  "fetch",
  "caller",
  "retry",
  "waitUntil",
  "wire",
  "platform",
] as const;

/** @throws QuorateError `badField` for an option that is unknown, or would have no effect */
function checkOptions(options: ConnectOptions): void {
  refuseUnknown("connect", options, CONNECT_OPTIONS);
  refuseUnknown("retry", options.retry, ["attempts", "attemptMs"]);
  if (options.wire !== undefined && typeof options.wire?.methods !== "function")
    throw errBadField("wire", "wire must be the result of etcdWire(): other protocols are not supported");
  const given = (...names: (keyof ConnectOptions)[]): string[] => names.filter((name) => options[name] !== undefined);
  const [first, second] = given("url", "endpoints", "binding");
  if (second !== undefined) throw errBadField(second, `${first} and ${second} both name the store: remove one`);
  if (options.binding !== undefined) return;
  if (options.namespace !== undefined) throw errBadField("namespace", "namespace must be in url: /ns/NAME");
  const [unused] = given("jurisdiction", "locationHint");
  if (unused !== undefined) throw errBadField(unused, `${unused} has no effect without binding: remove it`);
}

/**
 * Creates the parts of a client, for programs that also use the wire protocol themselves.
 *
 * Many programs create a client for each request, so the clients of a process that have the same address share four things:
 *
 *     What is shared                  By clients with the same
 *     what is known about the store   `sender`
 *     batches of calls                `sender`
 *     the limit on concurrent calls   `queueOwner`
 *     caches                          `origin` and `caller`
 *
 * @param openSocket opens the WebSocket of a watch. Default: one for each
 * @throws QuorateError `badField`
 */
export function openStore(given: ConnectOptions, openSocket: OpenSocket = socketBody): { readonly store: HttpStore; readonly host: Host } {
  const { url, custom, ...transport } = routeOf(given, openSocket);
  const { endpoints = url === undefined ? [] : [url], platform: place = platform, token } = given;
  // Through another binding or `fetch`, the same address can mean another store.
  const sender = custom ?? place;
  // A token function or a custom `fetch` may call another client, which must not be queued behind the calls that wait for it.
  const queueOwner = given.platform ?? (typeof token === "function" ? token : sender);
  // The same store and the same clock. A cache that depends on permissions also compares the token: see `HttpStore.identity`.
  const origin = [place, given.binding, given.jurisdiction, url, ...endpoints];
  // A custom `fetch` may add the credentials or the trace of the current incoming request, so it gets each call by itself.
  const deferBatch = given.platform ? given.platform.defer : custom ? undefined : hostDefer();
  const caller = given.caller ?? (given.fetch && !token ? null : "");

  const monotonicMs = (): number => place.monotonicMs();
  const clock = storeClock(monotonicMs, () => place.wallMs());
  const known = knownStore(place, endpoints, sender);
  const host = hostOf(place, clock, known, given);
  const store = httpStore({
    ...transport,
    hasCustomFetch: custom !== undefined,
    givenFetch: given.fetch,
    caller,
    wire: given.wire ?? v1Wire(),
    token,
    retry: given.retry,
    known,
    batches: deferBatch && processBatches(sender, deferBatch, monotonicMs),
    queueOwner,
    origin,
    host,
    clock,
  });
  return { store, host };
}

/** What recipes need of the platform, with the store's clock and the client's logging. */
function hostOf(place: Platform, clock: StoreClock, known: KnownStore, { waitUntil }: ConnectOptions): ClientHost {
  return {
    monotonicMs: () => place.monotonicMs(),
    wallMs: () => place.wallMs(),
    clockMs: () => clock.nowMs(),
    aheadMs: () => clock.aheadMs(),
    sleep: (ms, signal) => place.sleep(ms, signal),
    timer: place === platform ? timer : undefined,
    sleepUnref: (ms) => place.sleepUnref?.(ms) ?? place.sleep(ms),
    randomBytes: (count) => place.randomBytes(count),
    background: (work) => waitUntil?.(work),
    warn: warnOnce,
    log,
    connection: known.status,
    explainLateRenewal,
    stopPrerendering,
    markDynamic,
    fetchFor: place.fetchFor,
    carriesOn: waitUntil !== undefined,
    endsWork: true,
  };
}
