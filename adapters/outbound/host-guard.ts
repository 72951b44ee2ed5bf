/**
 * Decides which hosts the store may contact for its users, in health checks and push delivery. Users choose the address, and the store may
 * reach hosts that they cannot, such as a metadata service. So the operator lists the hosts, and a listed name does not include the local
 * addresses that its owner can point it at.
 */
import { BlockList, isIP } from "node:net";

/** Describes the value of a setting that lists hosts. */
export const HOST_PATTERNS = "names, *.names, addresses or blocks such as 10.0.0.0/8, separated by commas";

/** Accepts `*`, a host name, `*.` followed by a domain, an IP address, or a block of addresses such as 10.0.0.0/8. */
export function isHostPattern(text: string): boolean {
  const [address = "", bits] = text.split("/");
  if (bits !== undefined) return isIP(address) !== 0 && /^\d{1,3}$/.test(bits) && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
  return text === "*" || isIP(text) !== 0 || /^(\*\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/i.test(text);
}

/** Connections to an unspecified address also reach this machine. */
const LOOPBACK = ["127.0.0.0/8", "::1", "0.0.0.0/8", "::"];
/** With the metadata services of AWS and Alibaba Cloud that are outside the link-local blocks. */
const LINK_LOCAL = ["169.254.0.0/16", "fe80::/10", "fd00:ec2::254", "100.100.100.200"];

export interface HostGuardOptions {
  /** The setting that lists the hosts, for messages. */
  readonly setting: string;
}

export class HostGuard {
  readonly setting: string;
  readonly #names = new Set<string>();
  readonly #suffixes: string[] = [];
  readonly #listed: BlockList;
  readonly #loopback = blocksOf(LOOPBACK);
  readonly #linkLocal = blocksOf(LINK_LOCAL);
  readonly #hasWildcard: boolean;

  /** @param patterns see `isHostPattern` */
  constructor(patterns: readonly string[], { setting }: HostGuardOptions) {
    this.setting = setting;
    this.#hasWildcard = patterns.includes("*");
    const isBlock = (pattern: string): boolean => isIP(pattern.split("/")[0]!) !== 0;
    this.#listed = blocksOf(patterns.filter(isBlock));
    for (const pattern of patterns.filter((one) => !isBlock(one))) {
      if (pattern.startsWith("*.")) this.#suffixes.push(pattern.slice(1).toLowerCase());
      else this.#names.add(pattern.toLowerCase());
    }
  }

  /** Checks the host of a URL as it is written. @returns why it is refused; undefined if it is allowed */
  refusal(url: URL): string | undefined {
    const host = hostOf(url);
    const isAddress = isIP(host) !== 0;
    if (isAddress ? has(this.#listed, host) : this.#listsName(host)) return undefined;
    if (!this.#hasWildcard) return `${host} is not allowed by ${this.setting}`;
    const isLocal = isAddress ? this.#localKind(host) !== undefined : isLocalhost(host);
    return isLocal ? `${host} is not allowed by ${this.setting}: * does not include local addresses` : undefined;
  }

  /** Checks an address that an allowed name has resolved to. @returns why it is refused; undefined if it is allowed */
  addressRefusal(name: string, address: string): string | undefined {
    const bare = address.replace(/%.*/, ""); // without the zone of an IPv6 address
    const kind = this.#localKind(bare);
    if (kind === undefined || has(this.#listed, bare)) return undefined;
    if (kind === "loopback" && isLocalhost(name) && this.#listsName(name)) return undefined;
    return `${name} resolves to the ${kind} address ${bare}, which is not allowed by ${this.setting}`;
  }

  /**
   * Whether a proxy may connect to an allowed URL. It resolves the name itself, so `addressRefusal` cannot apply. TLS ensures that only the
   * owner of the name gets the request, and `*` does not count, because any user could then probe the ports of the proxy's machine.
   */
  allowsProxy(url: URL): boolean {
    const host = hostOf(url);
    return url.protocol === "https:" && isIP(host) === 0 && !isLocalhost(host) && this.#listsName(host);
  }

  #listsName(name: string): boolean {
    return this.#names.has(name) || this.#suffixes.some((suffix) => name.endsWith(suffix));
  }

  #localKind(address: string): "loopback" | "link-local" | undefined {
    if (has(this.#loopback, address)) return "loopback";
    return has(this.#linkLocal, address) ? "link-local" : undefined;
  }
}

/** The host of a URL in lower case, without the brackets of an IPv6 address. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, "").toLowerCase();
}

/** These names mean this machine (RFC 6761), so listing one allows its loopback addresses. */
function isLocalhost(name: string): boolean {
  return /(^|\.)localhost\.?$/.test(name);
}

const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 6 ? "ipv6" : "ipv4");

/** IPv4 blocks also contain the IPv6 addresses that map to them. */
const has = (blocks: BlockList, address: string): boolean => blocks.check(address, familyOf(address));

function blocksOf(patterns: readonly string[]): BlockList {
  const blocks = new BlockList();
  for (const pattern of patterns) {
    const [address = "", bits] = pattern.split("/");
    if (bits === undefined) blocks.addAddress(address, familyOf(address));
    else blocks.addSubnet(address, Number(bits), familyOf(address));
  }
  return blocks;
}
