/** The proxy of `HTTP_PROXY` and `HTTPS_PROXY`, for agents of `node:http`. Node applies it only to `fetch` and to its global agents. */
import type { AgentOptions } from "node:http";

export type ProxyVariables = NonNullable<AgentOptions["proxyEnv"]>;

/** For an agent that must never use a proxy, whatever Node's default is. */
export const DIRECT: ProxyVariables = {};

/** In the syntax of `NO_PROXY`. Through a proxy, these would mean the proxy's machine. */
const LOOPBACK = "localhost,.localhost,127.0.0.0-127.255.255.255,0.0.0.0,::1";

/** The option `proxyEnv` of an agent that follows `NODE_USE_ENV_PROXY` and `--use-env-proxy`, except for loopback addresses. */
export function environmentProxy(): ProxyVariables {
  // An import would load Node's `fetch`, which slows down every command.
  const globalAgent = process.getBuiltinModule?.("node:http").globalAgent as { readonly options?: AgentOptions } | undefined;
  const variables = globalAgent?.options?.proxyEnv;
  if (!variables) return DIRECT;
  const valueOf = (name: string): string => variables[name] || variables[name.toUpperCase()] || "";
  return { http_proxy: valueOf("http_proxy"), https_proxy: valueOf("https_proxy"), no_proxy: `${LOOPBACK},${valueOf("no_proxy")}` };
}

/**
 * Describes the failure of a proxy to open a tunnel, before which nothing was sent. Node's message can contain the proxy's password.
 * @returns undefined for other errors
 */
export function tunnelProblem({ code, statusCode }: Error & { readonly code?: unknown; readonly statusCode?: number }): string | undefined {
  if (code !== "ERR_PROXY_TUNNEL") return undefined;
  return `the proxy in HTTPS_PROXY ${statusCode === undefined ? "did not open a connection" : `refused the connection with HTTP ${statusCode}`}`;
}
