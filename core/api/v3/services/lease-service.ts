/**
 * etcd's Lease service.
 * Source: etcd's rpc.proto, v3rpc/lease.go and lease/lessor.go.
 */
import { errLeaseTtlTooLarge, errPermissionDenied, isQuorateError } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import type { Bytes } from "../../../bytes/bytes.ts";
import { type LeaseId, NO_LEASE } from "../../../store/command.ts";
import { LazyLease } from "../../../store/lease/lease-keys.ts";
import type { LeaseList } from "../../../store/lease/lease-list.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { SlicingHost } from "../../sliced-reply.ts";
import { LongReply, leasedKeys, listedLeases } from "./long-reply.ts";
import type {
  HeaderOnly,
  LeaseGrantRequestMessage,
  LeaseGrantResponseMessage,
  LeaseIdRequestMessage,
  LeaseKeepAliveResponseMessage,
  LeaseLeasesResponseMessage,
  LeaseTimeToLiveRequestMessage,
  LeaseTimeToLiveResponseMessage,
} from "../codec/messages.ts";
import { headerOf } from "./response-header.ts";
import { scheduleRead, BUDGET_BYTES } from "../../../local-store/scheduled-reads.ts";
import type { Requester } from "../../../access/requester.ts";
import type { Steps } from "../../../flow/steps.ts";

/** In seconds, about 285 years. This is etcd's limit. */
const TTL_MAX = 9_000_000_000;
/** TTL that etcd reports for an unknown lease. */
const UNKNOWN_LEASE_TTL = -1;
/** Size of a lease in a reply. */
const LISTED_BYTES = 40;

export class LeaseService {
  readonly #member: Member;
  readonly #minTtlSeconds: number;
  readonly #host: SlicingHost;

  /** @param minTtlSeconds shorter TTLs are raised to this; one and a half times the election timeout, as in etcd */
  constructor(member: Member, minTtlSeconds: number, host: SlicingHost) {
    this.#host = host;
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
   * @param unrestricted the unfiltered store, to refuse a reply that would omit unreadable keys; null omits them silently
   * @throws QuorateError permissionDenied
   */
  async timeToLive(
    { id, keys }: LeaseTimeToLiveRequestMessage,
    unrestricted: StoreView | null,
  ): Promise<LeaseTimeToLiveResponseMessage | LongReply> {
    let ttl: number;
    try {
      ttl = await this.#member.leaseRemainingSeconds(id);
    } catch (error) {
      if (isQuorateError(error) && error.reason === "leaseNotFound") return this.#unknown(id);
      throw error;
    }
    const lease = this.#member.store.lease(id);
    if (lease === undefined) return this.#unknown(id);
    if (keys && lease instanceof LazyLease) {
      let head: LeaseTimeToLiveResponseMessage | undefined;
      const before = (): LeaseTimeToLiveResponseMessage =>
        (head ??= { ...this.#unknown(id), ...(lease.hasEnded ? {} : { ttl, grantedTtl: lease.ttlSeconds }) });
      return new LongReply(leasedKeys(before, keysOf(lease, unrestricted !== null)), this.#host);
    }
    if (keys && unrestricted !== null && lease.keys.length < (unrestricted.lease(id)?.keys.length ?? 0)) throw errPermissionDenied();
    return { header: headerOf(this.#member), id, ttl, grantedTtl: lease.ttlSeconds, keys: keys ? lease.keys : [] };
  }

  #unknown(id: string): LeaseTimeToLiveResponseMessage {
    return { header: headerOf(this.#member), id, ttl: UNKNOWN_LEASE_TTL, grantedTtl: 0, keys: [] };
  }

  /** @param unrestricted see `timeToLive` @throws QuorateError permissionDenied */
  leases(unrestricted: StoreView | null, requester?: Requester): Leases | Promise<Leases> {
    const bytesOf = (reply: Leases): number => (reply instanceof LongReply ? BUDGET_BYTES : reply.leases.length * LISTED_BYTES);
    return scheduleRead(this.#host, { read: () => this.#leases(unrestricted), bytesOf, requester });
  }

  #leases(unrestricted: StoreView | null): Leases {
    const listing = this.#member.store.listLeases();
    const header = headerOf(this.#member);
    const first = listing.next();
    if (first.done === true) return { header, leases: checkedIds(first.value, unrestricted !== null).map((id) => ({ id })) };
    const rest = function* (): Steps<readonly LeaseId[]> {
      yield first.value;
      return checkedIds(yield* listing, unrestricted !== null);
    };
    return new LongReply(listedLeases(header, rest()), this.#host);
  }
}

type Leases = LeaseLeasesResponseMessage | LongReply;

/** @throws QuorateError permissionDenied, if all keys are wanted but some may not be read */
function* keysOf(lease: LazyLease, wantsAll: boolean): Steps<readonly Bytes[]> {
  yield* lease.list();
  if (wantsAll && lease.isPartial) throw errPermissionDenied();
  return lease.keys;
}

/** @throws QuorateError permissionDenied, if all leases are wanted but some may not be seen */
function checkedIds({ ids, isPartial }: LeaseList, wantsAll: boolean): LeaseId[] {
  if (wantsAll && isPartial) throw errPermissionDenied();
  return ids;
}
