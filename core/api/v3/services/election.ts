/**
 * etcd's Election service: `campaign` replies when its key is the oldest and it therefore leads, `proclaim` changes the leader's value,
 * `resign` gives up leadership, `leader` returns the current leader, and `observe` streams leaders.
 * Source: etcd 3.4's v3election/election.go.
 */
import { errElectionNoKey } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import type { Cancellation } from "./cancellation.ts";
import { type Joined, LeaseWaitQueues, type LeaseWaitQueuesOptions } from "./concurrency.ts";
import type { HeaderOnly } from "../codec/messages.ts";
import type {
  CampaignRequestMessage,
  CampaignResponseMessage,
  LeaderKeyMessage,
  LeaderRequestMessage,
  LeaderResponseMessage,
  ProclaimRequestMessage,
  ResignRequestMessage,
} from "../codec/recipe-messages.ts";
import { headerOf } from "./response-header.ts";

export class ElectionService {
  readonly #member: Member;
  readonly #queues: LeaseWaitQueues;

  constructor(member: Member, options: Omit<LeaseWaitQueuesOptions, "kind">) {
    this.#member = member;
    this.#queues = new LeaseWaitQueues(member, { ...options, kind: "election" });
  }

  /** The header has the revision at which the candidate joined, even after a long wait, as in etcd. */
  async campaign({ name, lease, value }: CampaignRequestMessage, cancellation: Cancellation): Promise<CampaignResponseMessage> {
    const session = await this.#queues.session(lease);
    let joined: Joined | null = null;
    try {
      joined = await this.#queues.join(name, session.lease, value);
      const { entry, own } = joined;
      if (own.value !== value) await this.#queues.proclaim(entry, session.lease, value);
      if (!joined.isFirst) await this.#queues.untilFirst(name, entry, cancellation);
      const leader = { name, key: entry.key, rev: entry.created, lease: session.lease };
      return { header: headerOf(this.#member, joined.revision), leader };
    } catch (error) {
      await this.#queues.abandon(session, joined);
      throw error;
    } finally {
      session.release();
    }
  }

  async proclaim({ leader, value }: ProclaimRequestMessage): Promise<HeaderOnly> {
    const { key, rev, lease } = requireLeader(leader);
    const session = await this.#queues.session(lease);
    try {
      const revision = await this.#queues.proclaim({ key, created: rev }, session.lease, value);
      return { header: headerOf(this.#member, revision) };
    } catch (error) {
      await this.#queues.abandon(session, null);
      throw error;
    } finally {
      session.release();
    }
  }

  async resign({ leader }: ResignRequestMessage): Promise<HeaderOnly> {
    const { key, rev } = requireLeader(leader);
    const revision = await this.#queues.leave({ key, created: rev });
    return { header: headerOf(this.#member, revision) };
  }

  async leader({ name }: LeaderRequestMessage): Promise<LeaderResponseMessage> {
    const { kv, revision } = await this.#queues.first(name);
    return { header: headerOf(this.#member, revision), kv };
  }

  async *observe({ name }: LeaderRequestMessage, cancellation: Cancellation): AsyncGenerator<LeaderResponseMessage, void, void> {
    for await (const { kv, revision } of this.#queues.observe(name, cancellation)) {
      yield { header: headerOf(this.#member, revision), kv };
    }
  }
}

function requireLeader(leader: LeaderKeyMessage | null): LeaderKeyMessage {
  if (leader === null) throw errElectionNoKey();
  return leader;
}
