/** Sends the messages of queues to their targets on Node, Deno and Bun, over connections that are kept alive. */
import { Buffer } from "node:buffer";
import { type ClientRequest, Agent as HttpAgent, type IncomingMessage, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { LookupFunction } from "node:net";
import type { Destination, Outbound, OutboundRequest, OutboundResult } from "../../core/recipes/push/outbound-port.ts";
import { EXCERPT_MS_MAX, ResponseBuffer } from "../../core/recipes/push/response-buffer.ts";
import { isSuccess } from "../../core/recipes/push/response.ts";
import { watchConnection } from "./connection-watch.ts";
import { DIRECT, environmentProxy, tunnelProblem } from "./environment-proxy.ts";
import { type Resolve, guardedLookup, reasonOf } from "./guarded-lookup.ts";
import type { HostGuard } from "./host-guard.ts";

/** Many servers close an idle connection after five seconds. */
const IDLE_MS = 4_000;
const ABORTED: OutboundResult = { status: null, error: "the delivery was abandoned" };

export class NodeOutbound implements Outbound {
  readonly #guard: HostGuard;
  readonly #lookup: LookupFunction;
  readonly #http = new HttpAgent({ keepAlive: true, timeout: IDLE_MS, proxyEnv: DIRECT });
  readonly #https = new HttpsAgent({ keepAlive: true, timeout: IDLE_MS, proxyEnv: DIRECT });
  /** Connects directly if there is no proxy for a host. */
  readonly #proxied = new HttpsAgent({ keepAlive: true, timeout: IDLE_MS, proxyEnv: environmentProxy() });

  /** @param resolve default: the system's resolver */
  constructor(guard: HostGuard, resolve?: Resolve) {
    this.#guard = guard;
    this.#lookup = guardedLookup(guard, resolve);
  }

  refusal({ url, binding }: Destination): string | undefined {
    if (binding !== undefined) return "service bindings exist only on Workers: use a URL that --push-hosts allows";
    if (url.protocol !== "http:" && url.protocol !== "https:") return `${url.protocol} is not supported: use http: or https:`;
    return this.#guard.refusal(url);
  }

  send(request: OutboundRequest): Promise<OutboundResult> {
    const { timeoutMs, signal } = request;
    const error = this.refusal(request);
    if (error !== undefined) return Promise.resolve({ status: null, error });
    if (signal?.aborted) return Promise.resolve(ABORTED);
    return new Promise((resolve) => {
      let outgoing: ClientRequest | undefined;
      /** Once the status of a failure has arrived, it is the result, whatever happens to the body. */
      let rejection: (() => OutboundResult) | undefined;
      let stopWatching: (() => void) | undefined;
      let hasResponse = false;
      let isOver = false;
      /** The error after which the request was repeated. The target may have received it before. */
      let firstError: string | undefined;
      const finish = (result: OutboundResult): void => {
        isOver = true;
        clearTimeout(timer);
        stopWatching?.();
        signal?.removeEventListener("abort", abort);
        resolve(result);
      };
      const cut = (result: OutboundResult): void => {
        if (isOver) return;
        finish(rejection?.() ?? result);
        outgoing?.destroy();
      };
      // A bare code such as ECONNREFUSED says that nothing was sent.
      const fail = (reason: string): void => cut({ status: null, error: firstError ? `${firstError}, then ${reason}` : reason });
      const abort = (): void => cut(ABORTED);
      let timer = setTimeout(() => {
        // Without a connection, the handler is not the cause.
        if (outgoing?.socket?.connecting === true) fail("ETIMEDOUT");
        else cut({ status: null, error: `no answer within ${timeoutMs} ms`, isTimeout: true });
      }, timeoutMs);
      signal?.addEventListener("abort", abort);
      const deadlineMs = performance.now() + timeoutMs;

      const onResponse = (response: IncomingMessage): void => {
        hasResponse = true;
        const buffer = new ResponseBuffer(request, response.statusCode!);
        const result = (): OutboundResult => buffer.result((name) => response.headers[name]?.toString());
        response.on("data", (chunk: Uint8Array) => buffer.add(chunk) || cut(result()));
        response.on("end", () => finish(result()));
        response.on("error", () => cut({ status: null, error: "the response was interrupted" }));
        if (isSuccess(response.statusCode!)) return;
        rejection = result;
        clearTimeout(timer);
        timer = setTimeout(abort, Math.max(1, Math.min(EXCERPT_MS_MAX, deadlineMs - performance.now())));
      };
      const start = (mayRepeat: boolean): void => {
        try {
          const sent = (outgoing = this.#open(request).on("response", onResponse));
          stopWatching?.();
          stopWatching = watchConnection(sent, fail);
          sent.on("upgrade", (_response, socket) => (socket.destroy(), cut({ status: 101, retryAfter: undefined })));
          sent.on("error", (failure: NodeJS.ErrnoException) => {
            const isClosed = failure.code === "ECONNRESET" || failure.code === "EPIPE";
            // The target may close an idle connection just as it is used again. That must not count as a failed delivery.
            const isStale = sent.reusedSocket && isClosed;
            if (mayRepeat && isStale && !hasResponse && !isOver) {
              firstError = reasonOf(failure);
              return start(false);
            }
            if (sent !== outgoing) return;
            const noTunnel = tunnelProblem(failure);
            if (noTunnel !== undefined) return firstError ? fail(noTunnel) : cut({ status: null, error: noTunnel, isUnsent: true });
            // A bare code such as ETIMEDOUT would say that no connection was made.
            const wasConnected = failure.syscall === "read" || failure.syscall === "write";
            fail(wasConnected && !isClosed ? `${failure.syscall} ${reasonOf(failure)}` : reasonOf(failure));
          });
          sent.end(Buffer.from(request.body, "latin1"));
        } catch (failure) {
          cut({ status: null, error: reasonOf(failure as Error) });
        }
      };
      start(true);
    });
  }

  #open({ url, headers, body }: OutboundRequest): ClientRequest {
    const secureAgent = this.#guard.allowsProxy(url) ? this.#proxied : this.#https;
    const [request, agent] = url.protocol === "https:" ? [httpsRequest, secureAgent] : [httpRequest, this.#http];
    const all = { "user-agent": "quorate-push", ...headers, "content-length": String(body.length) };
    return request(url, { method: "POST", agent, lookup: this.#lookup, headers: all });
  }

  /** Closes all connections. */
  close(): void {
    this.#http.destroy();
    this.#https.destroy();
    this.#proxied.destroy();
  }
}
