/**
 * Endpoints that are Unix sockets: `unix://PATH` and `unixs://PATH`. The client library knows only URLs of HTTP, so that the path of the file
 * takes the place of a host in them, which `nodeFetch` reads again.
 */

const ENDPOINT = /^unix(s?):\/\/([^?#]+)$/s;
/** A name that cannot be a host: RFC 2606. */
const HOST = /^(https?:\/\/)([0-9a-f]+)\.socket\.invalid(?=\/|$)/;

/** Whether an endpoint is a Unix socket. */
export const isSocketEndpoint = (endpoint: string): boolean => ENDPOINT.test(endpoint);

/** The URL that stands for an endpoint; undefined if it is no Unix socket. */
export function urlOfSocket(endpoint: string): string | undefined {
  const [, tls, path] = ENDPOINT.exec(endpoint) ?? [];
  return path === undefined ? undefined : `http${tls}://${Buffer.from(path).toString("hex")}.socket.invalid`;
}

/** Where to send a request. @param url may have a host that stands for a socket */
export function placeOf(url: string): { readonly url: string; readonly socketPath?: string } {
  const [whole = "", scheme, path] = HOST.exec(url) ?? [];
  if (path === undefined) return { url };
  return { url: `${scheme}localhost${url.slice(whole.length)}`, socketPath: Buffer.from(path, "hex").toString() };
}
