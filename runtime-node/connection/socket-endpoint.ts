/**
 * Unix socket endpoints: `unix://PATH` and `unixs://PATH`. The client library accepts only HTTP URLs, so the socket path is encoded as a
 * host name, which `nodeFetch` decodes.
 */

const ENDPOINT = /^unix(s?):\/\/([^?#]+)$/s;
/** A name that cannot be a host: RFC 2606. */
const HOST = /^(https?:\/\/)([0-9a-f]+)\.socket\.invalid(?=\/|$)/;

/** Whether an endpoint is a Unix socket. */
export const isSocketEndpoint = (endpoint: string): boolean => ENDPOINT.test(endpoint);

/** Encodes a Unix socket endpoint as an HTTP URL; undefined for other endpoints. */
export function urlOfSocket(endpoint: string): string | undefined {
  const [, tls, path] = ENDPOINT.exec(endpoint) ?? [];
  return path === undefined ? undefined : `http${tls}://${Buffer.from(path).toString("hex")}.socket.invalid`;
}

/** The destination of a request. @param url its host may encode a socket path */
export function destinationOf(url: string): { readonly url: string; readonly socketPath?: string } {
  const [whole = "", scheme, path] = HOST.exec(url) ?? [];
  if (path === undefined) return { url };
  return { url: `${scheme}localhost${url.slice(whole.length)}`, socketPath: Buffer.from(path, "hex").toString() };
}
