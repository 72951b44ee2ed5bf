/**
 * What recipes depend on: the public client interface, and nothing else. Each recipe is implemented once, and runs both behind the v1
 * endpoints (on a member) and in the client (over `fetch`).
 *
 * Every call of a recipe may be repeated: writes are made so that repeating them with the same IDs changes nothing and returns the result
 * of the first one. Callers do this when an outcome is unknown.
 */
// Declares `Symbol.asyncDispose` for this file and for users of the published types. On hosts without `await using`, the method exists but
// is never called.
/// <reference lib="esnext.disposable" preserve="true" />
import type { Bytes } from "../bytes/bytes.ts";
import type { QuorateError } from "../errors.ts";
import type { KeyRange, LeaseId, RangeRequest, RangeResult, RequestRecord, TxnRequest, TxnResult } from "../store/command.ts";
import type { WatchEvent } from "../store/watch/watcher.ts";
import type { DedupLayout } from "./dedup-parts.ts";

/** Revision of the store as of which a response is correct. */
export interface AsOf {
  /** Revision of the store as of which this result is correct. */
  revision: number;
}

/** Options that every call accepts. */
export interface CallOptions {
  /** Cancels the call. It rejects with the signal's reason. A request that was already sent may still take effect. */
  signal?: AbortSignal | undefined;
}

/** Options of a write that can be made safe to repeat. */
export interface OnceOptions extends CallOptions {
  /** Retries with the same key within a day take effect only once. */
  idempotencyKey?: string | undefined;
}

/** Options of a read. */
export interface ReadOptions extends CallOptions {
  /** Let any member respond from its local data, which may be stale. Otherwise the read is linearizable. */
  serializable?: boolean;
  /** The member waits until it has applied this revision. */
  minRevision?: number;
}

/** The keys to watch, and which events to receive. */
export interface WatchRequest extends KeyRange, CallOptions {
  /** The first revision to deliver, at least 1. */
  startRevision: number;
  /**
   * Whether the revision before `startRevision` is known to have existed. A store without it has then lost its data, and the watch fails as
   * `compacted`. Default: the watch waits for a future revision.
   */
  resumes?: boolean;
  /** Omit the events of puts. */
  noPut?: boolean;
  /** Omit the events of deletions. */
  noDelete?: boolean;
  /** Include the previous state of the key in each event. */
  prevKv?: boolean;
  /** Called with false when the watch is interrupted, so that changes arrive late, and with true when it has reconnected. */
  onFollowing?: ((isFollowing: boolean) => void) | undefined;
  /** @internal Called at the end of each connection that fails, also of one that was too short for `onFollowing` to report it. */
  onInterrupted?: (() => void) | undefined;
}

/** Changes of whole revisions, in order. */
export interface WatchBatch {
  /** The changes, oldest first. */
  events: readonly WatchEvent[];
  /** Everything up to this revision has been delivered. */
  revision: number;
}

/**
 * The store, as clients see it.
 *
 * All calls throw `QuorateError`. For writes, the reasons `leaderChanged`, `timeout` and `connectionLost` mean that the outcome is unknown;
 * all others mean that nothing was changed.
 */
export interface Store {
  /** Maximum number of operations, and of comparisons, in a transaction. Default: 128, as in etcd. */
  opsMax?: number;
  /** @internal Whether it is the own store of a member, whose transactions may have `extras`. */
  readonly isMember?: boolean;
  /** @internal The shortest TTL with which `extras` may grant a lease. */
  readonly minLeaseTtlSeconds?: number;
  /** @internal Whether it serves one request, whose token cannot be replaced. */
  readonly hasFixedToken?: boolean;
  /** @internal Whether it is the own store of a member with peers. A serializable read is free there, and any other takes a round trip. */
  readonly isReplica?: boolean;
  /** @internal Like `leaseKeys`, from the local data of a member. */
  localLeaseKeys?(id: LeaseId): readonly Bytes[] | undefined;
  /** @throws QuorateError `compacted`, `futureRevision`, `noLeader` */
  range(request: RangeRequest, options?: ReadOptions): Promise<RangeResult & AsOf>;
  /** Runs a transaction. Puts, deletes and appends are transactions too. @throws QuorateError `leaseNotFound`, `noSpace`, `tooManyOps` … */
  txn(request: TxnRequest, options?: CallOptions): Promise<TxnResult & AsOf>;
  /**
   * Yields the events of a range from a revision on, without gaps or duplicates. Each iteration is a separate watch, which reconnects by
   * itself. It ends at once and without an error when `signal` fires or the iterator's `return()` is called.
   * @throws QuorateError `compacted`, with `details.compactRevision`: read the current state and watch from there
   */
  watch(request: WatchRequest): AsyncIterable<WatchBatch>;
  /**
   * Grants a lease. Granting it again with the same TTL renews it.
   * @throws QuorateError `leaseTtlTooLarge`; `leaseExists` if it has another TTL
   */
  grant(id: LeaseId, ttlSeconds: number, options?: CallOptions): Promise<void>;
  /** Renews a lease. @returns its TTL in seconds @throws QuorateError `leaseNotFound` */
  keepAlive(id: LeaseId, options?: CallOptions): Promise<number>;
  /** Revokes a lease and deletes its keys. Has no effect if the lease does not exist. */
  revoke(id: LeaseId, options?: CallOptions): Promise<void>;
  /**
   * Revokes a lease if a key still exists that was created at this revision. This ends a hold in one request. Without this method, it takes
   * two.
   * @returns false if the key is gone or was created again, and nothing was changed
   */
  revokeWith?(id: LeaseId, key: Bytes, created: number, options?: CallOptions): Promise<boolean>;
  /**
   * Lists the keys of a lease. Without this method, a release leaves a lease that other holds may share to expire.
   * @returns no keys if the lease does not exist; undefined if they cannot all be listed
   */
  leaseKeys?(id: LeaseId): Promise<readonly Bytes[] | undefined>;
  /** Returns the remaining time in whole seconds, by the leader's clock. @throws QuorateError `leaseNotFound` */
  remaining(id: LeaseId, options?: CallOptions): Promise<number>;
}

/** @internal Whether a store responds to the clients of this process. */
export interface Connection {
  /** Its addresses, separated by commas. */
  readonly url: string;
  /** Whether it has ever responded, even if only to say that it is unavailable. */
  readonly hasAnswered: boolean;
  /** The latest transient error, unless the store has responded since. */
  readonly failure: QuorateError | undefined;
  /** When a request last failed in that way, on the monotonic clock. */
  readonly failedMs: number;
  /** Whether the failures have lasted long enough to be logged. */
  readonly isDown: boolean;
}

/** Clocks, timers and random numbers of the runtime in which a recipe runs. */
export interface Host {
  /** Monotonic clock in milliseconds, which never goes back. */
  monotonicMs(): number;
  /** Estimate of the store's time of day, in milliseconds since 1970. */
  clockMs(): number;
  /** @internal By how much the store's timestamps are ahead of `clockMs`, after its clock was set back. Default 0. */
  aheadMs?(): number;
  /** This machine's wall clock. Unlike the monotonic one, it also advances while the machine is suspended. */
  wallMs?(): number;
  /** Rejects with the signal's reason if the signal fires. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** @internal A cheaper form of `sleep`. Use it through `startTimer`. */
  readonly timer?: ((ms: number, task: () => void) => () => void) | undefined;
  /** Cryptographically secure random bytes. */
  randomBytes(count: number): Uint8Array;
  /**
   * Registers work that continues after the response, such as a renewal or a release. The promise never rejects. In an edge function this
   * is `ctx.waitUntil`; elsewhere it may do nothing.
   */
  background(work: Promise<unknown>): void;
  /** @internal Reports a likely mistake in an option, once for each `key`. Only clients have it. */
  warn?(warning: string | undefined, key?: string): void;
  /** @internal Reports what no call can throw. Only clients have this and the next two. */
  log?(level: "warn" | "info", message: string): void;
  /** @internal Like `sleep`, but lets the process exit. */
  sleepUnref?(ms: number): Promise<void>;
  /** @internal */
  readonly connection?: Connection;
  /**
   * @internal Explains, and logs once, how the platform can hold back a renewal that has had no response.
   * @param option the one that sets the time for it @returns undefined on platforms that do not
   */
  explainLateRenewal?(option: "ttl" | "visibility"): string | undefined;
  /**
   * @internal Keeps a framework from storing the page that it is rendering. A call that may be answered from memory awaits this before it
   * uses the wall clock or a random number.
   * @returns undefined without such a framework; otherwise a promise that rejects with the framework's error if it is prerendering
   */
  stopPrerendering?(): Promise<void> | undefined;
  /** @internal Like `stopPrerendering`, for a synchronous read. It has an effect only during a build. */
  markDynamic?(): void;
  /** Runs work on this many entries in time slices, yielding to other requests. Omitted on hosts that serve none. */
  inTurns?<T>(entries: number, work: Generator<void, T, void>): Promise<T>;
  /** Whether work passed to `background` is finished even after the response, so that callers need not wait for a release. */
  carriesOn?: boolean;
  /** Whether the host can stop or suspend background work without warning, as serverless runtimes do. */
  endsWork?: boolean;
}

/**
 * @internal Lets the transaction that carries out an API request also record it, so that the request takes effect once and costs one log
 * entry. If another delivery was first, the transaction throws `requestRepeated`. Let that error pass: the API then replays the reply.
 */
export interface RequestRecorder {
  /** The record for the transaction, see `recordOps`. @param note passed to the operation's `replay`; as JSON, it must stay below 60,000 characters */
  record(note: Bytes): RequestRecord;
  /** Call before a long wait, so that other deliveries wait for this one's reply. Costs a log entry. @throws QuorateError requestRepeated */
  claim(): Promise<void>;
  /** Whether this member has applied the record of another delivery. It lets a request that waits without a claim stop early. */
  isRepeated(): boolean;
}

/** The store and the host that a recipe uses. A `Client` is one. */
export interface RecipeContext {
  /** Keys, transactions, leases and watches. */
  store: Store;
  /** Clocks, timers and random numbers. */
  host: Host;
  /** @internal Set while an operation that declares `replay` handles a request with an idempotency key. */
  recorder?: RequestRecorder | undefined;
  /** @internal Set while a member handles an authenticated request with the caller's own idempotency key. */
  dedup?: DedupLayout | undefined;
}
