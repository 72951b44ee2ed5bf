/** Translates a URL at an instance into a path at the gateway. */

/** What a server calls its own machine. */
const OWN_MACHINE = new Set(["localhost", "127.0.0.1", "[::1]", "0.0.0.0", "[::]"]);

/** The addresses of one forwarded request. */
export interface Route {
  /** The host that the caller has used, if it is known. */
  readonly publicHost: string | null;
  /** Where the request was sent. */
  readonly sentUrl: string;
  /** The instance that has responded. */
  readonly target: { readonly url: string };
  /** The instances of its service. */
  readonly instances: readonly { readonly url: string }[];
}

/** Returns other locations unchanged. A path needs no public scheme, which a gateway behind a TLS proxy may not know. */
export function publicLocation(location: string, { publicHost, sentUrl, target, instances }: Route): string {
  if (!URL.canParse(location, sentUrl)) return location;
  const url = new URL(location, sentUrl);
  const isHttp = url.protocol === "http:" || url.protocol === "https:";
  if (!isHttp || url.host === publicHost) return location;
  // With another port, it may be a program on the user's machine.
  const isOwnAddress = OWN_MACHINE.has(url.hostname) && url.port !== "" && url.port === new URL(target.url).port;
  const instance = isOwnAddress ? target : [target, ...instances].find((one) => isAt(url, one.url));
  if (instance === undefined) return location;

  const base = new URL(instance.url);
  const path = withoutBasePath(url.pathname, base.pathname.replace(/\/$/, ""));
  // A browser would take what follows two slashes for a host.
  const prefix = path.startsWith("//") ? "/." : "";
  return prefix + path + withoutBaseQuery(url.search, base.search) + url.hash;
}

/** A service may combine its own host name with the forwarded scheme and that scheme's default port. */
function isAt({ hostname, port }: URL, instanceUrl: string): boolean {
  if (!URL.canParse(instanceUrl)) return false;
  const instance = new URL(instanceUrl);
  return hostname === instance.hostname && (port === instance.port || port === "");
}

function withoutBasePath(path: string, base: string): string {
  if (path === base) return "/";
  return path.startsWith(`${base}/`) ? path.slice(base.length) : path;
}

function withoutBaseQuery(query: string, base: string): string {
  if (query === base) return "";
  return query.startsWith(`${base}&`) ? `?${query.slice(base.length + 1)}` : query;
}
