/** The responses that a gateway gives by itself. */
import { isQuorateError } from "../../../core/errors.ts";
import { isError } from "../../../core/is-error.ts";
import type { Host } from "../../../core/recipes/client-port.ts";
import { isPrerenderInterrupt } from "../../transport/uncached.ts";
import { asksForWebSocket } from "./headers.ts";

/**
 * Answers a call that has failed. Only the log has the error, because it may name private addresses.
 * @throws the error if it shows a mistake in the gateway, such as a missing grant, or is meant for Next.js
 */
export function failureResponse(host: Host, service: string, error: unknown): Response {
  if (isPrerenderInterrupt(error)) throw error;
  const hasNoInstance = isQuorateError(error);
  if (hasNoInstance && error.reason !== "nothingThere" && error.code !== "unavailable") throw error;
  const status = hasNoInstance ? 503 : 502;
  const cause = isError(error) && isError(error.cause) ? ` (${error.cause.message})` : "";
  host.log?.("warn", `a request for the service ${JSON.stringify(service)} gets status ${status}: ${String(error)}${cause}`);
  return new Response(hasNoInstance ? "The service is unavailable.\n" : "The service has not responded.\n", { status });
}

/** Whether a request asks for a WebSocket that `fetch` cannot return. Only that of Workers can. */
export function isImpossibleUpgrade(headers: Headers): boolean {
  return asksForWebSocket(headers) && !("WebSocketPair" in globalThis);
}

/** Answers a WebSocket handshake on a runtime whose `fetch` cannot forward it. */
export function webSocketRefusal(): Response {
  return new Response("This gateway cannot forward WebSocket connections.\n", { status: 501 });
}
