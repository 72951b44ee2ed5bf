/** Opens the client, peer and metrics addresses of a member. */
import { GrpcServer } from "../adapters/grpc/grpc-server.ts";
import { type App, createMetricsApp, type AppDeps } from "../core/api/app/create-app.ts";
import type { Apis } from "./apis.ts";
import type { CleanupStack } from "./cleanup-stack.ts";
import { advertised, type ClientUrl, addressesOf } from "./config/client-url.ts";
import { keepAliveTimes } from "./config/config.ts";
import { hostOf, servesGrpc } from "./host.ts";
import { factsOf, fetchFallback } from "./http/fetch-fallback.ts";
import { HttpListener, type HttpListenerOptions } from "./http/http-listener.ts";
import { answerHttp2 } from "./http/http2-requests.ts";
import { WebSockets } from "./http/web-sockets.ts";
import { BODY_TIMEOUT_MS } from "./limits.ts";
import type { ServedNamespaces } from "./namespaces.ts";
import { throttleLog, throttleRefusals, type Refusal } from "./observability/log-throttle.ts";
import type { LocalMember } from "./open-member.ts";
import { clock, every } from "./timing.ts";
import type { ListenerTls } from "./tls/listener-tls.ts";
import type { Scheduler } from "../core/flow/scheduler.ts";

export interface Listeners {
  readonly http: readonly HttpListener[];
  readonly grpc: GrpcServer;
  /** `--listen-client-urls`, with the ports that the system chose. */
  readonly clientUrls: readonly ClientUrl[];
  /** The same for `--listen-client-http-urls`. */
  readonly httpUrls: readonly ClientUrl[];
}

/** Starts to accept connections, and advertises the client URLs to the cluster. */
export async function openListeners(local: LocalMember, apis: Apis, cleanup: CleanupStack): Promise<Listeners> {
  const { settings, limits, onNotice, room, buffers, tls, scheduler } = local;
  const {
    main: { served, sockets },
    namespaces,
    http: shared,
  } = apis;
  const listeners: HttpListener[] = [];
  const grpc = grpcServer(local, apis);
  local.shedders.push(grpc, { shed: () => listeners.reduce((ended, listener) => ended + listener.shed(), 0) });
  cleanup.defer(() => Promise.all([grpc.close(), ...listeners.map((listener) => listener.close())]));
  const webSockets = new WebSockets({ scheduler, sockets, access: served.access, buffers, every, onError: shared.onError, namespaces });
  cleanup.defer(() => webSockets.close());
  const onRefused = throttleRefusals(
    (refusal) => onNotice("warn", "refused a client connection", { ...refusal }),
    () => clock.monotonicMs(),
  );
  const onDropped = throttleLog(
    (reason, connections) => onNotice("warn", "closed new client connections at once", { connections, reason }),
    () => clock.monotonicMs(),
  );
  const common = { scheduler, connectionsMax: limits.max.connections, room, buffers, shared, listeners, onRefused, onDropped, tls };
  const forClients = { ...common, served, webSockets, namespaces };
  const onHttp2 = servesGrpc(hostOf(process.versions)) ? grpc.accept : undefined;
  const clientUrls = await listenOn({ ...forClients, urls: settings["listen-client-urls"], onHttp2 });
  const httpUrls = await listenOn({ ...forClients, urls: settings["listen-client-http-urls"] ?? [] });
  if (settings["listen-peer-urls"] !== undefined) await local.transport.listen();
  local.advertise(settings["advertise-client-urls"] ?? clientUrls.map(advertised));
  if (settings["listen-metrics-urls"] !== undefined) {
    await listenOn({ ...common, urls: settings["listen-metrics-urls"], served: createMetricsApp(shared) });
  }
  return { http: listeners, grpc, clientUrls, httpUrls };
}

interface ListenOptions {
  readonly urls: readonly string[];
  readonly served: App;
  /** For each address. */
  readonly connectionsMax: number;
  /** For all together. */
  readonly room: HttpListenerOptions["room"];
  readonly buffers: HttpListenerOptions["buffers"];
  readonly scheduler: Scheduler;
  readonly shared: Pick<AppDeps, "bodyBytesMax" | "onError">;
  /** New listeners are added to it. */
  readonly listeners: HttpListener[];
  readonly tls: ListenerTls | undefined;
  readonly onHttp2?: HttpListenerOptions["onHttp2"];
  readonly webSockets?: WebSockets;
  readonly namespaces?: ServedNamespaces | undefined;
  readonly onRefused: (refusal: Refusal) => void;
  readonly onDropped: (reason: string) => void;
}

/** Opens addresses. @returns them with the ports that the system has chosen */
async function listenOn(options: ListenOptions) {
  const { urls, served, connectionsMax, shared, listeners, tls, onHttp2, webSockets, namespaces, onRefused, onDropped } = options;
  const fallback = fetchFallback(served, shared.onError, tls);
  const listenerOf = (more: Pick<HttpListenerOptions, "tls" | "onTls">): HttpListener =>
    new HttpListener({
      scheduler: options.scheduler,
      table: served.table,
      access: served.access,
      bodyBytesMax: shared.bodyBytesMax,
      onError: shared.onError,
      connectionsMax,
      room: options.room,
      buffers: options.buffers,
      fallback,
      ...(onHttp2 === undefined ? {} : { onHttp2 }),
      ...(webSockets === undefined ? {} : { webSockets }),
      ...(namespaces === undefined ? {} : { namespaces }),
      ...more,
      onRefused,
      onDropped,
    });
  const bound: ClientUrl[] = [];
  for (const { plain, secure, ...at } of addressesOf(urls)) {
    const behindTls = secure && tls !== undefined ? listenerOf({ tls }) : undefined;
    const first =
      plain || behindTls === undefined
        ? listenerOf(behindTls === undefined ? {} : { onTls: (socket) => behindTls.take(socket) })
        : behindTls;
    const port = at.socket === undefined ? await first.listen(at.host, at.port) : await first.listenOnSocket(at.socket);
    listeners.push(first);
    if (behindTls !== undefined && behindTls !== first) {
      behindTls.shareAPort();
      listeners.push(behindTls);
    }
    if (plain) bound.push({ ...at, port, secure: false });
    if (secure) bound.push({ ...at, port, secure: true });
  }
  return bound;
}

function grpcServer(
  { settings, limits, logger, tls, buffers, scheduler }: LocalMember,
  { member, main, namespaces, http: shared }: Apis,
): GrpcServer {
  const { served } = main;
  return new GrpcServer({
    scheduler,
    member,
    ...main.grpc,
    maxRequestBytes: settings["max-request-bytes"],
    streamsMax: settings["max-concurrent-streams"],
    callsMax: limits.max.calls,
    bufferedBytesMax: limits.max.buffered_bytes,
    electionTimeoutMs: settings["election-timeout"],
    keepAlive: keepAliveTimes(settings),
    certificateNameOf: (socket) => tls?.certificateNameOf(socket),
    refusePage: (request) => served.access.refusePage(request),
    storeOf: (head) => namespaces?.ofCall(head),
    onOther: answerHttp2({ ...shared, served, namespaces, buffers, factsOf: (socket) => factsOf(socket, tls) }),
    isEndless: ({ method, path }) => {
      // Namespaces have the same routes.
      const within = namespaces === undefined ? path : path.replace(/^\/ns\/[^/?]*/, "");
      return served.table.find(method, within.split("?", 1)[0]!)?.kind === "stream";
    },
    bodyMs: BODY_TIMEOUT_MS,
    onInternalError: (error, source) => logger.error({ ...source, error }, "a gRPC call failed"),
  });
}
