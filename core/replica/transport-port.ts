/**
 * Port: communication between members, implemented by adapters/tcp-transport. There are three kinds of traffic: Raft messages, which may be
 * lost, duplicated or delayed; calls, which end with a response or an error that says whether the request was sent; and snapshots, which
 * have a stream of their own so that a large one does not delay other traffic.
 *
 * Values may contain everything that MessagePack can encode: plain objects, arrays, strings, numbers, booleans, null and Uint8Array.
 */
import type { Start } from "./log-storage-port.ts";
import type { NodeId } from "../raft/types.ts";

/** Where to reach a member. */
export interface PeerAddress {
  readonly id: NodeId;
  /** `http://host:port` or `https://host:port`, like etcd's peer URLs. They are tried in order. */
  readonly urls: readonly string[];
}

/** The identity that a member presents when it connects. */
export interface PeerClaim {
  readonly id: NodeId;
  /** How often its storage was opened. */
  readonly boot: number;
  readonly diskId: string;
  /** See `MemberMeta.rules`. */
  readonly rules?: number | undefined;
  /** See `StartHistory.known`. */
  readonly starts?: readonly Start[] | undefined;
  /** Its disk is a copy. It must not replace the original while that is running. */
  readonly amnesiac?: boolean | undefined;
}

/**
 * Why a member is refused. After `removed` and `replaced` (its disk or its release), it must stop. After `stale`, it must not vote until it
 * has caught up. A `stranger` may try again later.
 */
export interface PeerRefusal {
  readonly kind: "removed" | "replaced" | "stale" | "stranger";
  readonly message: string;
}

/** The user of the transport. No method may block. What a peer sends is checked for its format but not for its meaning. */
export interface TransportHost {
  /** Handles a Raft message. @returns false if it is malformed. The transport then closes the connection, and counts and logs the error. */
  message(from: NodeId, message: unknown): boolean;
  /** Answers a call from a peer. An error reaches the caller as a `QuorateError` with the same code and reason. */
  call(from: NodeId, request: unknown): Promise<unknown>;
  /** Answers a process that is not a member yet with the list of members, so that it can join. */
  greet(): JoinResponse;
  /** Decides whether to talk to a member, for incoming and outgoing connections. @returns null if the peer is admitted */
  admit(peer: PeerClaim): PeerRefusal | null;
  /**
   * Called when a peer refuses this member. The transport logs it.
   * @param claimed how many `starts` this member has claimed to remember on that connection
   */
  refusedByPeer(by: NodeId, refusal: PeerRefusal, claimed: number): void;
  /** Reads the chunks of a snapshot on this member, without the first `offset` bytes. @throws QuorateError notFound */
  readSnapshot(id: string, offset: number): AsyncIterable<Uint8Array>;
  /** A connection to a peer broke, or messages to it were dropped. */
  unreachable(peer: NodeId): void;
  /**
   * Called after a connection has broken, if nothing listens at the peer's addresses any more: its process has ended. Not called if that is
   * uncertain.
   */
  gone(peer: NodeId): void;
}

/** The response to a process that wants to join. */
export interface JoinResponse {
  readonly clusterId: string;
  /** `ConsensusMember`s. Not validated if they were received over the network. */
  readonly members: readonly unknown[];
  /** Index of the entry that set the current configuration. All its members were added by this entry or an earlier one. */
  readonly configIndex: number;
}

/** Prefix of `TransportStats.problem` if the peer accepts connections but sends nothing: its process hangs. */
export const NO_ANSWER = "does not answer";

/** Statistics about the connection to one peer. */
export interface TransportStats {
  readonly peer: NodeId;
  readonly connected: boolean;
  readonly sentBytes: number;
  readonly sentFrames: number;
  readonly receivedBytes: number;
  readonly dropped: number;
  readonly reconnects: number;
  /** Why the last attempt to connect failed; null while connected. */
  readonly problem: string | null;
  /** When it was connected, or the connection was lost, in milliseconds since 1970. */
  readonly changedAt?: number;
  /** When something was last received, in milliseconds since 1970. */
  readonly heardAt?: number;
  /** Round-trip time of the last ping in milliseconds; null before the first. */
  readonly roundTripMs: number | null;
}

/** Connects this member with its peers. */
export interface Transport {
  /** Starts connecting to the peers. */
  start(host: TransportHost): Promise<void>;
  /** Starts accepting connections. A single member does not need this. Further calls have no effect. @throws QuorateError listenFailed */
  listen(): Promise<void>;
  /**
   * Sets the peers to stay connected with, without this member. Connections to others are closed. Admitted members that connect to this one
   * still get responses even if they are not listed: a member whose log is behind may not know the current leader yet.
   */
  setPeers(peers: readonly PeerAddress[]): void;
  /** Queues a message. If the peer is not connected or its queue is full, the message is dropped and `unreachable` is called. */
  send(to: NodeId, message: unknown): void;
  /**
   * Sends a request and waits for the response.
   * @throws QuorateError `unavailable`/`notSent` if the request certainly did not reach the peer; `unavailable`/`timeout` if that is
   *   unknown; otherwise the peer's error
   */
  call(to: NodeId, request: unknown, timeoutMs: number): Promise<unknown>;
  /**
   * Fetches the chunks of a snapshot from a peer.
   * @param offset number of bytes that were received before and are skipped
   * @throws QuorateError if the peer is unreachable or does not have the snapshot, or if the stream breaks
   */
  fetchSnapshot(from: NodeId, id: string, offset: number): AsyncIterable<Uint8Array>;
  stats(): readonly TransportStats[];
  /** Number of frames and connections refused since the start, by reason. */
  refused(): Readonly<Record<string, number>>;
  stop(): Promise<void>;
}
