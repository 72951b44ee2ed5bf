/**
 * A member without a log: proposals are applied to its state machine immediately. It serves tests of the layers above `Member`, which are
 * the APIs. Time advances only when the test says so, and leases expire accordingly.
 */
import {
  errBadLeaderTransferee,
  errLeaseNotFound,
  errMemberNotFound,
  errMemberNotLearner,
  errNotEnoughStarted,
  errUnsupported,
} from "../../../core/errors.ts";
import type { Member, MemberStatus, PeerInfo, ProposalAttributes, ClusterChange } from "../../../core/replica/member.ts";
import type { CommandAuth } from "../../../core/store/auth/auth-change.ts";
import type { Applied, Command, CommandBody, LeaseId, Result, ResultOf } from "../../../core/store/command.ts";
import type { StateWriter } from "../../../core/store/snapshot/snapshot.ts";
import { LATEST_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";

const TERM = 2;
const STARTED_AT = Date.UTC(2026, 0, 1);

export class LocalMember implements Member {
  readonly clusterId = "10144879847569953045";
  readonly memberId = "12428976124636271536";
  readonly store = new StateMachine({ quotaBytes: 2 ** 31 });
  /**
   * The result of `readBarrier`. By default, reads may proceed immediately. Tests replace it with a promise or with a function that throws.
   */
  barrier: () => Promise<void> | undefined = () => undefined;
  isLearner = false;
  readonly term = TERM;
  #nowMs = STARTED_AT;
  #index = 0;
  #lastLease = 1000n;
  readonly #deadlines = new Map<LeaseId, number>();

  /** @param rules its state-machine version */
  constructor(rules = LATEST_STATE_VERSION) {
    this.store.state.setVersion(rules);
    this.store.leaseTable.listen({
      granted: (id, ttlSeconds) => void this.#deadlines.set(id, this.#nowMs + ttlSeconds * 1000),
      revoked: (id) => void this.#deadlines.delete(id),
      checkpointed: () => {},
      reset: () => this.#deadlines.clear(),
    });
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  time(): number {
    return this.#nowMs;
  }

  aheadMs(): number {
    return 0;
  }

  /** Advances the time, and revokes expired leases in the order of their expiry. */
  advance(ms: number): void {
    this.#nowMs += ms;
    const due = [...this.#deadlines].filter(([, at]) => at <= this.#nowMs).sort((a, b) => a[1] - b[1]);
    for (const [id] of due) this.#apply({ kind: "leaseRevoke", id, term: TERM });
  }

  propose<B extends CommandBody>(body: B, { auth }: ProposalAttributes = {}): Promise<Applied<ResultOf<B["kind"]>>> {
    return new Promise((resolve) => resolve(this.#apply(body, auth) as Applied<ResultOf<B["kind"]>>));
  }

  #apply(body: CommandBody, auth?: CommandAuth): Applied<Result> {
    const outcome = this.store.apply({ ...body, time: this.#nowMs, ...(auth === undefined ? {} : { auth }) } as Command, {
      index: ++this.#index,
      term: TERM,
    });
    this.store.flush();
    if (!outcome.ok) throw outcome.error;
    return outcome;
  }

  readBarrier(): Promise<void> | undefined {
    return this.barrier();
  }

  status(): MemberStatus {
    return {
      leaderId: this.memberId,
      term: TERM,
      raftIndex: this.#index,
      appliedIndex: this.#index,
      diskBytes: 0,
      learner: this.isLearner,
      problems: this.store.alarms().map((alarm) => `alarm ${alarm.alarm.toUpperCase()} of member ${alarm.memberId}`),
      startedAt: STARTED_AT,
      leaderSince: STARTED_AT,
    };
  }

  get hasPeers(): boolean {
    return this.members().length > 1;
  }

  members(): readonly PeerInfo[] {
    const urls = { peerUrls: ["http://127.0.0.1:2380"], clientUrls: ["http://127.0.0.1:2379"] };
    return [{ id: this.memberId, name: "default", ...urls, learner: false }];
  }

  async reconfigure(change: ClusterChange): Promise<undefined> {
    if (change.op === "add") throw errUnsupported("quorate: membership cannot be changed: this runtime does not support peers");
    if (change.id !== this.memberId) throw change.op === "moveLeader" ? errBadLeaderTransferee() : errMemberNotFound();
    if (change.op === "remove") throw errNotEnoughStarted();
    if (change.op === "promote") throw errMemberNotLearner();
  }

  keepAlive(id: LeaseId): Promise<number> {
    const lease = this.store.lease(id);
    if (lease === undefined) return Promise.reject(errLeaseNotFound());
    this.#deadlines.set(id, this.#nowMs + lease.ttlSeconds * 1000);
    return Promise.resolve(lease.ttlSeconds);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    const deadline = this.#deadlines.get(id);
    if (deadline === undefined) return Promise.reject(errLeaseNotFound());
    return Promise.resolve(Math.floor((deadline - this.#nowMs) / 1000));
  }

  newLeaseId(): LeaseId {
    return (++this.#lastLease).toString();
  }

  async *snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    const frozen = this.store.freeze({ clusterId: this.clusterId, index: this.#index, term: TERM });
    try {
      yield* frozen.chunks(write);
    } finally {
      frozen.release();
    }
  }

  defragment(): Promise<void> {
    while (!this.store.compactStep(1_000));
    return Promise.resolve();
  }
}
