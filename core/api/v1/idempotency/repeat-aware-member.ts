/**
 * Distinguishes a retried write from a new one when the store is full. The leader refuses such a write before the state machine can
 * deduplicate it, and returning that error would report a completed write as failed.
 */
import { type QuorateError, errLeaseExists, errResultNotKept, isReason } from "../../../errors.ts";
import { isStoreFull, refusalCommand } from "../../../replica/space/capacity.ts";
import type { Member, ProposalAttributes } from "../../../replica/member.ts";
import type {
  Applied,
  CommandBody,
  LeaseGrant,
  Operation,
  ResultOf,
  TxnRequest,
  TxnResult,
  CommandSession,
} from "../../../store/command.ts";
import { isRequestSession } from "../../../store/sessions.ts";
import { extrasIn } from "../../../store/txn-extras.ts";
import { ForwardingMember } from "../../../replica/forwarding.ts";

export class RepeatAwareMember extends ForwardingMember {
  readonly #unrestricted: Member;
  readonly #runsRecipes: boolean;

  /**
   * @param unrestricted the same member without the caller's permission checks
   * @param runsRecipes recipes detect a retry by a failing comparison, so they get that result. As in etcd, client transactions are refused
   * regardless of their comparisons
   */
  constructor(member: Member, unrestricted: Member, runsRecipes: boolean) {
    super(member);
    this.#unrestricted = unrestricted;
    this.#runsRecipes = runsRecipes;
  }

  override propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    return super
      .propose(body, attributes)
      .catch((error: unknown) => this.#afterError(error, body, attributes?.session) as Promise<Applied<ResultOf<B["kind"]>>>);
  }

  async #afterError(error: unknown, body: CommandBody, session: CommandSession | undefined): Promise<Applied> {
    const member = this.#unrestricted;
    // An overloaded member only checks its local records. The client retries with the same key.
    if (session !== undefined && isReason(error, "tooManyRequests")) return recordedOr(error, this, session);
    if (!isStoreFull(error)) throw error;
    if (session !== undefined) {
      const earlier = await settleRefusal(error, member, session);
      // The caller's view of the record has no secrets.
      return earlier.result.op === "txn" ? recordedOr(errResultNotKept(earlier.revision), this, session) : earlier;
    }
    const isConditional = body.kind === "txn" && this.#runsRecipes && body.compare.length > 0;
    const granted = grantedBy(body);
    if (isConditional || granted.length > 0) await member.readBarrier();
    if (granted.some(({ id }) => member.store.lease(id) !== undefined)) throw errLeaseExists();
    if (isConditional) {
      const result = this.store.readTxn(withoutWrites(body));
      if (tookNoWrite(body, result)) return { result, revision: member.store.revision };
    }
    throw error;
  }
}

/**
 * Returns the outcome of an earlier delivery of a command that a full store has refused. For a request ID, the refusal otherwise becomes the
 * outcome, so that a delayed copy cannot succeed after the caller has seen it fail. A caller's own key stays free for a later attempt.
 * @throws QuorateError the refusal, or the error of the earlier delivery
 */
export async function settleRefusal(refusal: QuorateError, member: Member, session: CommandSession): Promise<Applied> {
  if (isRequestSession(session.client)) {
    try {
      return await member.propose(refusalCommand(refusal), { session });
    } catch (error) {
      if (!isStoreFull(error)) throw error; // a full disk refuses this command too
    }
  }
  await member.readBarrier();
  return recordedOr(refusal, member, session);
}

function recordedOr(refusal: QuorateError, { store }: Member, session: CommandSession): Applied {
  const outcome = store.recorded?.(session);
  if (outcome === undefined) throw refusal;
  if (outcome.ok) return outcome;
  // A recorded refusal has only its reason, and not the message that names the limit.
  throw outcome.error.reason === refusal.reason ? refusal : outcome.error;
}

function grantedBy(body: CommandBody): readonly LeaseGrant[] {
  if (body.kind === "txn") return extrasIn(body).flatMap(({ grants = [] }) => grants);
  return body.kind === "leaseGrant" ? [body] : [];
}

const isWrite = (operation: Operation): boolean => (operation.op === "txn" ? operation.extras !== undefined : operation.op !== "range");

/** The same transaction, in which every branch that writes is empty. */
function withoutWrites({ compare, success, failure }: TxnRequest): TxnRequest {
  const readsOf = (branch: readonly Operation[]): Operation[] =>
    branch.some(isWrite) ? [] : branch.map((one) => (one.op === "txn" ? { op: "txn", ...withoutWrites(one) } : one));
  return { compare, success: readsOf(success), failure: readsOf(failure) };
}

/** Whether the comparisons chose only branches that read. */
function tookNoWrite({ success, failure }: TxnRequest, { succeeded, responses }: TxnResult): boolean {
  const branch = succeeded ? success : failure;
  return !branch.some(isWrite) && branch.every((one, at) => one.op !== "txn" || tookNoWrite(one, responses[at] as TxnResult));
}
