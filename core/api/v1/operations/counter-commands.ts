/**
 * Carries out a request with one command that the state machine decides: see core/store/counters/counters.ts. The session of the command
 * deduplicates a request ID. A guard, or the dedup record of the caller's own idempotency key, become the conditions of the command.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { checkAccess, checkRead } from "../../../access/authorised-member.ts";
import { errStaleHolder, errTimeout } from "../../../errors.ts";
import { type DedupParts, type DedupRequest, deduplicate } from "../../../recipes/dedup.ts";
import { foundAt, oneKey, txnOf } from "../../../recipes/requests.ts";
import { isStoreFull } from "../../../replica/space/capacity.ts";
import type { Applied, CommandSession, CounterCommand, Outcome, ResultOf, TxnResult } from "../../../store/command.ts";
import { ruleKeyOf } from "../../../store/counters/limit-usage.ts";
import { COUNTER_STATE_VERSION } from "../../../store/state-machine-version.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { problemReply } from "../../http/problem.ts";
import { conditionsOf } from "../framework/conditions.ts";
import { GUARD } from "../framework/guarded-store.ts";
import type { Call } from "../framework/operation.ts";
import { IDEMPOTENCY_KEY, isRequestId } from "../idempotency/idempotency-key.ts";
import { compareAndSwap } from "./counters-during-hold.ts";

/** A request, as its handler describes it. */
export interface CounterRequest<Command extends CounterCommand> {
  readonly command: Command;
  /** What identifies it in a dedup record. */
  readonly dedup: () => Pick<DedupRequest, "kind" | "name" | "request">;
  readonly format: (note: Bytes, revision: number) => ApiReply;
}

type Decided = Applied<ResultOf<CounterCommand["kind"]>>;

const REPLAYED = { "idempotent-replayed": "true" };

/** Whether requests are best handled by the leader, because they are still a compare-and-swap that a follower would lose. */
export const isDuringHold = ({ services }: Pick<Call, "services">): boolean => services.member.store.rules < COUNTER_STATE_VERSION;

/** Prepares the delivery of a request, and passes it to `run`. */
export function deliver<Command extends CounterCommand>(
  call: Call,
  request: CounterRequest<Command>,
  run: (delivery: Delivery<Command>) => Promise<ApiReply> | ApiReply,
): Promise<ApiReply> | ApiReply {
  const key = call.request.header(IDEMPOTENCY_KEY);
  if (key === undefined || isRequestId(key)) return run(new Delivery(call, request, undefined));
  return deduplicate(call.context, { ...request.dedup(), key }, async (parts) => run(new Delivery(call, request, parts)));
}

/** One delivery of a request. */
export class Delivery<Command extends CounterCommand> {
  readonly call: Call;
  /** With its conditions. */
  readonly command: Command;
  readonly format: CounterRequest<Command>["format"];
  /** That of the request ID. */
  readonly session: CommandSession | undefined;
  readonly #parts: DedupParts | undefined;

  /** @param parts for the caller's own idempotency key @throws QuorateError badField */
  constructor(call: Call, { command, format }: CounterRequest<Command>, parts: DedupParts | undefined) {
    const header = call.request.header(GUARD);
    const guard = header === undefined ? undefined : conditionsOf({ [GUARD]: header }, EMPTY, () => call.member.time());
    this.call = call;
    this.format = format;
    this.session = parts === undefined ? call.once : undefined;
    this.#parts = parts;
    this.command = command;
    if (parts === undefined && guard === undefined) return;
    const compare = [...(parts?.compare ?? []), ...(guard?.compares ?? [])];
    this.command = { ...command, conditions: txnOf(compare, parts?.record() ?? [], parts?.reads ?? []) };
  }

  /** The reply of an earlier delivery with the request ID, if this member has applied one. @throws QuorateError keyReused, resultNotKept */
  repeatedReply(): ApiReply | undefined {
    const outcome: Outcome | undefined = this.session && this.call.services.member.store.recorded?.(this.session);
    if (outcome === undefined) return undefined;
    return outcome.ok ? this.replyTo(outcome as Decided) : problemReply(outcome.error, REPLAYED);
  }

  /**
   * What has to be checked before a reply that no command has decided. Call it after a read barrier.
   * @returns the reply if it is that of an earlier delivery
   * @throws QuorateError permissionDenied, staleHolder, keyReused
   */
  checkLocally(): ApiReply | undefined {
    const repeated = this.repeatedReply();
    if (repeated !== undefined) return repeated;
    const { caller, member, services } = this.call;
    const { kind, key, conditions } = this.command;
    const { auth, revision } = services.member.store;
    checkAccess(auth, caller, "recipePut", oneKey(key));
    for (const read of kind === "take" ? [key, ruleKeyOf(key)] : [key]) checkRead(auth, caller, oneKey(read));
    const result = conditions && member.store.readTxn({ ...conditions, success: [] });
    return result?.succeeded === false ? this.replyTo({ result, revision }) : undefined;
  }

  /** Proposes the command. @throws QuorateError its refusal, and as `Member.propose` */
  async propose(): Promise<ApiReply> {
    const { call, command, session } = this;
    try {
      const duringHold = isDuringHold(call) ? await compareAndSwap(this) : undefined;
      return (
        duringHold ?? this.replyTo((await call.member.propose(command, { isFromRecipe: true, ...(session && { session }) })) as Decided)
      );
    } catch (error) {
      // A full store refuses a command without applying it, so it has not looked for the record of an earlier delivery.
      if (!isStoreFull(error)) throw error;
      await call.member.readBarrier();
      const earlier = this.checkLocally();
      if (earlier?.status !== 200) throw error;
      return earlier;
    }
  }

  replyTo({ result, revision }: Decided): ApiReply {
    if (result.op === "decision") return this.format(result.note, revision);
    if (result.op === "txn") return this.#afterFailedCondition(result);
    // Only a member that has stopped can have left a claim.
    if (result.state !== "finished") throw errTimeout();
    const { text } = result;
    const reply = text.startsWith("{")
      ? (JSON.parse(text) as ApiReply)
      : this.format(text.slice(text.indexOf("\n") + 1) as Bytes, revision);
    return { ...reply, headers: { ...reply.headers, ...REPLAYED } };
  }

  /** A request that has taken effect while its guard was held must not fail when it is repeated. */
  #afterFailedCondition(result: TxnResult): ApiReply {
    const recorded = this.#parts?.recorded(foundAt(result, 0));
    if (recorded !== undefined) return this.format(recorded.result, recorded.revision);
    throw errStaleHolder(); // possibly that of an earlier delivery, which had a guard
  }
}
