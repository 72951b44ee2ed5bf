/**
 * Finds the route that Hono is running. Hono 5 replaces `req.routePath` with a helper in `hono/route`, which cannot be used here: the module
 * is missing before Hono 4.8, and it throws if the outer app is from another copy of Hono, such as the one on JSR.
 */
import type { Hono, HonoRequest } from "hono";

/** The result of Hono's public `Router.match`. */
type MatchResult = ReturnType<Hono["router"]["match"]>;

/** Returns the path of the current route, including its mount point, such as `/store/v1/locks/:name`. */
export function routePathOf(request: HonoRequest): string {
  const { routePath } = request as { readonly routePath?: string };
  if (routePath !== undefined) return routePath;
  // The request has the router's result under a symbol, which differs between copies of Hono.
  for (const key of Object.getOwnPropertySymbols(Object.getPrototypeOf(request))) {
    const result = Reflect.get(request, key) as MatchResult | undefined;
    const path = result?.[0]?.[request.routeIndex]?.[0]?.[1]?.path;
    if (typeof path === "string") return path;
  }
  throw new Error("this version of Hono is not supported, because its requests do not expose the matched route");
}
