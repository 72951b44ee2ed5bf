/** Creates the transport between members from the settings: addresses and certificates. */
import type { PeerTls } from "../../adapters/tcp-transport/peer-tls.ts";
import { TcpTransport } from "../../adapters/tcp-transport/tcp-transport.ts";
import { parseClientUrl } from "../config/client-url.ts";
import type { Start } from "../../core/replica/log-storage-port.ts";
import type { Settings } from "../config/settings.ts";
import type { PeerLog } from "./peer-log.ts";

/** Bandwidth limit for sending one snapshot to a peer, so that heartbeats and log entries are not delayed. */
const SNAPSHOT_BYTES_PER_SECOND = 100 * 1024 * 1024;

const DEFAULT_LISTEN = ["http://localhost:2380"];

export interface PeerIdentity {
  readonly clusterId: () => string;
  readonly id: () => string;
  readonly boot: () => number;
  readonly diskId: () => string;
  readonly starts: () => readonly Start[];
  readonly amnesiac: () => boolean;
}

export interface PeerConnections {
  /** Needed if an address is https; see `memberTls`. */
  readonly tls: PeerTls | undefined;
  /** Maximum number of connections from other members. */
  readonly connectionsMax: number;
}

export function peerTransport(settings: Settings, identity: PeerIdentity, log: PeerLog, connections: PeerConnections): TcpTransport {
  const { tls, connectionsMax } = connections;
  const urls = settings["listen-peer-urls"] ?? DEFAULT_LISTEN;
  return new TcpTransport({
    ...identity,
    urls: () => settings["initial-advertise-peer-urls"],
    addresses: urls.map(parseClientUrl),
    connectionsMax,
    snapshotBytesPerSecond: SNAPSHOT_BYTES_PER_SECOND,
    onRefused: (refusal) => log.onRefused(refusal),
    onPeer: (peer, problem) => log.onPeer(peer, problem),
    ...(tls === undefined ? {} : { tls }),
  });
}
