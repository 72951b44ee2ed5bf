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
import { MemberStore, type MemberStoreOptions, type MemberTxnOptions } from "../../member-store.ts";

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
  override async txn(request: TxnRequest, options?: MemberTxnOptions): Promise<TxnResult & AsOf> {
    if (isReadOnly(request)) return super.txn(request, options);
    const { compares, failureReads, errorFor } = this.#conditions;
    const { succeeded, responses, revision } = await super.txn(txnOf(compares, [{ op: "txn", ...request }], failureReads), options);
    if (succeeded) return { ...(responses[0] as TxnResult), revision };
    // An earlier delivery may have written while the guard was held. The recipe then finds its deduplication record.
    const lookup = txnOf(request.compare.filter(checksDedupRecord), [], request.failure);
    const found = lookup.compare.length > 0 && isReadOnly(lookup) ? await super.txn(lookup, options) : undefined;
    if (found?.succeeded === false) return found;
    throw errorFor(responses);
  }
}
