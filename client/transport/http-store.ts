/** The store over HTTP, for any wire protocol. It connects the queue of calls, their retries, the token and the watches to `fetch`. */
import { ZERO } from "../../core/bytes/bytes.ts";
import type { WatchRequest } from "../../core/recipes/client-port.ts";
import { readOf } from "../../core/recipes/requests.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { isTimeout } from "../../core/recipes/scope.ts";
import type { Call, OperationStore, ClientStore } from "../wire/wire.ts";
import { callQueue } from "./call-queue.ts";
import { healthChecks } from "./health-checks.ts";
import { leaseMethods } from "./lease-methods.ts";
import { isWorker } from "./request-context.ts";
import { type RequestOptions, type Requests, requestsOf } from "./requests.ts";
import { resumedCall } from "./resumed-call.ts";
import { RetriedCall } from "./retried-call.ts";
import { ATTEMPT_MS, type RetryOptions, callTimeoutMs } from "./retry-policy.ts";
import { type CurrentToken, type Token, type TokenSource, awaitToken, tokenSource } from "./token-source.ts";
import { type Watched, watchIterator } from "./watch-iterator.ts";

export type { RetryOptions } from "./retry-policy.ts";
export type { Token } from "./token-source.ts";

/** The part of `fetch` that the client uses. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** Opens a WebSocket and returns its messages as lines. */
export type OpenSocket = (url: string, signal: AbortSignal) => ReadableStream<Uint8Array> | Promise<ReadableStream<Uint8Array>>;

export interface HttpStoreOptions extends RequestOptions {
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
  /** For whom `givenFetch` acts; null if that is unknown. */
  readonly caller?: string | (() => string) | null;
  /** Clients of a store that have the same object here share the limit on concurrent calls. */
  readonly queueOwner: object;
}

/** A store over HTTP. */
export interface HttpStore extends ClientStore, OperationStore {
  /** Recipes to run in the client: see `Wire`. */
  readonly recipes: object | undefined;
  /** Whether the store sleeps while this client watches, but not during a long poll. undefined: not known before the first response. */
  readonly hibernates: boolean | undefined;
  /** Values that are the same for two clients if they have the same address and clock. */
  readonly origin: readonly unknown[];
  /** The addresses of the store, without trailing slashes. */
  readonly urls: readonly string[];
  /** Values that are the same for two clients only if they have the same store, clock and token. */
  readonly identity: () => Promise<readonly unknown[]>;
  readonly givenFetch: HttpStoreOptions["givenFetch"];
  readonly caller: HttpStoreOptions["caller"];
  /** Makes a call that `Store` does not have, with the same endpoints, retries and token. @throws QuorateError */
  call<T>(call: Call<T>, signal?: AbortSignal): Promise<T>;
}

/** Creates a store that sends its calls over HTTP. */
export function httpStore(options: HttpStoreOptions): HttpStore {
  const { wire, known, host, socketBody, hibernates, token, retry, origin, givenFetch, caller = "", batches } = options;
  const { endpoints } = known;
  const tokens = tokenSource(host, token, retry?.attemptMs ?? ATTEMPT_MS);
  known.isHosted ||= hibernates === true;

  const store = {
    recipes: wire.recipes,
    seen: 0,
    needsShortPolls: (): boolean => endpoints.count === 1 && !known.isHosted && known.hasFailover !== false && !known.sendsHeartbeats,
    recordsRequests: (): boolean => known.isHosted || known.hasFailover === true || known.recognizesRepeats === true,
    // A Worker drops the calls of a request that has ended, so they would be counted forever.
    load: isWorker() ? { acquisitions: 0 } : known,
    expectCall: (): boolean => batches?.expect(endpoints.all) === true,
    origin,
    urls: endpoints.all.map(({ url }) => url),
    identity: async () => [...origin, await awaitToken(tokens.current())],
    givenFetch,
    caller,
    hasManyCallers: typeof caller !== "string",
    get hibernates(): boolean | undefined {
      return socketBody ? (hibernates ?? known.prefersSockets) : false;
    },
    call: <T>(call: Call<T>, signal?: AbortSignal): Promise<T> => sendCall(call, signal),
    watch: (request: WatchRequest) => {
      const watched = watchedOf(request, options, tokens, requests, complete);
      return { [Symbol.asyncIterator]: () => watchIterator(host, request, watched) };
    },
  };
  const requests = requestsOf(options, tokens, store);
  const sendCall = callSender(options, tokens, requests);
  const complete: HttpStore = Object.assign(store, leaseMethods(wire, store), wire.methods(store, host));
  return complete;
}

/** Returns a function that sends a call, with its retries, once the queue has a slot for it. */
function callSender(options: HttpStoreOptions, tokens: TokenSource, { exchange, probe }: Requests): OperationStore["call"] {
  const { wire, known, host, retry, queueOwner } = options;
  const { endpoints, status } = known;
  const attemptMs = retry?.attemptMs ?? ATTEMPT_MS;
  const timeoutMs = Math.max(callTimeoutMs(attemptMs, endpoints.count), attemptMs * (retry?.attempts || 0));
  const health = endpoints.count > 1 ? healthChecks(host, known, probe) : undefined;
  const sender = { host, known, tokens, retry, health, probe, exchange };
  const takeSlot = callQueue(host, queueOwner, { url: endpoints.all[0]!.url, attemptMs, probe: (signal) => send(wire.probe(), signal) });

  async function send<T>(call: Call<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    const queuedMs = host.monotonicMs();
    const slot = takeSlot(call, (call.waitMs ?? 0) + timeoutMs, signal);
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
  }
  return send;
}

/** What one watch needs to open its connections. */
function watchedOf(request: WatchRequest, options: HttpStoreOptions, tokens: TokenSource, requests: Requests, store: HttpStore): Watched {
  const { wire, known, socketBody } = options;
  const { endpoints, status } = known;
  let used: CurrentToken | undefined;
  return {
    endpoints,
    status,
    forms: () =>
      (wire.watchForms ?? ["stream"]).filter((form) => form !== "socket" || (socketBody && (wire.prefersSockets || store.hibernates))),
    callFor: (startRevision, form) => wire.watch({ ...request, startRevision }, form),
    open: async (endpoint, call, form, signal) => {
      used = tokens.current();
      if (form !== "socket") {
        const response = await requests.open(endpoint, call, used, signal);
        return (response.status !== 204 && response.body) || Number(response.headers.get("quorate-revision"));
      }
      const secret = await awaitToken(used, signal);
      return socketBody!(endpoint.url + call.path + (secret && `&token=${encodeURIComponent(secret)}`), signal);
    },
    readRevision: async (signal) => {
      // The caller may be able to read only these keys. Unlike a watch, a read needs a key.
      const first = readOf({ key: request.key || ZERO, end: request.end }, { limit: 1, keysOnly: true });
      return (await store.range(first, { signal })).revision;
    },
    renews: (error) => tokens.renews(error, used),
  };
}
