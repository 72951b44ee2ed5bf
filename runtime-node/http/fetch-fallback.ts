/** Connects Node's HTTP server to a Hono app, for requests that have no direct route. */
import type * as NodeServer from "@hono/node-server";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { App, AppDeps } from "../../core/api/app/create-app.ts";
import { type ConnectionFacts, addressOf } from "../../core/api/http/exchange.ts";
import { withBase } from "../../core/api/http/exchange-fetch.ts";
import { baseOf } from "./request-base.ts";
import { restAfterLoading } from "../timing.ts";
import type { ListenerTls } from "../tls/listener-tls.ts";
import { isTls } from "../tls/certificate-names.ts";

export type FetchFallback = (request: IncomingMessage, response: ServerResponse) => void;

export const factsOf = (socket: Socket, tls: ListenerTls | undefined): ConnectionFacts => ({
  isSecure: isTls(socket),
  certificateName: tls?.certificateNameOf(socket),
  from: addressOf(socket),
});

/** Node's Fetch API and its module for HTTP/2, which the bridge imports, take tens of milliseconds each. Writes pass between them. */
async function loadBridge(): Promise<typeof NodeServer> {
  await import("node:http2");
  await restAfterLoading();
  void Request; // loaded when it is first named
  await restAfterLoading();
  const bridge = await import("@hono/node-server");
  await restAfterLoading();
  return bridge;
}

/** Passes requests without a direct route to the Hono app. The bridge to it is loaded with the first such request, to start faster. */
export function fetchFallback(served: App, onError: AppDeps["onError"], tls: ListenerTls | undefined): FetchFallback {
  const answerFrom = async (request: Request, { incoming }: NodeServer.HttpBindings | NodeServer.Http2Bindings) =>
    withBase(await served.app.fetch(request, factsOf(incoming.socket as Socket, tls)), baseOf(incoming as IncomingMessage));
  let bridge: Promise<(...exchange: Parameters<FetchFallback>) => unknown> | undefined;
  return (request, response) => {
    bridge ??= loadBridge().then(({ getRequestListener }) => getRequestListener(answerFrom, { overrideGlobalObjects: false }));
    bridge
      .then((answer) => answer(request, response))
      .catch((error: unknown) => {
        onError(error, { method: request.method ?? "", path: request.url ?? "" });
        response.destroy();
      });
  };
}
