/** Passes everything on to another member. Subclasses change what they need. */
import type { Member, PeerInfo, ProposalAttributes } from "../../replica/member.ts";
import type { StoreTime } from "../../replica/store-clock.ts";
import type { Applied, CommandBody, LeaseId, ResultOf } from "../../store/command.ts";
import type { StateWriter } from "../../store/snapshot/snapshot.ts";
import type { StoreView } from "../../store/store-view.ts";

export class RelayedMember implements Member {
  readonly #member: Member;

  constructor(member: Member) {
    this.#member = member;
  }

  get clusterId(): string {
    return this.#member.clusterId;
  }

  get memberId(): string {
    return this.#member.memberId;
  }

  get store(): StoreView {
    return this.#member.store;
  }

  get isLearner(): boolean {
    return this.#member.isLearner;
  }

  get term(): number {
    return this.#member.term;
  }

  status(): ReturnType<Member["status"]> {
    return this.#member.status();
  }

  members(): readonly PeerInfo[] {
    return this.#member.members();
  }

  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    return this.#member.propose(body, attributes);
  }

  time(): StoreTime {
    return this.#member.time();
  }

  readBarrier(): Promise<void> | undefined {
    return this.#member.readBarrier();
  }

  keepAlive(id: LeaseId, signal?: AbortSignal): Promise<number> {
    return this.#member.keepAlive(id, signal);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    return this.#member.leaseRemainingSeconds(id);
  }

  onLeaderless(listener: () => void): () => void {
    return this.#member.onLeaderless?.(listener) ?? (() => {});
  }

  newLeaseId(): LeaseId {
    return this.#member.newLeaseId();
  }

  addMember(peerUrls: readonly string[], learner: boolean): Promise<PeerInfo> {
    return this.#member.addMember(peerUrls, learner);
  }

  removeMember(id: string): Promise<void> {
    return this.#member.removeMember(id);
  }

  updateMember(id: string, peerUrls: readonly string[]): Promise<void> {
    return this.#member.updateMember(id, peerUrls);
  }

  promoteMember(id: string): Promise<void> {
    return this.#member.promoteMember(id);
  }

  moveLeader(to: string): Promise<void> {
    return this.#member.moveLeader(to);
  }

  snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    return this.#member.snapshot(write);
  }

  defragment(): Promise<void> {
    return this.#member.defragment();
  }
}
