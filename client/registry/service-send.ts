/** Sends a request to one instance of a service, once. */
import type { ClientHost } from "../host.ts";
import { eitherSignal } from "../transport/either-signal.ts";
import { isRedirect } from "../transport/redirects.ts";
import { sendOnce } from "../transport/send-once.ts";
import { withSubrequestLimit } from "../transport/worker-limits.ts";
import type { DeliveryOptions } from "./balancer/delivery.ts";
import type { Targets } from "./balancer/targets.ts";
import { withDecodedHeaders } from "./content-encoding.ts";
import type { GatewayOptions } from "./gateway/headers.ts";
import type { Route } from "./gateway/location.ts";
import { headersForFetch, publicResponseOfFetch } from "./gateway/through-fetch.ts";
import { canForwardThroughNode, forwardThroughNode } from "./gateway/through-node.ts";
import { type PreparedRequest, type SendOptions, resolveUrl, statedLength } from "./service-request.ts";
import { dropUnreadCopy, withLength } from "./upload-runtimes.ts";

/** Returns the function that makes each attempt of a request. @param targets the instances to which a redirect may point */
export function senderOf(host: ClientHost, request: PreparedRequest, options: SendOptions, targets: Targets): DeliveryOptions["send"] {
  const { headers } = request.init;
  return async (target, cancellation) => {
    const sentUrl = resolveUrl(target.url, request.url);
    const custom = options.custom ?? host.fetchFor?.(sentUrl);
    const isCustom = custom !== undefined;
    const fetchWith = (sent: Headers, dropsCopy: boolean): Response | Promise<Response> => {
      const signal = eitherSignal(request.signal, cancellation) ?? null;
      const init = { ...request.init, headers: sent, ...streamedBody(request, dropsCopy), signal };
      return sendOnce((once) => (custom ?? fetch)(sentUrl, once), init, { isCustom, needsLength: true });
    };
    const forward = async (forwarded: PreparedRequest, gateway: GatewayOptions): Promise<Response | undefined> => {
      const route: Route = { publicHost: headers.get("x-forwarded-host"), sentUrl, target, instances: targets.all };
      if (!isCustom && canForwardThroughNode(request)) return forwardThroughNode(forwarded, route, gateway, cancellation);
      const sent = headersForFetch(forwarded.init.headers, isCustom);
      // A custom function may clone the request, and read the copies one after the other.
      return publicResponseOfFetch(await fetchWith(sent, !isCustom), route, sent, isCustom);
    };
    try {
      if (options.gateway === undefined) return withDecodedHeaders(await fetchWith(headers, false), headers);
      let response = await forward(request, options.gateway);
      // A part of a compressed file cannot be decompressed. The whole file is a valid response to a request for a range.
      if (response === undefined && request.isSafe) response = await forward(withoutRange(request), options.gateway);
      if (response === undefined) throw new TypeError("fetch failed", { cause: new Error("the response is a part of a compressed file") });
      if (!isRedirect(response.status) || !request.refusesRedirects()) return response;
      await response.body?.cancel();
      throw new TypeError("fetch failed", { cause: new Error("unexpected redirect") });
    } catch (error) {
      request.upload?.stopAttempt(error);
      throw request.upload?.failure?.error ?? withSubrequestLimit(error);
    }
  };
}

function withoutRange(request: PreparedRequest): PreparedRequest {
  const headers = new Headers(request.init.headers);
  for (const name of ["range", "if-range"]) headers.delete(name);
  return { ...request, init: { ...request.init, headers } };
}

function streamedBody({ upload, init }: PreparedRequest, dropsCopy: boolean): { body: ReadableStream; duplex: "half" } | undefined {
  if (upload === undefined) return undefined;
  const length = statedLength(init.headers);
  const body = upload.open(length);
  if (dropsCopy) dropUnreadCopy(body);
  return { body: withLength(body, length), duplex: "half" };
}
