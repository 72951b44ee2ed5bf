/**
 * Wait queues (core/recipes/locks/wait-queue.ts) for etcd's Lock and Election services. Clients of these services, Quorate's own clients
 * and Go's `concurrency.Mutex` all wait in the same queue.
 *
 * This differs from etcd's `concurrency` package in two ways. A waiter whose key has been deleted (because its lease expired, or by another
 * client) fails immediately and never becomes the holder, whereas in etcd 3.4 it does. And a lease that was created for the request is kept
 * alive while the request waits. Source: etcd 3.4's clientv3/concurrency (key.go, mutex.go, election.go, session.go).
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import {
  errElectionNoLeader,
  errElectionNotLeader,
  errEmptyKey,
  errRequestTooLarge,
  errSessionExpired,
  errWaitCanceled,
  isQuorateError,
} from "../../../errors.ts";
import type { AsOf } from "../../../recipes/client-port.ts";
import { afterJoining, aheadOp, firstOp, followFirst, joining } from "../../../recipes/locks/wait-queue.ts";
import { createdAt, deleteOp, foundAt, oneKey, putOp, txnOf } from "../../../recipes/requests.ts";
import { untilFree } from "../../../recipes/locks/acquisition.ts";
import type { Member } from "../../../replica/member.ts";
import { type KeyValue, type LeaseId, NO_LEASE, type TxnRequest, type TxnResult } from "../../../store/command.ts";
import { MemberStore, type MemberStoreOptions } from "../../../local-store/member-store.ts";
import type { Cancellation } from "./cancellation.ts";
import type { Every } from "../watch/watch.ts";

/** TTL of a lease that is created because the request has none. */
const SESSION_TTL_SECONDS = 60;

/** A key in a wait queue. */
export interface WaitQueueEntry {
  readonly key: Bytes;
  /** The key's create revision, which determines its position in the queue. */
  readonly created: number;
}

/** The result of joining a queue, with the revision for the reply header. */
export interface Joined extends AsOf {
  readonly entry: WaitQueueEntry;
  /** The caller's key. Unchanged if the lease was already queued. */
  readonly own: KeyValue;
  readonly isFirst: boolean;
}

export interface Seen extends AsOf {
  readonly kv: KeyValue;
}

/** A lease for one request: the one in the request, or one created for it. */
export interface Session {
  readonly lease: LeaseId;
  /** Stops keeping the lease alive, when the request no longer waits. */
  release(): void;
  /** Revokes a lease that was created for the request, when that has failed. */
  abandon(): Promise<void>;
}

/** Operations per transaction, independent of the limit for client transactions. */
const OPS_MAX = 3;

/** etcd refuses a name if the transaction that joins its queue exceeds the size of a request. That has the name this often. */
const NAME_COPIES = { mutex: 7, election: 3 } as const;

export interface LeaseWaitQueuesOptions extends Omit<MemberStoreOptions, "maxTxnOps"> {
  readonly every: Every;
  readonly maxRequestBytes: number;
  /** Used in error messages. */
  readonly kind: "mutex" | "election";
}

export class LeaseWaitQueues {
  readonly #member: Member;
  readonly #store: MemberStore;
  readonly #options: LeaseWaitQueuesOptions;
  readonly #read = (request: TxnRequest): Promise<TxnResult & AsOf> => this.#store.txn(request);

  constructor(member: Member, options: LeaseWaitQueuesOptions) {
    this.#member = member;
    this.#store = new MemberStore(member, { ...options, maxTxnOps: OPS_MAX });
    this.#options = options;
  }

  async session(lease: LeaseId): Promise<Session> {
    if (lease !== NO_LEASE) return { lease, release: () => {}, abandon: () => Promise.resolve() };
    const member = this.#member;
    const id = member.newLeaseId();
    await member.propose({ kind: "leaseGrant", id, ttlSeconds: SESSION_TTL_SECONDS });
    const release = this.#options.every((SESSION_TTL_SECONDS * 1000) / 3, () => {
      // Two more attempts follow before it expires. If it does, its key is deleted, which the waiter notices.
      member.keepAlive(id).catch(() => {});
    });
    return { lease: id, release, abandon: async () => void (await member.propose({ kind: "leaseRevoke", id, term: 0 })) };
  }

  /** Adds the lease's key to the queue, if missing. @throws QuorateError leaseNotFound, requestTooLarge, and transaction errors */
  async join(name: Bytes, lease: LeaseId, value: Bytes): Promise<Joined> {
    const { kind, maxRequestBytes } = this.#options;
    if (NAME_COPIES[kind] * name.length + value.length > maxRequestBytes) throw errRequestTooLarge();
    const result = await this.#store.txn(joining(prefixOf(name), lease, value));
    const { own, first } = afterJoining(result);
    const entry = { key: own.key, created: own.createRevision };
    return { revision: result.revision, own, entry, isFirst: first.key === own.key };
  }

  /**
   * Waits until the entry is first in the queue.
   * @returns the revision as of which it was first
   * @throws QuorateError sessionExpired, waitCanceled; the caller must remove the key
   */
  async untilFirst(name: Bytes, entry: WaitQueueEntry, cancellation: Cancellation): Promise<number> {
    const signal = signalOf(cancellation);
    signal.throwIfAborted();
    const ahead = aheadOp(prefixOf(name), entry.created);
    const revision = await untilFree(this.#store, this.#read, entry, ahead, ([last]) => last, signal);
    if (revision === undefined) throw errSessionExpired(this.#options.kind);
    return revision;
  }

  /** Leaves the queue after a failure, and revokes a lease that was created for the request. */
  async abandon(session: Session, joined: Joined | null): Promise<void> {
    try {
      if (joined !== null) await this.leave(joined.entry);
      await session.abandon();
    } catch (error) {
      // The client gets the original error. Anything left over is deleted when the lease expires.
      if (!isQuorateError(error)) throw error;
    }
  }

  /** Changes an entry's value. @throws QuorateError electionNotLeader if the entry no longer exists, emptyKey */
  async proclaim({ key, created }: WaitQueueEntry, lease: LeaseId, value: Bytes): Promise<number> {
    if (key === EMPTY) throw errEmptyKey();
    const { succeeded, revision } = await this.#store.txn(txnOf([createdAt(key, created)], [putOp(key, value, lease)]));
    if (!succeeded) throw errElectionNotLeader();
    return revision;
  }

  /** Removes an entry from its queue, if it still exists. @throws QuorateError emptyKey */
  async leave({ key, created }: WaitQueueEntry): Promise<number> {
    if (key === EMPTY) throw errEmptyKey();
    return (await this.#store.txn(txnOf([createdAt(key, created)], [deleteOp(oneKey(key))]))).revision;
  }

  /** The first key in the queue. @throws QuorateError electionNoLeader */
  async first(name: Bytes): Promise<Seen> {
    const seen = await this.#read(txnOf([], [firstOp(prefixOf(name))]));
    const [kv] = foundAt(seen, 0);
    if (kv === undefined) throw errElectionNoLeader();
    return { kv, revision: seen.revision };
  }

  /** Yields the current first key, each new value of it, and each successor, until it is canceled. */
  async *observe(name: Bytes, cancellation: Cancellation): AsyncGenerator<Seen, void, void> {
    for await (const { first, revision } of followFirst(this.#store, this.#read, prefixOf(name), signalOf(cancellation))) {
      if (first !== undefined) yield { kv: first, revision };
    }
  }
}

function prefixOf(name: Bytes): Bytes {
  return (name + "/") as Bytes;
}

function signalOf(cancellation: Cancellation): AbortSignal {
  const canceled = new AbortController();
  cancellation.onCancel(() => canceled.abort(errWaitCanceled()));
  return canceled.signal;
}
