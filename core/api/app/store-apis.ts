/** Assembles all APIs of one store, so that runtimes only contain platform-specific wiring. */
import type { OnInternalError } from "../http/error-table.ts";
import { ETCD_VERSION } from "./create-app.ts";
import type { Route } from "../http/exchange.ts";
import { MemoryLimits } from "../../local-store/memory-limits.ts";
import { type V1Sockets, v1Routes, v1Sockets } from "../v1/routes.ts";
import { type V1Deps, v1Services } from "../v1/framework/services.ts";
import { checkNoAppDependsOn } from "../../leader/dependent-apps.ts";
import { endTokensOfPassword, revokeDeletedUser } from "../../leader/revoke-user.ts";
import { v2Routes } from "../v2/routes.ts";
import { StoreCounters } from "../v2/store-counters.ts";
import type { GatewayRelease } from "../v3/gateway/gateway-release.ts";
import { v3Routes } from "../v3/gateway/routes.ts";
import { type Service, type ServiceDeps, v3Services } from "../v3/services/services.ts";
import { WatchService } from "../v3/watch/watch.ts";

/** The same as in etcd. */
const WATCH_PROGRESS_MS = 10 * 60_000;

export interface StoreApisOptions extends Pick<
  ServiceDeps,
  "every" | "sha256" | "quotaBytes" | "onNotice" | "needsNamespaceUrls" | "checkAuthSwitch"
> {
  /** What the operations of v1 need. The other APIs need nearly the same. */
  readonly v1: V1Deps;
  /** Called if a handler of v3 throws an unexpected error. Default: as for v1. */
  readonly onInternalError?: OnInternalError;
  /** Interval at which idle watches that ask for it get the current revision. Default: ten minutes, as in etcd. */
  readonly watchProgressMs?: number;
  /** Whether `/v2` is served. Default: yes. */
  readonly hasV2?: boolean;
  /** The etcd release whose JSON the gateway emulates. Default: 3.4. */
  readonly release?: GatewayRelease | undefined;
}

export interface StoreApis {
  readonly routes: readonly Route[];
  /** Methods to serve over gRPC. */
  readonly services: readonly Service[];
  readonly watch: WatchService;
  readonly sockets: V1Sockets;
  /** Requests of the v2 API. */
  readonly v2Counters: StoreCounters;
}

/** `routes` has only those of v1. */
export interface LazyStoreApis extends StoreApis {
  /** Builds the routes of v2 and v3. */
  readonly etcdRoutes: () => readonly Route[];
}

export function storeApis(options: StoreApisOptions): StoreApis {
  const { etcdRoutes, ...apis } = lazyStoreApis(options);
  return { ...apis, routes: [...etcdRoutes(), ...apis.routes] };
}

/** For hosts with many stores: etcd's routes take more memory than all the rest, and most stores never use them. */
export function lazyStoreApis({ watchProgressMs = WATCH_PROGRESS_MS, hasV2 = true, ...options }: StoreApisOptions): LazyStoreApis {
  const v1 = { ...options.v1, memoryLimits: options.v1.memoryLimits ?? new MemoryLimits() };
  const etcd = { ...v1, ...options, version: ETCD_VERSION.server };
  const watch = new WatchService({ ...etcd, progressIntervalMs: watchProgressMs });
  const services = v3Services({
    ...etcd,
    checkNoAppDependsOn: (name) => checkNoAppDependsOn(v1Services(v1), name),
    revokeDeletedUser: (name) => revokeDeletedUser(v1Services(v1), name),
    endTokensOfPassword: (name) => endTokensOfPassword(v1Services(v1), name),
  });
  const v2Counters = new StoreCounters();
  const etcdRoutes = (): Route[] => [
    ...v3Routes({ ...etcd, services, watch }),
    ...(hasV2 ? v2Routes({ ...etcd, now: v1.wallMs, counters: v2Counters }) : []),
  ];
  return { routes: v1Routes(v1), etcdRoutes, services, watch, sockets: v1Sockets(v1), v2Counters };
}
