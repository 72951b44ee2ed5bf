/** Sends single requests with `fetch`, and learns from their responses. retried-call.ts decides where and how often. */
import { errBadField, errUnreachable, isQuorateError } from "../../core/errors.ts";
import type { AsOf, Host } from "../../core/recipes/client-port.ts";
import { isOutOfSubrequests, isTransient } from "../../core/recipes/retry.ts";
import { isTimeout } from "../../core/recipes/scope.ts";
import { forgetLostRevision } from "../wire/monotonic-reads.ts";
import type { Call, HttpRequest, Wire, OperationStore } from "../wire/wire.ts";
import { EARLY_HEADERS, finalResponse } from "./early-headers.ts";
import type { Endpoint } from "./endpoints.ts";
import { foreignError } from "./foreign-error.ts";
import { type KnownStore, learn } from "./known-stores.ts";
import { neverSent } from "./never-sent.ts";
import type { CallResponse, ProcessBatches, StoreResponse } from "./process-batches.ts";
import { isWorker } from "./request-context.ts";
import type { Sender } from "./retried-call.ts";
import { sendOnce } from "./send-once.ts";
import { connectInBackground, noteAttempt } from "./slow-connections.ts";
import type { StoreClock } from "./store-clock.ts";
import { type CurrentToken, type TokenSource, awaitToken } from "./token-source.ts";
import { uncached } from "./uncached.ts";
import { withSubrequestLimit } from "./worker-limits.ts";

/** Like `fetch`, with only the parts of a response that the client reads. */
export type StoreFetch = (url: string, init: RequestInit) => Promise<StoreResponse>;

export interface RequestOptions {
  readonly wire: Wire;
  readonly known: KnownStore;
  readonly fetch: StoreFetch;
  /** Whether `fetch` is not the runtime's. Such functions read the body as text or bytes. */
  readonly hasCustomFetch: boolean;
  readonly host: Host;
  readonly clock: StoreClock;
  /** undefined if the calls of this client never share a request with those of others. */
  readonly batches?: ProcessBatches | undefined;
}

export interface Requests extends Pick<Sender, "exchange" | "probe"> {
  /** Sends a request whose response is read as a stream. */
  readonly open: (endpoint: Endpoint, request: HttpRequest, token: CurrentToken, signal: AbortSignal) => Promise<StoreResponse>;
}

/** Gets the response to one request. @param secret the token; empty if there is none */
type Transmit<R> = (endpoint: Endpoint, secret: string, request: HttpRequest, signal: AbortSignal) => Promise<R>;

/**
 * Matches before the path segments `.` and `..`, which URLs drop even if encoded. A marker byte, which the server ignores, protects them.
 */
const DOTS = /\/(?=(%2E){1,2}([/?]|$))/g;

/** @param store gets the newest revision of the responses */
export function requestsOf(options: RequestOptions, tokens: TokenSource, store: Pick<OperationStore, "seen">): Requests {
  const { wire, known, fetch, hasCustomFetch, host, clock, batches } = options;
  const limits = { isCustom: hasCustomFetch, needsSameBody: hasCustomFetch };
  let checkedSecret = "";

  const fetchAlone: Transmit<StoreResponse> = async ({ url }, secret, { method, path, headers, body }, signal) => {
    const all: Record<string, string> = typeof body === "string" ? { "content-type": "application/json" } : {};
    if (secret) all["authorization"] = wire.authorization(secret);
    const init: RequestInit = { method, headers: Object.assign(all, headers), signal };
    if (body !== undefined) init.body = body;
    const response = await sendOnce((once) => fetch(url + path, once), uncached(init), limits);
    batches?.learn(url, response.headers);
    return response;
  };

  const fetchBatched: Transmit<CallResponse> = (endpoint, secret, request, signal) =>
    batches!.send({ url: endpoint.url, token: secret, request, signal, fetch: (one, over) => fetchAlone(endpoint, secret, one, over) });

  const fetchWithEarlyHeaders =
    (onHeartbeat: () => void): Transmit<CallResponse> =>
    async (endpoint, secret, request, signal) => {
      const headers = { ...request.headers, [EARLY_HEADERS]: "true" };
      return finalResponse(await fetchAlone(endpoint, secret, { ...request, headers }, signal), onHeartbeat);
    };

  const transmitFor = ({ waitMs, batchable }: Call<unknown>, onHeartbeat = (): void => {}): Transmit<CallResponse> => {
    // A call that waits needs a connection of its own: closing that is how the store learns that the caller has given up.
    if (waitMs) return isWorker() && wire.recipes === undefined ? fetchWithEarlyHeaders(onHeartbeat) : fetchAlone;
    return batches && batchable ? fetchBatched : fetchAlone;
  };

  /**
   * Sends a request once.
   * @throws QuorateError `unreachable` if the request certainly did not arrive; the store's error; otherwise the error of `fetch`
   */
  const send = async <R extends CallResponse>(
    transmit: Transmit<R>,
    endpoint: Endpoint,
    request: HttpRequest,
    used: CurrentToken,
    signal: AbortSignal,
  ): Promise<R> => {
    const { path, headers } = request;
    const secret = typeof used === "string" ? used : await awaitToken(used, signal);
    signal.throwIfAborted();
    if (secret !== checkedSecret) checkedSecret = checkSecret(secret);
    const sentMs = host.monotonicMs();
    let response: R;
    try {
      response = await transmit(
        endpoint,
        secret,
        path.includes("%2E") ? { ...request, path: path.replace(DOTS, "/%FF") } : request,
        signal,
      );
    } catch (error) {
      throw !signal.aborted && neverSent(error) ? errUnreachable(endpoint.url, error) : withSubrequestLimit(error);
    }
    clock.learn(response.headers, sentMs, endpoint.url);
    learn(known, response.headers);
    if (response.ok || (response.status === 304 && headers?.["if-none-match"])) return response;
    const text = await response.text();
    throw forgetLostRevision(store, wire.errorOf(response.status, text, path) ?? foreignError(endpoint.url, response, text));
  };

  const exchange: Sender["exchange"] = async (endpoint, call, used, signal, onHeartbeat) => {
    const noteEnd = noteAttempt(endpoint);
    let response: CallResponse;
    try {
      response = await send(transmitFor(call, onHeartbeat), endpoint, call, used, signal);
    } catch (error) {
      const mayLackConnection = isTimeout(signal.reason) && !call.waitMs && !hasCustomFetch;
      if (mayLackConnection) connectInBackground(host, endpoint, (over) => probe(endpoint, over));
      throw error;
    } finally {
      noteEnd?.();
    }
    const result = decodeResponse(call, endpoint.url, response, await response.text());
    // etcd reports the revision only in the body.
    const { revision = 0 } = Object(result) as Partial<AsOf>;
    store.seen = Math.max(store.seen, revision, Number(response.headers.get("quorate-revision")));
    return result;
  };

  const probe = async (endpoint: Endpoint, signal: AbortSignal): Promise<void> => {
    const call = wire.probe();
    const sentMs = host.monotonicMs();
    try {
      const response = await send(fetchAlone, endpoint, call, tokens.current(), signal);
      call.decode(await response.text(), response.headers);
    } catch (error) {
      const isFromStore = isQuorateError(error) && !isOutOfSubrequests(error);
      if (signal.aborted || !isFromStore || isTransient(error)) throw error; // any other error shows that it serves
    }
    known.status.responded(sentMs);
  };

  return { exchange, probe, open: (...request) => send(fetchAlone, ...request) };
}

/** `fetch` would reject the header with an error that looks like a network failure. @throws QuorateError `badField` */
function checkSecret(secret: string): string {
  if (/[^\t\n\r -\xff]|[\n\r]\s*\S/.test(secret)) throw errBadField("token", "token has characters that a header cannot contain");
  return secret;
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
