/** The Hono app of a member. It gets requests from a host program's server and, once it has middleware, from the member's own listeners. */
import type { MiddlewareHandler } from "hono";
import { type QuorateApp, hasUserHandlers, mountable } from "../core/api/app/mountable.ts";
import { type ConnectionInfo, serveFetch } from "../core/api/http/exchange-fetch.ts";
import { Pipeline, type PipelineOptions } from "../core/api/http/pipeline.ts";
import { errStopped } from "../core/errors.ts";
import { HostSockets, type WebSocketHelper } from "./host-sockets.ts";
import { fetchBridge } from "../adapters/node-http/fetch-bridge.ts";

export interface AppOptions {
  /**
   * Runs for every HTTP request, in this order. Unlike `server.app.use()`, it is installed before any port opens. gRPC cannot pass through
   * middleware, so it is then refused unless authentication is on.
   */
  readonly middleware?: readonly MiddlewareHandler[];
  /** Hono's WebSocket helper for the server in which `server.app` is mounted. Without it, only the member's own ports serve WebSockets. */
  readonly upgradeWebSocket?: WebSocketHelper;
}

/** A factory that was passed without being called looks like middleware until it returns a function. */
function rejectFactory(handler: MiddlewareHandler): MiddlewareHandler {
  return (context, next) => {
    const result = handler(context, next);
    if (typeof result === "function")
      throw new TypeError(`middleware returned a function: pass the result of ${handler.name || "factory"}()`);
    return result;
  };
}

export class MemberApp {
  readonly hono: QuorateApp;
  /** Serves the client APIs. */
  readonly pipeline: Pipeline;
  /** Requests from the member's listeners, by their `env`. The `env` of a host program must never be read as facts about a connection. */
  readonly #fromListener = new WeakMap<object, Pipeline>();
  readonly #closing = new AbortController();
  readonly #sockets: HostSockets | undefined;

  constructor(clientApis: PipelineOptions, { middleware = [], upgradeWebSocket }: AppOptions) {
    const sockets = (this.#sockets = upgradeWebSocket && new HostSockets(upgradeWebSocket));
    this.pipeline = this.createPipeline({ ...clientApis, namespacesSetting: "--namespaces" });
    this.hono = mountable(
      (request, env, context) => {
        const pipeline = this.#fromListener.get(env as object);
        if (pipeline !== undefined) return serveFetch(pipeline, request, env as ConnectionInfo);
        const signal = AbortSignal.any([context.req.raw.signal, this.#closing.signal]);
        const upgrade: ConnectionInfo["upgrade"] = sockets && ((onSocket) => sockets.upgrade(context, onSocket));
        // Field by field, because the built-in constructor cannot copy the request objects of @hono/node-server.
        const { url, method, headers, body } = request;
        return serveFetch(this.pipeline, new Request(url, { method, headers, body, signal, duplex: "half" } as RequestInit), {
          isSecure: false,
          upgrade,
        });
      },
      clientApis.onError,
      (request, env) => serveFetch(this.#fromListener.get(env as object)!, request, env as ConnectionInfo),
    );
    for (const handler of middleware) this.hono.use(rejectFactory(handler));
  }

  /** Creates a pipeline for listeners. Its requests go through the app whenever that has middleware or routes of the user. */
  createPipeline(options: PipelineOptions): Pipeline {
    const interceptor = fetchBridge({
      isActive: () => hasUserHandlers(this.hono),
      fetch: (request, connection) => {
        this.#fromListener.set(connection, pipeline);
        // Hono reads only the method and the URL before the first handler, which calls `deferRaw`.
        return this.hono.fetch(request as Request, connection);
      },
    });
    const pipeline: Pipeline = new Pipeline({ ...options, interceptor });
    return pipeline;
  }

  /** Ends the requests and WebSockets that came from a host program. Those from the listeners end with their connections. */
  close(): void {
    this.#closing.abort(errStopped());
    this.#sockets?.close();
  }
}
