/** Parses the addresses in the settings, and formats them for clients. */
import { networkInterfaces } from "node:os";

/** Placeholder host and port of a Unix socket. */
const NO_HOST = { host: "", port: 0 } as const;

export interface ClientUrl {
  /** Host name or IP address as Node expects it, IPv6 without brackets. */
  readonly host: string;
  readonly port: number;
  /** True for https and unixs. */
  readonly secure: boolean;
  /** File of a Unix socket, which has no host and no port. */
  readonly socket?: string;
}

/** @param url already validated: `http://host:port`, `https://host:port`, `unix://path` or `unixs://path` */
export function parseClientUrl(url: string): ClientUrl {
  const [, tls, socket] = /^unix(s?):\/\/(.*)$/s.exec(url) ?? [];
  if (socket !== undefined) return { ...NO_HOST, secure: tls !== "", socket };
  const { protocol, hostname, port } = new URL(url);
  const secure = protocol === "https:";
  // URL omits the default port of the scheme.
  return { host: hostname.replace(/^\[(.*)\]$/, "$1"), port: port === "" ? (secure ? 443 : 80) : Number(port), secure };
}

export function formatUrl({ host, port, secure, socket }: ClientUrl): string {
  if (socket !== undefined) return `${secure ? "unixs" : "unix"}://${socket}`;
  return `${secure ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** The URL to advertise to clients. An address that means "all interfaces" is replaced by one that other machines can reach. */
export function advertised(url: ClientUrl): string {
  if (url.host !== "0.0.0.0" && url.host !== "::") return formatUrl(url);
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const usable = addresses.filter(({ internal, scopeid }) => !internal && !scopeid); // a scope marks a link-local address
  const outward = usable.find(({ family }) => family === "IPv4") ?? usable[0];
  return formatUrl({ ...url, host: outward?.address ?? "127.0.0.1" });
}

/** An address to listen on, with its protocols. As in etcd, one port can serve both http and https. */
export interface SharedAddress {
  readonly host: string;
  /** 0: the system chooses a port, a different one for each address. */
  readonly port: number;
  readonly plain: boolean;
  readonly secure: boolean;
  /** See `ClientUrl`. */
  readonly socket?: string;
}

/** Groups URLs with the same host and port or the same socket, and keeps their order. @param urls already validated */
export function addressesOf(urls: readonly string[]): SharedAddress[] {
  const addresses: SharedAddress[] = [];
  for (const { secure, ...at } of urls.map(parseClientUrl)) {
    const isSame = ({ host, port, socket }: SharedAddress): boolean =>
      socket === at.socket && host === at.host && port === at.port && (port !== 0 || socket !== undefined);
    const index = addresses.findIndex((known) => isSame(known) && known.secure !== secure);
    if (index < 0) addresses.push({ ...at, plain: !secure, secure });
    else addresses[index] = { ...at, plain: true, secure: true };
  }
  return addresses;
}
