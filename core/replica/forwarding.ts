/** Base classes for wrappers that override a few methods. Unlike `overlay`, which is a Proxy, they are fast enough for every request. */
import type {
  Cluster,
  ClusterChange,
  CredentialCheck,
  MemberStatus,
  Member,
  OnRevoked,
  PeerInfo,
  ProposalAttributes,
  RequestAudit,
} from "./member.ts";
import type { Applied, CommandBody, LeaseId, ResultOf } from "../store/command.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import type { StoreView } from "../store/store-view.ts";

/** Forwards every call to another `Cluster`. */
export class ForwardingCluster implements Cluster {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get clusterId(): string {
    return this.#cluster.clusterId;
  }

  get memberId(): string {
    return this.#cluster.memberId;
  }

  get isLearner(): boolean {
    return this.#cluster.isLearner;
  }

  get term(): number {
    return this.#cluster.term;
  }

  status(): MemberStatus {
    return this.#cluster.status();
  }

  members(): readonly PeerInfo[] {
    return this.#cluster.members();
  }

  get hasPeers(): boolean {
    return this.#cluster.hasPeers;
  }

  time(): number {
    return this.#cluster.time();
  }

  aheadMs(): number {
    return this.#cluster.aheadMs();
  }

  readBarrier(): Promise<void> | undefined {
    return this.#cluster.readBarrier();
  }

  get isLeaderless(): boolean {
    return this.#cluster.isLeaderless === true;
  }

  onLeaderless(listener: () => void): () => void {
    return this.#cluster.onLeaderless?.(listener) ?? (() => {});
  }

  onStalled(listener: () => void): () => void {
    return this.#cluster.onStalled?.(listener) ?? (() => {});
  }

  reconfigure(change: ClusterChange): Promise<PeerInfo | undefined> {
    return this.#cluster.reconfigure(change);
  }
}

/** Forwards every call to another `Member`. */
export class ForwardingMember extends ForwardingCluster implements Member {
  protected readonly inner: Member;

  constructor(inner: Member) {
    super(inner);
    this.inner = inner;
  }

  get store(): StoreView {
    return this.inner.store;
  }

  get onRevoked(): OnRevoked | undefined {
    return this.inner.onRevoked;
  }

  get audit(): RequestAudit | undefined {
    return this.inner.audit;
  }

  propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    return this.inner.propose(body, attributes);
  }

  keepAlive(id: LeaseId, signal?: AbortSignal, checkCredentials?: CredentialCheck): Promise<number> {
    return this.inner.keepAlive(id, signal, checkCredentials);
  }

  leaseRemainingSeconds(id: LeaseId): Promise<number> {
    return this.inner.leaseRemainingSeconds(id);
  }

  newLeaseId(): LeaseId {
    return this.inner.newLeaseId();
  }

  snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    return this.inner.snapshot(write);
  }

  defragment(): Promise<void> {
    return this.inner.defragment();
  }
}
