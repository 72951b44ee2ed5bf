/**
 * Holds with `hold=connection`: the member renews the lease while an event stream is open.
 *
 * The holder must learn of a loss before the lease can expire. A member that cannot renew therefore ends the stream without waiting for the
 * cluster. A member that is frozen or unreachable cannot even do that, so heartbeats are sent only while the lease is certain to outlast the
 * holder's timeout.
 *
 * Revoking the holder's token ends the stream too. The member then releases the hold after that timeout, however long its TTL is.
 */
import { type Bytes, ascii } from "../../../../bytes/bytes.ts";
import { isQuorateError, isReason } from "../../../../errors.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import type { Hold } from "../../../../recipes/session/hold.ts";
import { withRetries } from "../../../../recipes/retry.ts";
import { createdAt, deleteOp, oneKey, txnOf } from "../../../../recipes/requests.ts";
import { whenAborted } from "../../../../recipes/when-aborted.ts";
import { ROOT } from "../../../../store/auth/auth-store.ts";
import type { LeaseId, CommandSession } from "../../../../store/command.ts";
import { ONE_COMMAND } from "../../../../store/sessions.ts";
import type { ApiReply, ReplySink } from "../../../http/exchange.ts";
import type { MemberStore } from "../../../../local-store/member-store.ts";
import { recordStart, revisionOfStep } from "../../idempotency/start-revision.ts";
import { contextAs } from "../../../../leader/runner-context.ts";
import type { Call } from "../../framework/operation.ts";
import { type ServerEvent, eventStream } from "../../framework/waiting.ts";
import { mayRevoke } from "../../../../recipes/session/revocation.ts";

/** A holder that receives nothing for a third of the TTL, or for this long, must stop. */
const SILENCE_MS_MAX = 5_000;
/** Well above the holder's timeout, so that one that is only partitioned has stopped before its hold is released. */
const DEAD_PEER_MS = 2 * SILENCE_MS_MAX;
const HEARTBEATS_PER_TIMEOUT = 3;
const HEARTBEAT = ascii(": ping\n\n");

/** What a stream holds. */
export interface StreamedHold {
  /** The lease ID, if the client chose it. */
  readonly id: LeaseId | undefined;
  readonly acquire: (signal: AbortSignal) => Promise<Hold>;
  readonly eventOf: (hold: Hold) => ServerEvent;
}

/** Returns a stream that acquires a hold and keeps it until either ends. */
export function heldStream(call: Call, { id, acquire, eventOf }: StreamedHold): ApiReply {
  const { services } = call;
  let sink: ReplySink;
  let isGranted = false;

  async function* events(signal: AbortSignal): AsyncGenerator<ServerEvent> {
    if (id !== undefined) await call.member.readBarrier();
    const { revision } = services.member.store;
    const hold = await acquire(signal);
    let isOwner = id === undefined;
    let isRevoked = false;
    const unsubscribe = call.member.onRevoked?.(() => (isRevoked = true));
    let stopHeartbeats = (): void => {};
    try {
      isOwner ||= await claim(call, hold, revision);
      hold.session.check();
      isGranted = true;
      yield eventOf(hold);
      stopHeartbeats = sendHeartbeats(call, sink, hold);
      await new Promise<void>((resolve) => {
        for (const end of [signal, hold.signal]) whenAborted(end, resolve);
      });
      if (!signal.aborted) hold.signal.throwIfAborted();
    } finally {
      stopHeartbeats();
      hold.session.detach();
      unsubscribe?.();
      // Without a leader, the lease is left to expire: the holder needs time to stop, or to continue at another member.
      const isLeft = signal.aborted && !isReason(signal.reason, "noLeader");
      if (isOwner && isRevoked) services.after(silenceMsOf(hold), () => void releaseRevoked(call, hold, id !== undefined));
      else if (isOwner && isLeft && (id === undefined || (await deleteUnlessShared(call.store, call.context, hold)))) await hold.release();
    }
  }

  const reply = eventStream(services, events);
  const { body } = reply;
  if (typeof body !== "function") return reply;
  return {
    ...reply,
    body: (opened) => {
      sink = opened;
      sink.closeIfUnacknowledged?.(DEAD_PEER_MS);
      body({
        // The periodic comments of all event streams do not depend on the lease, and must not pass for heartbeats.
        write: (chunk) => (isGranted && chunk === HEARTBEAT) || sink.write(chunk),
        onDrain: (resume) => sink.onDrain(resume),
        onClose: (closed) => sink.onClose(closed),
        end: () => sink.end(),
      });
    },
  };
}

/** The time without a heartbeat after which the holder must stop. */
function silenceMsOf(hold: Hold): number {
  return Math.min((hold.session.ttlSeconds * 1_000) / 3, SILENCE_MS_MAX);
}

/** @returns a function that stops them */
function sendHeartbeats({ services }: Call, sink: ReplySink, hold: Hold): () => void {
  const silenceMs = silenceMsOf(hold);
  const intervalMs = Math.floor(silenceMs / HEARTBEATS_PER_TIMEOUT);
  let isWritable = true;
  const beat = (): void => {
    if (isWritable && services.monotonicMs() + silenceMs <= hold.validUntil) {
      isWritable = sink.write(HEARTBEAT);
      if (!isWritable) sink.onDrain(() => (isWritable = true));
    }
    cancel = services.after(intervalMs, beat);
  };
  let cancel = services.after(intervalMs, beat);
  return () => cancel();
}

/** Identifies a command that is executed once for a hold, whichever member proposes it. */
function onceFor(hold: Hold, step: "claim" | "release"): CommandSession {
  return { client: `${ONE_COMMAND}${step} ${hold.lease}@${hold.fence}`, sequence: 1 };
}

/**
 * After a reconnect or a duplicate delivery, several streams have the same hold, and no member knows which one the client reads. Each stream
 * but the first therefore cancels the release of the first. The hold then expires after its last stream has ended.
 * @param revision of the store when the request arrived
 * @returns whether this is the first stream
 */
async function claim({ context, store }: Call, hold: Hold, revision: number): Promise<boolean> {
  const nonce = context.host.randomBytes(4).reduce((sum, byte) => sum * 256 + byte, 0);
  // The store forgets a claim after an hour, but the age of the hold still shows that it has an earlier request.
  const first = hold.fence > revision && (await withRetries(context, () => recordStart(store, onceFor(hold, "claim"), hold.key, nonce)));
  if (first && first.number === nonce) return true;
  const released = await withRetries(context, () => revisionOfStep(store, onceFor(hold, "release"), hold.key));
  if (released !== undefined) hold.session.lose("it was released");
  return false;
}

/** Deletes the keys of a hold, unless another stream has it too. @returns false if one has */
async function deleteUnlessShared(store: MemberStore, context: RecipeContext, hold: Hold): Promise<boolean> {
  const { created, beside } = hold.toJSON();
  const deletions = [hold.key, ...beside].map((key) => deleteOp(oneKey(key as Bytes)));
  const request = txnOf([createdAt(hold.key, created)], deletions);
  const { succeeded, responses } = await withRetries(context, () => store.txn(request, { session: onceFor(hold, "release") }));
  return !succeeded || responses.length > 0; // otherwise this is the recorded result of `revisionOfStep`
}

/**
 * Releases a hold whose token no longer can. Never rejects.
 * @param hasId whether the client chose the lease, so that it may have continued with a new token
 */
async function releaseRevoked({ services }: Call, hold: Hold, hasId: boolean): Promise<void> {
  const context = contextAs(services, ROOT);
  try {
    if (hasId && !((await deleteUnlessShared(context.store, context, hold)) && (await mayRevoke(context, hold.lease)))) return;
    await withRetries(context, () => context.store.revoke(hold.lease));
  } catch (error) {
    if (!isQuorateError(error)) services.onInternalError(error); // otherwise the lease expires
  }
}
