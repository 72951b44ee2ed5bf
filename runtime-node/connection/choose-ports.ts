/**
 * Chooses the port of an endpoint such as `https://store.example.com`. For curl and the SDK that is 443, while scripts for this command
 * rely on 2379. So 2379 is used if it accepts a connection, and the port of the scheme only if a store answers there.
 */
import { connect } from "node:net";
import { DIRECT, type ProxyVariables } from "../../adapters/outbound/environment-proxy.ts";
import type { Fetch } from "../../client/transport/http-store.ts";
import { printError } from "../visible-text.ts";
import { type ClientSettings, DEFAULT_PORT } from "./client-settings.ts";

/** The candidates: that of a member, and that of each scheme. */
export interface Ports {
  readonly member: number;
  readonly http: number;
  readonly https: number;
}

export const PORTS: Ports = { member: DEFAULT_PORT, http: 80, https: 443 };
const WITHOUT_PORT = /^(https?):\/\/(\[[^\]]+\]|[^/:]+)\/*$/i;

/** Returns the settings with the scheme's port in each endpoint that needs it. Sends no credentials. */
export async function choosePorts(
  settings: ClientSettings,
  fetch: Fetch,
  ports: Ports = PORTS,
  proxy: ProxyVariables = DIRECT,
): Promise<ClientSettings> {
  const choose = async (endpoint: string): Promise<string> => {
    const [, scheme, host] = WITHOUT_PORT.exec(endpoint) ?? [];
    if (scheme === undefined || host === undefined) return endpoint;
    const protocol = scheme.toLowerCase() === "https" ? "https" : "http";
    const urlAt = (port: number): string => `${protocol}://${host}:${port}`;
    const url = urlAt(ports[protocol]);
    // Behind a proxy, only a request shows whether a port is open.
    if (proxy[`${protocol}_proxy`]) {
      if ((await whyNoStore(fetch, urlAt(ports.member), settings.dialTimeoutMs)) === undefined) return endpoint;
      return (await whyNoStore(fetch, url, settings.commandTimeoutMs)) === undefined ? url : endpoint;
    }
    const failure = await connectError(host, ports.member, settings.dialTimeoutMs);
    if (failure === undefined) return endpoint;
    if ((await connectError(host, ports[protocol], settings.dialTimeoutMs)) !== undefined) return endpoint;
    // While a member restarts, a website on its machine must not get the command and its password.
    const objection = await whyNoStore(fetch, url, settings.commandTimeoutMs);
    if (objection !== undefined) printError(`Note: port ${ports.member} of ${host} is not reachable, and ${url} is not used: ${objection}`);
    else if (failure === "ETIMEDOUT") printError(`Note: use the endpoint ${url} to avoid the wait for port ${ports.member}`);
    return objection === undefined ? url : endpoint;
  };
  return { ...settings, endpoints: await Promise.all(settings.endpoints.map(choose)) };
}

/** A member and etcd report their version to anyone. A closed Worker is recognised by the error format of the v1 API. */
async function whyNoStore(fetch: Fetch, url: string, timeoutMs: number): Promise<string | undefined> {
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    const reply = await fetch(`${url}/version`, { signal });
    if ((await reply.text()).includes('"etcdserver"')) return undefined;
    const refusal = reply.status === 401 ? await (await fetch(`${url}/v1/incident`, { signal })).text() : "";
    return refusal.includes('"code":"unauthenticated"') ? undefined : `its response (HTTP ${reply.status}) is not that of a store`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Opens and closes a TCP connection. @returns the code of the error; undefined if the port accepts it */
export function connectError(host: string, port: number, timeoutMs: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: host.replace(/^\[|\]$/g, ""), port, timeout: timeoutMs });
    const end = (code?: string): void => {
      socket.destroy();
      resolve(code);
    };
    socket.once("connect", () => end());
    socket.once("timeout", () => end("ETIMEDOUT"));
    socket.once("error", (error: NodeJS.ErrnoException) => end(error.code ?? error.message));
  });
}
