/** A `fetch` that balances requests across the instances of a service, and fails over when that cannot repeat a write. */
import { type QuorateError, errBadField, errNoSuch } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { parseDuration } from "../../core/recipes/durations.ts";
import type { Instance } from "../../core/recipes/registry/services.ts";
import { warnUnknown } from "../../core/recipes/unknown-options.ts";
import { Delivery, type Outcome, discard } from "./balancer/delivery.ts";
import { type Targets, targetsOf } from "./balancer/targets.ts";
import type { GatewayOptions } from "./gateway/headers.ts";
import { failureResponse, isImpossibleUpgrade, webSocketRefusal } from "./gateway/responses.ts";
import { type PreparedRequest, type SendOptions, prepareRequest } from "./service-request.ts";
import { senderOf } from "./service-send.ts";
import type { Freshness } from "./service-cache.ts";
import { sharedCache } from "./shared-service-caches.ts";

/** Options of `serviceFetch`. Durations require a unit. */
export interface ServiceFetchOptions {
  /** Zone of the caller. Other zones are used only if this one has no healthy instance. */
  zone?: string | undefined;
  /** Only instances that have this tag. */
  tag?: string | undefined;
  /** How long the list of instances is cached. Default `2s`. */
  maxAge?: string | undefined;
  /**
   * How much longer it is used while the store is unreachable, or has lost the instances. Default: `5m`, and no limit for instances that
   * keep responding.
   */
  staleIfError?: string | undefined;
  /** After how long without headers a GET, HEAD or OPTIONS request is also sent to another instance. Default `10s`. */
  attemptTimeout?: string | undefined;
  /**
   * Forwards incoming requests as a reverse proxy: sets `X-Forwarded-Host` and `X-Forwarded-Proto`, returns redirects without the
   * instance's address, streams bodies above 1 MiB, and answers 502 or 503 if no instance responds. Default false.
   */
  gateway?: boolean | GatewayOptions | undefined;
  /** Sends the requests to the instances. Default: the global `fetch`. */
  fetch?: ((url: string, init: RequestInit) => Response | Promise<Response>) | undefined;
}

/**
 * Returns a `fetch` that sends each request to a healthy instance of a service. It uses only the path and query of the URL. A failed GET,
 * HEAD or OPTIONS request is retried on another instance; other requests only if no connection was made. Before it gives up, it reads the
 * list again. Only calls refresh the list. Clients with the same store and token share the list of instances and their recent failures.
 * To forward an incoming request, set `gateway`.
 * @returns a function that rejects with `nothingThere` if the service has no usable instance, unless `gateway` is set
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
  warnUnknown(context.host, "services.fetch", options, ["zone", "tag", "maxAge", "staleIfError", "attemptTimeout", "gateway", "fetch"]);
  const { zone, tag, maxAge = "2s", staleIfError = "5m", attemptTimeout = "10s", fetch: custom } = options;
  const gateway = options.gateway === true ? {} : options.gateway || undefined;
  warnUnknown(context.host, "services.fetch", gateway, ["trustProxy", "clientAddress"]);
  const sending: SendOptions = { custom, gateway };
  const usable = (instances: readonly Instance[]): Targets => targetsOf(instances, { tag, zone });
  const errNoInstance = (): QuorateError =>
    errNoSuch(`the service ${JSON.stringify(name)} has no healthy HTTP instance${tag ? ` with the tag ${JSON.stringify(tag)}` : ""}`);
  const freshness: Freshness = {
    maxAgeMs: parseOption("maxAge", maxAge),
    staleIfErrorMs: parseOption("staleIfError", staleIfError),
    isStrict: options.staleIfError !== undefined,
    hasUsable: (instances) => usable(instances).all.length > 0,
  };
  const timeoutMs = parseOption("attemptTimeout", attemptTimeout);
  if (timeoutMs < 1) throw errBadField("attemptTimeout", "attemptTimeout must be at least 1ms");

  const deliver = async (request: PreparedRequest): Promise<Response> => {
    const { host } = context;
    const { signal, upload } = request;
    const cache = await sharedCache(context, name, signal);
    const { version } = cache;
    const lost = async (): Promise<Targets> => usable(await cache.lost(context, freshness, signal));
    const orLost = async (listed: Targets): Promise<Targets> => (listed.all.length > 0 ? listed : lost());
    const reread = async (): Promise<Targets> => usable(await cache.reread(context, freshness, signal));
    let known = await orLost(usable(await cache.list(context, freshness, signal)));
    const wasCached = cache.version === version;
    if (known.all.length === 0 && wasCached) known = await orLost(await reread());
    if (known.all.length === 0) throw errNoInstance();

    const send = senderOf(host, request, sending, known);
    const { balancer } = cache;
    const delivery = new Delivery({ host, balancer, isRead: request.isSafe, path: request.url.pathname, signal, timeoutMs, send, upload });
    const outcome = (await delivery.sendTo(known))!;
    if (outcome.kind === "answered" || signal?.aborted === true) return responseOf(outcome);
    if (outcome.kind === "failed") {
      // The write is not repeated, but the next one needs a working instance. An error of the store must not hide its outcome.
      if (known.all.every((target) => balancer.isFailing(target))) await reread().catch(() => {});
      return responseOf(outcome);
    }
    const current = await reread().catch(async (error: unknown) => {
      await discard(outcome);
      throw error;
    });
    const hasChanged = current !== known && urlsOf(current) !== urlsOf(known);
    const next = hasChanged ? await delivery.sendTo(current) : undefined;
    if (next !== undefined) await discard(outcome);
    let last = next ?? outcome;
    if (isUnreached(last)) last = (await delivery.sendTo(await lost())) ?? last;
    // Lost instances that do not respond have expired for a good reason.
    const hasNoInstance = current.all.length === 0 && isUnreached(last) && !signal?.aborted;
    if (hasNoInstance) throw errNoInstance();
    return responseOf(last);
  };

  return async (input, given) => {
    const request = await prepareRequest(input, given, sending);
    const { signal, upload } = request;
    if (gateway && isImpossibleUpgrade(request.init.headers)) return webSocketRefusal();
    try {
      return await deliver(request);
    } catch (error) {
      // Canceling the body of an incoming request can close its connection before the response is sent.
      if (given?.body && !gateway) upload?.cancel(error);
      const isCausedByCaller = signal?.aborted === true || upload?.failure !== undefined;
      if (!gateway || isCausedByCaller) throw error;
      return failureResponse(context.host, name, error);
    }
  };
}

/** Whether an attempt got no response, and the request may be sent elsewhere. */
const isUnreached = ({ kind, response }: Outcome): boolean => kind === "repeatable" && response === undefined;

const urlsOf = ({ all }: Targets): string => all.map(({ url }) => url).join();

function responseOf({ response, error }: Outcome): Response {
  if (response === undefined) throw error;
  return response;
}

function parseOption(field: string, text: string): number {
  const ms = parseDuration(String(text));
  if (ms === undefined) throw errBadField(field, `${field} must be a duration with a unit, such as "5s"; it is ${JSON.stringify(text)}`);
  return ms;
}
