/**
 * Protects against cross-site requests. A browser sends a page's requests from its visitor's machine and network. Where requests need no
 * credentials, or the browser adds them automatically (client certificates), any page could therefore read and write what its visitor can
 * reach. Other clients send none of the checked headers.
 *
 * Allowed origins: this server, other members, localhost, and those listed in `--cors`. `*` does not count here: it only lets pages read
 * replies to requests that carry their own credentials.
 *
 * Sources: https://fetch.spec.whatwg.org/#origin-header, https://www.w3.org/TR/fetch-metadata/
 */
import type { ApiReply } from "./exchange.ts";
import { foreignPageReply } from "./pages.ts";

/** The parts of a request that identify the page that sent it, if any. */
export interface PageRequest {
  readonly method: string;
  readonly path: string;
  /** @param name in lower case */
  header(name: string): string | undefined;
  /** See `Credentials`. */
  readonly certificateName?: string | undefined;
}

/** What the guard has to know about the store. */
export interface GuardedSite {
  /** Whether authentication is on, so that requests without credentials have no permissions. */
  readonly hasUsers: () => boolean;
  /** Client URLs of all members. Their consoles send requests to each other. */
  readonly clientUrls: () => readonly string[];
}

export interface PageGuardOptions extends GuardedSite {
  readonly origins: ReadonlySet<string>;
  /** Whether a host allowlist is enforced, which rules out DNS rebinding. */
  readonly hostsAreKnown: boolean;
  /** The setting that allows further origins, for error messages. */
  readonly setting: string;
}

export class PageGuard {
  readonly #options: PageGuardOptions;

  constructor(options: PageGuardOptions) {
    this.#options = options;
  }

  /** Whether requests need no credentials, so that pages are checked. */
  get isOpen(): boolean {
    return !this.#options.hasUsers();
  }

  /** @returns the refusal, or undefined if the request may continue */
  refuse(request: PageRequest): ApiReply | undefined {
    const origin = request.header("origin");
    const site = request.header("sec-fetch-site");
    if (origin === undefined && site === undefined) return undefined; // not a browser, or a page of the server itself
    if (!this.isOpen && !isKnownByCertificate(request)) return undefined;
    if (site === "same-origin" || site === "none") return undefined;
    // Without an origin, it is a followed link, an image, a script or a frame.
    const from = origin ?? (isFollowedLink(request) ? undefined : (originOf(request.header("referer") ?? "") ?? "null"));
    if (from === undefined || this.#isAllowed(from, request)) return undefined;
    return foreignPageReply(request.path, from, this.#options.setting);
  }

  #isAllowed(origin: string, request: PageRequest): boolean {
    const { origins, clientUrls, hostsAreKnown } = this.#options;
    if (origins.has(origin)) return true;
    if (!URL.canParse(origin)) return false; // "null": a sandboxed frame or a file
    const { protocol, host, hostname } = new URL(origin);
    if (isLoopback(hostname)) return true;
    // DNS rebinding makes a foreign page same-origin. It is impossible over TLS, and for names outside the public DNS.
    const isSameHost = host === request.header("host") || host === request.header("x-forwarded-host");
    if (isSameHost && (protocol === "https:" || hostsAreKnown || isLocalName(hostname))) return true;
    return clientUrls().some((url) => originOf(url) === origin);
  }
}

/** Whether a browser has identified its user by a certificate, which it does for every page. */
function isKnownByCertificate(request: PageRequest): boolean {
  return (request.certificateName ?? "") !== "" && request.header("authorization") === undefined;
}

function isFollowedLink(request: PageRequest): boolean {
  const isRead = request.method === "GET" || request.method === "HEAD";
  return isRead && request.header("sec-fetch-mode") === "navigate" && request.header("sec-fetch-dest") === "document";
}

function originOf(url: string): string | undefined {
  return URL.canParse(url) ? new URL(url).origin : undefined;
}

/** @param name as in a URL */
function isLoopback(name: string): boolean {
  return name === "localhost" || name.endsWith(".localhost") || name === "[::1]" || /^127\.\d+\.\d+\.\d+$/.test(name);
}

/** Endings that the public DNS does not resolve (RFC 6761, RFC 6762, RFC 8375, and ICANN's resolutions of 2018 and 2024). */
const LOCAL_SUFFIXES = /\.(local|internal|home\.arpa|test|corp|home|lan)$/;

/** Whether no outside party can control what a host name resolves to. @param name as in a URL */
export function isLocalName(name: string): boolean {
  return name.startsWith("[") || /^\d+\.\d+\.\d+\.\d+$/.test(name) || !name.includes(".") || LOCAL_SUFFIXES.test(name);
}
