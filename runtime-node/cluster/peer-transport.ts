/** Creates the transport between members from the settings: addresses and certificates. */
import type { PeerTls } from "../../adapters/tcp-transport/peer-tls.ts";
import { TcpTransport, type TcpTransportOptions } from "../../adapters/tcp-transport/tcp-transport.ts";
import { parseClientUrl } from "../config/client-url.ts";
import { errNoLeader } from "../../core/errors.ts";
import type { Start } from "../../core/replica/log-storage-port.ts";
import type { Settings } from "../config/settings.ts";
import { peerGuard } from "../protected-mode.ts";
import { NO_CLUSTER } from "./bootstrap.ts";
import type { PeerLog } from "./peer-log.ts";

/** Bandwidth limit for sending one snapshot to a peer, so that heartbeats and log entries are not delayed. */
const SNAPSHOT_BYTES_PER_SECOND = 100 * 1024 * 1024;

/** Where a member listens for peers, and what it advertises, unless the settings say otherwise. */
export const DEFAULT_PEER_URLS: readonly string[] = ["http://localhost:2380"];

export interface PeerIdentity {
  readonly clusterId: () => string;
  readonly id: () => string;
  readonly boot: () => number;
  readonly diskId: () => string;
  readonly starts: () => readonly Start[];
  readonly amnesiac: () => boolean;
}

export interface PeerConnections extends Pick<TcpTransportOptions, "onCaller"> {
  /** Needed if an address is https; see `memberTls`. */
  readonly tls: PeerTls | undefined;
  /** Maximum number of connections from other members. */
  readonly connectionsMax: number;
}

export function peerTransport(settings: Settings, identity: PeerIdentity, log: PeerLog, connections: PeerConnections): TcpTransport {
  const { tls, connectionsMax } = connections;
  const urls = settings["listen-peer-urls"] ?? DEFAULT_PEER_URLS;
  return new TcpTransport({
    ...identity,
    urls: () => settings["initial-advertise-peer-urls"],
    addresses: urls.map(parseClientUrl),
    connectionsMax,
    refuseAddress: peerGuard(settings, process.env),
    snapshotBytesPerSecond: SNAPSHOT_BYTES_PER_SECOND,
    onRefused: (refusal) => log.onRefused(refusal),
    onCaller: connections.onCaller,
    onPeer: (peer, problem) => log.onPeer(peer, problem),
    ...(tls === undefined ? {} : { tls }),
  });
}

const ignore = (): void => {};

/** The transport of a member without data. It logs no refusals, because the cluster keeps dialling the member's former self. */
export function emptyTransport(settings: Settings, connections: PeerConnections): TcpTransport {
  const nobody = { clusterId: () => NO_CLUSTER, id: () => "0", boot: () => 0, diskId: () => "0", starts: () => [], amnesiac: () => false };
  return peerTransport(settings, nobody, { onRefused: ignore, onPeer: ignore }, connections);
}

/**
 * Opens the peer port of a member that waits to join. It reports that the member has no data, and refuses everything else.
 * @returns a function that closes the port
 */
export async function listenAsEmpty(settings: Settings, connections: PeerConnections): Promise<() => Promise<void>> {
  const refuse = (): never => {
    throw errNoLeader();
  };
  const transport = emptyTransport(settings, connections);
  await transport.start({
    greet: () => ({ clusterId: NO_CLUSTER, members: [], configIndex: 0 }),
    admit: () => ({ kind: "stranger", message: "this member is waiting to join" }),
    message: () => false,
    call: refuse,
    readSnapshot: refuse,
    refusedByPeer: ignore,
    unreachable: ignore,
    gone: ignore,
  });
  await transport.listen();
  return () => transport.stop();
}
