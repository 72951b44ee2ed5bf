/**
 * The table of all routes, found by method and path: exact paths first, then the longest prefix. Each route counts its replies for the metrics.
 */
import { CODES } from "../../errors.ts";
import type { ApiReply, Handler, Route } from "./exchange.ts";
import { Histogram, REQUEST_SECONDS } from "../histogram.ts";
import { overloadedReply } from "./pages.ts";
import { FREE_BYTES, withReservation } from "../../flow/memory-budget.ts";
import { Router } from "./router.ts";
import { decodePath } from "./url-path.ts";

/** Known methods. All others are counted as `other`, so that the number of labels is bounded. */
export const METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]);

export interface TableRoute {
  /** As declared. Metrics use it as a label, so the number of labels is bounded by the number of routes. */
  readonly path: string;
  readonly kind: Route["kind"];
  readonly handle: Handler;
  readonly appliesCondition: Route["appliesCondition"];
  /** Number of replies by status. */
  readonly replies: Map<number, number>;
  /** Number of v3 errors by gRPC code, which the status does not always determine. */
  readonly codes: Map<number, number>;
  /** Durations from the complete request to the reply, by method. Streams and requests that wait are not included. */
  readonly seconds: Map<string, Histogram>;
  /** Durations of failed requests only. */
  readonly failedSeconds: Histogram;
}

/** Whether the client waits for something to happen, so that the duration says nothing about the server. */
export function isWait({ kind }: Pick<Route, "kind">, { query }: { readonly query: string }): boolean {
  return kind === "waiting" || query.includes("wait");
}

/** Matches both error formats of the gateway. Quotes inside a message are escaped, so they cannot match. */
const CODE = /"code":(\d+)/;

/** Counts a reply. @param seconds duration of the request; undefined if unknown */
export function countReply(
  route: TableRoute,
  request: { readonly method: string; readonly query: string },
  { status, body }: ApiReply,
  seconds: number | undefined,
): void {
  const { replies, seconds: durations } = route;
  replies.set(status, (replies.get(status) ?? 0) + 1);
  if (status >= 400 && typeof body === "string" && route.path.startsWith("/v3")) {
    const code = Number(CODE.exec(body)?.[1] ?? CODES.unknown);
    route.codes.set(code, (route.codes.get(code) ?? 0) + 1);
  }
  if (seconds === undefined || typeof body !== "string" || isWait(route, request)) return;
  const name = METHODS.has(request.method) ? request.method : "other";
  let histogram = durations.get(name);
  if (histogram === undefined) durations.set(name, (histogram = new Histogram(REQUEST_SECONDS)));
  histogram.observe(seconds);
  if (status >= 400) route.failedSeconds.observe(seconds);
}

const newCounts = (): Pick<TableRoute, "replies" | "codes" | "seconds" | "failedSeconds"> => ({
  replies: new Map(),
  codes: new Map(),
  seconds: new Map(),
  failedSeconds: new Histogram(REQUEST_SECONDS),
});

/** Reserves memory for the body while the handler runs, since it may wait for a leader, a password check or the scheduler. */
export const withinBudget =
  (handle: Handler): Handler =>
  (request) =>
    request.body.length <= FREE_BYTES
      ? handle(request)
      : (withReservation(request.requestBudget, request.body.length, () => handle(request)) ?? overloadedReply(request.path));

export class RouteTable {
  readonly #router = new Router<TableRoute>();
  readonly #all: TableRoute[] = [];
  readonly #counting: RouteTable | undefined;
  #lazyRoutes: (() => readonly Route[]) | undefined;

  /**
   * @param counting a table that also counts the replies of this one, for routes that both have. Default: there is none
   * @param lazyRoutes builds further routes when a request first matches none of `routes`, so no wildcard of those may cover them
   */
  constructor(routes: readonly Route[], counting?: RouteTable, lazyRoutes?: () => readonly Route[]) {
    this.#counting = counting;
    this.#lazyRoutes = lazyRoutes;
    for (const route of routes) this.#add(route);
  }

  /** Adds the lazy routes, once. */
  #complete(): Router<TableRoute> {
    for (const route of this.#lazyRoutes?.() ?? []) this.#add(route);
    this.#lazyRoutes = undefined;
    return this.#router;
  }

  #add(route: Route): void {
    const counting = this.#counting;
    const { path, kind, handle, appliesCondition } = route;
    const known = counting === undefined ? undefined : counting.#declared(route);
    const { replies, codes, seconds, failedSeconds } = known ?? newCounts();
    const made: TableRoute = { path, kind, handle: withinBudget(handle), appliesCondition, replies, codes, seconds, failedSeconds };
    this.#router.add(route.method, path, made);
    this.#all.push(made);
  }

  /** Finds a route by the path that it was declared with. */
  #declared({ method, path }: Route): TableRoute | undefined {
    const found = this.#complete().find(method, path);
    return found?.path === path ? found : undefined;
  }

  /** @param path as sent, without the query */
  find(method: string, path: string): TableRoute | undefined {
    const decoded = path.includes("%") ? decodePath(path) : undefined;
    // etcd decodes paths before it looks them up: `/%763/kv/put` is `/v3/kv/put`. It decodes only once.
    const wanted = decoded !== undefined && /^\/v[23][^%]*$/.test(decoded) ? decoded : path;
    return this.#router.find(method, wanted) ?? this.#complete().find(method, wanted);
  }

  /** Whether the path exists for another method. */
  knows(path: string): boolean {
    return this.#complete().hasExact(path);
  }

  all(): readonly TableRoute[] {
    this.#complete();
    return this.#all;
  }
}
