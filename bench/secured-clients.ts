/** Connects to a store of secured-stores.ts, also from another process. */
import { Etcd3 } from "etcd3";
import { connect } from "../client/tiny.ts";
import type { Defer } from "./cleanup.ts";
import { type Operations, etcdOperations, quorateOperations, redisOperations } from "./load/production-operations.ts";
import { importPackage } from "./peers/packages.ts";

/** What a client needs to connect. It can be sent as JSON. */
export interface Access {
  readonly api: "quorate" | "etcd" | "redis";
  readonly url: string;
  /** The authority's certificate, as PEM. `fetch` has no option for it, so the process must also trust it by default. */
  readonly ca: string;
  /** Only for etcd. */
  readonly user?: string;
  /** A token for Quorate, and otherwise a password. */
  readonly secret: string;
  /** Only for Redis: sends concurrent commands together. Over TLS, Redis otherwise reads and syncs them nearly one by one. */
  readonly isPipelined?: boolean;
}

/** Creates the store's usual JavaScript client. */
export async function openClient({ api, url, ca, user, secret, isPipelined = false }: Access, defer: Defer): Promise<Operations> {
  if (api === "quorate") return quorateOperations(connect({ url, token: secret }));
  if (api === "etcd") {
    const etcd = new Etcd3({
      hosts: url.replace("127.0.0.1", "localhost"), // a TLS server name must not be an IP address
      credentials: { rootCertificate: Buffer.from(ca) },
      auth: { username: user!, password: secret },
      grpcOptions: { "grpc.use_local_subchannel_pool": 1 }, // a connection for each client
    });
    defer(() => etcd.close());
    return etcdOperations(etcd);
  }
  const [{ Redis }, { hostname, port }] = [await importPackage("ioredis"), new URL(url)];
  const redis = new Redis({ host: hostname, port: Number(port), password: secret, tls: { ca }, enableAutoPipelining: isPipelined });
  defer(() => redis.disconnect());
  return redisOperations(redis);
}
