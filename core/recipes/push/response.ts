/** What the status of a response says about the handler. */

export const isSuccess = (status: number): boolean => status >= 200 && status < 300;

/**
 * What a proxy or a platform says when it answers instead of the handler. Only `unreachable` means that the handler has not run. After
 * `interrupted` and `timeout`, it may have done some or all of its work.
 */
export type GatewayFailure = "unreachable" | "interrupted" | "timeout";

/** Those from 520 are Cloudflare's. Its 522 can also follow a request that was sent. */
const GATEWAY_FAILURES: Readonly<Record<number, GatewayFailure>> = {
  502: "interrupted",
  503: "unreachable",
  504: "timeout",
  520: "interrupted",
  521: "unreachable",
  522: "interrupted",
  523: "unreachable",
  524: "timeout",
  525: "unreachable",
  526: "unreachable",
  530: "unreachable",
};
/** By the header `Server`: platforms that also answer 503 for a handler that has crashed or exceeded a limit. */
const AMBIGUOUS_503 = /cloudflare|cloudfront|envoy|google frontend|heroku/i;

/**
 * Classifies a response for push delivery and for `services.fetch`.
 * @param server the header `Server`
 * @returns undefined if the response is the handler's own
 */
export function gatewayFailure(status: number, server: string | null | undefined): GatewayFailure | undefined {
  return status === 503 && AMBIGUOUS_503.test(server ?? "") ? "interrupted" : GATEWAY_FAILURES[status];
}

/** Whether Cloudflare has answered because it got no connection to the server. Other runtimes reject the call in that case. */
export function isOriginUnreachable(status: number): boolean {
  return status === 522 || (status > 520 && GATEWAY_FAILURES[status] === "unreachable");
}
