/**
 * etcd's Lock service. `/v3/lock/lock` replies when the lock is held, with the key that represents it. The lock is released when that key
 * is deleted or its lease expires. A client that disconnects while waiting leaves the queue. Source: etcd 3.4's v3lock/lock.go.
 */
import { EMPTY } from "../../../bytes/bytes.ts";
import { errEmptyKey } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import type { Cancellation } from "./cancellation.ts";
import { type Joined, LeaseWaitQueues, type LeaseWaitQueuesOptions } from "./concurrency.ts";
import type { HeaderOnly } from "../codec/messages.ts";
import type { LockRequestMessage, LockResponseMessage, UnlockRequestMessage } from "../codec/recipe-messages.ts";
import { headerOf } from "./response-header.ts";

export class LockService {
  readonly #member: Member;
  readonly #queues: LeaseWaitQueues;

  constructor(member: Member, options: Omit<LeaseWaitQueuesOptions, "kind">) {
    this.#member = member;
    this.#queues = new LeaseWaitQueues(member, { ...options, kind: "mutex" });
  }

  async lock({ name, lease }: LockRequestMessage, cancellation: Cancellation): Promise<LockResponseMessage> {
    const session = await this.#queues.session(lease);
    let joined: Joined | null = null;
    try {
      joined = await this.#queues.join(name, session.lease, EMPTY);
      const revision = joined.isFirst ? joined.revision : await this.#queues.untilFirst(name, joined.entry, cancellation);
      return { header: headerOf(this.#member, revision), key: joined.entry.key };
    } catch (error) {
      await this.#queues.abandon(session, joined);
      throw error;
    } finally {
      session.release();
    }
  }

  async unlock({ key }: UnlockRequestMessage): Promise<HeaderOnly> {
    if (key === EMPTY) throw errEmptyKey();
    const { revision } = await this.#member.propose({ kind: "delete", key, end: EMPTY, prevKv: false });
    return { header: headerOf(this.#member, revision) };
  }
}
