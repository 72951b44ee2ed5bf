/** Connects to other members: socket, TLS and handshake. */
import { type Socket, connect } from "node:net";
import { connect as connectTls } from "node:tls";
import type { NodeId } from "../../core/raft/types.ts";
import type { Start } from "../../core/replica/log-storage-port.ts";
import { NO_ANSWER, type PeerAddress, type PeerRefusal, type TransportHost } from "../../core/replica/transport-port.ts";
import { errNotSent } from "./calls.ts";
import { HANDSHAKE_MS_MAX, type Hello, PROTOCOL, Refusal, Welcome } from "./handshake.ts";
import { Link, type LinkEvents } from "./link.ts";
import type { RefusedConnection } from "./listener.ts";
import { LATEST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import type { PeerTls } from "./peer-tls.ts";

/** How a member identifies itself in a handshake. */
export interface Self {
  readonly clusterId: string;
  readonly from: NodeId;
  readonly boot: number;
  readonly diskId: string;
  readonly rules: number;
  readonly protocol: number;
  readonly starts?: Start[];
  readonly amnesiac?: boolean;
}

export interface DiallerOptions {
  readonly self: () => Self;
  /** URLs at which other members reach this one. */
  readonly urls: () => readonly string[];
  readonly tls?: PeerTls;
  /** @returns why the peer that responded is rejected. null: it is accepted */
  readonly admit: (peer: Welcome) => PeerRefusal | null;
  /** Called when another member has rejected this one. */
  readonly onRejected: TransportHost["refusedByPeer"];
  readonly onRefused: (refusal: RefusedConnection) => void;
}

/** Purpose of a connection. */
export type Purpose = Pick<Hello, "purpose" | "snapshot" | "offset">;

/** Placeholder for the unknown peer ID in a join request (purpose `greeting`). */
export const ANY_MEMBER: NodeId = "0";

/** Identity of a process that does not belong to a cluster yet. */
export const NON_MEMBER: Self = { clusterId: "0", from: "0", boot: 0, diskId: "0", rules: LATEST_STATE_VERSION, protocol: PROTOCOL };

/** All addresses of a member refuse connections: its host is up, but the process is not running. */
export class ConnectionRefusedError extends Error {
  constructor(refusal: unknown) {
    super(refusal instanceof Error ? refusal.message : String(refusal), { cause: refusal });
  }
}

export class Dialler {
  readonly #options: DiallerOptions;

  constructor(options: DiallerOptions) {
    this.#options = options;
  }

  /**
   * Connects to the first address that responds and performs the handshake.
   * @param eventsOf returns the event handlers of the link after the handshake
   * @throws ConnectionRefusedError if every address refuses the connection, otherwise the error of the last address
   */
  async dial(
    address: PeerAddress,
    purpose: Purpose,
    eventsOf: (link: Link) => LinkEvents,
    onWelcome?: (welcome: Welcome) => void,
  ): Promise<Link> {
    let failure: unknown = errNotSent(address.id);
    let refused = 0;
    for (const url of address.urls) {
      try {
        const socket = await this.#connect(new URL(url));
        return await this.#handshake(socket, address.id, purpose, eventsOf, onWelcome);
      } catch (error) {
        failure = error;
        if (error instanceof Error && "code" in error && error.code === "ECONNREFUSED") refused++;
      }
    }
    throw refused > 0 && refused === address.urls.length ? new ConnectionRefusedError(failure) : failure;
  }

  #connect(url: URL): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const { tls } = this.#options;
      const secure = url.protocol === "https:";
      // URL omits the port if it is the default of the scheme.
      const at = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || (secure ? 443 : 80)) };
      const secured = secure ? connectTls({ ...tls?.asClient(), rejectUnauthorized: tls?.verifiesServer !== false, ...at }) : null;
      const socket = secured ?? connect(at);
      socket.setTimeout(HANDSHAKE_MS_MAX, () =>
        socket.destroy(new Error(`could not connect to ${url.host} within ${HANDSHAKE_MS_MAX} ms`)),
      );
      socket.once("error", reject);
      socket.once(secure ? "secureConnect" : "connect", () => {
        socket.setTimeout(0);
        socket.off("error", reject);
        const reason = secured === null ? null : (tls?.refuse(secured) ?? null);
        if (reason === null) return resolve(socket);
        socket.destroy();
        reject(new Error(reason));
      });
    });
  }

  /** Sends our hello and reads the response. After that, the caller owns the link. */
  #handshake(
    socket: Socket,
    to: NodeId,
    purpose: Purpose,
    eventsOf: (link: Link) => LinkEvents,
    onWelcome?: (welcome: Welcome) => void,
  ): Promise<Link> {
    const { self, urls, admit, onRejected, onRefused } = this.#options;
    const identity = to === ANY_MEMBER ? NON_MEMBER : { ...self(), urls: [...urls()] };
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => link.close(new Error(`${NO_ANSWER}: no handshake within ${HANDSHAKE_MS_MAX} ms`)), HANDSHAKE_MS_MAX);
      const link = new Link(socket, {
        value: (value) => {
          clearTimeout(timer);
          const welcome = Welcome.safeParse(value);
          if (welcome.success && (to === ANY_MEMBER || (welcome.data.id === to && welcome.data.clusterId === self().clusterId))) {
            const refusal = to === ANY_MEMBER ? null : admit(welcome.data);
            if (refusal !== null) {
              onRefused({ remote: socket.remoteAddress ?? "?", member: to, reason: refusal.message });
              link.close(new Error(`rejected by this member: ${refusal.message}`));
              return;
            }
            onWelcome?.(welcome.data);
            link.setHandlers(eventsOf(link));
            resolve(link);
            return;
          }
          const refusal = Refusal.safeParse(value);
          link.close(
            new Error(
              refusal.success
                ? `rejected by the peer: ${refusal.data.refused}`
                : "unexpected handshake response: wrong member, cluster or protocol",
            ),
          );
          if (refusal.success && refusal.data.kind !== undefined) {
            onRejected(to, { kind: refusal.data.kind, message: refusal.data.refused }, identity.starts?.length ?? 0);
          }
        },
        closed: (error) => {
          clearTimeout(timer);
          reject(error ?? new Error("connection closed during the handshake"));
        },
      });
      link.send({ hello: 1, ...identity, to, ...purpose } satisfies Hello);
    });
  }
}
