/**
 * The `host` option of `server.listen` for a configured host. As in etcd, 0.0.0.0 means all addresses. Node takes it for IPv4 only, but
 * without a host it listens on both families, or on IPv4 where there is no IPv6.
 */
export const listenHost = (host: string | undefined): { readonly host?: string } =>
  host === undefined || host === "0.0.0.0" ? {} : { host };
