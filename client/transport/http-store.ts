/** The store over HTTP, for any wire protocol. It connects the queue of calls, their retries, the token and the watches to `fetch`. */
import { ZERO } from "../../core/bytes/bytes.ts";
import { errBadField, errUnreachable, isQuorateError } from "../../core/errors.ts";
import type { AsOf, Host, WatchRequest } from "../../core/recipes/client-port.ts";
import { readOf } from "../../core/recipes/requests.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { isTimeout, unlessAborted } from "../../core/recipes/scope.ts";
import { forgetLostRevision } from "../wire/monotonic-reads.ts";
import { callOf } from "../wire/calls.ts";
import { callMethods } from "./call-methods.ts";
import { callQueue } from "./call-queue.ts";
import type { Endpoint } from "./endpoints.ts";
import { foreignError } from "./foreign-error.ts";
import { healthChecks } from "./health-checks.ts";
import { type KnownStore, learn } from "./known-stores.ts";
import { neverSent } from "./never-sent.ts";
import type { CallResponse, ProcessBatches, StoreResponse } from "./process-batches.ts";
import { resumedCall } from "./resumed-call.ts";
import { sendOnce } from "./send-once.ts";
import type { StoreClock } from "./store-clock.ts";
import { type Token, tokenSource } from "./token-source.ts";
import { uncached } from "./uncached.ts";
import { type Watched, watchIterator } from "./watch-iterator.ts";
import type { Call, HttpRequest, HttpWire, OperationStore, ClientStore } from "../wire/wire.ts";
import { acrossRequests, isWorker } from "./request-context.ts";
import { RetriedCall, type Sender } from "./retried-call.ts";
import { ATTEMPT_MS, type RetryOptions, callTimeoutMs } from "./retry-policy.ts";

export type { RetryOptions } from "./retry-policy.ts";

/** The part of `fetch` that the client uses. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** Like `Fetch`, with only the parts of a response that the client reads. */
export type StoreFetch = (url: string, init: RequestInit) => Promise<StoreResponse>;

export type { Token } from "./token-source.ts";

/** Opens a WebSocket and returns its messages as lines. */
export type OpenSocket = (url: string, signal: AbortSignal) => ReadableStream<Uint8Array> | Promise<ReadableStream<Uint8Array>>;

export interface HttpStoreOptions {
  readonly wire: HttpWire;
  readonly known: KnownStore;
  readonly fetch: StoreFetch;
  /** Whether `fetch` is not the runtime's. Such functions read the body as text or bytes. */
  readonly hasCustomFetch: boolean;
  readonly host: Host;
  readonly clock: StoreClock;
  /** undefined if the host has no WebSockets. */
  readonly socketBody?: OpenSocket | undefined;
  /** Set if it is known before the first response that the store can sleep behind a WebSocket. */
  readonly hibernates?: true | undefined;
  readonly token?: Token | undefined;
  readonly retry?: RetryOptions | undefined;
  /** The settings that decide which store responds, and which clock the client has. */
  readonly origin: readonly unknown[];
  /** The caller's own `fetch`, which may add credentials. */
  readonly givenFetch?: Fetch | undefined;
  /** Clients of a store that have the same object here share the limit on concurrent calls. */
  readonly queueOwner: object;
  /** undefined if the calls of this client never share a request with those of others. */
  readonly batches?: ProcessBatches | undefined;
}

/** Gets the response to one request. @param secret the token; empty if there is none */
type Transmit<R> = (endpoint: Endpoint, secret: string, request: HttpRequest, signal: AbortSignal) => Promise<R>;

/**
 * Matches before the path segments `.` and `..`, which URLs drop even if encoded. A marker byte, which the server ignores, protects them.
 */
const DOTS = /\/(?=(%2E){1,2}([/?]|$))/g;

/** A store over HTTP. */
export interface HttpStore extends ClientStore, OperationStore {
  /** Recipes to run in the client: see `Wire`. True: all; undefined: none. */
  readonly recipes: object | true | undefined;
  /** Whether the store sleeps while this client watches, but not during a long poll. undefined: not known before the first response. */
  readonly hibernates: boolean | undefined;
  /** Values that are the same for two clients if they have the same address and clock. */
  readonly origin: readonly unknown[];
  /** Values that are the same for two clients only if they have the same store, clock and credentials. */
  readonly identity: () => Promise<readonly unknown[]>;
  /** Makes a call that `Store` does not have, with the same endpoints, retries and token. @throws QuorateError */
  call<T>(call: Call<T>, signal?: AbortSignal): Promise<T>;
}

/** Creates a store that sends its calls over HTTP. */
export function httpStore({
  wire,
  known,
  fetch,
  hasCustomFetch,
  host,
  clock,
  socketBody,
  hibernates,
  token,
  retry,
  origin,
  givenFetch,
  queueOwner,
  batches,
}: HttpStoreOptions): HttpStore {
  const { endpoints, status } = known;
  const attemptMs = retry?.attemptMs ?? ATTEMPT_MS;
  const callMs = callTimeoutMs(attemptMs, endpoints.count);
  const tokens = tokenSource(host, token, attemptMs);
  known.isHosted ||= hibernates === true;

  const fetchAlone: Transmit<StoreResponse> = async ({ url }, secret, { method, path, headers, body }, signal) => {
    const all = {
      ...(typeof body === "string" && { "content-type": "application/json" }),
      ...(secret && { authorization: wire.authorization(secret) }),
      ...headers,
    };
    const init = uncached({ method, headers: all, ...(body !== undefined && { body }), signal });
    const response = await sendOnce((once) => fetch(url + path, once), init, { isCustom: hasCustomFetch, needsSameBody: hasCustomFetch });
    batches?.learn(url, response.headers);
    return response;
  };

  const fetchBatched: Transmit<CallResponse> = (endpoint, secret, request, signal) =>
    batches!.send({ url: endpoint.url, token: secret, request, signal, fetch: (one, over) => fetchAlone(endpoint, secret, one, over) });

  /**
   * Sends a request once.
   * @throws QuorateError `unreachable` if the request certainly did not arrive; the store's error; otherwise the error of `fetch`
   */
  const send = async <R extends CallResponse>(
    transmit: Transmit<R>,
    endpoint: Endpoint,
    request: HttpRequest,
    used: Promise<string>,
    signal: AbortSignal,
  ): Promise<R> => {
    const { method, path, headers, body } = request;
    const secret = await unlessAborted(acrossRequests(used), signal);
    // `fetch` would reject the header with an error that looks like a network failure.
    if (/[^\t\n\r -\xff]|[\n\r]\s*\S/.test(secret)) throw errBadField("token", "token has characters that a header cannot contain");
    const sentMs = host.monotonicMs();
    let response: R;
    try {
      response = await transmit(endpoint, secret, { method, path: path.replace(DOTS, "/%FF"), ...(headers && { headers }), body }, signal);
    } catch (error) {
      throw !signal.aborted && neverSent(error) ? errUnreachable(endpoint.url, error) : error;
    }
    host.warn?.(response.headers.get("quorate-warning") ?? undefined);
    clock.learn(response.headers, sentMs, endpoint.url);
    learn(known, response.headers);
    if (response.ok || (response.status === 304 && headers?.["if-none-match"])) return response;
    const text = await response.text();
    throw forgetLostRevision(store, wire.errorOf(response.status, text, path) ?? foreignError(endpoint.url, response, text));
  };

  const exchange: Sender["exchange"] = async (endpoint, call, used, signal) => {
    // A call that waits needs a connection of its own: closing that is how the store learns that the caller has given up.
    const transmit = batches && call.batchable && !call.waitMs ? fetchBatched : fetchAlone;
    const response = await send(transmit, endpoint, call, used, signal);
    const result = decodeResponse(call, endpoint.url, response, await response.text());
    // etcd reports the revision only in the body.
    const { revision = 0 } = Object(result) as Partial<AsOf>;
    store.seen = Math.max(store.seen, revision, Number(response.headers.get("quorate-revision")));
    return result;
  };

  /** A read that needs a quorum but no permissions. etcd serves an empty transaction without its leader, but not a lease lookup. */
  const probeCall = (): Call<unknown> => (wire.methods ? callOf<AsOf>("POST", "/v1/txn", "revision", {}) : wire.remaining("1"));
  const probe = async (endpoint: Endpoint, signal: AbortSignal): Promise<void> => {
    const call = probeCall();
    const sentMs = host.monotonicMs();
    try {
      const response = await send(fetchAlone, endpoint, call, tokens.current(), signal);
      call.decode(await response.text(), response.headers);
    } catch (error) {
      if (signal.aborted || !isQuorateError(error) || isTransient(error)) throw error; // any other error shows that it serves
    }
    status.responded(sentMs);
  };
  const health = endpoints.count > 1 ? healthChecks(host, known, probe) : undefined;
  const takeSlot = callQueue(host, queueOwner, {
    url: endpoints.all[0]!.url,
    attemptMs,
    probe: (signal): Promise<unknown> => store.call(probeCall(), signal),
  });

  const sender = { host, known, tokens, retry, health, probe, exchange };

  const store = {
    recipes: wire.methods ? undefined : (wire.recipes ?? (true as const)),
    seen: 0,
    mayBeBalanced: (): boolean => endpoints.count === 1 && !known.isHosted && known.hasFailover !== false,
    // A Worker drops the calls of a request that has ended, so they would be counted forever.
    load: isWorker() ? { acquisitions: 0 } : known,
    expectCall: (): boolean => batches?.expect(endpoints.all) === true,
    origin,
    identity: async () => [...origin, givenFetch, await acrossRequests(tokens.current())],
    get hibernates(): boolean | undefined {
      return socketBody ? (hibernates ?? known.prefersSockets) : false;
    },
    call: async <T>(call: Call<T>, signal?: AbortSignal): Promise<T> => {
      signal?.throwIfAborted();
      const queuedMs = host.monotonicMs();
      const slot = takeSlot(call, (call.waitMs ?? 0) + Math.max(callMs, attemptMs * (retry?.attempts || 0)), signal);
      let retried: RetriedCall<T> | undefined;
      try {
        let stalledMs = 0;
        if (slot.ready) {
          stalledMs = Math.max(0, (await slot.ready) - (call.waitMs ?? 0)); // it uses up the wait first
          signal?.throwIfAborted();
          call.onDequeue?.();
        }
        retried = new RetriedCall(sender, slot.ready ? resumedCall(call, host.monotonicMs() - queuedMs) : call, signal, stalledMs);
        return await retried.send();
      } catch (error) {
        if (isTransient(error) || isTimeout(error)) status.gaveUp(isTransient(error));
        throw error;
      } finally {
        slot.release(retried?.hasResponse === true);
      }
    },
    watch: (request: WatchRequest) => {
      let used: Promise<string> | undefined;
      const watched: Watched = {
        endpoints,
        status,
        forms: () =>
          (wire.watchForms ?? ["stream"]).filter((form) => form !== "socket" || (socketBody && (wire.prefersSockets || store.hibernates))),
        callFor: (startRevision, form) => wire.watch({ ...request, startRevision }, form),
        open: async (endpoint, call, form, signal) => {
          used = tokens.current();
          if (form !== "socket") {
            const response = await send(fetchAlone, endpoint, call, used, signal);
            return (response.status !== 204 && response.body) || Number(response.headers.get("quorate-revision"));
          }
          const secret = await unlessAborted(acrossRequests(used), signal);
          return socketBody!(endpoint.url + call.path + (secret && `&token=${encodeURIComponent(secret)}`), signal);
        },
        readRevision: async (signal) => {
          // The caller may be able to read only these keys. Unlike a watch, a read needs a key.
          const first = readOf({ key: request.key || ZERO, end: request.end }, { limit: 1, keysOnly: true });
          return (await methods.range(first, { signal })).revision;
        },
        renews: (error) => tokens.renews(error, used),
      };
      return { [Symbol.asyncIterator]: () => watchIterator(host, request, watched) };
    },
  };
  const methods: Omit<ClientStore, "watch"> = { ...callMethods(wire, store), ...wire.methods?.(store, host) };
  return Object.assign(store, methods);
}

/** Decodes a response with a 2xx status. @throws QuorateError if it does not come from the store; the errors of `call.decode` */
function decodeResponse<T>(call: Call<T>, url: string, response: CallResponse, body: string): T {
  // The store uses 204 for no content, so an empty 200 comes from a proxy.
  if (response.status === 200 && body === "") throw foreignError(url, response, body);
  try {
    return call.decode(body, response.headers);
  } catch (error) {
    throw isQuorateError(error) || response.headers.has("quorate-time") ? error : foreignError(url, response, body);
  }
}
