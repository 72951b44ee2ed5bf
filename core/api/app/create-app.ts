/**
 * Combines the views into one table of routes, and builds a Hono app on it for runtimes with the Fetch API and for requests that a runtime
 * does not route directly. The app itself only adds pages for unknown paths.
 */
import { Hono } from "hono";
import { disableErrorStacks } from "../../errors.ts";
import type { Member } from "../../replica/member.ts";
import { Access, type AccessOptions } from "../http/access.ts";
import { EMPTY, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { ConnectionFacts, Route } from "../http/exchange.ts";
import { type FetchBinding, answerFetch, pathAndQuery, toResponse } from "../http/exchange-fetch.ts";
import { type HealthCounts, healthRoutes, onlyGet } from "./health.ts";
import type { Metrics } from "../metrics-port.ts";
import type { PageRequest } from "../http/page-guard.ts";
import { internalErrorReply } from "../http/pages.ts";
import { RouteTable } from "../http/route-table.ts";
import type { GatewayRelease } from "../v3/gateway/gateway-release.ts";
import { replyOfAccess, replyWithoutRoute } from "../http/unrouted.ts";

/** The etcd release whose API this server implements. Clients parse it and adapt to it. */
export const ETCD_VERSION = { server: "3.7.4", cluster: "3.7.0" } as const;

export interface AppDeps {
  readonly member: Member;
  /** Routes of the views: v1, v2, v3. */
  readonly routes: readonly Route[];
  /** Left out if `/metrics` is served elsewhere or not at all. */
  readonly metrics?: Metrics;
  readonly access: AccessOptions;
  /**
   * Where members serve pages that may use this one while authentication is off. Default: the client URLs in the list of members. A host
   * that learns them from requests must not take the word of a page for it.
   */
  readonly pageUrls?: () => readonly string[];
  /** See `RouteTable`. */
  readonly counting?: RouteTable;
  readonly bodyBytesMax: number;
  readonly onError: FetchBinding["onError"];
  readonly monotonicMs?: FetchBinding["monotonicMs"];
  /** Whose JSON `/health` and `/version` have. Default: 3.4. */
  readonly release?: GatewayRelease | undefined;
}

/** What a host can pass to `app.fetch` with the request. Without it, nothing is known about the connection. */
export interface FetchEnv {
  readonly Bindings: ConnectionFacts;
}

export interface App {
  readonly app: Hono<FetchEnv>;
  readonly table: RouteTable;
  readonly access: Access;
  readonly healthCounts: HealthCounts;
}

/** Creates the routes and the app of a store. */
export function createApp(deps: AppDeps): App {
  disableErrorStacks();
  const healthCounts: HealthCounts = { success: 0, failures: 0, checks: [] };
  const routes = [
    ...deps.routes,
    ...healthRoutes(deps.member, healthCounts, deps.release),
    versionRoute(deps.release),
    ...(deps.metrics === undefined ? [] : [metricsRoute(deps.metrics)]),
  ];
  const table = new RouteTable(routes, deps.counting);
  const { member } = deps;
  const access = new Access(deps.access, {
    hasUsers: () => member.store.auth.enabled,
    clientUrls: deps.pageUrls ?? (() => member.members().flatMap(({ clientUrls }) => clientUrls)),
  });
  let app: Hono<FetchEnv> | undefined;
  return {
    /** Made when it is needed: Node serves most requests without it. */
    get app() {
      app ??= honoApp(table, { access, bodyBytesMax: deps.bodyBytesMax, onError: deps.onError, monotonicMs: deps.monotonicMs });
      return app;
    },
    table,
    access,
    healthCounts,
  };
}

/** An app with only `/health`, `/livez`, `/readyz` and `/metrics`, for a separate address. It accepts any host name, as in etcd. */
export function createMetricsApp(deps: Omit<AppDeps, "routes"> & { readonly metrics: Metrics }): App {
  return createApp({ ...deps, access: { ...deps.access, hosts: ["*"] }, routes: [] });
}

function versionRoute(release: GatewayRelease = "3.4"): Route {
  const headers = Object.freeze({ "content-type": "application/json" });
  const { server, cluster } = ETCD_VERSION;
  const body = ascii(`{"etcdserver":"${server}","etcdcluster":"${cluster}"${release === "3.4" ? "" : `,"storage":"${cluster}"`}}`);
  return { method: "*", path: "/version", kind: "unary", handle: onlyGet(() => ({ status: 200, headers, body })) };
}

function metricsRoute(metrics: Metrics): Route {
  const headers = { "content-type": metrics.contentType };
  return {
    method: "*", // as in etcd
    path: "/metrics",
    kind: "unary",
    handle: async ({ method }) => ({ status: 200, headers, body: method === "HEAD" ? EMPTY : utf8Encode(await metrics.render()) }),
  };
}

function honoApp(table: RouteTable, binding: FetchBinding): Hono<FetchEnv> {
  const app = new Hono<FetchEnv>();
  app.use(async (context, next) => {
    const request = context.req.raw;
    const host = request.headers.get("host") ?? new URL(request.url).host;
    const connection: ConnectionFacts | undefined = context.env;
    const page: PageRequest = {
      method: request.method,
      path: pathAndQuery(request.url).path,
      header: (name) => (name === "host" ? host : (request.headers.get(name) ?? undefined)),
      certificateName: connection?.certificateName,
    };
    const reply = replyOfAccess(binding.access, page, connection?.isSecure === true);
    return reply === undefined ? next() : toResponse(reply, request, binding);
  });
  for (const path of new Set(table.all().map((route) => route.path))) {
    app.all(path, (context, next) => {
      const request = context.req.raw;
      // Hono also matches `/a` for `/a/*`, and decodes paths, so the table decides.
      const route = table.find(request.method, pathAndQuery(request.url).path);
      return route === undefined ? next() : answerFetch(route, request, binding, context.env);
    });
  }
  app.notFound((context) => {
    const request = context.req.raw;
    return toResponse(replyWithoutRoute(table, { method: request.method, ...pathAndQuery(request.url) }), request, binding);
  });
  app.onError((error, context) => {
    const request = context.req.raw;
    const { path } = pathAndQuery(request.url);
    binding.onError(error, { method: request.method, path });
    return toResponse(internalErrorReply(path), request, binding);
  });
  return app;
}
