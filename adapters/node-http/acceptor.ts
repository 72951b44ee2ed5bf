/** Accepts the connections of one address: binds the port, terminates TLS, and passes each connection on by its protocol. */
import { type IncomingMessage, type Server as HttpServer, createServer } from "node:http";
import { type Server as HttpsServer, createServer as createHttpsServer } from "node:https";
import type { ListenOptions, Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type GuardedTls, guardCertificates } from "../node-tls/certificate-guard.ts";
import { allowHalfOpenRequests, tcpSocketOf, throttleHandshakes } from "../node-internals/node-internals.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";
import { removeAbandoned } from "./connections/socket-file.ts";
import type { ListenerCounts, Runtime } from "./connection-tracker.ts";
import { HEADER_BYTES_MAX, type ListenerTimes, TCP_KEEPALIVE_MS } from "./limits.ts";
import { listenHost } from "./listen-host.ts";
import { type SplitOptions, splitProtocols } from "./protocol-split.ts";

/** The TLS configuration of a listener. */
export interface ServerTls extends GuardedTls {
  /** See `Credentials.certificateName`. */
  certificateNameOf(socket: Socket): string | undefined;
}

export interface AcceptorOptions extends Pick<SplitOptions, "onHttp1" | "onHttp2" | "onTls"> {
  readonly runtime: Runtime;
  readonly scheduler: Scheduler;
  readonly connectionsMax: number;
  readonly times: ListenerTimes;
  readonly counts: ListenerCounts;
  /** Default: plain connections. */
  readonly tls?: ServerTls | undefined;
  /** Whether a request that offers an upgrade takes over its connection. */
  readonly shouldUpgrade: (request: IncomingMessage) => boolean;
  /** Called for each connection that is refused during the TLS handshake. */
  readonly onRefused?: (refusal: { readonly remote: string; readonly reason: string }) => void;
  /** Called for each connection that is closed as soon as it arrives. */
  readonly onDropped?: (reason: string) => void;
}

/** The reply to plain HTTP on a TLS port, with the same text as Go's servers. */
const HTTPS_REQUIRED =
  "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/**
 * Reads the address of a TCP client, which Node then caches. One that has already reset the connection has none, and its requests would
 * pass for those of a Unix socket.
 */
function closeIfAnonymous(socket: Socket): void {
  if (socket.remoteAddress === undefined) socket.destroy();
}

export class Acceptor {
  readonly server: HttpServer | HttpsServer;
  readonly #options: AcceptorOptions;
  /** Closes the connections whose protocol is not known yet. */
  readonly #closeUndetected: (() => void) | undefined;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    const { tls, times, runtime, counts, scheduler } = options;
    const server = (this.server = this.#createServer());
    server.maxConnections = options.connectionsMax;
    allowHalfOpenRequests(server);
    server.on("drop", () => this.#dropped("too many connections are open"));
    const refuse = (socket: Socket, reason: string): void => this.#refuseTls(socket, reason);
    if (tls !== undefined && runtime === "Node") throttleHandshakes(server, { scheduler, timeoutMs: times.handshake, onFailed: refuse });
    // Bun's server parses every connection itself, so none can be taken from it.
    if (runtime !== "Bun") {
      const onSilent = (): void => void counts.clientErrors++;
      this.#closeUndetected = splitProtocols(server, tls !== undefined, { ...options, firstBytesTimeoutMs: times.idle, onSilent });
    }
    if (tls !== undefined) guardCertificates(server as HttpsServer, tls, refuse);
    server.prependListener("connection", () => scheduler.connectionAccepted());
  }

  #createServer(): HttpServer | HttpsServer {
    const { tls, times, shouldUpgrade, onHttp2 } = this.#options;
    const options = {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: times.headers,
      requestTimeout: 0, // streaming bodies never end; the others have `times.body`
      keepAliveTimeout: times.idle,
      connectionsCheckingInterval: times.check,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEPALIVE_MS,
      noDelay: true,
      shouldUpgradeCallback: shouldUpgrade,
    };
    if (tls === undefined) return createServer(options);
    const server = createHttpsServer({
      ...options,
      ...tls.current(),
      requestCert: tls.requiresCertificate,
      rejectUnauthorized: tls.requiresCertificate,
      handshakeTimeout: times.handshake,
      ALPNProtocols: onHttp2 === undefined ? ["http/1.1"] : ["h2", "http/1.1"],
    });
    server.prependListener("secureConnection", (socket: Socket) => {
      if (tcpSocketOf(socket)?.remoteAddress !== undefined) closeIfAnonymous(socket);
    });
    server.removeAllListeners("tlsClientError"); // Node's own handler replies in plain HTTP
    server.on("tlsClientError", (error, socket) => this.#tlsError(error, socket));
    return server;
  }

  /** Reports the most specific reason: the problem with the certificate, then OpenSSL's reason, then the error message. */
  #tlsError(error: Error & { readonly reason?: string; readonly code?: string }, socket: TLSSocket): void {
    if (error.code === "ERR_SSL_HTTP_REQUEST") tcpSocketOf(socket)?.write(HTTPS_REQUIRED);
    this.#refuseTls(socket, String(socket.authorizationError ?? error.reason ?? error.message));
  }

  #refuseTls(socket: Socket, reason: string): void {
    // A closed TLS socket no longer knows the client's address, but the TCP socket below it does.
    const remote = socket.remoteAddress ?? tcpSocketOf(socket)?.remoteAddress ?? "?";
    this.#options.counts.clientErrors++;
    this.#options.onRefused?.({ remote, reason: `TLS: ${reason}` });
    socket.destroy();
  }

  #dropped(reason: string): void {
    this.#options.counts.connectionsDropped++;
    this.#options.onDropped?.(reason);
  }

  /** @returns the port; 0 for a Unix socket @throws the system's error, such as EADDRINUSE or EACCES */
  async listen(at: Pick<ListenOptions, "host" | "port" | "path">): Promise<number> {
    const { server } = this;
    const { host, ...where } = at;
    if (at.path !== undefined) await removeAbandoned(at.path);
    else server.prependListener("connection", closeIfAnonymous);
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ ...where, ...listenHost(host), backlog: 1024 }, () => {
        // From now on an error is a failed accept, for example for lack of file descriptors. The server keeps listening.
        server.off("error", reject).on("error", (error) => this.#dropped(error.message));
        const address = server.address();
        resolve(typeof address === "object" && address !== null ? address.port : 0);
      });
    });
  }

  /** Used instead of `listen` if another acceptor owns the port. @returns takes a connection whose first bytes have been put back */
  sharePort(): (socket: Socket) => void {
    // Node tracks connections and their timeouts only after the server has emitted "listening".
    this.server.emit("listening");
    return (socket) => void this.server.emit("connection", socket);
  }

  /** Number of open connections that were accepted here. */
  connections(): Promise<number> {
    return new Promise((resolve) => this.server.getConnections((error, count) => resolve(error ? 0 : count)));
  }

  /** Stops accepting connections. Resolves when those that were accepted here are closed. */
  close(): Promise<void> {
    this.#closeUndetected?.();
    return new Promise((resolve) => this.server.close(() => resolve()));
  }
}
