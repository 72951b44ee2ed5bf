/** A `fetch` that balances requests across the instances of a service, and fails over when that cannot repeat a write. */
import { errBadField, errNoSuch } from "../../core/errors.ts";
import type { Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { parseDuration } from "../../core/recipes/durations.ts";
import { gatewayFailure } from "../../core/recipes/push/response.ts";
import { type Instance, matchesFilter, statusesToPick } from "../../core/recipes/registry/services.ts";
import { openScope } from "../../core/recipes/scope.ts";
import { warnUnknown } from "../../core/recipes/unknown-options.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import { neverSent } from "../transport/never-sent.ts";
import { type SendLimits, isSafeMethod, sendOnce } from "../transport/send-once.ts";
import { instanceUrl } from "./pick.ts";
import { type ServiceCache, isCanceled } from "./service-cache.ts";
import { sharedCache } from "./shared-service-caches.ts";
import { resetAcceptEncoding, withDecodedHeaders } from "./content-encoding.ts";

/** Options of `serviceFetch`. Durations require a unit. */
export interface ServiceFetchOptions {
  /** Zone of the caller. Other zones are used only if this one has no healthy instance. */
  zone?: string | undefined;
  /** Only instances that have this tag. */
  tag?: string | undefined;
  /** How long the list of instances is cached. Default `2s`. */
  maxAge?: string | undefined;
  /** How much longer it is used while the store is unreachable. Default `5m`. */
  staleIfError?: string | undefined;
  /** How long a GET, HEAD or OPTIONS request waits for the response's headers, if another instance can be tried. Default `10s`. */
  attemptTimeout?: string | undefined;
  /** Sends the requests to the instances. Default: the global `fetch`. */
  fetch?: ((url: string, init: RequestInit) => Response | Promise<Response>) | undefined;
}

const ATTEMPTS_MAX = 3;

/**
 * Returns a `fetch` that sends each request to a healthy instance of a service. It uses only the path and query of the URL. A failed GET,
 * HEAD or OPTIONS request is retried on another instance; other requests only if no connection was made. Before it gives up, it reads the
 * list again. Nothing runs between calls. Clients with the same store and token share the list of instances and their recent failures.
 * To forward requests, pass it as `customFetch` to Hono's `proxy`, with `redirect: "manual"`.
 * @returns a function that rejects with `nothingThere` if the service has no usable instance
 * @throws QuorateError `badField`
 * @example
 * ```ts
 * import { fromEnv, serviceFetch } from "quorate-client";
 *
 * const q = fromEnv();
 * const billing = serviceFetch(q, "billing");
 * const response = await billing("/invoices/42");
 * ```
 */
export function serviceFetch(
  context: RecipeContext,
  name: string,
  options: ServiceFetchOptions = {},
): (input: string | URL | Request, init?: RequestInit) => Promise<Response> {
  warnUnknown(context.host, "services.fetch", options, ["zone", "tag", "maxAge", "staleIfError", "attemptTimeout", "fetch"]);
  const { zone, tag, maxAge = "2s", staleIfError = "5m", attemptTimeout = "10s", fetch: custom } = options;
  const limits: SendLimits = { isCustom: custom !== undefined, needsLength: true };
  const send: Delivery["send"] = (url, init) => sendOnce((once) => (custom ?? fetch)(url, once), init, limits);
  const freshness = { maxAgeMs: parseOption("maxAge", maxAge), staleIfErrorMs: parseOption("staleIfError", staleIfError) };
  const timeoutMs = parseOption("attemptTimeout", attemptTimeout);
  if (timeoutMs < 1) throw errBadField("attemptTimeout", "attemptTimeout must be at least 1ms");

  return async (input, given) => {
    const { host } = context;
    const request = await prepareRequest(input, given);
    const { signal } = request;
    const cache = await sharedCache(context, name, signal);
    const usable = (instances: readonly Instance[]): readonly Instance[] => instances.filter((instance) => isUsable(instance, tag));
    const startMs = host.monotonicMs();
    let known = usable(await cache.list(context, freshness, signal));
    const wasCached = cache.readAtMs < startMs;
    if (known.length === 0 && wasCached) known = usable(await cache.reread(context, signal));
    if (known.length === 0)
      throw errNoSuch(
        `the service ${JSON.stringify(name)} has no healthy HTTP instance${tag ? ` with the tag ${JSON.stringify(tag)}` : ""}`,
      );

    const delivery: Delivery = { host, cache, request, zone, timeoutMs, send, tried: new Set() };
    const outcome = await tryInstances(delivery, known);
    if (outcome.kind === "answered" || signal?.aborted === true) return responseOf(outcome);
    if (outcome.kind === "failed") {
      // The write is not repeated, but the next one needs a working instance. An error of the store must not hide its outcome.
      if (known.every((instance) => cache.isAvoided(instance))) await cache.reread(context, signal).catch(() => {});
      return responseOf(outcome);
    }
    const current = await cache.reread(context, signal).then(usable, async (error: unknown) => {
      await discard(outcome);
      throw error;
    });
    const hasChanged = current.map(instanceUrl).join() !== known.map(instanceUrl).join();
    const untried = current.filter((instance) => !delivery.tried.has(instanceUrl(instance)));
    if (!hasChanged || untried.length === 0) return responseOf(outcome);
    await discard(outcome);
    return responseOf(await tryInstances(delivery, untried));
  };
}

/** One call of a service. */
interface Delivery {
  readonly host: Host;
  readonly cache: ServiceCache;
  readonly request: PreparedRequest;
  readonly zone: string | undefined;
  readonly timeoutMs: number;
  readonly send: NonNullable<ServiceFetchOptions["fetch"]>;
  /** URLs of the instances that it was sent to. */
  readonly tried: Set<string>;
}

/** The response or the error of an attempt. */
interface Outcome {
  /** `repeatable`: it has failed, and another attempt cannot repeat a write. */
  readonly kind: "answered" | "repeatable" | "failed";
  readonly response?: Response;
  readonly error?: unknown;
}

/** @param instances at least one @returns the outcome of the last attempt @throws the signal's reason */
async function tryInstances(delivery: Delivery, instances: readonly Instance[]): Promise<Outcome> {
  const { host, cache, request, zone, tried } = delivery;
  let untried = instances;
  for (let attempt = 1; ; attempt++) {
    request.signal?.throwIfAborted();
    const instance = cache.pick(host, untried, zone);
    untried = untried.filter((other) => other !== instance);
    tried.add(instanceUrl(instance));
    const isLast = attempt === ATTEMPTS_MAX || untried.length === 0;
    const outcome = await tryInstance(delivery, instance, isLast);
    if (isLast || outcome.kind !== "repeatable") return outcome;
    await discard(outcome);
  }
}

async function tryInstance({ host, cache, request, timeoutMs, send }: Delivery, instance: Instance, isLast: boolean): Promise<Outcome> {
  const { url, init, signal, isSafe } = request;
  const call = (limited: AbortSignal | undefined) => send(resolveUrl(instance, url), { ...init, signal: limited ?? null });
  try {
    const received = await (isSafe && !isLast ? withHeadersTimeout(host, timeoutMs, signal, call) : call(signal));
    const response = withDecodedHeaders(received, init.headers);
    if (gatewayFailure(response.status, response.headers.get("server")) === undefined) return { kind: "answered", response };
    cache.avoid(host, instance);
    // No status makes a write safe to repeat: a handler that has run can pass on the response of its own upstream.
    return { kind: isSafe ? "repeatable" : "failed", response };
  } catch (error) {
    if (!isCanceled(signal)) cache.avoid(host, instance);
    return { kind: isSafe || neverSent(error) ? "repeatable" : "failed", error };
  }
}

function responseOf({ response, error }: Outcome): Response {
  if (response === undefined) throw error;
  return response;
}

/** Frees the connection of a response that nobody will read. */
async function discard({ response }: Outcome): Promise<void> {
  await response?.body?.cancel().catch(() => {}); // it is already closed
}

function parseOption(field: string, text: string): number {
  const ms = parseDuration(String(text));
  if (ms === undefined) throw errBadField(field, `${field} must be a duration with a unit, such as "5s"; it is ${JSON.stringify(text)}`);
  return ms;
}

/** A request that can be sent more than once. */
interface PreparedRequest {
  readonly url: URL;
  readonly init: RequestInit & { readonly headers: Headers };
  readonly signal: AbortSignal | undefined;
  readonly isSafe: boolean;
}

async function prepareRequest(input: string | URL | Request, given: RequestInit = {}): Promise<PreparedRequest> {
  const isUrl = typeof input === "string" || input instanceof URL;
  const request = new Request(isUrl ? new URL(input, "http://service.invalid").href : input, given);
  const { method } = request;
  const isSafe = isSafeMethod(method);
  const headers = new Headers(request.headers);
  // In a forwarded request, these describe the previous connection.
  for (const name of ["host", "connection", "keep-alive", "transfer-encoding", "expect"]) headers.delete(name);
  resetAcceptEncoding(headers);
  const signal = given.signal ?? (isUrl ? undefined : input.signal);
  const body = await bufferBody(request, signal);
  // A connection refused after a redirect would look as if the write had not been sent.
  const redirect = !isSafe && request.redirect === "follow" ? "manual" : request.redirect;
  const init = { ...given, method, headers, redirect, body: body.byteLength === 0 ? null : body };
  return { url: new URL(request.url), init, signal, isSafe };
}

/** Unlike `arrayBuffer()`, cancels the body when the signal fires. @throws the signal's reason */
async function bufferBody(request: Request, signal: AbortSignal | undefined): Promise<ArrayBuffer> {
  // Firefox has no `body` on a request.
  if (signal === undefined || !request.body) return request.arrayBuffer();
  const reader = request.body.getReader();
  const unlink = whenAborted(signal, () => void reader.cancel(signal.reason).catch(() => {})); // the read reports a failed body
  try {
    const chunks: Uint8Array<ArrayBuffer>[] = [];
    for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value as Uint8Array<ArrayBuffer>);
    return await new Blob(chunks).arrayBuffer();
  } finally {
    unlink();
    signal.throwIfAborted(); // a canceled body is incomplete, whether its read has ended or failed
  }
}

function isUsable(instance: Instance, tag: string | undefined): boolean {
  const url = instanceUrl(instance);
  const isHealthy = instance.weight > 0 && statusesToPick(undefined).includes(instance.status);
  return isHealthy && matchesFilter({ tag }, instance) && /^https?:/i.test(url) && URL.canParse(url);
}

/** Appends the path and query to those of the instance. No path can change the host. */
function resolveUrl(instance: Instance, { pathname, search }: URL): string {
  const url = new URL(instanceUrl(instance));
  url.pathname = url.pathname.replace(/\/$/, "") + pathname;
  url.search = url.search === "" ? search : url.search + search.replace("?", "&");
  return url.href;
}

/** Limits the wait for the headers. Only the caller's signal can abort the body. */
async function withHeadersTimeout(
  host: Host,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  call: (signal: AbortSignal) => Response | Promise<Response>,
): Promise<Response> {
  const late = new AbortController();
  const timer = openScope(host, [], timeoutMs);
  timer.signal.addEventListener("abort", () => {
    if (timer.timedOut()) late.abort(timer.signal.reason);
  });
  try {
    return await call(signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]));
  } finally {
    timer.close();
  }
}
