/**
 * Sends health checks to services. Clients choose the address, and this process may reach hosts that they cannot, such as a metadata
 * service. So only hosts that the operator has allowed are checked, and the responses are not shown to anyone.
 */
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { BlockList, connect, isIP } from "node:net";
import type { Prober } from "../core/recipes/registry/service-check.ts";

/** Accepts `*`, a host name, `*.` followed by a domain, an IP address, or a block of addresses such as 10.0.0.0/8. */
export function isHostPattern(text: string): boolean {
  const [address = "", bits] = text.split("/");
  if (bits !== undefined) return isIP(address) !== 0 && /^\d{1,3}$/.test(bits) && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
  return text === "*" || isIP(text) !== 0 || /^(\*\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/i.test(text);
}

/** Creates the prober. @param hosts allowed hosts; see `isHostPattern` */
export function serviceProber(hosts: readonly string[]): Prober {
  const names = new Set<string>();
  const ends: string[] = [];
  const blocks = new BlockList();
  for (const host of hosts) {
    const [address = "", bits] = host.split("/");
    const family = isIP(address) === 6 ? "ipv6" : "ipv4";
    if (bits !== undefined) blocks.addSubnet(address, Number(bits), family);
    else if (isIP(host) !== 0) blocks.addAddress(host, family);
    else if (host.startsWith("*.")) ends.push(host.slice(1).toLowerCase());
    else names.add(host.toLowerCase());
  }
  const allows = ({ hostname }: URL): boolean => {
    if (names.has("*")) return true;
    const host = hostname.replace(/^\[|\]$/g, "").toLowerCase();
    if (isIP(host) !== 0) return blocks.check(host, isIP(host) === 6 ? "ipv6" : "ipv4");
    return names.has(host) || ends.some((end) => host.endsWith(end));
  };
  return { allows, probe: (url, timeoutMs) => (url.protocol === "tcp:" ? probeTcp(url, timeoutMs) : probeHttp(url, timeoutMs)) };
}

/**
 * Redirects are not followed, because they could lead to a host that is not allowed. Each check has a connection of its own, so it also shows
 * whether the service accepts one.
 */
function probeHttp(url: URL, timeoutMs: number): Promise<string | null> {
  return new Promise((resolve) => {
    const request = url.protocol === "https:" ? httpsRequest : httpRequest;
    const headers = { "user-agent": "quorate-check", accept: "*/*" };
    const outgoing = request(url, { agent: false, headers }, ({ statusCode = 0 }) => {
      end(statusCode >= 200 && statusCode < 300 ? null : `HTTP ${statusCode}`);
    });
    const end = (fault: string | null): void => {
      clearTimeout(timer);
      outgoing.destroy();
      resolve(fault);
    };
    const timer = setTimeout(() => end(`no answer within ${timeoutMs} ms`), timeoutMs);
    outgoing.on("error", (error) => end(reasonOf(error)));
    outgoing.end();
  });
}

function probeTcp({ hostname, port }: URL, timeoutMs: number): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) });
    const end = (fault: string | null): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(fault);
    };
    const timer = setTimeout(() => end(`no answer within ${timeoutMs} ms`), timeoutMs);
    socket.once("connect", () => end(null));
    socket.on("error", (error) => end(reasonOf(error)));
  });
}

function reasonOf(error: NodeJS.ErrnoException): string {
  return error.code ?? error.message;
}
