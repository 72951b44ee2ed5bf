/** Makes whatever answers requests a part of somebody's Hono app: `app.route("/store", mountable(answer))`. */
import { type Env, Hono, type HonoRequest } from "hono";
import { atPath, pathAndQuery, withBase } from "../http/exchange-fetch.ts";

/** The paths at which requests have found their store. */
const mounts = new WeakMap<Request, string>();

/** Returns the path at which the store is mounted that got this request, such as `/store`; empty if it is not mounted. */
export const mountOf = (request: Request): string => mounts.get(request) ?? "";

/** @param answer gets requests whose path begins below the one at which the app is mounted */
export function mountable<E extends Env>(answer: (request: Request, env: E["Bindings"]) => Response | Promise<Response>): Hono<E> {
  const app = new Hono<E>();
  app.all("*", async (context) => {
    const request = await withUnreadBody(context.req);
    const segments = pathAndQuery(request.url).path.split("/");
    const depth = mountDepth(context.req, segments);
    if (depth === 0) return answer(request, context.env);
    const inner = atPath(request, `/${segments.slice(depth + 1).join("/")}`);
    const mount = segments.slice(0, depth + 1).join("/");
    mounts.set(inner, mount);
    return withBase(await answer(inner, context.env), mount);
  });
  return app;
}

/** If middleware has read the body, Hono has a copy of it. */
async function withUnreadBody(request: HonoRequest): Promise<Request> {
  const { bodyUsed, url, method, headers, signal } = request.raw;
  return bodyUsed ? new Request(url, { method, headers, signal, body: await request.arrayBuffer() }) : request.raw;
}

/** One part of a route: a parameter with a pattern, such as `:path{.+}`, or any other segment. */
const ROUTE_PART = /:([^/{]+)\{.*?\}(?=\/|$)|[^/]+/g;

/**
 * Counts the path segments that the mount point has matched. It uses only public members of the request: the helpers of `hono/route` read
 * private state, and fail if the outer app is from another copy of Hono.
 * @param segments of the path as it was sent; the first is empty
 */
function mountDepth(request: HonoRequest, segments: readonly string[]): number {
  let depth = 0;
  for (const [, name] of request.routePath.replace(/\*$/, "").matchAll(ROUTE_PART)) {
    // A pattern can match several segments. Its value is decoded, so it also has the slashes that were sent as %2F.
    let remaining = name === undefined ? 1 : (request.param(name) ?? "").split("/").length;
    while (remaining > 0) remaining -= (segments[++depth] ?? "").split(/%2f/i).length;
  }
  return depth;
}
