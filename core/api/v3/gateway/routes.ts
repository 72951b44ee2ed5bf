/**
 * Routes of etcd's v3 JSON gateway, built from the tables of services: `/v3/…`, and `/v3beta/…` with the same meaning.
 *
 * Each prefix also has a fallback route for all other paths. Like etcd, it matches the decoded path in its shortest form: `/v3/kv/rang%65`
 * is `/v3/kv/range`, and `/v3//kv/range` is redirected with 301.
 */
import { ascii } from "../../../bytes/bytes.ts";
import { unreachable } from "../../../invariant.ts";
import { v3Error } from "./error-reply.ts";
import type { ApiReply, ApiRequest, Handler, Route } from "../../http/exchange.ts";
import { methodNotAllowedPage, textPage, unknownPathPage } from "../../http/pages.ts";
import { decodePath, redirectTo, redirectUnclean } from "../../http/url-path.ts";
import { isLocalRead } from "../../local-reads.ts";
import { repliesOf } from "./gateway-release.ts";
import { withTimeout } from "./grpc-timeout.ts";
import { bidiStreamHandler } from "./bidi-stream.ts";
import { methodsOfGateway } from "./legacy-access.ts";
import { serverStreamHandler } from "./server-stream.ts";
import type { Method, Service } from "../services/services.ts";
import { type JsonOptions, unaryHandler, waitingHandler } from "./unary.ts";
import { watchHandler } from "../watch/watch-json.ts";
import type { Every, WatchService } from "../watch/watch.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";

export interface V3Deps extends JsonOptions {
  readonly services: readonly Service[];
  readonly watch: WatchService;
  readonly every: Every;
  readonly scheduler: Scheduler;
}

/** The first one is the current one. */
const PREFIXES = ["/v3", "/v3beta"] as const;

/** etcd's message. */
const CERTIFICATE_IGNORED = textPage(
  400,
  "CommonName of client sending a request against gateway will be ignored and not used as expected\n",
);

/** Methods whose requests are read message by message as they arrive. */
const READS_STREAM: ReadonlySet<Method["kind"]> = new Set<Method["kind"]>(["watch", "bidiStream"]);

/**
 * Methods that only read. With `?serializable` they also accept basic authentication, as the v1 API does: these reads are for a cluster
 * without a leader, where nobody can log in.
 */
const ACCEPTS_PASSWORD = /^\/v3\/(kv\/range|cluster\/member\/list|maintenance\/(status|hashkv))$/;

export function v3Routes({ services, watch, every, scheduler, ...options }: V3Deps): Route[] {
  const routes: Route[] = [];
  /** By path. */
  const whole = new Map<string, Handler>();
  const streamed = new Map<string, Handler>();
  /** Paths in `whole` whose replies can take long. */
  const waiting = new Set<string>();
  const { release = "3.4" } = options;
  for (const method of services.flatMap((service) => (release === "3.4" ? methodsOfGateway(service) : service.methods))) {
    const handle = handlerOf(method, { watch, scheduler }, options);
    for (const path of method.paths) {
      (READS_STREAM.has(method.kind) ? streamed : whole).set(path, handle);
      if (method.kind === "waiting") waiting.add(path);
    }
  }
  for (const prefix of PREFIXES) {
    for (const [path, handle] of whole) {
      routes.push({ method: "POST", path: prefix + path, kind: waiting.has(path) ? "waiting" : "unary", handle });
    }
    for (const [path, handle] of streamed) routes.push({ method: "POST", path: prefix + path, kind: "stream", handle });
    routes.push({ method: "*", path: `${prefix}/*`, kind: "unary", handle: (request) => otherPath(request, prefix, whole, streamed) });
  }
  routes.push({ method: "*", path: "/v3", kind: "unary", handle: ({ method, query }) => redirectTo(ascii("/v3/"), method, query) });
  return routes.map((route) => {
    const handle = withTimeout(route.handle, route.kind, every);
    return { ...route, handle: repliesOf(authenticated(handle, options, ACCEPTS_PASSWORD.test(route.path)), release) };
  });
}

/** Authenticates a request before its handler runs. */
function authenticated(handle: Handler, { authenticator, onInternalError }: JsonOptions, acceptsPassword: boolean): Handler {
  return (request) => {
    if (authenticator.hasUserCertificate(request) && !usesOtherCredentials(request)) return CERTIFICATE_IGNORED;
    const hasPassword = acceptsPassword && isLocalRead(request) && /^basic /i.test(request.header("authorization") ?? "");
    const preparing = hasPassword ? authenticator.acceptPassword(request) : authenticator.prepare(request);
    if (preparing === undefined) return handle(request);
    return preparing.then(
      () => handle(request),
      (error: unknown) => v3Error(error, onInternalError, request),
    );
  };
}

/**
 * Whether a client declares that its certificate is only for TLS, and logs in or sends a token. A joining member does so, because its only
 * certificate usually has a common name. Clients of etcd do not send this header, and get etcd's refusal.
 */
function usesOtherCredentials(request: ApiRequest): boolean {
  if (request.header("quorate-ignore-certificate") !== "true") return false;
  return Boolean(request.header("authorization")) || request.path === "/v3/auth/authenticate";
}

function handlerOf(method: Method, { watch, scheduler }: Pick<V3Deps, "watch" | "scheduler">, options: JsonOptions): Handler {
  switch (method.kind) {
    case "unary":
      return unaryHandler(method, options);
    case "waiting":
      return waitingHandler(method, options);
    case "serverStream":
      return serverStreamHandler(method, options);
    case "bidiStream":
      return bidiStreamHandler(method, options, scheduler);
    case "watch":
      return watchHandler(watch, options.onInternalError, scheduler);
    default:
      return unreachable(method);
  }
}

/** Handles all other paths. Methods with streaming requests are only available under their exact path. */
function otherPath(
  request: ApiRequest,
  prefix: string,
  whole: ReadonlyMap<string, Handler>,
  streamed: ReadonlyMap<string, Handler>,
): ApiReply | Promise<ApiReply> {
  const path = decodePath(request.path);
  if (path === undefined) return unknownPathPage(request.path, false);
  const redirect = redirectUnclean(path, request);
  if (redirect !== undefined) return redirect;
  const name = path.slice(prefix.length);
  const handle = whole.get(name);
  if (handle === undefined) return unknownPathPage(path, streamed.has(name) && request.method !== "POST");
  return request.method === "POST" ? handle(request) : methodNotAllowedPage();
}
