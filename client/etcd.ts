/** Connects the client to etcd, which has no recipes of its own, so they run in the client. */
import { gatewayWire } from "./wire/etcd-gateway.ts";
import * as recipes from "./operations/recipes-for-etcd.ts";
import type { Wire } from "./wire/wire.ts";

/** Lets the client connect to an etcd server: pass the result as the `wire` option of `connect`. */
export function etcdWire(): Wire {
  return { ...gatewayWire(), recipes };
}
