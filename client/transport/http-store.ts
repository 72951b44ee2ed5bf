/**
 * The store over HTTP, for any wire protocol. This class chooses the endpoint, limits how long a request may take, and decides what is
 * retried and where.
 *
 * It retries calls that change nothing or are safe to repeat, and writes that certainly did not happen. If the outcome of a write is
 * unknown, the caller has to decide what to do: the call fails with `connectionLost`, `timeout`, `stopped` or `leaderChanged`.
 * A write with a request ID is also retried if there are several endpoints, if the only one reports a cluster that recognizes the repeat
 * (it may be a load balancer), or at a Durable Object, which every deployment restarts.
 * Nothing is retried at a Durable Object that is overloaded, because that would add to its load.
 */
import { type QuorateError, errBadField, errConnectionLost, errNoResponse, errUnreachable, isQuorateError } from "../../core/errors.ts";
import type { AsOf, Host, WatchRequest } from "../../core/recipes/client-port.ts";
import { isTransient, isUnknown, jittered, requestsFor, withUnknownOutcome } from "../../core/recipes/retry.ts";
import { openScope, unlessAborted } from "../../core/recipes/scope.ts";
import { callOf } from "../operations/operation.ts";
import { callMethods } from "./call-methods.ts";
import { callQueue } from "./call-queue.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import { foreignError } from "./foreign-error.ts";
import { OVERDUE_MS, healthChecks } from "./health-checks.ts";
import type { CallResponse, ProcessBatches } from "./process-batches.ts";
import { resumedCall } from "./resumed-call.ts";
import type { StoreClock } from "./store-clock.ts";
import { type Token, tokenSource } from "./token-source.ts";
import { isPrerenderInterrupt, uncached } from "./uncached.ts";
import { type Watched, watchIterator } from "./watch-iterator.ts";
import type { Call, HttpRequest, HttpWire, OperationStore, ClientStore } from "../wire/wire.ts";
import { countsAsAttempt, coversEarlierAttempts, shouldRetry } from "./retry-policy.ts";

/** How the client retries a request that fails. */
export interface RetryOptions {
  /**
   * Maximum number of requests for a call. Default: two per endpoint, and at least six. Retries also stop once a call has lasted one
   * timeout per endpoint (at least two, or three at one address of a cluster). By default, requests that a member without a leader
   * refuses do not count.
   */
  attempts?: number;
  /** Timeout of each attempt, in milliseconds. Default 5 s. */
  attemptMs?: number;
}

/** The part of `fetch` that the client uses. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export type { Token } from "./token-source.ts";

/** Opens a WebSocket and returns its messages as lines. */
export type OpenSocket = (url: string, signal: AbortSignal) => ReadableStream<Uint8Array> | Promise<ReadableStream<Uint8Array>>;

export interface HttpStoreOptions {
  readonly wire: HttpWire;
  readonly endpoints: Endpoints;
  readonly fetch: Fetch;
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
  /** Clients of a store that have the same object here share the limit on concurrent calls. */
  readonly queueOwner: object;
  /** undefined if the calls of this client never share a request with those of others. */
  readonly batches?: ProcessBatches | undefined;
}

/** Gets the response to one request. @param secret the token; empty if there is none */
type Transmit<R> = (endpoint: Endpoint, secret: string, request: HttpRequest, signal: AbortSignal) => Promise<R>;

const ATTEMPT_MS = 5_000;
/**
 * Matches before the path segments `.` and `..`, which URLs drop even if encoded. A marker byte, which the server ignores, protects them.
 */
const DOTS = /\/(?=(%2E){1,2}([/?]|$))/g;
const BACKOFF_MS = 50;
const BACKOFF_MS_MAX = 1_000;

/** A store over HTTP. */
export interface HttpStore extends ClientStore, OperationStore {
  /** Recipes to run in the client: see `Wire`. True: all; undefined: none. */
  readonly recipes: object | true | undefined;
  /** Whether the store sleeps while this client watches, but not during a long poll. undefined: not known before the first response. */
  readonly hibernates: boolean | undefined;
  /** Values that are the same for two clients only if they have the same store, clock and credentials. */
  readonly identity: () => Promise<readonly unknown[]>;
  /** Makes a call that `Store` does not have, with the same endpoints, retries and token. @throws QuorateError */
  call<T>(call: Call<T>, signal?: AbortSignal): Promise<T>;
}

/** Creates a store that sends its calls over HTTP. */
export function httpStore({
  wire,
  endpoints,
  fetch,
  host,
  clock,
  socketBody,
  hibernates,
  token,
  retry,
  origin,
  queueOwner,
  batches,
}: HttpStoreOptions): HttpStore {
  const attemptMs = retry?.attemptMs ?? ATTEMPT_MS;
  const callMs = attemptMs * Math.max(2, endpoints.count);
  const tokens = tokenSource(host, token, attemptMs);
  /** Whether the store is known to be a Durable Object. */
  let isHosted = hibernates === true;
  /** Whether the latest response came from a cluster that recognizes repeated requests. undefined: the store has not responded yet. */
  let hasFailover: boolean | undefined;

  const fetchAlone: Transmit<Response> = async ({ url }, secret, { method, path, headers, body }, signal) => {
    const all = {
      ...(typeof body === "string" && { "content-type": "application/json" }),
      ...(secret && { authorization: wire.authorization(secret) }),
      ...headers,
    };
    const response = await fetch(url + path, uncached({ method, headers: all, ...(body !== undefined && { body }), signal }));
    batches?.learn(url, response.headers);
    return response;
  };

  const fetchBatched: Transmit<CallResponse> = (endpoint, secret, request, signal) =>
    batches!.send({ url: endpoint.url, token: secret, request, signal, fetch: (one, over) => fetchAlone(endpoint, secret, one, over) });

  /**
   * Sends a request once, and again with a new token if the store rejects the current one.
   * @throws QuorateError `unreachable` if the request certainly did not arrive; the store's error; otherwise the error of `fetch`
   */
  const send = async <R extends CallResponse>(
    transmit: Transmit<R>,
    endpoint: Endpoint,
    request: HttpRequest,
    signal: AbortSignal,
    isAgain = false,
  ): Promise<R> => {
    const { method, path, headers, body } = request;
    const used = tokens.current();
    const secret = await unlessAborted(used, signal);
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
    isHosted ||= response.headers.get("quorate-watch") === "websocket";
    if (response.headers.has("quorate-time")) hasFailover = response.headers.has("quorate-failover");
    if (socketBody && response.headers.has("quorate-time")) store.hibernates ||= response.headers.get("quorate-watch") === "websocket";
    if (response.ok) return response;
    const text = await response.text();
    const error = wire.errorOf(response.status, text, path) ?? foreignError(endpoint.url, response, text);
    if (isAgain || !tokens.renews(error, used)) throw error;
    return send(transmit, endpoint, request, signal, true);
  };

  /** A read that needs a quorum but no permissions. etcd serves an empty transaction without its leader, but not a lease lookup. */
  const probeCall = (): Call<unknown> => (wire.methods ? callOf<AsOf>("POST", "/v1/txn", "revision", {}) : wire.remaining("1"));
  const probe = async (endpoint: Endpoint, signal: AbortSignal): Promise<void> => {
    const call = probeCall();
    try {
      const response = await send(fetchAlone, endpoint, call, signal);
      call.decode(await response.text(), response.headers);
    } catch (error) {
      if (signal.aborted || !isQuorateError(error) || isTransient(error)) throw error; // any other error shows that it serves
    }
  };
  const health = endpoints.count > 1 ? healthChecks(host, endpoints, probe) : undefined;
  const takeSlot = callQueue(host, queueOwner, {
    url: endpoints.all[0]!.url,
    attemptMs,
    probe: (signal): Promise<unknown> => store.call(probeCall(), signal),
  });

  /** @param onResponse called if the call ends with a result or a final error */
  const sendWithRetries = async <T>(call: Call<T>, signal: AbortSignal | undefined, onResponse: () => void): Promise<T> => {
    const { waitMs = 0 } = call;
    // A call that waits needs a connection of its own: closing that is how the store learns that the caller has given up.
    const transmit = batches && call.batchable && waitMs === 0 ? fetchBatched : fetchAlone;
    const attempts = retry?.attempts ?? Math.max(6, 2 * endpoints.count);
    const tried = new Set<Endpoint>();
    const now = host.monotonicMs();
    const limits = { attempts, isExact: Boolean(retry?.attempts), attemptMs, untilMs: now + waitMs + callMs, waitUntilMs: now + waitMs };
    const key = call.headers?.["idempotency-key"];
    const mayRepeat = (): boolean => call.repeatable || (key !== undefined && (health !== undefined || isHosted || hasFailover === true));
    /** The first call of a client has to ask the store whether it may be repeated. */
    const mustAsk = (): boolean => key !== undefined && hasFailover === undefined && !mayRepeat();
    /** A later refusal does not show that this attempt had no effect. */
    let unknown: QuorateError | undefined;
    health?.recheck();
    for (let count = 1, backoffMs = BACKOFF_MS, isFirst = true; ; count++, isFirst = false) {
      const endpoint = endpoints.choose(tried);
      const sentMs = host.monotonicMs();
      const attempt = isFirst ? call : resumedCall(call, sentMs - now);
      const scope = openScope(host, [signal], attemptMs + (attempt.waitMs ?? 0));
      let isAbandoned = false;
      const abandon = (): void => {
        isAbandoned = mayRepeat() && count < attempts;
        if (isAbandoned) scope.close();
      };
      health?.untilUnresponsive(endpoint, attempt, scope.signal).then(abandon, () => {}); // rejects when the attempt is over
      try {
        if (unknown && mustAsk()) {
          await probe(endpoint, scope.signal);
          hasFailover ??= false;
        }
        if (unknown && !mayRepeat()) throw unknown;
        const response = await send(transmit, endpoint, attempt, scope.signal);
        const result = decodeResponse(attempt, endpoint.url, response, await response.text());
        // etcd reports the revision only in the body.
        const { revision = 0 } = Object(result) as Partial<AsOf>;
        store.seen = Math.max(store.seen, revision, Number(response.headers.get("quorate-revision")));
        if (waitMs === 0) endpoints.responded(endpoint, host.monotonicMs() - sentMs);
        onResponse();
        return result;
      } catch (thrown) {
        if (signal?.aborted) health?.cancelled(endpoint, attempt);
        signal?.throwIfAborted();
        if (isPrerenderInterrupt(thrown)) throw thrown;
        const known = isQuorateError(thrown) ? thrown : errConnectionLost(endpoint.url, thrown);
        const error = scope.timedOut() || isAbandoned ? errNoResponse({ url: endpoint.url }) : known;
        if (!isTransient(error)) {
          onResponse();
          throw unknown && call.method !== "GET" && !coversEarlierAttempts(error, key) ? withUnknownOutcome(error) : error;
        }
        isHosted ||= error.reason === "unavailable"; // from a Worker whose object has not responded
        endpoints.failed(endpoint);
        // The next call must not risk another slow failure.
        const isSlow = host.monotonicMs() - sentMs >= OVERDUE_MS;
        if (health && isSlow) endpoints.suspend(endpoint);
        if (isUnknown(error)) {
          // The failure of a probe says nothing about the write.
          if (!unknown || mayRepeat()) unknown = error;
          call.onUnknown?.();
        }
        const failure = {
          error,
          nowMs: host.monotonicMs(),
          isAbandoned,
          hasFailover: hasFailover === true,
          isBalanced: store.mayBeBalanced(),
        };
        if (!countsAsAttempt(failure, limits)) count--;
        const isWithinLimits = shouldRetry(failure, limits, count);
        const isSafe = !unknown || mayRepeat() || mustAsk();
        if (!isWithinLimits || !isSafe) {
          requestsFor.set(unknown ?? error, { sent: isWithinLimits ? count : attempts, max: attempts });
          throw unknown ?? error;
        }
      } finally {
        scope.close();
      }
      tried.add(endpoint);
      if (tried.size < endpoints.count) continue;
      tried.clear();
      await host.sleep(jittered(host, backoffMs), signal);
      backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX);
    }
  };

  const store = {
    recipes: wire.methods ? undefined : (wire.recipes ?? (true as const)),
    seen: 0,
    mayBeBalanced: (): boolean => health === undefined && hasFailover === true,
    expectCall: (): boolean => batches?.expect(endpoints.all) === true,
    identity: async () => [...origin, await tokens.current()],
    hibernates: socketBody ? (hibernates as boolean | undefined) : false,
    call: async <T>(call: Call<T>, signal?: AbortSignal): Promise<T> => {
      signal?.throwIfAborted();
      const queuedMs = host.monotonicMs();
      const slot = takeSlot(call, (call.waitMs ?? 0) + Math.max(callMs, attemptMs * (retry?.attempts || 0)), signal);
      let hasResponse = false;
      try {
        if (slot.ready) {
          await slot.ready;
          signal?.throwIfAborted();
          call.onDequeue?.();
        }
        return await sendWithRetries(
          slot.ready ? resumedCall(call, host.monotonicMs() - queuedMs) : call,
          signal,
          () => (hasResponse = true),
        );
      } finally {
        slot.release(hasResponse);
      }
    },
    watch: (request: WatchRequest) => {
      let used: Promise<string> | undefined;
      const watched: Watched = {
        endpoints,
        forms: () =>
          (wire.watchForms ?? ["stream"]).filter((form) => form !== "socket" || (socketBody && (wire.prefersSockets || store.hibernates))),
        callFor: (startRevision, form) => wire.watch({ ...request, startRevision }, form),
        open: async (endpoint, call, form, signal) => {
          if (form !== "socket") {
            const { body, headers, status } = await send(fetchAlone, endpoint, call, signal);
            used = tokens.current();
            return (status !== 204 && body) || Number(headers.get("quorate-revision"));
          }
          used = tokens.current();
          const secret = await unlessAborted(used, signal);
          return socketBody!(endpoint.url + call.path + (secret && `&token=${encodeURIComponent(secret)}`), signal);
        },
        renews: (error) => tokens.renews(error, used),
      };
      return { [Symbol.asyncIterator]: () => watchIterator(host, request, watched) };
    },
  };
  return Object.assign(store, callMethods(wire, store), wire.methods?.(store, host));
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

/** How Node, Deno and Bun report that there was no connection. Other hosts do not report it. */
const NO_CONNECTION =
  /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|CONNECT_TIMEOUT|Connection ?[Rr]efused|client error \(Connect\)/;
/** Codes of a failed TLS handshake: the server speaks plain HTTP, or its certificate is not valid for the address. */
const NO_HANDSHAKE = /WRONG_VERSION_NUMBER|CERT_ALTNAME|CERT_HAS_EXPIRED|SELF_SIGNED_CERT|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/;

/** Whether an error of `fetch` means that there was no connection, so that nothing was sent. False if the host does not report it. */
export function neverSent(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code = "" } = at as { code?: string };
    if (NO_CONNECTION.test(`${code} ${at.message}`) || NO_HANDSHAKE.test(code)) return true;
    if (at instanceof AggregateError && at.errors.length > 0) return at.errors.every(neverSent);
  }
  return false;
}
