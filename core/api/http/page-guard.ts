/**
 * Refuses requests of web pages that have no business here. A browser sends a page's request from the machine and network of whoever looks
 * at the page. Where requests need no credentials, or the browser adds them by itself (client certificates), any page could therefore read
 * and write what its visitor can reach. Programs send none of the headers that are checked.
 *
 * Welcome are: the server's own pages, those of other members, of the visitor's machine, and of the origins that `--cors` names. `*` names
 * none: it allows pages to read replies to requests that carry their own credentials.
 *
 * Sources: https://fetch.spec.whatwg.org/#origin-header, https://www.w3.org/TR/fetch-metadata/
 */
import type { ApiReply } from "./exchange.ts";
import { foreignPageReply } from "./pages.ts";

/** What tells from which page a request comes, if from any. */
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
  /** Whether authentication is on, so that requests without credentials have no rights. */
  readonly hasUsers: () => boolean;
  /** Client URLs of all members. Their consoles send requests to each other. */
  readonly clientUrls: () => readonly string[];
}

export interface PageGuardOptions extends GuardedSite {
  readonly origins: ReadonlySet<string>;
  /** Whether only known host names get this far, so that a page cannot have changed the meaning of its own name. */
  readonly hostsAreKnown: boolean;
  /** How to name further origins. */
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
    // Without an origin, it is a link that somebody follows, or an image, a script or a frame.
    const from = origin ?? (isFollowedLink(request) ? undefined : (originOf(request.header("referer") ?? "") ?? "null"));
    if (from === undefined || this.#isWelcome(from, request)) return undefined;
    return foreignPageReply(request.path, from, this.#options.setting);
  }

  #isWelcome(origin: string, request: PageRequest): boolean {
    const { origins, clientUrls, hostsAreKnown } = this.#options;
    if (origins.has(origin)) return true;
    if (!URL.canParse(origin)) return false; // "null": a sandboxed frame or a file
    const { protocol, host, hostname } = new URL(origin);
    if (isThisMachine(hostname)) return true;
    // A page can have its name point to this server (DNS rebinding), and is then of the same origin. It cannot if the name is certified, or
    // not one of the public DNS.
    const isOwn = host === request.header("host") || host === request.header("x-forwarded-host");
    if (isOwn && (protocol === "https:" || hostsAreKnown || isLocalName(hostname))) return true;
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
function isThisMachine(name: string): boolean {
  return name === "localhost" || name.endsWith(".localhost") || name === "[::1]" || /^127\.\d+\.\d+\.\d+$/.test(name);
}

/** Endings that the public DNS does not resolve (RFC 6761, RFC 6762, RFC 8375, and ICANN's resolutions of 2018 and 2024). */
const LOCAL_ENDINGS = /\.(local|internal|home\.arpa|test|corp|home|lan)$/;

/** Whether nobody outside can decide where a host name points to. @param name as in a URL */
function isLocalName(name: string): boolean {
  return name.startsWith("[") || /^\d+\.\d+\.\d+\.\d+$/.test(name) || !name.includes(".") || LOCAL_ENDINGS.test(name);
}
