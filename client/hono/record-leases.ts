/**
 * Lets the records of `idempotent` expire, without a request that grants a lease.
 *
 * A claim is written with a TTL. Responses are too many for a lease each, so they share the lease of one more key, the anchor. A claim reads
 * the anchor, whose value is the timestamp until which its lease may take more responses. If that time is near or has passed, the response
 * is saved together with a new anchor. The former lease then lasts as long as its responses need it.
 *
 * etcd has no writes with a TTL, and a store that is nearly out of leases refuses them. Then records use the shared leases of recipes,
 * which each client grants first.
 */
import type { Client } from "../tiny.ts";
import { encodeKey } from "../keys/key-names.ts";
import { operationStore } from "../operations/operation.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { isReason } from "../../core/errors.ts";
import { foundAt, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "../../core/recipes/requests.ts";
import { ONE_DAY_LEASE, SLOWEST, type SharedLease, sharedLeaseFor, withSharedLease } from "../../core/recipes/session/shared-lease.ts";
import { timestampMs } from "../../core/recipes/timestamps.ts";
import type { KeyValue, Operation, TxnResult } from "../../core/store/command.ts";

/** How long the records of one middleware are kept. */
export interface Lifetimes {
  readonly claim: SharedLease;
  readonly response: SharedLease;
  readonly anchorKey: Bytes;
}

/** Sends the transaction of a record. @param writes to run if its condition is met, first among its operations */
type Commit = (writes: readonly Operation[]) => Promise<TxnResult>;

/** A claim is renewed this often within the time for which it must outlast its instance. */
export const RENEWALS_PER_TTL = 4;

/** @param prefix of the records' keys @param ttlMs of a claim @param retentionMs of a response */
export function lifetimesOf(prefix: string, ttlMs: number, retentionMs: number): Lifetimes {
  // `sharedLeaseFor` would keep the responses of a day for up to three.
  const response = retentionMs === ONE_DAY_LEASE.keepMs ? ONE_DAY_LEASE : sharedLeaseFor(retentionMs);
  return { claim: sharedLeaseFor(ttlMs), response, anchorKey: encodeKey(`${prefix}lease-${response.keepMs / 1_000}s`) };
}

/** Chooses the leases for the record of one request. */
export class RecordLeases {
  readonly #q: Client;
  readonly #key: Bytes;
  readonly #lifetimes: Lifetimes;
  /** As of the latest write of the claim. */
  #anchor: KeyValue | undefined;
  /** The lease that the claim was last written with. */
  claimLease: string | undefined;

  constructor(q: Client, key: Bytes, lifetimes: Lifetimes) {
    this.#q = q;
    this.#key = key;
    this.#lifetimes = lifetimes;
  }

  /** Writes a claim. @throws what `commit` throws; the signal's reason */
  async putClaim(value: Bytes, commit: Commit, signal: AbortSignal | undefined): Promise<TxnResult> {
    const { claim, anchorKey } = this.#lifetimes;
    const reads = [rangeOp(oneKey(this.#key), { keysOnly: true }), rangeOp(oneKey(anchorKey))];
    const write = expiringPut(this.#key, value, claim.keepMs * (1 + 1 / RENEWALS_PER_TTL));
    const result = await this.#orShared([write], claim, value, (writes) => commit([...writes, ...reads]), signal);
    if (result.succeeded) [this.claimLease, this.#anchor] = [foundAt(result, 1)[0]?.lease, foundAt(result, 2)[0]];
    return result;
  }

  /** Writes a response. @throws what `commit` throws */
  async putResponse(value: Bytes, commit: Commit): Promise<TxnResult> {
    const { response } = this.#lifetimes;
    try {
      return await this.#orShared(this.#responseWrites(value), response, value, commit);
    } catch (error) {
      if (!isReason(error, "leaseNotFound") || this.#anchor === undefined) throw error;
      this.#anchor = undefined; // it has been deleted since the claim
      return this.putResponse(value, commit);
    }
  }

  #responseWrites(value: Bytes): Operation[] {
    const { anchorKey, response } = this.#lifetimes;
    const anchor = this.#anchor;
    const nowMs = timestampMs(this.#q.host);
    const ttlMs = response.keepMs + SLOWEST * response.sliceMs;
    // A copy of the key, as from an import, may have lost its lease.
    const leftMs = anchor === undefined || anchor.lease === "0" ? 0 : Number(anchor.value) - nowMs;
    const write = leftMs > 0 ? putOp(this.#key, value, anchor!.lease) : expiringPut(this.#key, value, ttlMs);
    // Replaced early, so that the requests in progress at its end do not each need a lease.
    if (leftMs > response.sliceMs / 2) return [write];
    const replacement = expiringPut(anchorKey, `${nowMs + response.sliceMs}` as Bytes, ttlMs);
    return [write, { op: "txn", ...txnOf([modifiedAt(anchorKey, anchor?.modRevision ?? 0)], [replacement]) }];
  }

  /** Commits writes that may have a TTL. If the store cannot do that, attaches the record to a shared lease instead. */
  async #orShared(writes: Operation[], shared: SharedLease, value: Bytes, commit: Commit, signal?: AbortSignal): Promise<TxnResult> {
    try {
      if (operationStore(this.#q)) return await commit(writes);
    } catch (error) {
      if (!isReason(error, "tooManyLeases")) throw error;
    }
    return withSharedLease(this.#q, shared, (lease) => commit([putOp(this.#key, value, lease)]), { signal });
  }
}

/** Only the v1 API has the field `ttl`. */
function expiringPut(key: Bytes, value: Bytes, ttlMs: number): Operation {
  return Object.assign(putOp(key, value), { ttl: `${Math.ceil(ttlMs / 1_000)}s` });
}
