/**
 * Without authentication, a member serves only its own machine, like Redis in protected mode. Required certificates count as
 * authentication, and the operator can lift the rule with `ALLOW_NONE_AUTHENTICATION=yes`.
 *
 * Only loopback counts as this machine, because address translation can give outside connections any of its other addresses.
 */
import { hostName } from "../core/api/http/access.ts";
import { isLocalName } from "../core/api/http/page-guard.ts";
import { QuorateError, errNoLeader } from "../core/errors.ts";
import type { Exposure } from "../core/replica/cluster/member-facts.ts";
import type { Replica } from "../core/replica/replica.ts";
import { parseClientUrl } from "./config/client-url.ts";
import { ConfigError } from "./config/config-error.ts";
import type { Settings } from "./config/settings.ts";
import { hasProtectedNamespace } from "./namespace-protection.ts";
import { clock } from "./timing.ts";
import type { ListenerTls } from "./tls/listener-tls.ts";

export const CONSENT = "ALLOW_NONE_AUTHENTICATION";

type Environment = Readonly<Record<string, string | undefined>>;

const SET_PASSWORD = "restart it with ETCD_ROOT_PASSWORD (in startServer, rootPassword) set to a password for the user root";
const ONLY_OWN_MACHINE =
  "authentication is off, so this member serves only its own machine, over loopback: " +
  `${SET_PASSWORD}, or with ${CONSENT}=yes to let everyone who reaches it read and write`;
const HAS_PROTECTED_NAMESPACE = `a namespace has authentication but the default store has none, so this member serves only its own machine: ${SET_PASSWORD}`;
const FOREIGN_HOST =
  "authentication is off, so this member accepts only local host names, against DNS rebinding by web pages: " +
  `${SET_PASSWORD}, or list all its names in --host-whitelist, including 127.0.0.1 and localhost`;
const PEER_REMEDY =
  "use https with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, " +
  `or set ${CONSENT}=yes if only members can reach the peer port`;

/** There may be thousands of namespaces, too many to look at for each request. */
const NAMESPACE_SCAN_MS = 1_000;

const PROBE = /^\/(?:health|version|(?:livez|readyz)(?:\/\w+)?)$/;

/** Whether the operator accepts that other machines use this member without authentication. */
export const hasConsent = (environment: Environment): boolean => /^(?:yes|true|1)$/i.test(environment[CONSENT]?.trim() ?? "");

/** @param address a host name, or an IP address with or without a port */
const isLoopback = (address: string): boolean => /^(?:localhost|::1|(?:(?:::ffff:)?127(?:\.\d+){3}|\[::1\])(?::\d+)?)$/.test(address);

/** Whether other machines can connect to a listen URL. The file of a Unix socket has permissions of its own. */
export function isExposed(url: string): boolean {
  const { host, socket } = parseClientUrl(url);
  return socket === undefined && !isLoopback(host);
}

/** The connection of a request. */
export interface Client {
  /** Undefined for a Unix socket, and for the server of a host program, which decides itself whom it admits. */
  readonly from: string | undefined;
  readonly isSecure: boolean;
}

export interface ProtectedModeOptions {
  readonly settings: Settings;
  readonly hasConsent: boolean;
  /** Whether TLS connections need a client certificate. */
  readonly requiresCertificate: boolean;
  /** Whether authentication is on in the default store, which then guards all namespaces too. */
  readonly hasUsers: () => boolean;
  readonly hasProtectedNamespace: () => boolean;
  /** The advertised client URLs of all members. */
  readonly clientUrls: () => readonly string[];
}

/** Creates the rules for a running member. */
export function protectedModeOf(
  settings: Settings,
  replica: Replica,
  tls: ListenerTls | undefined,
  environment: Environment,
): ProtectedMode {
  let cached = { atMs: -Infinity, value: false };
  return new ProtectedMode({
    settings,
    hasConsent: hasConsent(environment),
    requiresCertificate: tls?.requiresCertificate === true,
    hasUsers: () => replica.store.auth.enabled,
    hasProtectedNamespace: () => {
      const atMs = clock.monotonicMs();
      if (atMs - cached.atMs >= NAMESPACE_SCAN_MS) cached = { atMs, value: hasProtectedNamespace(replica) };
      return cached.value;
    },
    clientUrls: () => replica.members().flatMap(({ clientUrls }) => clientUrls),
  });
}

/** Decides who may use the client ports. */
export class ProtectedMode {
  /** Until then, the member may not know yet that authentication is on, so refused clients are told to try again. */
  hasCaughtUp = false;
  readonly #options: ProtectedModeOptions;

  constructor(options: ProtectedModeOptions) {
    this.#options = options;
  }

  /** Checks a client of a store that has no authentication of its own. @returns undefined if it is served */
  refuse(client: Client): QuorateError | undefined {
    return this.#errorOf(this.#reasonAgainst(client));
  }

  /** Like `refuse` for HTTP, where probes are always served, and the browser on this machine may act for a foreign page. */
  refuseHttp(request: Client & { readonly path: string; header(name: string): string | undefined }): QuorateError | undefined {
    const { hasUsers, hasConsent } = this.#options;
    if (hasUsers() || request.from === undefined) return undefined;
    const isForeign = !hasConsent && !request.isSecure && !this.#isOwnName(request.header("host") ?? "");
    const reason = this.#reasonAgainst(request) ?? (isForeign ? FOREIGN_HOST : undefined);
    return reason === undefined || PROBE.test(request.path) ? undefined : this.#errorOf(reason);
  }

  /** Why other machines are refused at one of the listen URLs. @returns undefined if they are served, or cannot connect */
  get refusal(): string | undefined {
    return this.#remoteClients.map((client) => this.#reasonAgainst(client)).find((reason) => reason !== undefined);
  }

  /** See `MemberFacts.exposure`. */
  get exposure(): Exposure | undefined {
    if (this.#remoteClients.length === 0) return undefined;
    if (this.#remoteClients.every((client) => this.#isAuthenticated(client))) return "authenticated";
    return this.refusal === undefined ? "open" : "refused";
  }

  /** A client on another machine for each listen URL that it can reach. */
  get #remoteClients(): Client[] {
    const { "listen-client-urls": urls, "listen-client-http-urls": httpUrls = [] } = this.#options.settings;
    return [...urls, ...httpUrls].filter(isExposed).map((url) => ({ from: "another machine", isSecure: parseClientUrl(url).secure }));
  }

  #isAuthenticated({ isSecure }: Client): boolean {
    return this.#options.hasUsers() || (isSecure && this.#options.requiresCertificate);
  }

  #reasonAgainst(client: Client): string | undefined {
    const { hasProtectedNamespace, hasConsent } = this.#options;
    if (client.from === undefined || isLoopback(client.from) || this.#isAuthenticated(client)) return undefined;
    // Whoever reaches an open default store can make themselves the administrator of all namespaces.
    if (hasProtectedNamespace()) return HAS_PROTECTED_NAMESPACE;
    return hasConsent ? undefined : ONLY_OWN_MACHINE;
  }

  #errorOf(reason: string | undefined): QuorateError | undefined {
    if (reason === undefined) return undefined;
    return this.hasCaughtUp ? new QuorateError("permissionDenied", "permissionDenied", reason) : errNoLeader();
  }

  /** Whether a `Host` header has a name that no outsider controls, or that the operator has configured. */
  #isOwnName(header: string): boolean {
    const name = hostName(header).toLowerCase().replace(/\.$/, "");
    if (header.startsWith("[") || isLocalName(name) || name.endsWith(".localhost")) return true;
    const { "host-whitelist": listed, "namespace-host-suffix": suffix } = this.#options.settings;
    if (listed.includes(name) || (suffix !== undefined && `.${name}`.endsWith(`.${suffix.toLowerCase().replace(/^\./, "")}`))) return true;
    return this.#options.clientUrls().some((url) => URL.parse(url)?.hostname === name);
  }
}

/** Whether the peer port is closed to other machines, because anyone who reached it could act as a member. */
function admitsOnlyLocalPeers(settings: Settings, environment: Environment): boolean {
  return settings["peer-trusted-ca-file"] === undefined && !hasConsent(environment);
}

/** @returns a check of each connection to the peer port, which gives the reason to refuse it */
export function peerGuard(settings: Settings, environment: Environment): (remote: string) => string | undefined {
  const isClosed = admitsOnlyLocalPeers(settings, environment);
  return (remote) => (isClosed && !isLoopback(remote) ? `another machine without a certificate: ${PEER_REMEDY}` : undefined);
}

/** @throws ConfigError if the member expects peers from other machines, which `peerGuard` would all refuse */
export function checkPeerAccess(settings: Settings, environment: Environment): void {
  const exposed = settings["listen-peer-urls"]?.find(isExposed);
  if (exposed === undefined || !settings["initial-advertise-peer-urls"].some(isExposed)) return;
  if (admitsOnlyLocalPeers(settings, environment))
    throw new ConfigError(`anyone who reaches ${exposed} (--listen-peer-urls) could act as a member: ${PEER_REMEDY}`);
}
