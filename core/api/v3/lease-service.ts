/**
 * etcd's Lease service.
 * Source: etcd's rpc.proto, v3rpc/lease.go and lease/lessor.go.
 */
import { errLeaseTtlTooLarge, errPermissionDenied, isQuorateError } from "../../errors.ts";
import type { Member } from "../../replica/member.ts";
import { NO_LEASE } from "../../store/command.ts";
import type { StoreView } from "../../store/store-view.ts";
import type { HeavyWork } from "../heavy-work.ts";
import type {
  HeaderOnly,
  LeaseGrantRequestMessage,
  LeaseGrantResponseMessage,
  LeaseIdRequestMessage,
  LeaseKeepAliveResponseMessage,
  LeaseLeasesResponseMessage,
  LeaseTimeToLiveRequestMessage,
  LeaseTimeToLiveResponseMessage,
} from "./messages.ts";
import { headerOf } from "./response-header.ts";

/** In seconds, about 285 years. This is etcd's limit. */
const TTL_MAX = 9_000_000_000;
/** TTL that etcd reports for an unknown lease. */
const TTL_OF_NONE = -1;

export class LeaseService {
  readonly #member: Member;
  readonly #minTtlSeconds: number;
  readonly #heavy: HeavyWork;

  /** @param minTtlSeconds shorter TTLs are raised to this; one and a half times the election timeout, as in etcd */
  constructor(member: Member, minTtlSeconds: number, heavy: HeavyWork) {
    this.#heavy = heavy;
    this.#member = member;
    this.#minTtlSeconds = minTtlSeconds;
  }

  async grant({ id, ttl }: LeaseGrantRequestMessage): Promise<LeaseGrantResponseMessage> {
    if (ttl > TTL_MAX) throw errLeaseTtlTooLarge();
    const { revision, result } = await this.#member.propose({
      kind: "leaseGrant",
      id: id === NO_LEASE ? this.#member.newLeaseId() : id,
      ttlSeconds: Math.max(ttl, this.#minTtlSeconds),
    });
    return { header: headerOf(this.#member, revision), id: result.id, ttl: result.ttlSeconds, error: "" };
  }

  async revoke({ id }: LeaseIdRequestMessage): Promise<HeaderOnly> {
    const { revision } = await this.#member.propose({ kind: "leaseRevoke", id, term: 0 });
    return { header: headerOf(this.#member, revision) };
  }

  /** An unknown lease has a TTL of zero. */
  async keepAlive({ id }: LeaseIdRequestMessage): Promise<LeaseKeepAliveResponseMessage> {
    let ttl = 0;
    try {
      ttl = await this.#member.keepAlive(id);
    } catch (error) {
      if (!isQuorateError(error) || error.reason !== "leaseNotFound") throw error;
    }
    return { header: headerOf(this.#member), id, ttl };
  }

  /**
   * @param whole the store without restrictions: an answer that would lack keys of it is refused. null: what the caller may not read is left out
   * @throws QuorateError permissionDenied
   */
  async timeToLive({ id, keys }: LeaseTimeToLiveRequestMessage, whole: StoreView | null): Promise<LeaseTimeToLiveResponseMessage> {
    let ttl: number;
    try {
      ttl = await this.#member.leaseRemainingSeconds(id);
    } catch (error) {
      if (isQuorateError(error) && error.reason === "leaseNotFound") return this.#unknown(id);
      throw error;
    }
    const describe = (): LeaseTimeToLiveResponseMessage => this.#describe({ id, keys }, ttl, whole);
    return keys && this.#member.store.hasManyKeys?.(id) === true ? this.#heavy.run(describe) : describe();
  }

  #describe({ id, keys }: LeaseTimeToLiveRequestMessage, ttl: number, whole: StoreView | null): LeaseTimeToLiveResponseMessage {
    const lease = this.#member.store.lease(id);
    if (lease === undefined) return this.#unknown(id);
    if (keys && whole !== null && lease.keys.length < (whole.lease(id)?.keys.length ?? 0)) throw errPermissionDenied();
    return { header: headerOf(this.#member), id, ttl, grantedTtl: lease.ttlSeconds, keys: keys ? lease.keys : [] };
  }

  #unknown(id: string): LeaseTimeToLiveResponseMessage {
    return { header: headerOf(this.#member), id, ttl: TTL_OF_NONE, grantedTtl: 0, keys: [] };
  }

  /** @param whole see `timeToLive` @throws QuorateError permissionDenied */
  leases(whole: StoreView | null): LeaseLeasesResponseMessage {
    const ids = this.#member.store.leaseIds();
    if (whole !== null && ids.length < whole.leaseIds().length) throw errPermissionDenied();
    return { header: headerOf(this.#member), leases: ids.map((id) => ({ id })) };
  }
}
