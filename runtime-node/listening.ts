/** Opens the client, peer and metrics addresses of a member. */
import { GrpcServer } from "../adapters/grpc/grpc-server.ts";
import { createMetricsApp } from "../core/api/app/create-app.ts";
import { hasMiddleware } from "../core/api/app/mountable.ts";
import { QuorateError, errStopped, isQuorateError } from "../core/errors.ts";
import type { Apis } from "./apis.ts";
import type { CleanupStack } from "./cleanup-stack.ts";
import { advertised, type ClientUrl, addressesOf } from "./config/client-url.ts";
import { keepAliveTimes } from "./config/config.ts";
import { untilPeersAreAnswered, untilWritesEnd } from "./drain.ts";
import { hostOf, servesGrpc } from "./host.ts";
import { HttpListener, type HttpListenerOptions } from "../adapters/node-http/http-listener.ts";
import { answerHttp2 } from "../adapters/node-http/http2-requests.ts";
import { WebSockets } from "../adapters/node-http/web-sockets.ts";
import { LISTENER_TIMES } from "../adapters/node-http/limits.ts";
import { throttleLog, throttleRefusals } from "./observability/log-throttle.ts";
import type { MemberApp } from "./member-app.ts";
import type { LocalMember } from "./open-member.ts";
import { clock, every } from "./timing.ts";
import { refuseNamespaceCall } from "./namespaces.ts";

const BYPASSES_MIDDLEWARE = "gRPC is refused, because it would bypass the middleware of this server: use HTTP, or enable authentication";

export interface Listeners {
  readonly http: readonly HttpListener[];
  readonly grpc: GrpcServer;
  /** `--listen-client-urls`, or else `--listen-client-http-urls`, with the ports that the system chose. */
  readonly clientUrls: readonly ClientUrl[];
}

/** Starts to accept connections, and advertises the client URLs to the cluster. */
export async function openListeners(local: LocalMember, apis: Apis, app: MemberApp, cleanup: CleanupStack): Promise<Listeners> {
  const { settings, limits, onNotice, requestBudget, buffers, tls, scheduler } = local;
  const { pipeline } = app;
  const host = hostOf(process.versions);
  const listeners: HttpListener[] = [];
  const grpc = grpcServer(local, apis, app);
  local.shedders.push(grpc, { shed: () => listeners.reduce((ended, listener) => ended + listener.tracker.shed(), 0) });
  cleanup.defer(() => untilPeersAreAnswered(local));
  cleanup.defer(() => Promise.all([grpc.close(() => untilWritesEnd(local)), ...listeners.map((listener) => listener.close())]));
  // The listeners would wait for idle long polls. Writes come first, because they may still give some of them a result.
  cleanup.defer(() => void untilWritesEnd(local).then(() => apis.waits.end(errStopped())));
  const webSockets = new WebSockets({ pipeline, scheduler, buffers, every });
  cleanup.defer(() => webSockets.close());
  const onRefused = throttleRefusals(
    (refusal) => onNotice("warn", "refused a client connection", { ...refusal }),
    () => clock.monotonicMs(),
  );
  const onDropped = throttleLog(
    (reason, connections) => onNotice("warn", "closed new client connections at once", { connections, reason }),
    () => clock.monotonicMs(),
  );
  const common = {
    scheduler,
    connectionsMax: limits.max.connections,
    requestBudget,
    buffers,
    runtime: host.name,
    fastPath: settings["http-fast-path"],
    onRefused,
    onDropped,
    tls,
  };
  const forClients = { ...common, pipeline, webSockets };
  const onHttp2 = servesGrpc(host) ? grpc.accept : undefined;
  const grpcUrls = await listenOn(settings["listen-client-urls"], { ...forClients, onHttp2 }, listeners);
  const httpUrls = await listenOn(settings["listen-client-http-urls"] ?? [], forClients, listeners);
  const clientUrls = grpcUrls.length > 0 ? grpcUrls : httpUrls;
  if (settings["listen-peer-urls"] !== undefined) await local.transport.listen();
  local.advertise(settings["advertise-client-urls"] ?? clientUrls.map(advertised));
  if (settings["listen-metrics-urls"] !== undefined) {
    const metrics = app.createPipeline({ ...apis.http, store: createMetricsApp(apis.http) });
    await listenOn(settings["listen-metrics-urls"], { ...common, pipeline: metrics }, listeners);
  }
  return { http: listeners, grpc, clientUrls };
}

/** Opens addresses and adds their listeners to `listeners`. @returns the addresses with the ports that the system chose */
async function listenOn(urls: readonly string[], options: HttpListenerOptions, listeners: HttpListener[]): Promise<ClientUrl[]> {
  const create = (overrides: Partial<HttpListenerOptions>): HttpListener["acceptor"] => {
    const listener = new HttpListener({ ...options, ...overrides });
    listeners.push(listener);
    return listener.acceptor;
  };
  const bound: ClientUrl[] = [];
  for (const { plain, secure, ...at } of addressesOf(urls)) {
    // If a port has both schemes, the plain listener owns it and passes TLS connections on.
    const acceptor = create(plain ? { tls: undefined, onTls: secure ? create({}).sharePort() : undefined } : {});
    const port = await acceptor.listen(at.socket === undefined ? { host: at.host, port: at.port } : { path: at.socket });
    if (plain) bound.push({ ...at, port, secure: false });
    if (secure) bound.push({ ...at, port, secure: true });
  }
  return bound;
}

function grpcServer(
  { settings, limits, logger, tls, buffers, scheduler, guard }: LocalMember,
  { member, main, namespaces }: Apis,
  { pipeline, hono }: MemberApp,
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
    guardOpenStore: (client) => guard.refuse(client),
    storeOf: (head) => {
      const store = namespaces === undefined ? refuseNamespaceCall(head) : namespaces.ofCall(head);
      if (isQuorateError(store)) return store;
      // Checked for each call, because both can change while the server runs.
      const isUnguarded = !(store ?? main.grpc).authenticator.isEnabled && hasMiddleware(hono);
      return isUnguarded ? new QuorateError("permissionDenied", "permissionDenied", BYPASSES_MIDDLEWARE) : store;
    },
    onOther: answerHttp2({ pipeline, buffers, tls }),
    isEndless: ({ method, path }) => pipeline.peek(method, path)?.kind === "stream",
    bodyMs: LISTENER_TIMES.body,
    onInternalError: (error, source) => logger.error({ ...source, error }, "a gRPC call failed"),
  });
}
