/** Handles a request with an `Idempotency-Key` according to its plan (plan.ts). */
import { errUserEmpty } from "../../../errors.ts";
import type { DedupLayout } from "../../../recipes/dedup-parts.ts";
import { singleRecord } from "../../../recipes/dedup.ts";
import { type Caller, nameOf } from "../../../access/caller.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { identifyCaller } from "../framework/callers.ts";
import { CheckedCall } from "../framework/checked-call.ts";
import type { Call, Operation } from "../framework/operation.ts";
import type { V1Services } from "../framework/services.ts";
import { recordsOfCaller } from "./caller-records.ts";
import { IDEMPOTENCY_KEY, commandSession, isRequestId, leaseOfSession, replySession } from "./idempotency-key.ts";
import { planDeduplication } from "./plan.ts";
import { judgeRecords, recordBytes, recordBytesMax, withoutNewRecords } from "../../../replica/space/record-space.ts";
import { type Delivery, RepeatedRequests } from "./repeated-requests.ts";

interface KeyedRequest {
  readonly operation: Operation;
  readonly call: Call;
  readonly key: string;
  /** Whose key it is. */
  readonly sender: Caller;
}

const WARNINGS = {
  near: "idempotency keys take nearly half of the quota, beyond which new ones are refused: raise the quota, or use fewer keys",
  full: "idempotency keys take half of the quota, so new ones are refused until older ones expire: raise the quota, or use fewer keys",
};
const WARNING_INTERVAL_MS = 3_600_000;

/** Deduplicates the requests of one store. */
export class Deduplicator {
  readonly #services: V1Services;
  readonly #repeatedRequests: RepeatedRequests;
  readonly #warnedAtMs = { near: -Infinity, full: -Infinity };

  constructor(services: V1Services) {
    this.#services = services;
    this.#repeatedRequests = new RepeatedRequests(services);
  }

  /** Runs the handler of an operation, or returns the outcome of an earlier delivery. */
  async handle(operation: Operation, call: Call, key: string): Promise<ApiReply> {
    const { store } = this.#services.member;
    const plan = planDeduplication(operation, isRequestId(key) ? "requestId" : "ownKey");
    if (plan.kind === "none") return operation.handle(call);
    const sender = await identifyCaller(call);
    const keyed = { operation, call, key, sender };
    if (plan.kind === "commandSession") return this.#runInSession(keyed);
    if (store.auth.enabled && nameOf(sender) === "") throw errUserEmpty(); // a claim is a write
    if (plan.kind === "dedupKey") return this.#runWithDedupKey(keyed, plan.recordsReply);
    return this.#repeatedRequests.handle(await prepareDelivery(keyed), plan.kind === "recordInTxn");
  }

  /** Runs the handler with `Call.once`. */
  async #runInSession({ operation, call, key, sender }: KeyedRequest): Promise<ApiReply> {
    const isGenerated = isRequestId(key);
    // The session of a request ID may hold the reply, so the commands need another one.
    const name = isGenerated && operation.recordsReply !== undefined ? `commands of ${key}` : key;
    const once = await commandSession(call, sender, name, !isGenerated);
    return operation.handle(new CheckedCall({ ...call, once }, call));
  }

  async #runWithDedupKey(keyed: KeyedRequest, recordsReply: boolean): Promise<ApiReply> {
    const { call, key, sender } = keyed;
    // A password is ignored while authentication is off.
    const hasOwnRecords = sender.scope !== undefined || (this.#services.member.store.auth.enabled && sender.user !== "");
    if (!isRequestId(key)) {
      const layout = hasOwnRecords ? await recordsOfCaller(sender) : singleRecord;
      call.context.dedup = this.#withinShare(layout, call);
    }
    const run = (): Promise<ApiReply> => this.#runInSession(keyed);
    if (!recordsReply) return run();
    return this.#repeatedRequests.handle({ session: await replySession(call, sender, key), policy: "reply", waitMs: 0, call, run }, false);
  }

  /** Applies the limit of record-space.ts to a layout, and logs when that limit is near. */
  #withinShare(layout: DedupLayout, { context }: Call): DedupLayout {
    const { member, host, onWarning } = this.#services;
    const state = judgeRecords(member.store);
    if (state === "ok") return layout;
    const bytesMax = recordBytesMax(member.store);
    if (host.monotonicMs() - this.#warnedAtMs[state] >= WARNING_INTERVAL_MS) {
      this.#warnedAtMs[state] = host.monotonicMs();
      onWarning?.(WARNINGS[state], { bytes: recordBytes(member.store), bytesMax });
    }
    return state === "full" ? withoutNewRecords(layout, context.store, bytesMax) : layout;
  }
}

/** Prepares a request that is recorded in the session table. Its handler does not see the key, and so writes no dedup key. */
async function prepareDelivery({ operation, call: given, key, sender }: KeyedRequest): Promise<Delivery> {
  const { repeat: policy, replay, replyCodec: codec } = operation;
  const session = await replySession(given, sender, key);
  const query: { id?: string; wait?: number } = { ...(given.query as object) };
  if (policy === "acquire") query.id ??= leaseOfSession(session);
  const waitMs = query.wait ?? 0;
  const call = new CheckedCall({ ...given, query, headers: { ...(given.headers as object), [IDEMPOTENCY_KEY]: undefined } }, given);
  const run = async (leftMs: number): Promise<ApiReply> => {
    if (waitMs > 0) query.wait = leftMs;
    return operation.handle(call);
  };
  return { session, policy, waitMs, call, run, replay, codec };
}
