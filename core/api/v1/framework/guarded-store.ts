/**
 * The store for a request with `Quorate-Guard`. Every transaction that writes, whichever recipe creates it, only takes effect while the
 * guard is held. Otherwise nothing is written, and the whole request fails.
 */
import { EMPTY } from "../../../bytes/bytes.ts";
import type { AsOf } from "../../../recipes/client-port.ts";
import { checksDedupRecord } from "../../../recipes/dedup.ts";
import { txnOf } from "../../../recipes/requests.ts";
import type { Member } from "../../../replica/member.ts";
import type { TxnRequest, TxnResult } from "../../../store/command.ts";
import { isReadOnly } from "../../../store/mvcc/transaction.ts";
import { type Conditions, conditionsOf } from "./conditions.ts";
import { MemberStore, type MemberStoreOptions, type MemberTxnOptions } from "../../../local-store/member-store.ts";

/** Header of a write that may only happen while a lock or another hold is held. */
export const GUARD = "quorate-guard";

export class GuardedStore extends MemberStore {
  readonly #conditions: Conditions;

  /** @param guard value of the header @throws QuorateError badField */
  constructor(member: Member, options: MemberStoreOptions, guard: string) {
    super(member, options);
    this.#conditions = conditionsOf({ "quorate-guard": guard }, EMPTY, () => member.time());
  }

  /** Keeps the guard. Only requests with the same guard may share it. */
  override shared(): MemberStore {
    return this;
  }

  /** @throws QuorateError staleHolder */
  override async transact(request: TxnRequest, options?: MemberTxnOptions): Promise<TxnResult & AsOf> {
    if (isReadOnly(request)) return super.transact(request, options);
    const { compares, failureReads, errorFor } = this.#conditions;
    const guarded = txnOf(compares, [{ op: "txn", ...request }], failureReads);
    const { succeeded: isHeld, responses, revision } = await super.transact(guarded, options);
    if (isHeld) return { ...(responses[0] as TxnResult), revision };
    const duplicate = await this.#resultIfDuplicate(request, options);
    if (duplicate === undefined) throw errorFor(responses);
    return duplicate;
  }

  /**
   * Finds out whether an earlier delivery of this request has written while the guard was still held. Its retry must not then fail.
   *
   * A recipe that deduplicates makes its write depend on the absence of its record, and reads the record in its `failure` branch. This runs
   * only that comparison and that branch, which needs no guard as long as it writes nothing.
   * @returns what the recipe expects for a duplicate: a failed transaction with its record. undefined: there is no record
   */
  async #resultIfDuplicate(request: TxnRequest, options: MemberTxnOptions | undefined): Promise<(TxnResult & AsOf) | undefined> {
    const recordIsAbsent = request.compare.filter(checksDedupRecord);
    const lookup = txnOf(recordIsAbsent, [], request.failure);
    if (recordIsAbsent.length === 0 || !isReadOnly(lookup)) return undefined;
    const result = await super.transact(lookup, options);
    const hasRecord = !result.succeeded;
    return hasRecord ? result : undefined;
  }
}
