/** The headers that a gateway adds and removes. */

/** What a gateway tells its services about the caller, and how it passes on their responses. */
export interface GatewayOptions {
  /**
   * Keeps the `Forwarded`, `X-Forwarded-*` and `X-Real-IP` headers of the request. Set it only if every request comes through a proxy that
   * replaces or removes all of them. Default false.
   */
  trustProxy?: boolean | undefined;
  /** IP address from which the request has come, to append to `X-Forwarded-For`. */
  clientAddress?: string | undefined;
  /**
   * On Node, forwards a compressed response without decompressing it. Code that reads `body` or copies the response then gets the
   * compressed bytes. Default false.
   */
  compressed?: boolean | undefined;
}

/** They describe one connection (RFC 9110 section 7.6.1). `Upgrade` is handled separately. */
const HOP_BY_HOP = /^(connection|keep-alive|proxy-(authenticate|authorization|connection)|te|trailer|transfer-encoding)$/;
/** Servers that turn headers into CGI variables do not distinguish `_` from `-`. */
const FORWARDED = /^(forwarded|x[-_]forwarded([-_].*)?|x[-_]real[-_]ip)$/;

/** Whether these are the headers of a WebSocket handshake. */
export const asksForWebSocket = (headers: Headers): boolean => headers.get("upgrade")?.toLowerCase() === "websocket";

/** Prepares the headers of an incoming request for an instance. @param called the URL of that request, unless only a path was given */
export function forwardHeaders(headers: Headers, called: URL | undefined, { trustProxy, clientAddress }: GatewayOptions): void {
  // Those that `Connection` names are kept, or a caller could remove a header that the gateway's middleware has set.
  deleteMatching(headers, HOP_BY_HOP);
  // Other upgrades, such as h2c, are offers that a server may ignore.
  if (!asksForWebSocket(headers)) headers.delete("upgrade");
  if (trustProxy !== true) deleteMatching(headers, FORWARDED);
  if (called && !headers.has("x-forwarded-host")) headers.set("x-forwarded-host", called.host);
  if (called && !headers.has("x-forwarded-proto")) headers.set("x-forwarded-proto", called.protocol.slice(0, -1));
  if (clientAddress) headers.append("x-forwarded-for", clientAddress);
}

/** Removes the headers of an instance's response that describe its connection. */
export function removeHopByHop(headers: Headers): void {
  const options = (headers.get("connection") ?? "").toLowerCase().split(/\s*,\s*/);
  deleteMatching(headers, { test: (name) => HOP_BY_HOP.test(name) || name === "upgrade" || options.includes(name) });
}

function deleteMatching(headers: Headers, pattern: Pick<RegExp, "test">): void {
  const names = [...headers.keys()].filter((name) => pattern.test(name));
  for (const name of names) headers.delete(name);
}
