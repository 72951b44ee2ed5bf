/**
 * Accepts connections from other members, with or without TLS, until they identify themselves. If there are too many connections, the
 * oldest ones that have not identified themselves are closed.
 */
import { type Server, type Socket, createServer } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { QuorateError } from "../../core/errors.ts";
import type { NodeId } from "../../core/raft/types.ts";
import { must } from "../../core/invariant.ts";
import { listenHost } from "../node-http/listen-host.ts";
import { guardCertificates } from "../node-tls/certificate-guard.ts";
import { HANDSHAKE_MS_MAX } from "./handshake.ts";
import type { PeerTls } from "./peer-tls.ts";

/** Maximum number of connections. Clusters are small, and each member needs two connections and one for a snapshot. */
const CONNECTIONS_MAX = 256;

/** A connection that was rejected. */
export interface RefusedConnection {
  /** IP address. "?" if the connection was closed before the address was read. */
  readonly remote: string;
  /** ID that the peer claimed to have or was expected to have. */
  readonly member?: NodeId;
  readonly reason: string;
}

export interface ListenerOptions {
  /** Port 0 selects a free port. */
  readonly addresses: readonly { readonly host: string; readonly port: number; readonly secure: boolean }[];
  readonly tls?: PeerTls;
  /** See CONNECTIONS_MAX. */
  readonly connectionsMax?: number;
  /** Called with each connected socket, after the TLS handshake if there is one. */
  readonly onSocket: (socket: Socket) => void;
  readonly onRefused: (refusal: RefusedConnection) => void;
}

export class Listener {
  readonly #options: ListenerOptions;
  /** All connections, including those in a TLS handshake, so that `stop` can close them. */
  readonly #incoming = new Set<Socket>();
  /** Unidentified connections, oldest first. The key is address and port, because TLS wraps the original socket in another one. */
  readonly #unidentified = new Map<string, Socket>();
  /** Address of the last closed connection. When Node reports a failed TLS handshake, the socket no longer has its address. */
  #closedRemote = "?";
  #servers: Server[] = [];
  #listening: Promise<void> | null = null;

  constructor(options: ListenerOptions) {
    this.#options = options;
  }

  /** Listens on all addresses. Further calls return the same promise. @throws QuorateError listenFailed: the call can be repeated */
  listen(): Promise<void> {
    this.#listening ??= this.#listen().catch((error: unknown) => {
      this.#listening = null; // the address may become free
      for (const server of this.#servers.splice(0)) server.close();
      throw error;
    });
    return this.#listening;
  }

  /** Ports in use, in the order of `addresses`. */
  ports(): number[] {
    return this.#servers.map((server) => (server.address() as { port: number }).port);
  }

  /** Marks a connection as identified, so that it is not closed in favour of newer ones. */
  markIdentified(socket: Socket): void {
    this.#unidentified.delete(keyOf(socket));
  }

  /** Closes all connections immediately. */
  async stop(): Promise<void> {
    const closed = this.#servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve())));
    for (const socket of this.#incoming) socket.destroy();
    await Promise.all(closed);
    this.#servers = [];
  }

  async #listen(): Promise<void> {
    for (const { host, port, secure } of this.#options.addresses) {
      const server = this.#createServer(secure);
      server.on("connection", (socket) => this.#arrived(socket));
      await new Promise<void>((resolve, reject) => {
        server.once("error", (cause) => reject(errListen(`${host}:${port}`, cause)));
        server.listen({ ...listenHost(host), port }, resolve);
      });
      server.on("error", (error) => this.#options.onRefused({ remote: "listener", reason: error.message }));
      this.#servers.push(server);
    }
  }

  #createServer(secure: boolean): Server {
    const { onSocket, onRefused } = this.#options;
    if (!secure) return createServer({ pauseOnConnect: false }, onSocket);
    const tls = must(this.#options.tls, () => "https addresses require certificates");
    const server = createTlsServer(
      {
        ...tls.current(),
        requestCert: tls.requiresCertificate,
        rejectUnauthorized: tls.requiresCertificate,
        handshakeTimeout: HANDSHAKE_MS_MAX,
      },
      onSocket,
    );
    guardCertificates(server, tls, (socket, reason) => {
      onRefused({ remote: socket.remoteAddress ?? "?", reason: `TLS: ${reason}` });
      socket.destroy();
    });
    server.on("tlsClientError", (error, socket) => {
      onRefused({ remote: socket.remoteAddress ?? this.#closedRemote, reason: `TLS: ${error.message}` });
    });
    return server;
  }

  /**
   * Registers a new connection before TLS. If there are too many, closes the oldest unidentified one, so that members can always connect.
   */
  #arrived(socket: Socket): void {
    const [remote, key] = [socket.remoteAddress ?? "?", keyOf(socket)];
    this.#incoming.add(socket);
    this.#unidentified.set(key, socket);
    socket.on("close", () => {
      this.#closedRemote = remote;
      this.#incoming.delete(socket);
      if (this.#unidentified.get(key) === socket) this.#unidentified.delete(key);
    });
    if (this.#incoming.size <= (this.#options.connectionsMax ?? CONNECTIONS_MAX)) return;
    const [oldest] = this.#unidentified;
    if (oldest === undefined) return;
    this.#unidentified.delete(oldest[0]);
    this.#options.onRefused({ remote: oldest[1].remoteAddress ?? "?", reason: "too many connections" });
    oldest[1].destroy();
  }
}

/** Identifies a connection, whichever socket object represents it. */
function keyOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? "?"} ${remotePort ?? "?"}`;
}

function errListen(address: string, cause: Error): QuorateError {
  return new QuorateError("unavailable", "listenFailed", `cannot listen for peers on ${address}: ${cause.message}`, {}, { cause });
}
