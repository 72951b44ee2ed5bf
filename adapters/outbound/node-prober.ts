/** Sends health checks to services on Node, Deno and Bun. The responses are not shown to anyone. */
import { Agent as HttpAgent, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { type LookupFunction, connect } from "node:net";
import type { ProbeResult, Prober } from "../../core/recipes/registry/service-check.ts";
import { DIRECT } from "./environment-proxy.ts";
import { RefusedAddress, type Resolve, guardedLookup, reasonOf } from "./guarded-lookup.ts";
import { type HostGuard, hostOf } from "./host-guard.ts";

/** Creates the prober. @param resolve default: the system's resolver */
export function nodeProber(guard: HostGuard, resolve?: Resolve): Prober {
  const lookup = guardedLookup(guard, resolve);
  return {
    setting: guard.setting,
    allows: (url) => guard.refusal(url) === undefined,
    probe: (url, timeoutMs) => (url.protocol === "tcp:" ? probeTcp : probeHttp)(url, timeoutMs, lookup),
  };
}

/**
 * Redirects are not followed, because they could lead to a host that is not allowed. Each check has a connection of its own, so it also shows
 * whether the service accepts one. A proxy would hide that, and the address that a name resolves to.
 */
function probeHttp(url: URL, timeoutMs: number, lookup: LookupFunction): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const [request, Agent] = url.protocol === "https:" ? [httpsRequest, HttpsAgent] : [httpRequest, HttpAgent];
    const headers = { "user-agent": "quorate-check", accept: "*/*" };
    const outgoing = request(url, { agent: new Agent({ proxyEnv: DIRECT }), lookup, headers }, ({ statusCode = 0 }) => {
      end(statusCode >= 200 && statusCode < 300 ? null : `HTTP ${statusCode}`);
    });
    const end = (fault: ProbeResult): void => {
      clearTimeout(timer);
      outgoing.destroy();
      resolve(fault);
    };
    const timer = setTimeout(() => end(`no answer within ${timeoutMs} ms`), timeoutMs);
    outgoing.on("error", (error) => end(resultOf(error)));
    outgoing.end();
  });
}

function probeTcp(url: URL, timeoutMs: number, lookup: LookupFunction): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = connect({ host: hostOf(url), port: Number(url.port), lookup });
    const end = (fault: ProbeResult): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(fault);
    };
    const timer = setTimeout(() => end(`no answer within ${timeoutMs} ms`), timeoutMs);
    socket.once("connect", () => end(null));
    socket.on("error", (error) => end(resultOf(error)));
  });
}

function resultOf(error: Error): ProbeResult {
  return error instanceof RefusedAddress ? { refused: error.message } : reasonOf(error);
}
