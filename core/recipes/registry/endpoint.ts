/** Where an instance is called. Registration, the status in lists and all formats of discovery follow this one definition. */
import { urlInAddress } from "./address-url.ts";

/** The fields of an instance that say where it is. */
export interface Location {
  readonly address: string;
  readonly port?: number | undefined;
  readonly scheme?: string | undefined;
  readonly url?: string | undefined;
}

/** Why an instance cannot be called. It omits the value, which may contain a password. */
export interface Uncallable {
  readonly field: keyof Location;
  /** Begins with the field. */
  readonly problem: string;
}

export type HostKind = "ipv4" | "ipv6" | "name";

const HOST_NAME = /^(?=.{1,253}\.?$)\w(?:[\w-]{0,61}\w)?(?:\.\w(?:[\w-]{0,61}\w)?)*\.?$/;
/** Without leading zeros, which some programs refuse and others read as octal. */
const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
/** A URL with such a last label has an IP address as its host, or is invalid. */
const ENDS_IN_NUMBER = /(?:^|\.)(?:\d+|0x[\da-f]*)\.?$/i;
const HOST_AND_PORT = /^(?:\[(.*)\]|([^:]*))(?::(\d+))?$/;
const ALL_INTERFACES = /^(?:0\.0\.0\.0|[0:]+)$/;
const DEFAULT_PORTS = new Map([
  ["http", 80],
  ["h2c", 80],
  ["https", 443],
]);

/** undefined: the address is neither an IP address nor a host name. */
export function hostKind(address: string): HostKind | undefined {
  if (IPV4.test(address)) return "ipv4";
  if (/^[\da-f.]*:[\da-f:.]+$/i.test(address)) return URL.canParse(`http://[${address}]`) ? "ipv6" : undefined;
  return HOST_NAME.test(address) && !ENDS_IN_NUMBER.test(address) && URL.canParse(`http://${address}`) ? "name" : undefined;
}

/** The port that a URL without one stands for; undefined for other protocols than HTTP. */
export const defaultPort = (scheme = "http"): number | undefined => DEFAULT_PORTS.get(scheme);

const uncallable = (field: keyof Location, why: string): Uncallable => ({ field, problem: `${field}: ${why}` });

/** Returns a location whose `address` is only a host, and whose `scheme` is in lower case. A URL replaces the other fields. */
export function endpointOf({ address, port, scheme, url = urlInAddress(address, port) }: Location): Location | Uncallable {
  if (url !== undefined) return endpointOfUrl(url);
  const [, inBrackets, plain, inAddress] = HOST_AND_PORT.exec(address) ?? [];
  if (inAddress !== undefined && port !== undefined) return uncallable("address", "must not have a port if port is given too");
  if (scheme !== undefined && !/^[a-z][a-z\d+.-]*$/i.test(scheme)) return uncallable("scheme", 'must be only a name, such as "https"');
  const host = inAscii(inBrackets ?? plain ?? address);
  return checked({ address: host, port: inAddress === undefined ? port : Number(inAddress), scheme: scheme?.toLowerCase() });
}

function endpointOfUrl(text: string): Location | Uncallable {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol)) return uncallable("url", "must be http://… or https://…");
  if (url.username !== "" || url.password !== "") return uncallable("url", "must not contain a user name or password");
  const scheme = url.protocol.slice(0, -1);
  const port = url.port === "" ? defaultPort(scheme) : Number(url.port);
  const endpoint = { address: url.hostname.replace(/^\[|\]$/g, ""), port, scheme, url: url.href };
  return checked(endpoint, (part, why) => uncallable("url", `its ${part} ${why}`));
}

/** DNS has an internationalized name as Punycode. */
function inAscii(host: string): string {
  const isInternational = /[^\0-\x7f]/.test(host) && /^[\p{L}\p{M}\p{N}_.-]+$/u.test(host) && URL.canParse(`http://${host}`);
  return isInternational ? new URL(`http://${host}`).hostname : host;
}

function checked(endpoint: Location, refuse = uncallable): Location | Uncallable {
  const { address, port = 1 } = endpoint;
  if (hostKind(address) === undefined) return refuse("address", "must be a host name or IP address");
  if (ALL_INTERFACES.test(address)) return refuse("address", "is what a server listens on: use the address at which callers reach it");
  if (!(port >= 1 && port <= 65_535)) return refuse("port", "must be from 1 to 65535: use the port that the server has got");
  return endpoint;
}
