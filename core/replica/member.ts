/** The interface of a member for the APIs: propose commands, read, and manage the cluster. See `Replica` and `Keyspace`. */
import type { Bytes } from "../bytes/bytes.ts";
import type { Applied, CommandBody, LeaseId, ResultOf, CommandSession } from "../store/command.ts";
import type { CommandAuth } from "../store/auth/auth-change.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import type { StoreView } from "../store/store-view.ts";

/** A member as listed for clients. */
export interface PeerInfo {
  /** Decimal uint64. */
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly learner: boolean;
  /** Whether a learner was added as a voter, and gets its vote once it has caught up. */
  readonly joining?: boolean;
}

/** The state of a member, for clients and operators. */
export interface MemberStatus {
  /** Decimal uint64; "0" if there is no known leader. */
  readonly leaderId: string;
  readonly term: number;
  /** Last committed entry. */
  readonly raftIndex: number;
  readonly appliedIndex: number;
  /** Size of the data on disk in bytes. */
  readonly diskBytes: number;
  readonly learner: boolean;
  /** Problems on this member, one sentence each, such as alarms or a hanging disk. Empty if it is healthy. */
  readonly problems: readonly string[];
  /** Whether it cannot apply writes, while other members may. Its disk is full or hangs, or its memory is used up. */
  readonly isStalled?: boolean;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  /** When the current leader was elected, in milliseconds since 1970. */
  readonly leaderSince: number;
  /** When the upgrade hold ends, in milliseconds since 1970. Set from the upgrade of the last member until the upgrade is complete. */
  readonly upgradeHoldEndsAt?: number | undefined;
}

/** Throws if the credentials of a request are invalid according to this member's state. */
export type CredentialCheck = () => void;

/** Attributes of a command besides its body. */
export interface ProposalAttributes {
  readonly session?: CommandSession | undefined;
  readonly auth?: CommandAuth | undefined;
  /** The sender, see core/store/author.ts. */
  readonly author?: Bytes | undefined;
  /** A recipe of the server has built the command, so it may make the writes that verbs reserve for recipes. Not stored. */
  readonly isFromRecipe?: boolean | undefined;
  /** The command serves several requests of one caller, so its author has no address and no request ID. Not stored. */
  readonly isShared?: boolean | undefined;
  /** Set for credentials whose revocation the state machine would not notice: see access-checks.ts. Not stored. */
  readonly checkCredentials?: CredentialCheck | undefined;
}

/** A change of the membership. Each can also fail with unsupported, noLeader or timeout. */
export type MembershipChange =
  /** Joins as a learner, and is promoted once it has caught up unless `learner` is set. Errors: peerUrlExists, notEnoughStarted, unhealthy. */
  | { readonly op: "add"; readonly peerUrls: readonly string[]; readonly learner: boolean }
  /** The id is never used again. Errors: memberNotFound, memberRemoved, notEnoughStarted, unhealthy. */
  | { readonly op: "remove"; readonly id: string }
  /** Errors: memberNotFound, memberRemoved, peerUrlExists. */
  | { readonly op: "update"; readonly id: string; readonly peerUrls: readonly string[] }
  /** Errors: memberNotFound, memberRemoved, memberNotLearner, learnerNotReady. */
  | { readonly op: "promote"; readonly id: string };

/** A membership change, or a leadership transfer, which only the leader accepts (badLeaderTransferee, notLeader, leaderTransferTimeout). */
export type ClusterChange = MembershipChange | { readonly op: "moveLeader"; readonly id: string };

/** The part of a member that all its keyspaces share. */
export interface Cluster {
  readonly clusterId: string;
  readonly memberId: string;
  /** Whether this member is a learner, or does not know yet that it is a voter. Cheap enough to check with every request. */
  readonly isLearner: boolean;
  /** Current term of Raft, which each reply contains. */
  readonly term: number;
  status(): MemberStatus;
  members(): readonly PeerInfo[];
  /** Whether there are other members. Unlike `members`, it is cheap enough to check with every request. */
  readonly hasPeers: boolean;
  /** The store's time of day, in milliseconds since 1970. It goes back if the wall clocks of the members are set back by more than 3 s. */
  time(): number;
  /** By how much the timestamp, which never goes back, is ahead of `time`. It is 0 unless the clock was set back. */
  aheadMs(): number;
  /** Resolves when a read of `store` is linearizable. Returns undefined if it already is. @throws QuorateError noLeader */
  readBarrier(): Promise<void> | undefined;
  /**
   * Calls `listener` once, as soon as this member has had no leader for three seconds, or is stalled. Its state may then be arbitrarily
   * stale. Omitted by members that always lead.
   * @returns a function that removes the listener
   */
  onLeaderless?(listener: () => void): () => void;
  /** Whether `onLeaderless` is due now. */
  readonly isLeaderless?: boolean;
  /** Like `onLeaderless`, but only for `MemberStatus.isStalled`. For etcd's watches, which outlast a lost leader. */
  onStalled?(listener: () => void): () => void;
  /** Changes the membership or the leader. @returns the new member for `add` @throws QuorateError see `ClusterChange` */
  reconfigure(change: ClusterChange): Promise<PeerInfo | undefined>;
}

/**
 * Calls `listener` once, soon after the client's token was revoked, and never during this call.
 * @returns a function that removes the listener
 */
export type OnRevoked = (listener: () => void) => () => void;

/** Something that a client has done, and that its commands do not show. */
export interface AuditedAction {
  readonly operation: string;
  readonly subject?: string;
  /** The entries of a new token. */
  readonly allow?: readonly string[];
  /** When a new token expires, in milliseconds since 1970. */
  readonly expiresAt?: number;
}

/** Writes records about one request to the audit log. */
export interface RequestAudit {
  record(action: AuditedAction): void;
  /** Records that the request failed for lack of credentials or permissions, unless it has such a record. Ignores other errors. */
  refused(error: unknown): void;
}

/**
 * @internal Handles a request that a follower has forwarded.
 * @param signal fires if nobody waits for the reply any more
 * @returns undefined to decline the request, which must then have had no effect
 */
export type RequestHandler = (request: unknown, signal: AbortSignal) => Promise<unknown>;

/** @internal Lets the leader handle API requests that have arrived at other members. */
export interface RequestForwarding {
  /** Whether this member does not lead. */
  isFollower(): boolean;
  /** Called when this member stops leading, or learns of another leader. */
  onFollowing?: () => void;
  /**
   * Resolves with the leader's reply, once this member has applied what the leader had. A stalled member does not wait for that.
   * @param bytes the memory of the request
   * @returns undefined if nothing was done, and this member has to handle the request
   * @throws QuorateError noLeader or stopped if it was not sent; leaderChanged or timeout if the outcome is unknown
   */
  send(request: unknown, bytes: number, signal: AbortSignal, checkCredentials?: CredentialCheck): Promise<unknown>;
  /** Handles the requests of others while this member leads. */
  handler?: RequestHandler;
}

/** @internal See `Member.onExpiring`. It must not throw. */
export type ExpiryListener = (ids: readonly LeaseId[]) => void;

/** One keyspace, as a member of the cluster serves it. */
export interface Member extends Cluster {
  readonly store: StoreView;
  /** Set if this member acts for a client whose token can be revoked. */
  readonly onRevoked?: OnRevoked | undefined;
  /** Set if this member acts for a client, and there is an audit log. */
  readonly audit?: RequestAudit | undefined;
  /** @internal Omitted by members that always lead, and by those that act for a client. */
  readonly forwarding?: RequestForwarding | undefined;
  /**
   * Proposes a command. Resolves when it is durable on a quorum and applied on this member.
   * @param attributes `session` identifies a client that may repeat the command if it does not get the response; the command then takes
   *   effect only once
   * @throws QuorateError the reason why the command was refused when it was applied (nothing was changed); noLeader, tooManyRequests or
   *   stopped if it was not proposed; leaderChanged or timeout if the outcome is unknown
   */
  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>>;
  /** Renews a lease to its full TTL. @returns the TTL in seconds @throws QuorateError leaseNotFound */
  keepAlive(id: LeaseId, signal?: AbortSignal, checkCredentials?: CredentialCheck): Promise<number>;
  /** Remaining time of a lease in whole seconds, by the leader's clock. @throws QuorateError leaseNotFound */
  leaseRemainingSeconds(id: LeaseId): Promise<number>;
  /**
   * @internal Calls `listener` on the leader with the leases that have expired, just before it proposes their revocation. Their keys still
   * exist, and what the listener proposes synchronously precedes the revocation in the log. Omitted by members that act for a client.
   * @returns a function that removes the listener
   */
  onExpiring?(listener: ExpiryListener): () => void;
  /** A random id for a new lease that no other lease has: a positive int64, in decimal. */
  newLeaseId(): LeaseId;
  /** The current state. @param write default: in the format of docs/formats/snapshot.md, with checksums */
  snapshot(write?: StateWriter): AsyncIterable<Uint8Array>;
  /** Frees the memory of compacted revisions. */
  defragment(): Promise<void>;
}
