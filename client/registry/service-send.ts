/** Sends a request to one instance of a service, once. */
import type { ClientHost } from "../host.ts";
import { sendOnce } from "../transport/send-once.ts";
import type { DeliveryOptions } from "./balancer/delivery.ts";
import type { Targets } from "./balancer/targets.ts";
import { withDecodedHeaders } from "./content-encoding.ts";
import { publicResponse } from "./gateway/responses.ts";
import { type PreparedRequest, type SendOptions, resolveUrl, statedLength } from "./service-request.ts";
import { dropUnreadCopy, withLength } from "./upload-runtimes.ts";

/** Returns the function that makes each attempt of a request. @param targets the instances to which a redirect may point */
export function senderOf(host: ClientHost, request: PreparedRequest, options: SendOptions, targets: Targets): DeliveryOptions["send"] {
  const { headers } = request.init;
  return async (target, signal) => {
    const sentUrl = resolveUrl(target.url, request.url);
    const custom = options.custom ?? host.fetchFor?.(sentUrl);
    const isCustom = custom !== undefined;
    // A custom function may clone the request, and read the copies one after the other.
    const dropsCopy = options.gateway !== undefined && !isCustom;
    const init = { ...request.init, ...streamedBody(request, dropsCopy), signal: signal ?? null };
    let response: Response;
    try {
      response = await sendOnce((once) => (custom ?? fetch)(sentUrl, once), init, { isCustom, needsLength: true });
    } catch (error) {
      request.upload?.stopAttempt(error);
      throw request.upload?.failure?.error ?? error;
    }
    const decoded = withDecodedHeaders(response, headers);
    if (options.gateway === undefined) return decoded;
    return publicResponse(decoded, { publicHost: headers.get("x-forwarded-host"), sentUrl, target, instances: targets.all });
  };
}

function streamedBody({ upload, init }: PreparedRequest, dropsCopy: boolean): { body: ReadableStream; duplex: "half" } | undefined {
  if (upload === undefined) return undefined;
  const length = statedLength(init.headers);
  const body = upload.open(length);
  if (dropsCopy) dropUnreadCopy(body);
  return { body: withLength(body, length), duplex: "half" };
}
