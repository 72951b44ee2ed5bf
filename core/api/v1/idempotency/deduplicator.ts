/**
 * Makes a request with an `Idempotency-Key` take effect once. Its operation's `RepeatPolicy` selects where the first delivery is recorded:
 * in the session of its command (core/store/sessions.ts), in a record of the request (repeated-requests.ts), or, for the caller's own key,
 * in a dedup key that lasts for a day (core/recipes/dedup.ts).
 */
import { errUserEmpty } from "../../../errors.ts";
import type { DedupLayout } from "../../../recipes/dedup-parts.ts";
import { singleRecord } from "../../../recipes/dedup.ts";
import { type Caller, nameOf } from "../../../access/caller.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { type Eventually, andThen } from "../../../flow/eventually.ts";
import type { CommandSession } from "../../../store/command.ts";
import { identifyCaller } from "../framework/callers.ts";
import type { CheckedCall } from "../framework/checked-call.ts";
import type { Call } from "../framework/operation.ts";
import type { V1Services } from "../framework/services.ts";
import { recordsOfCaller } from "./caller-records.ts";
import { IDEMPOTENCY_KEY, commandSession, isRequestId, leaseOfSession, replySession } from "./idempotency-key.ts";
import { judgeRecords, recordBytes, recordBytesMax, withoutNewRecords } from "../../../replica/space/record-space.ts";
import { type Delivery, RepeatedRequests } from "./repeated-requests.ts";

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

  /** Runs the handler of a call, or returns the outcome of an earlier delivery. @param key its `Idempotency-Key` */
  handle(call: CheckedCall, key: string | undefined): Eventually<ApiReply> {
    const { repeat } = call.operation;
    if (key === undefined || repeat === "none" || call.isStream) return call.run();
    const needsOnlySession = repeat === "command" || (repeat === "decision" && isRequestId(key));
    return andThen(identifyCaller(call), (sender) =>
      needsOnlySession ? runInSession(call, sender, key) : this.#runRecipe(call, sender, key),
    );
  }

  /** Each choice is a stored format, on which all members must agree, also those of other releases. */
  #runRecipe(call: CheckedCall, sender: Caller, key: string): Eventually<ApiReply> {
    const { repeat, recordsReply, replay } = call.operation;
    if (this.#services.member.store.auth.enabled && nameOf(sender) === "") throw errUserEmpty(); // a claim is a write
    if ((repeat === "note" || repeat === "decision") && !isRequestId(key))
      return this.#runWithDedupKey(call, sender, key, recordsReply === "always");
    if (repeat === "note" && replay === undefined && recordsReply !== undefined) return this.#runWithDedupKey(call, sender, key, true);
    return andThen(replySession(call, sender, key), (session) =>
      this.#repeatedRequests.handle(prepareDelivery(call, session), replay !== undefined),
    );
  }

  async #runWithDedupKey(call: CheckedCall, sender: Caller, key: string, recordsReply: boolean): Promise<ApiReply> {
    // A password is ignored while authentication is off.
    const hasOwnRecords = sender.scope !== undefined || (this.#services.member.store.auth.enabled && sender.user !== "");
    if (!isRequestId(key)) {
      const layout = hasOwnRecords ? await recordsOfCaller(sender) : singleRecord;
      call.context.dedup = this.#withinShare(layout, call);
    }
    const run = (): Eventually<ApiReply> => runInSession(call, sender, key);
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

/** Runs the handler with `Call.once`. */
function runInSession(call: CheckedCall, sender: Caller, key: string): Eventually<ApiReply> {
  const isGenerated = isRequestId(key);
  // The session of a request ID may hold the reply, so the commands need another one.
  const name = isGenerated && call.operation.recordsReply !== undefined ? `commands of ${key}` : key;
  return andThen(commandSession(call, sender, name, !isGenerated), (once) => {
    call.once = once;
    return call.run();
  });
}

/** Prepares a request that is recorded in the session table. Its handler does not see the key, and so writes no dedup key. */
function prepareDelivery(call: CheckedCall, session: CommandSession): Delivery {
  const { repeat: policy, replay, replyCodec: codec } = call.operation;
  const { id, wait: waitMs = 0 } = call.query as { readonly id?: string; readonly wait?: number };
  if (policy === "acquire" && id === undefined) call.query = { ...call.query, id: leaseOfSession(session) };
  if (IDEMPOTENCY_KEY in call.headers) call.headers = { ...call.headers, [IDEMPOTENCY_KEY]: undefined };
  const run = (leftMs: number): Eventually<ApiReply> => {
    if (leftMs !== waitMs) call.query = { ...call.query, wait: leftMs };
    return call.run();
  };
  return { session, policy, waitMs, call, run, replay, codec };
}
