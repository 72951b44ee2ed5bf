/**
 * The public Hono app of a store. It has a route for each v1 operation, also below `/ns/:ns`, and a catch-all route for the other APIs.
 * Every handler passes its request to the HTTP pipeline, so a request gets the same response with and without Hono.
 *
 * Hono runs handlers in the order in which they were added, but users get this app with the store's routes already in it. The app
 * therefore keeps those routes last, and middleware and routes that are added later run before them.
 */
import { type Context, type Env, Hono, type HonoRequest } from "hono";
import { TrieRouter } from "hono/router/trie-router";
import { type Bytes, toUint8Array } from "../../bytes/bytes.ts";
import { BufferedResponse } from "../http/buffered-response.ts";
import type { DeferredRequest } from "../http/deferred-request.ts";
import type { ApiReply, ApiRequest } from "../http/exchange.ts";
import { atPath, pathAndQuery, withBase } from "../http/exchange-fetch.ts";
import { internalErrorReply } from "../http/pages.ts";
import { faultProblem } from "../http/problem.ts";
import { description } from "../v1/framework/description.ts";
import { type HonoSchema, honoPath } from "../v1/framework/hono-schema.ts";
import { OPERATIONS, type V1Operation } from "../v1/operations.ts";
import { deferRaw, stillDeferred } from "./defer-raw.ts";
import { BODY_LOST, cacheBytesFirst, withOriginalBody } from "./original-body.ts";
import { routePathOf } from "./route-path.ts";

/** The Hono app of a store. `hc<QuorateApp>(url)` is a typed client for the v1 API. */
export type QuorateApp<E extends Env = {}> = Hono<E, HonoSchema<V1Operation | typeof description>>;

/** Handles a request whose path is relative to the mount point. */
type StoreHandler<E extends Env> = (request: Request, env: E["Bindings"], context: Context<E>) => Response | Promise<Response>;

/** Hono takes the first match, so literal segments must precede parameters. `{` sorts after all their characters. */
const ORDERED = [...OPERATIONS, description].sort((a, b) => Number(a.path > b.path) - Number(a.path < b.path));

const STORE_ROUTES = [
  ...["", "/ns/:ns"].flatMap((prefix) => ORDERED.map(({ method, path }) => ({ method, path: prefix + honoPath(path) }))),
  { method: "ALL", path: "/*" },
];

const mounts = new WeakMap<Request, string>();

/** Returns the mount point through which a request reached the store, such as `/store`; empty if the app is not mounted. */
export const mountOf = (request: Request): string => mounts.get(request) ?? "";

/** Whether middleware or routes were added to an app from `mountable`. Cheap enough to call for every request. */
export const hasUserHandlers = (app: Pick<Hono, "routes">): boolean => app.routes.length > STORE_ROUTES.length;

/** Whether one of those handlers may guard the store: it was added for all methods, as by `use`, or takes `next`. */
export function hasMiddleware({ routes }: Pick<Hono, "routes">): boolean {
  // The first handler is the app's own, and those of the store are last.
  return routes.slice(1, -STORE_ROUTES.length).some(({ method, handler }) => method === "ALL" || handler.length > 1);
}

/**
 * Creates the app. It serves requests by itself, or as part of another app: `outer.route("/store", mountable(handle))`.
 * @param onError logs an error that middleware threw. Default: Hono prints it
 * @param handleDeferred replaces `handle` for a `DeferredRequest` whose `Request` no middleware has needed
 */
export function mountable<E extends Env = {}>(
  handle: StoreHandler<E>,
  onError?: (error: Error, request: Pick<ApiRequest, "method" | "path">) => void,
  handleDeferred?: (request: DeferredRequest, env: E["Bindings"]) => Promise<Response>,
): QuorateApp<E> {
  const app: Hono<E> = new Hono<E>({ router: lazyRouter(() => app.routes) });
  for (const { method, path } of STORE_ROUTES) {
    app.on(method, path, async (context) => {
      const deferred = stillDeferred(context.req);
      const isDirect = deferred !== undefined && handleDeferred !== undefined && routePathOf(context.req) === path;
      return respond(context, await (isDirect ? handleDeferred(deferred, context.env) : forward(context, path, handle)));
    });
  }
  // Installed with the first handler of the user, so that it costs nothing without one.
  const firstRoute = app.use((context, next) => (deferRaw(context.req), cacheBytesFirst(context, next))).routes.pop()!;
  // `outer.route()` copies this array in order, and apps from `basePath()` share it, so the array itself has to keep the order.
  const { routes } = app;
  Object.defineProperty(routes, "push", {
    value: (...added: Hono["routes"]): number => {
      if (routes.length === STORE_ROUTES.length) routes.unshift(firstRoute);
      routes.splice(-STORE_ROUTES.length, 0, ...added);
      return routes.length;
    },
  });
  if (onError === undefined) return app;
  return app.onError((error, context) => {
    const { method, path } = context.req;
    // Not `instanceof HTTPException`: it may be from another copy of Hono.
    const isHttp = "getResponse" in error;
    if (!isHttp) onError(error, { method, path });
    void context.res; // keeps the headers that middleware has set, as in `respond`
    context.header("content-length", undefined); // of a response that this one replaces
    return isHttp ? error.getResponse() : errorResponse(internalErrorReply(path));
  });
}

/**
 * Builds Hono's router from the route list at the first request after a change. Hono's default router rejects additions after its first
 * request, and a server may already be handling requests when its owner adds middleware.
 */
function lazyRouter(routes: () => Hono["routes"]): Hono["router"] {
  let router: Hono["router"] | undefined;
  return {
    name: "TrieRouter",
    add: () => void (router = undefined),
    match(method, path) {
      if (router === undefined) {
        router = new TrieRouter();
        for (const route of routes()) router.add(route.method, route.path, [route.handler, route]);
      }
      return router.match(method, path);
    },
  };
}

/** Removes the mount point from the path and passes the request to the store. */
async function forward<E extends Env>(context: Context<E>, ownPath: string, handle: StoreHandler<E>): Promise<Response> {
  const request = await withOriginalBody(context);
  if (request === undefined) return errorResponse(faultProblem(500, "internal", BODY_LOST));
  const segments = pathAndQuery(request.url).path.split("/");
  const depth = mountDepth(context.req, ownPath, segments);
  if (depth === 0) return handle(request, context.env, context);
  const inner = atPath(request, `/${segments.slice(depth + 1).join("/")}`);
  const mount = segments.slice(0, depth + 1).join("/");
  mounts.set(inner, mount);
  return withBase(await handle(inner, context.env, context), mount);
}

/** Makes the store's response get the headers that middleware has set. */
function respond(context: Context, response: Response): Response {
  if (context.req.routeIndex === 0) return response;
  // Once `res` has been read, Hono copies our response and adds those headers. The copy's headers are mutable, unlike those of a response
  // from a Durable Object.
  const { headers } = context.res;
  if (context.finalized || !(response instanceof BufferedResponse)) return response;
  // That copy would turn the body into a stream.
  headers.forEach((value, name) => {
    if (name === "set-cookie") response.headers.append(name, value);
    else if (name !== "content-type") response.headers.set(name, value);
  });
  context.res = undefined;
  context.res = response;
  return response;
}

/** Converts one of the store's error replies, whose bodies are never streams. */
const errorResponse = ({ status, headers, body }: ApiReply): Response => new Response(toUint8Array(body as Bytes), { status, headers });

/** One part of a route: a parameter with a pattern, such as `:path{.+}`, or any other segment. */
const ROUTE_PART = /:([^/{]+)\{.*?\}(?=\/|$)|[^/]+/g;

/**
 * Counts the path segments that the mount point has matched.
 * @param ownPath path of the matched route before mounting
 * @param segments of the path as it was sent; the first is empty
 */
function mountDepth(request: HonoRequest, ownPath: string, segments: readonly string[]): number {
  let depth = 0;
  for (const [, name] of routePathOf(request).slice(0, -ownPath.length).matchAll(ROUTE_PART)) {
    // A pattern can match several segments. Its value is decoded, so it also has the slashes that were sent as %2F.
    let remaining = name === undefined ? 1 : (request.param(name) ?? "").split("/").length;
    while (remaining > 0) remaining -= (segments[++depth] ?? "").split(/%2f/i).length;
  }
  return depth;
}
