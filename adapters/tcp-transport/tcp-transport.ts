/**
 * The transport between members over TCP or TLS (`node:net`, `node:tls`; also on Deno and Bun).
 *
 * Each member connects to every other member, and sends its messages and calls over that connection. Responses to calls come back on the
 * same connection. If a member cannot be reached, the connection that it opened itself is used instead, like etcd's streams. So a member
 * with a wrong address or behind a firewall can take part as long as it reaches the others. Connections are closed, counted by reason and
 * reported to `onRefused` if they send invalid data, are from another cluster, or are rejected by the host (removed member, another disk,
 * old copy of a disk).
 */
import type { Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { Histogram, doubling } from "../../core/api/histogram.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import { errMemberNotFound } from "../../core/errors.ts";
import type { NodeId } from "../../core/raft/types.ts";
import type { Start } from "../../core/replica/log-storage-port.ts";
import type {
  JoinResponse,
  PeerAddress,
  PeerClaim,
  PeerRefusal,
  Transport,
  TransportHost,
  TransportStats,
} from "../../core/replica/transport-port.ts";
import { describeTooOld } from "../../core/replica/cluster/oldest-peer.ts";
import { LATEST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import { type CallResponse, Calls, encodeError, errNotSent } from "./calls.ts";
import { ANY_MEMBER, Dialler, ConnectionRefusedError, type Self, NON_MEMBER } from "./dialler.ts";
import { FrameError } from "./frame.ts";
import { HANDSHAKE_MS_MAX, HELLO_BYTES_MAX, Hello, PROTOCOL, type Welcome } from "./handshake.ts";
import { Link, type LinkEvents, type PeerTraffic, noTraffic, SILENT_MS_MAX } from "./link.ts";
import { Listener, type RefusedConnection } from "./listener.ts";
import type { PeerTls } from "./peer-tls.ts";
import { SNAPSHOT_STALL_MS, receiveSnapshot, sendSnapshot } from "./snapshot-stream.ts";

/**
 * Delays between connection attempts. The delay doubles after each attempt, up to the maximum. It ends when the peer itself connects, or the
 * connection that it opened ends: its process has started or stopped, and an election may depend on knowing which.
 */
const RECONNECT_MS_MIN = 50;
const RECONNECT_MS_MAX = 2_000;
export interface TcpTransportOptions {
  readonly clusterId: () => string;
  readonly id: () => NodeId;
  readonly boot: () => number;
  readonly diskId: () => string;
  /** See `PeerClaim`. */
  readonly starts?: () => readonly Start[];
  readonly amnesiac?: () => boolean;
  /** URLs at which other members reach this one. */
  readonly urls: () => readonly string[];
  /** Addresses to listen on when `listen` is called. Port 0 selects a free port. */
  readonly addresses: readonly { readonly host: string; readonly port: number; readonly secure: boolean }[];
  readonly tls?: PeerTls;
  /** Bandwidth limit of each snapshot transfer. */
  readonly snapshotBytesPerSecond: number;
  /** See SNAPSHOT_STALL_MS. */
  readonly snapshotStallMs?: number;
  /** Maximum number of incoming connections. */
  readonly connectionsMax?: number;
  /** Checks the IP address of each incoming connection. @returns the reason to refuse it. Default: all are accepted */
  readonly refuseAddress?: (remote: string) => string | undefined;
  /** Called with the unverified claim of each process that connects as a member. */
  readonly onCaller?: ((caller: PeerAddress) => void) | undefined;
  /** Called for each rejected peer. */
  readonly onRefused?: (refusal: RefusedConnection) => void;
  /** Called when a peer becomes reachable or unreachable, and when the reason for that changes. `problem` is null if it is reachable. */
  readonly onPeer?: (peer: PeerAddress, problem: string | null) => void;
  /** Delay after the first attempt to connect to a peer has failed. */
  readonly reconnectMs?: number;
}

interface Peer {
  address: PeerAddress;
  link: Link | null;
  /** The identity that the peer claimed in the handshake of `link`. */
  claim: PeerClaim | null;
  calls: Calls;
  stopped: boolean;
  /** Ends the delay before the next attempt to connect. */
  retry: () => void;
  reconnects: number;
  problem: string | null;
  /** When `link` was set or lost. */
  changedAt: number;
  /** Last value passed to `onPeer`. undefined before the first call. */
  reported: string | null | undefined;
  dropped: number;
  readonly traffic: PeerTraffic;
  roundTripMs: number | null;
  /** Round-trip times in seconds. */
  readonly roundTrips: Histogram;
}

/** The identity that a peer claims in its first frame. */
type Claimed = Pick<Welcome, "id" | "boot" | "diskId" | "rules" | "protocol" | "starts" | "amnesiac">;

function claimOf({ id, boot, diskId = "0", rules, starts, amnesiac }: Claimed): PeerClaim {
  return { id, boot, diskId, rules, starts, amnesiac };
}

/** Whether a response's error is absent or has the format of `encodeError`. */
const isError = (error: unknown): boolean => error === undefined || (typeof error === "object" && error !== null);

type Incoming = { readonly m: unknown } | { readonly q: number; readonly call: unknown } | CallResponse;

export class TcpTransport implements Transport {
  readonly #options: TcpTransportOptions;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #refused: Record<string, number> = {};
  /** By member ID. A member can connect before it is a known peer. */
  readonly #traffic = new Map<NodeId, PeerTraffic>();
  /** Incoming connections with the identity of the peer. null before the handshake. */
  readonly #accepted = new Map<Socket, PeerClaim | null>();
  /**
   * Incoming connections that can be used to send messages. They are needed in two cases: the peer may be unreachable at its own address,
   * or it may be a leader that this member does not know yet because its log is behind. Without a way to respond, it could never catch up.
   */
  readonly #callers = new Map<NodeId, { readonly link: Link; readonly calls: Calls; readonly address: PeerAddress }>();
  readonly #stopping = new AbortController();
  readonly #listener: Listener;
  readonly #dialler: Dialler;
  #host: TransportHost | null = null;

  constructor(options: TcpTransportOptions) {
    this.#options = options;
    const { addresses, tls, connectionsMax, urls } = options;
    const onRefused = (refusal: RefusedConnection): void => this.#reject(refusal);
    this.#listener = new Listener({
      addresses,
      ...(tls && { tls }),
      ...(connectionsMax !== undefined && { connectionsMax }),
      onSocket: (socket) => this.#accept(socket),
      onRefused,
    });
    this.#dialler = new Dialler({
      self: () => this.#self(),
      urls,
      ...(tls && { tls }),
      admit: (peer) => this.#admitHandshake(peer),
      onRejected: (...refused) => this.#host?.refusedByPeer(...refused),
      onRefused,
    });
  }

  async start(host: TransportHost): Promise<void> {
    this.#host = host;
  }

  listen(): Promise<void> {
    return this.#listener.listen();
  }

  /** Ports in use, in the order of `addresses`. */
  ports(): number[] {
    return this.#listener.ports();
  }

  setPeers(addresses: readonly PeerAddress[]): void {
    const wanted = new Map(addresses.map((address) => [address.id, address]));
    for (const [id, peer] of this.#peers) {
      const address = wanted.get(id);
      if (address !== undefined) {
        peer.address = address;
        continue;
      }
      peer.stopped = true;
      peer.link?.close(undefined);
      this.#peers.delete(id);
      this.#traffic.delete(id);
    }
    // Close connections that are no longer admitted. The peer learns the reason when it reconnects.
    for (const [socket, claim] of this.#accepted) {
      if (claim !== null && !wanted.has(claim.id) && this.#admit(claim) !== null) socket.destroy();
    }
    for (const [id, address] of wanted) {
      if (this.#peers.has(id) || id === this.#options.id()) continue;
      const peer: Peer = {
        address,
        link: null,
        claim: null,
        calls: new Calls(id),
        stopped: false,
        retry: () => {},
        reconnects: 0,
        problem: "not connected yet",
        changedAt: Date.now(),
        reported: undefined,
        dropped: 0,
        traffic: this.#trafficWith(id),
        roundTripMs: null,
        roundTrips: new Histogram(doubling(0.0001, 16)),
      };
      this.#peers.set(id, peer);
      void this.#keepConnected(peer);
    }
  }

  #trafficWith(id: NodeId): PeerTraffic {
    const traffic = this.#traffic.get(id) ?? noTraffic();
    this.#traffic.set(id, traffic);
    return traffic;
  }

  send(to: NodeId, message: unknown): void {
    const peer = this.#peers.get(to);
    const link = peer?.link ?? this.#callers.get(to)?.link;
    if (link?.send({ m: message }) === true) return;
    if (peer !== undefined) peer.dropped++;
    this.#host?.unreachable(to);
  }

  call(to: NodeId, request: unknown, timeoutMs: number): Promise<unknown> {
    const peer = this.#peers.get(to);
    if (peer === undefined) return Promise.reject(errNotSent(to));
    const { link, calls } = peer.link === null ? (this.#callers.get(to) ?? peer) : peer;
    return calls.request((number) => link?.send({ q: number, call: request }) === true, timeoutMs);
  }

  async *fetchSnapshot(from: NodeId, id: string, offset: number): AsyncIterable<Uint8Array> {
    const address = this.#peers.get(from)?.address ?? this.#callers.get(from)?.address;
    if (address === undefined) throw errMemberNotFound({ peer: from });
    const stallMs = this.#options.snapshotStallMs ?? SNAPSHOT_STALL_MS;
    yield* receiveSnapshot(from, offset, stallMs, (eventsOf) =>
      this.#dialler.dial(address, { purpose: "snapshot", snapshot: id, offset }, (link) => {
        link.countIn(this.#trafficWith(from));
        return eventsOf(link);
      }),
    );
  }

  /**
   * Requests the member list from an address before this member belongs to the cluster.
   * @throws QuorateError if the address does not respond
   */
  async fetchMembers(url: string): Promise<JoinResponse> {
    let welcome: Welcome | undefined;
    const link = await this.#dialler.dial(
      { id: ANY_MEMBER, urls: [url] },
      { purpose: "greeting" },
      () => ({ value: () => {}, closed: () => {} }),
      (response) => (welcome = response),
    );
    link.close(undefined);
    return { clusterId: welcome!.clusterId, members: welcome!.members ?? [], configIndex: welcome!.configIndex ?? 0 };
  }

  stats(): readonly TransportStats[] {
    return [...this.#peers.values()].map((peer) => ({
      peer: peer.address.id,
      connected: peer.link !== null,
      ...peer.traffic,
      dropped: peer.dropped,
      reconnects: peer.reconnects,
      problem: peer.problem,
      changedAt: peer.changedAt,
      ...(peer.link === null ? {} : { heardAt: Date.now() - peer.link.silentMs }),
      roundTripMs: peer.roundTripMs,
    }));
  }

  /** Whether a connection that this peer has opened is in use. */
  isDialledBy(id: NodeId): boolean {
    return this.#callers.has(id);
  }

  /** Round-trip times in seconds, by peer. */
  roundTrips(): (readonly [peer: NodeId, seconds: Histogram])[] {
    return [...this.#peers].map(([id, { roundTrips }]) => [id, roundTrips] as const);
  }

  refused(): Readonly<Record<string, number>> {
    return { ...this.#refused };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.setPeers([]);
    await this.#listener.stop();
  }

  // ---- Outgoing connections

  async #keepConnected(peer: Peer): Promise<void> {
    const first = this.#options.reconnectMs ?? RECONNECT_MS_MIN;
    let backoff = first;
    while (!peer.stopped) {
      let connectedAt: number | null = null;
      let welcome: Welcome;
      try {
        await new Promise<void>((resolve, reject) => {
          this.#dialler
            .dial(
              peer.address,
              { purpose: "messages" },
              (link) => {
                link.countIn(peer.traffic);
                return {
                  value: (value) => this.#received(link, peer.address.id, value, peer.calls),
                  closed: (error) => {
                    peer.problem = error?.message ?? "connection closed";
                    if (error instanceof FrameError) {
                      this.#reject({ remote: link.socket.remoteAddress ?? "?", member: peer.address.id, reason: error.message });
                    }
                    resolve();
                  },
                  roundTrip: (ms) => {
                    peer.roundTripMs = ms;
                    peer.roundTrips.observe(ms / 1_000);
                  },
                };
              },
              (received) => (welcome = received),
            )
            .then((link) => {
              if (link.isClosed) return; // closed by the frame that followed the handshake
              if (peer.stopped) link.close(undefined);
              peer.link = link;
              peer.claim = claimOf(welcome);
              peer.problem = null;
              peer.changedAt = Date.now();
              connectedAt = performance.now();
              this.#report(peer);
            }, reject);
        });
      } catch (error) {
        // Retried after a backoff. The consensus learns about the problem from `unreachable`, and operators from `stats` and `onPeer`.
        peer.problem = error instanceof Error ? error.message : String(error);
        if (error instanceof ConnectionRefusedError && !this.#callers.has(peer.address.id)) this.#host?.gone(peer.address.id);
      }
      if (connectedAt !== null && performance.now() - connectedAt > RECONNECT_MS_MAX) backoff = first;
      const broke = peer.link !== null;
      if (peer.link !== null) {
        const { silentMs } = peer.link;
        peer.link = null;
        peer.claim = null;
        peer.changedAt = Date.now() - (silentMs > SILENT_MS_MAX ? silentMs : 0);
        peer.reconnects++;
      }
      peer.calls.failAll();
      if (broke || !this.#callers.has(peer.address.id)) this.#host?.unreachable(peer.address.id);
      if (peer.stopped) return;
      this.#report(peer);
      const news = new AbortController();
      peer.retry = () => news.abort();
      const signal = AbortSignal.any([this.#stopping.signal, news.signal]);
      await delay(backoff, undefined, { ref: false, signal }).catch(() => undefined);
      backoff = news.signal.aborted ? first : Math.min(RECONNECT_MS_MAX, backoff * 2);
    }
  }

  /** Reports each change once. */
  #report(peer: Peer): void {
    if (peer.reported === peer.problem) return;
    peer.reported = peer.problem;
    this.#options.onPeer?.(peer.address, peer.problem);
  }

  // ---- Incoming connections

  #accept(socket: Socket): void {
    const remote = socket.remoteAddress ?? "?";
    const reason = this.#options.refuseAddress?.(remote);
    if (reason !== undefined) {
      socket.destroy();
      return this.#reject({ remote, reason });
    }
    this.#accepted.set(socket, null);
    socket.on("close", () => this.#accepted.delete(socket));
    let from: NodeId | null = null;
    let calls: Calls | null = null;
    const timer = setTimeout(() => link.close(new FrameError("handshake timeout")), HANDSHAKE_MS_MAX);
    const events: LinkEvents = {
      value: (value) => {
        if (from !== null && calls !== null) {
          this.#received(link, from, value, calls);
          return;
        }
        clearTimeout(timer);
        const hello = Hello.safeParse(value);
        if (!hello.success) throw new FrameError("invalid handshake");
        if (hello.data.purpose === "messages") this.#options.onCaller?.({ id: hello.data.from, urls: hello.data.urls ?? [] });
        const refusal = this.#check(hello.data);
        if (refusal !== null) {
          this.#reject({ remote, member: hello.data.from, reason: refusal.message });
          link.send({ refused: refusal.message, kind: refusal.kind });
          link.close(undefined);
          return;
        }
        if (hello.data.purpose === "greeting") {
          this.#welcome(link, hello.data);
          link.close(undefined); // the connection carries only one request and its response
          return;
        }
        link.trust();
        this.#listener.markIdentified(socket);
        from = hello.data.from;
        link.countIn(this.#trafficWith(from));
        calls = new Calls(from);
        this.#accepted.set(socket, claimOf({ ...hello.data, id: from }));
        if (hello.data.purpose === "messages") {
          this.#callers.set(from, { link, calls, address: { id: from, urls: hello.data.urls ?? [] } });
          this.#peers.get(from)?.retry();
        }
        this.#welcome(link, hello.data);
      },
      closed: (error) => {
        clearTimeout(timer);
        if (from !== null && this.#callers.get(from)?.link === link) {
          this.#callers.delete(from);
          this.#peers.get(from)?.retry();
        }
        calls?.failAll();
        if (error instanceof FrameError) this.#reject({ remote, ...(from === null ? {} : { member: from }), reason: error.message });
      },
    };
    const link = new Link(socket, events, HELLO_BYTES_MAX);
  }

  /** @returns why a connecting member is rejected. null: it is accepted */
  #check(hello: Hello): PeerRefusal | null {
    if (hello.purpose === "greeting") return null;
    if (this.#options.clusterId() === NON_MEMBER.clusterId) return { kind: "stranger", message: "it has no data and is waiting to join" };
    if (hello.clusterId !== this.#options.clusterId()) return { kind: "stranger", message: "the cluster ID does not match" };
    if (hello.to !== this.#options.id()) return { kind: "stranger", message: "the member ID does not match" };
    return this.#admitHandshake({ ...hello, id: hello.from });
  }

  #admitHandshake(peer: Claimed): PeerRefusal | null {
    // A `stranger` keeps running. Any other refusal would let one upgraded member stop the rest of its cluster.
    if ((peer.protocol ?? 0) < PROTOCOL) return { kind: "stranger", message: describeTooOld(hexId(peer.id)) };
    return this.#admit(claimOf(peer));
  }

  #admit(claim: PeerClaim): PeerRefusal | null {
    if (claim.amnesiac === true && this.#hasDuplicate(claim)) {
      return {
        kind: "stranger",
        message: `another process is running as member ${hexId(claim.id)}, from the disk of which this one is a copy`,
      };
    }
    return this.#host?.admit(claim) ?? null;
  }

  /** Whether another process is connected as the same member. */
  #hasDuplicate({ id, boot }: PeerClaim): boolean {
    const connected = [...this.#accepted.values(), this.#peers.get(id)?.claim ?? null];
    return connected.some((other) => other !== null && other.id === id && other.boot !== boot);
  }

  #self(): Self {
    const { clusterId, id, boot, diskId, starts, amnesiac } = this.#options;
    const self = { clusterId: clusterId(), from: id(), boot: boot(), diskId: diskId(), rules: LATEST_STATE_VERSION, protocol: PROTOCOL };
    return { ...self, ...(starts === undefined ? {} : { starts: [...starts()] }), ...(amnesiac?.() === true ? { amnesiac: true } : {}) };
  }

  #welcome(link: Link, hello: Hello): void {
    const { from: id, ...self } = this.#self();
    const welcome: Welcome = { welcome: 1, id, ...self };
    if (hello.purpose === "greeting") link.send({ ...welcome, ...this.#host!.greet() });
    else link.send(welcome);
    if (hello.purpose !== "snapshot") return;
    const { snapshot = "", offset = 0 } = hello;
    void sendSnapshot(link, () => this.#host!.readSnapshot(snapshot, offset), offset, this.#options.snapshotBytesPerSecond);
  }

  /** @param calls pending calls of this connection */
  #received(link: Link, from: NodeId, value: unknown, calls: Calls): void {
    const frame = value as Incoming | null;
    if (typeof frame !== "object" || frame === null) throw new FrameError("frame is neither a message nor a call");
    if ("m" in frame) this.#message(from, frame.m);
    else if ("re" in frame && typeof frame.re === "number" && isError(frame.error)) calls.onResponse(frame);
    else if ("call" in frame && typeof frame.q === "number") this.#answer(link, from, frame.q, frame.call);
    else throw new FrameError("frame is neither a message nor a call");
  }

  #answer(link: Link, from: NodeId, re: number, call: unknown): void {
    this.#host!.call(from, call).then(
      (ok) => link.send({ re, ok }),
      (error: unknown) => link.send({ re, error: encodeError(error) }),
    );
  }

  /** @throws FrameError, which closes the link, if the message is invalid */
  #message(from: NodeId, message: unknown): void {
    if (this.#host?.message(from, message) === false) throw new FrameError("frame is not a valid consensus message");
  }

  #reject(refusal: RefusedConnection): void {
    const kind = refusal.reason.split(":")[0]!;
    this.#refused[kind] = (this.#refused[kind] ?? 0) + 1;
    this.#options.onRefused?.(refusal);
  }
}
