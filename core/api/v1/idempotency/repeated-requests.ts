/**
 * Makes a request of a recipe take effect once, however often and wherever it is delivered.
 *
 * If the operation declares `replay`, the transaction that carries out the request also stores its record, and is refused if there is one.
 * Otherwise the first delivery claims the session of the request, runs the handler, and records the reply. Any other one finds the claim,
 * and waits for that reply. The effect and the record are then separate log entries: `RepeatPolicy` says what happens if a member stops
 * between them.
 *
 * The records are in the session table (core/store/request-records.ts). They need no permission, wake no watcher, and depend neither on
 * history nor on the space quota.
 */
import { type Bytes, EMPTY, ascii } from "../../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../bytes/utf8.ts";
import { errRequestRepeated, errSessionLost, errTimeout, isQuorateError, isReason } from "../../../errors.ts";
import type { Eventually } from "../../../flow/eventually.ts";
import { overlay } from "../../../overlay.ts";
import type { Store } from "../../../recipes/client-port.ts";
import { afterWrite, isTransient, isUnknown } from "../../../recipes/retry.ts";
import { oneKey, readOf, txnOf } from "../../../recipes/requests.ts";
import { isStoreFull } from "../../../replica/space/capacity.ts";
import type { RequestResult, CommandSession } from "../../../store/command.ts";
import { formatOutcome, isRequestSession } from "../../../store/sessions.ts";
import type { ApiReply } from "../../http/exchange.ts";
import type { CheckedCall } from "../framework/checked-call.ts";
import type { Operation, RepeatPolicy } from "../framework/operation.ts";
import { problemOf, problemReply } from "../../http/problem.ts";
import { json } from "../framework/reply.ts";
import type { V1Services } from "../framework/services.ts";

/** One delivery of a request. */
export interface Delivery {
  readonly session: CommandSession;
  readonly policy: RepeatPolicy;
  /** How long the handler may wait for other clients. */
  readonly waitMs: number;
  readonly call: CheckedCall;
  /** Runs the handler. @param waitMs what is left of that time */
  readonly run: (waitMs: number) => Eventually<ApiReply>;
  readonly replay?: Operation["replay"];
  readonly codec?: Operation["replyCodec"];
}

/** The record of a request, and the revision at which it was stored. */
type Found = RequestResult & { readonly revision: number };

/** How a handler has ended. */
type Ending = ({ readonly reply: ApiReply } | { readonly error: unknown }) & {
  /** The reply that repeats get; undefined if there is none. */
  readonly final: ApiReply | undefined;
  /** Whether the handler may run again if there is no such reply. */
  readonly mayRunAgain: boolean;
};

type RecordedReply = Pick<ApiReply, "status" | "headers"> & { readonly body: Bytes };

/** How long a repeat waits for the reply, besides `waitMs`. Shorter than the default timeout of the client. */
const REPLY_WAIT_MS = 4_000;
/** How often it checks that the member with the claim still runs. */
const LIVENESS_MS = 1_000;
/** How often, and at what interval, a member tries to record a reply while it has no leader. */
const FINISH_ATTEMPTS = 120;
const FINISH_RETRY_MS = 250;
const POLL_MS_MIN = 2;
const POLL_MS_MAX = 100;

/** Handles the requests of one store that have a recorded reply. */
export class RepeatedRequests {
  readonly #services: V1Services;
  /** The claims of this member that are not finished. */
  readonly #running = new Set<Bytes>();
  #claims = 0;

  constructor(services: V1Services) {
    this.#services = services;
  }

  /**
   * Runs the handler, or returns the reply of the delivery that did.
   * @param isClaimDeferred whether the transaction of the handler stores the record
   * @throws QuorateError timeout if that outcome is unknown
   */
  async handle(first: Delivery, isClaimDeferred: boolean): Promise<ApiReply> {
    const { host, member, wallMs } = this.#services;
    const claim = ascii(`${member.memberId} ${wallMs()} ${++this.#claims}`);
    const untilMs = host.monotonicMs() + first.waitMs;
    for (let delivery = first; ;) {
      let record: Found | undefined;
      if (isClaimDeferred) {
        const ending = this.#recordOf(delivery.session) === undefined ? await this.#runUnclaimed(delivery, claim) : undefined;
        if (ending !== undefined) return replyOf(ending);
        delivery.call.context.recorder = undefined;
        await member.readBarrier();
        record = this.#recordOf(delivery.session);
      } else {
        record = await this.#claim(delivery.session, claim);
        if (record === undefined) return delivery.run(delivery.waitMs);
        if (record.state === "accepted") return this.#runAndRecord(delivery, claim);
      }
      if (record?.state === "running") record = await this.#awaitReply(delivery, record);
      delivery = { ...first, waitMs: Math.max(0, Math.ceil(untilMs - host.monotonicMs())) };
      if (record === undefined) continue; // released without an effect
      if (record.state === "finished") return this.#replay(delivery, record);
      if (delivery.policy === "note") throw errTimeout();
      return this.#runAndRecord(delivery, claim);
    }
  }

  /** Runs a handler that records the request with its write. @returns undefined if the reply has to come from the record */
  async #runUnclaimed(delivery: Delivery, claim: Bytes): Promise<Ending | undefined> {
    const { session, policy, call } = delivery;
    let isClaimed = false;
    call.context.recorder = {
      record: (note) => ({ session, text: `${claim}\n${note}` as Bytes, ...(isClaimed && { replaces: true }) }),
      claim: async () => {
        const record = isClaimed ? undefined : await this.#claim(session, claim);
        if (record === undefined) return;
        if (record.state !== "accepted") throw errRequestRepeated();
        isClaimed = true;
        this.#running.add(claim);
      },
      isRepeated: () => !isClaimed && this.#hasRecord(session),
    };
    const ending = await this.#run(delivery);
    const error = "error" in ending ? ending.error : undefined;
    const isRepeated = isReason(error, "requestRepeated");
    const record = this.#recordOf(session);
    if (isNoteOf(record, claim)) {
      this.#running.delete(claim);
      // An acquisition is recorded when it joins the wait queue, and may still time out.
      if (policy === "acquire" && isReason(error, "held")) this.#conclude(delivery, claim, ending);
      return isRepeated ? undefined : ending;
    }
    if (isClaimed) {
      this.#conclude(delivery, claim, ending);
      return ending;
    }
    if (isRepeated || record !== undefined) return undefined;
    const text = ending.final && serializeReply(ending.final, delivery.codec);
    if (text !== undefined) return (await this.#recordIfFirst(session, text)) ? ending : undefined;
    // A full store refuses a write without applying it, so it may have missed the record.
    if (isStoreFull(error)) await this.#services.member.readBarrier();
    return this.#recordOf(session) === undefined ? ending : undefined;
  }

  /** Makes a reply without an effect final before it is sent. @returns false if another delivery was first */
  async #recordIfFirst(session: CommandSession, text: Bytes): Promise<boolean> {
    const { member } = this.#services;
    try {
      await member.propose({ kind: "txn", ...txnOf([], []), extras: { records: [{ session, text }] } });
      return true;
    } catch (error) {
      if (isReason(error, "requestRepeated")) return false;
      if (!isStoreFull(error)) throw error;
      await member.readBarrier(); // the disk is full
      return this.#recordOf(session) === undefined;
    }
  }

  /** @returns undefined if the request is new but a full disk prevents a claim. Requests that free space must still run */
  async #claim(session: CommandSession, claim: Bytes): Promise<Found | undefined> {
    const { member } = this.#services;
    try {
      const { result, revision } = await member.propose({ kind: "request", action: "claim", text: claim }, { session });
      return { ...(result as RequestResult), revision };
    } catch (error) {
      if (isUnknown(error)) void this.#finish(session, claim, undefined); // it may be in the log, and nothing has run
      if (!isStoreFull(error)) throw error;
      await member.readBarrier();
      return this.#recordOf(session);
    }
  }

  /** @throws QuorateError keyReused, resultNotKept */
  #recordOf(session: CommandSession): Found | undefined {
    const outcome = this.#services.member.store.recorded?.(session);
    return outcome?.ok === true && outcome.result.op === "request" ? { ...outcome.result, revision: outcome.revision } : undefined;
  }

  /** A record that cannot be replayed counts too. `#runUnclaimed` reports its error. */
  #hasRecord(session: CommandSession): boolean {
    try {
      return this.#recordOf(session) !== undefined;
    } catch {
      return true;
    }
  }

  /** @returns the record once it has changed; the claim if there is no point in waiting longer */
  async #awaitReply({ session, policy, waitMs, call }: Delivery, claim: Found): Promise<Found | undefined> {
    if (policy === "acquire" && waitMs > 0) return claim; // both wait for the same lease
    const { host } = this.#services;
    const startMs = host.monotonicMs();
    for (let pollMs = POLL_MS_MIN, checkedMs = startMs; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
      await host.sleep(pollMs, call.hangUp);
      let isOver = host.monotonicMs() - startMs >= waitMs + REPLY_WAIT_MS;
      if (!isOver && host.monotonicMs() - checkedMs >= LIVENESS_MS) {
        isOver = !(await this.#mayBeRunning(claim.text));
        checkedMs = host.monotonicMs();
      }
      if (isOver) await this.#services.member.readBarrier(); // it may be this member that is behind
      const record = this.#recordOf(session);
      if (isOver || record?.state !== "running") return record;
    }
  }

  /** False if the member that made the claim does not answer, or has restarted since. */
  async #mayBeRunning(claim: Bytes): Promise<boolean> {
    const { member, factsOf } = this.#services;
    const [memberId, claimedMs] = claim.split(" ") as [string, string];
    if (memberId === member.memberId) return this.#running.has(claim);
    return ((await factsOf?.(memberId))?.startedAt ?? Infinity) <= Number(claimedMs);
  }

  async #replay({ policy, call, waitMs, run, replay, codec }: Delivery, { text, revision }: Found): Promise<ApiReply> {
    const note = text.startsWith("{") ? undefined : (text.slice(text.indexOf("\n") + 1) as Bytes);
    const reply = note === undefined ? (JSON.parse(text) as RecordedReply) : await afterWrite(() => replay!(call, { note, revision }));
    if (policy !== "acquire" || reply.status >= 300) {
      const whole = (await afterWrite(() => codec?.decode(call, reply))) ?? reply;
      return { ...whole, headers: { ...whole.headers, "idempotent-replayed": "true" } };
    }
    // The recorded reply would promise a full TTL, and acquiring again would create a hold that is never released.
    const { store } = this.#services.member;
    const { lease, key } = JSON.parse(utf8Decode(reply.body as Bytes)) as { readonly lease: string; readonly key?: string };
    const lasts = key === undefined ? store.lease(lease) !== undefined : store.range(readOf(oneKey(utf8Encode(key)))).count > 0;
    if (!lasts) throw errEnded();
    call.context.store = withoutNewLeases(call.context.store);
    // Without a wait, the handler would only try, and refuse without removing the entry of the first delivery.
    return run(Math.max(1, waitMs));
  }

  async #runAndRecord(delivery: Delivery, claim: Bytes): Promise<ApiReply> {
    this.#running.add(claim);
    const ending = await this.#run(delivery);
    this.#conclude(delivery, claim, ending);
    return replyOf(ending);
  }

  /** Runs the handler. Never rejects. */
  async #run({ session, policy, call, waitMs, run }: Delivery): Promise<Ending> {
    // Unless it is certain that nothing has happened, the claim of a `note` operation stays.
    let mayRunAgain = policy !== "note";
    try {
      const reply = await run(waitMs);
      return { reply, mayRunAgain, final: reply };
    } catch (thrown) {
      const error = call.withOutcome(thrown);
      let final: ApiReply | undefined;
      const hasNoEffect = isQuorateError(error) && problemOf(error).outcome === "none";
      // A refusal after some of the writes is final too, so that a delayed copy does not make the others.
      if (isQuorateError(error) && (hasNoEffect || (error.details["outcome"] === "unknown" && error.reason !== "waitCanceled"))) {
        mayRunAgain ||= hasNoEffect;
        // The client retries these with the same request ID. With a key of its own, it may try again after any refusal.
        const isRetried = isTransient(error) || error.code === "unauthenticated" || isReason(error, "authOldRevision");
        if (!isRetried && isRequestSession(session.client)) final = problemReply(error);
      } else if (policy === "acquire" && (isReason(error, "waitCanceled") || isReason(error, "stopped"))) {
        // The wait has ended, but is still queued. A retry may resume that entry; after the release, a late duplicate must not requeue.
        const { id: lease } = call.query as { readonly id: string };
        if (this.#services.member.store.lease(lease) !== undefined) final = json(202, { lease });
      }
      return { error, mayRunAgain, final };
    }
  }

  /** Replaces a claim with the reply, or releases it, in the background. */
  #conclude({ session, codec }: Delivery, claim: Bytes, { final, mayRunAgain }: Ending): void {
    const text = final && serializeReply(final, codec);
    if (text !== undefined || mayRunAgain) void this.#finish(session, claim, text);
    else this.#running.delete(claim);
  }

  /** Records the reply, or without one releases the claim. The caller does not wait for this, because repeats do. Never rejects. */
  async #finish(session: CommandSession, claim: Bytes, text: Bytes | undefined): Promise<void> {
    const { member, host, onInternalError } = this.#services;
    for (let attempt = 1; attempt <= FINISH_ATTEMPTS; attempt++) {
      try {
        if (text === undefined || attempt > 1) await member.readBarrier();
        // Another delivery may have taken over.
        const record = this.#recordOf(session);
        const isDue = isNoteOf(record, claim) || (text === undefined ? record?.text === claim : record?.state !== "finished");
        if (isDue)
          await member.propose({ kind: "request", action: text === undefined ? "release" : "record", text: text ?? EMPTY }, { session });
        break;
      } catch (error) {
        if (!isQuorateError(error)) onInternalError(error);
        if (!isTransient(error) || isReason(error, "stopped")) break; // the claim stays
        await host.sleep(FINISH_RETRY_MS);
      }
    }
    this.#running.delete(claim);
  }
}

const errEnded = (): Error =>
  errSessionLost("the request was carried out before, and what it acquired has been released or has expired", { outcome: "unknown" });

/** The store for a repeated acquisition. If its lease is revoked while it runs, it must not grant that again. */
function withoutNewLeases(store: Store): Store {
  const grant: Store["grant"] = async (id, _ttlSeconds, options) => {
    await store.keepAlive(id, options).catch((error: unknown) => {
      throw isReason(error, "leaseNotFound") ? errEnded() : error;
    });
  };
  // As for a client, a recipe then grants the lease with a call of its own, instead of within its transaction.
  return overlay(store, { isMember: false, grant });
}

function replyOf(ending: Ending): ApiReply {
  if ("error" in ending) throw ending.error;
  return ending.reply;
}

/** Whether a transaction of the delivery with this claim has stored the record. */
function isNoteOf(record: Found | undefined, claim: Bytes): boolean {
  return record?.text.startsWith(`${claim}\n`) === true;
}

/** @returns undefined if the reply is too large for the session table */
function serializeReply(reply: ApiReply, codec: Delivery["codec"]): Bytes | undefined {
  const { status, headers, body } = codec?.encode(reply) ?? reply;
  if (typeof body !== "string") return undefined;
  const text = JSON.stringify({ status, headers, body } satisfies RecordedReply) as Bytes;
  return formatOutcome({ ok: true, revision: 0, result: { op: "request", state: "finished", text } }) === null ? undefined : text;
}
