/**
 * What follows from the attempts of one target: acknowledgements and rejections with their records, the target's health, and messages that
 * return before their time. Its lane (push-lane.ts) decides when to take and to send.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { isReason } from "../errors.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { retryDelayMs } from "../recipes/push/retry-delay.ts";
import { errorKey, failuresPrefix, healthKey, successesPrefix, targetKey } from "../recipes/push/target-keys.ts";
import { type TargetState, hasTarget, jsonValue } from "../recipes/push/target.ts";
import {
  VISIBILITY_MS_MAX,
  isOver,
  receiptIn,
  receiptOf,
  rejectMessage,
  rejecting,
  returnUndelivered,
} from "../recipes/queues/queue-flight.ts";
import { settingsKey } from "../recipes/queues/queue-keys.ts";
import { endReceipt, outcomeOf } from "../recipes/queues/queue-outcome.ts";
import { settingsIn } from "../recipes/queues/queue-settings.ts";
import type { Message } from "../recipes/queues/queue-take.ts";
import { randomFraction } from "../recipes/registry/picker.ts";
import { deleteOp, oneKey, putOp, txnOf } from "../recipes/requests.ts";
import { commit } from "../recipes/retry.ts";
import { objectIn } from "../recipes/stored.ts";
import type { KeyValue, Operation } from "../store/command.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { putErrorOp, removeError } from "./message-errors.ts";
import type { AttemptResult } from "./push-attempt.ts";
import type { Failure } from "./push-failure.ts";
import { type Health, PROBE_MS, healthAfter, isConfirmed, isDown, probeIntervalMs, readHealth } from "./push-health.ts";
import { AttemptLog, type AttemptRecord } from "./push-log.ts";
import { type WaitingRetry, findPushed, findRetries } from "./push-recovery.ts";
import { timestampMs } from "../recipes/timestamps.ts";

/** Maximum number of messages that one step takes, and that it acknowledges. */
export const BATCH_MAX = 100;
/**
 * A member abandons its attempts some time after it has stopped leading, and the next leader repeats them a little later. Renewing a short
 * visibility timeout would replace the receipt with which a handler acknowledges.
 */
export const HANDOVER_MS = { abandon: 30_000, repeat: 40_000 };

/** The errors of attempts that the store has ended. */
export const ABANDONED = {
  stopped: "the store stopped during the delivery; the handler may have succeeded",
  leaderChanged: "the store's leader changed during the delivery; the handler may have succeeded",
};

/** An attempt that has ended. */
export interface SentAttempt extends AttemptResult {
  readonly durationMs: number;
  /** The store has ended it. It counts, because the handler may have run, but says nothing about the target and needs no backoff. */
  readonly isAbandoned?: boolean;
}

/** While a destination is down, a retry waits this many times the outage's age, so that the next probes use other messages. */
const OUTAGE_DELAY_FACTOR = 8;

/** The messages that were rejected between two revisions. */
interface Rejected {
  readonly from: number;
  readonly to: number;
  /** Whether those attempts cannot have reached the handler. Only then does an early retry not count as another delivery. */
  readonly isFree: boolean;
}

export class PushOutcomes {
  readonly #queue: string;
  readonly #services: LeaderServices;
  readonly #root: RecipeContext;
  readonly #successes: AttemptLog;
  readonly #failures: AttemptLog;
  #health: Health;
  /** Receipts of the attempts in progress. */
  readonly #sending = new Set<string>();
  /** Not acknowledged yet. */
  readonly #accepted: { readonly receipt: string; readonly record: AttemptRecord }[] = [];
  /** When the retries that were released early were due, by ID. If one fails again, its backoff continues from that time. */
  readonly #early = new Map<string, { readonly dueMs: number; readonly isFree: boolean }>();
  /** The revisions of outages that have ended, until their retries are released. */
  readonly #ended: Rejected[] = [];

  constructor(queue: string, { services, root }: { readonly services: LeaderServices; readonly root: RecipeContext }) {
    const { store } = services.member;
    this.#queue = queue;
    this.#services = services;
    this.#root = root;
    const isShared = (): boolean => services.member.hasPeers;
    this.#successes = new AttemptLog(store, successesPrefix(queue), isShared);
    this.#failures = new AttemptLog(store, failuresPrefix(queue), isShared);
    this.#health = readHealth(store, queue);
  }

  get health(): Health {
    return this.#health;
  }

  get hasAccepted(): boolean {
    return this.#accepted.length > 0;
  }

  /** Whether nothing is in progress, so that it can be replaced by one that starts from the store. */
  get isIdle(): boolean {
    return this.#sending.size + this.#accepted.length + this.#ended.length === 0;
  }

  /**
   * Makes an attempt, and rejects its message or keeps it for `acknowledgeWith`.
   * @param send returns undefined if the member shuts down
   */
  async run(target: TargetState, message: Message, send: () => Promise<SentAttempt | undefined>): Promise<void> {
    const { id, deliveries } = message;
    const receipt = message.receipt!;
    const { outage } = this.#health;
    if (outage !== undefined) this.#health = { ...this.#health, outage: { ...outage, lastMs: this.#nowMs } };
    this.#sending.add(receipt);
    try {
      const result = await send();
      if (result === undefined) return;
      const failure = result.failure && !(await this.#isAcknowledged(receipt)) ? result.failure : undefined;
      const record = {
        at: Math.floor(this.#services.host.clockMs()),
        id,
        deliveries,
        durationMs: Math.round(result.durationMs),
        status: result.status,
      };
      if (failure === undefined || !result.isAbandoned) this.#updateHealth(target, id, failure);
      if (failure !== undefined) return await this.#reject(target, message, { ...result, failure }, record);
      // Without an answer of the handler, only its acknowledgement is known.
      if (result.failure?.kind === "rejected" || result.failure?.kind === "permanent")
        await this.#recordLateFailure(target, result.failure, record);
      else this.#accepted.push({ receipt, record: { ...record, outcome: "delivered" } });
      await removeError(this.#services, this.#queue, id);
    } finally {
      this.#sending.delete(receipt);
      this.#early.delete(id);
    }
  }

  #updateHealth(target: TargetState, id: string, failure: Failure | undefined): void {
    const [{ outage }, { revision }, nowMs] = [this.#health, this.#services.member.store, this.#nowMs];
    this.#health = healthAfter(this.#health, { target, id, failure, isEarly: this.#early.has(id), nowMs, revision });
    if (outage === undefined || this.#health.outage !== undefined) return;
    // After a few failures in a short time, the retries are due soon anyway.
    if (isDown(outage) || (isConfirmed(outage) && nowMs - outage.sinceMs >= PROBE_MS))
      this.#ended.push({ from: outage.revision, to: revision, isFree: outage.kind === "unreachable" });
  }

  /** Records the error of a handler that had already acknowledged its message, so that nothing is left to retry. */
  async #recordLateFailure(target: TargetState, failure: Failure, record: Omit<AttemptRecord, "outcome">): Promise<void> {
    const [{ at, id, status }, error] = [record, `${failure.error}, after the message was acknowledged`];
    await this.#write([
      this.#failures.append(target, [{ ...record, outcome: "delivered", error, response: failure.response }]),
      putOp(errorKey(this.#queue), jsonValue({ at, status, error, id })),
      ...this.#healthWrites(),
    ]);
  }

  /** Writes as root, because the author has no access to the keys of failures. */
  async #reject(
    target: TargetState,
    message: Message,
    { failure, reported, isAbandoned }: SentAttempt & { failure: Failure },
    record: Omit<AttemptRecord, "outcome">,
  ): Promise<void> {
    const [queue, root, { kind, error, response }, { at, id, status }] = [this.#queue, this.#root, failure, record];
    const records = (outcome: AttemptRecord["outcome"]): Operation[] => [
      this.#failures.append(target, [{ ...record, outcome, error, response }]),
      putErrorOp(queue, id, failure, reported),
      putOp(errorKey(queue), jsonValue({ at, status, error, id })),
      ...this.#healthWrites(),
    ];
    const kv = this.#inFlight(message.receipt!, false);
    if (kv === undefined) return; // another leader, or the handler, has moved it
    if (kind === "backpressure")
      return this.#withRecords(records("deferred"), (beside) => returnUndelivered(root, queue, [message], beside));
    const settings = settingsIn(this.#local(settingsKey(queue)), this.#local(targetKey(queue)));
    const dead = kind === "permanent" || message.deliveries >= settings.maxDeliveries;
    const delayMs = isAbandoned ? 0 : this.#delayMs(target, message, failure);
    const move = rejecting(queue, { kv, settings }, this.#nowMs, { dead, delayMs, reason: error });
    await this.#withRecords(records(dead ? "dead" : this.#early.get(id)?.isFree ? "deferred" : "retry"), (beside) =>
      endReceipt(root, queue, kv, { operations: [...move, ...beside], outcome: { kind: "rejected" } }),
    );
  }

  #delayMs({ settings: { backoff } }: TargetState, { id, deliveries }: Message, { retryAfterMs }: Failure): number {
    const [early, { outage }] = [this.#early.get(id), this.#health];
    const skippedMs = early && retryAfterMs === undefined ? Math.max(1, early.dueMs - this.#nowMs) : 0;
    if (skippedMs > 0 && early!.isFree) return skippedMs;
    const outageMs = outage && isDown(outage) ? Math.min(backoff.maxMs, OUTAGE_DELAY_FACTOR * (this.#nowMs - outage.sinceMs)) : 0;
    return skippedMs + Math.max(outageMs, retryDelayMs(backoff, { deliveries, random: randomFraction(this.#root.host), retryAfterMs }));
  }

  /**
   * Runs a request that acknowledges the next accepted messages, and records their attempts.
   * @returns undefined if some had expired; the others are acknowledged
   */
  async acknowledgeWith<T>(
    target: TargetState | undefined,
    request: (receipts: readonly string[], beside: readonly Operation[]) => Promise<T>,
  ): Promise<T | undefined> {
    // A transaction has room for its operations plus those of the largest one that is nested in it.
    const batch = this.#accepted.splice(0, Math.max(1, Math.min(BATCH_MAX, this.#services.maxTxnOps - 3)));
    const receipts = batch.map(({ receipt }) => receipt).filter((receipt) => this.#inFlight(receipt) !== undefined);
    const attempts = batch.map(({ record }) => record);
    const records = target && batch.length > 0 ? [this.#successes.append(target, attempts), ...this.#healthWrites()] : [];
    try {
      if (receipts.length > 0) return await this.#withRecords(records, (beside) => request(receipts, beside));
      await this.#write(records); // the handlers have acknowledged, so there is no commit to join
      return await request([], []);
    } catch (error) {
      if (isReason(error, "receiptExpired")) return undefined;
      this.#accepted.push(...batch);
      throw error;
    }
  }

  /** Corrects the stored health, after concurrent rejections and acknowledgements were committed in another order. */
  async saveHealth(): Promise<void> {
    if (this.isIdle) await this.#write(this.#healthWrites());
  }

  /**
   * During an outage without visible messages, finds out whether the destination is back. The route of a job is checked. Other targets get
   * a retry, but only while requests do not reach the handler, which would otherwise repeat its work with each probe.
   * @returns the timestamp at which to call it again; null if that is not needed
   */
  async probe(target: TargetState, check: () => Promise<AttemptResult>): Promise<number | null> {
    const { outage } = this.#health;
    if (outage === undefined || outage.kind === "timeout" || !this.isIdle) return null;
    const [canCheck, isFree] = [target.settings.protocol !== undefined, outage.kind === "unreachable"];
    const settings = this.#local(settingsKey(this.#queue));
    const limit = (settings && objectIn(settings.value)?.["maxDeliveries"]) ?? target.settings.maxAttempts;
    // An explicit limit is exceeded only when several messages show that the destination is down.
    const isLimited = !isDown(outage) && limit !== undefined;
    if (!canCheck && (!isFree || isLimited)) return null;
    const intervalMs = Math.max(probeIntervalMs(this.#health), target.settings.backoff.minMs);
    if (outage.lastMs + intervalMs > this.#nowMs) return outage.lastMs + intervalMs;
    const rejected = { from: outage.revision, to: this.#services.member.store.revision, isFree };
    const { value: retry } = await this.#retries(target, rejected).next();
    if (retry === undefined) return null;
    if (!canCheck) return this.#release(retry, isFree).then(() => null);
    const isBack = (await check()).failure === undefined;
    this.#health = { ...this.#health, outage: isBack ? undefined : { ...outage, lastMs: this.#nowMs } };
    if (isBack) this.#ended.push(rejected);
    return isBack ? null : this.#nowMs + intervalMs;
  }

  /** Looks for attempts of an earlier leader whose visibility timeout is far away. */
  async findOrphans(): Promise<void> {
    const atMs = this.#nowMs + HANDOVER_MS.repeat;
    const revision = Math.max(0, ...(await this.#orphans(atMs + 2)).map(({ modRevision }) => modRevision));
    if (revision > (this.#health.orphans?.revision ?? 0)) this.#health = { ...this.#health, orphans: { revision, atMs } };
  }

  /** Returns messages to the queue: the retries of an outage that has ended, and orphans whose time has come. */
  async recover(target: TargetState): Promise<void> {
    for (let ended = this.#ended[0]; ended !== undefined; ended = this.#ended[0]) {
      for await (const retry of this.#retries(target, ended)) await this.#release(retry, ended.isFree);
      this.#ended.shift();
    }
    const { orphans } = this.#health;
    if (orphans === undefined || orphans.atMs > this.#nowMs) return;
    for (const { key, modRevision } of await this.#orphans(this.#nowMs + 1)) {
      if (modRevision > orphans.revision) continue;
      try {
        await rejectMessage(this.#root, this.#queue, receiptOf(key, modRevision), { delayMs: 0, reason: ABANDONED.stopped });
      } catch (error) {
        if (!isReason(error, "receiptExpired")) throw error; // its handler has just acknowledged it
      }
    }
    this.#health = { ...this.#health, orphans: undefined };
  }

  #orphans(fromMs: number): ReturnType<typeof findPushed> {
    const own = new Set([...this.#sending, ...this.#accepted.map(({ receipt }) => receipt)]);
    const matches = ({ key, modRevision }: KeyValue): boolean => !own.has(receiptOf(key, modRevision));
    return findPushed(this.#services, { queue: this.#queue, fromMs, toMs: fromMs + VISIBILITY_MS_MAX, matches });
  }

  #retries({ settings }: TargetState, { from, to, isFree }: Rejected): AsyncGenerator<WaitingRetry, undefined> {
    const matches = ({ modRevision }: KeyValue): boolean => modRevision > from && modRevision <= to;
    return findRetries(
      this.#services,
      { queue: this.#queue, fromMs: this.#nowMs, toMs: this.#nowMs + settings.backoff.maxMs, matches },
      isFree,
    );
  }

  async #release({ id, dueMs, release }: WaitingRetry, isFree: boolean): Promise<void> {
    if ((await commit(this.#root, release)).succeeded) this.#early.set(id, { dueMs, isFree });
  }

  #healthWrites(): Operation[] {
    const { failing, pause, outage, orphans } = this.#health;
    const [key, value] = [healthKey(this.#queue), jsonValue({ failing, pause, outage, orphans })];
    if (value === (this.#local(key)?.value ?? "{}")) return [];
    return [value === "{}" ? deleteOp(oneKey(key)) : putOp(key, value)];
  }

  async #write(records: readonly Operation[]): Promise<void> {
    await this.#withRecords(records, async (beside) => beside.length > 0 && commit(this.#root, txnOf([], beside)));
  }

  /** Writes with records, or without them if the store refuses that: a full store must still be able to drain its queues. */
  async #withRecords<T>(records: readonly Operation[], write: (beside: readonly Operation[]) => Promise<T>): Promise<T> {
    if (records.length === 0) return write([]);
    try {
      return await write([{ op: "txn", ...txnOf([hasTarget(this.#queue)], records) }]);
    } catch (error) {
      if (!isReason(error, "noSpace") && !isReason(error, "tooManyOps")) throw error;
      return write([]);
    }
  }

  /** undefined if the receipt has expired, or the receiver has used it, as with `Quorate-Ack`. */
  #inFlight(receipt: string, keysOnly = true): KeyValue | undefined {
    const { key, revision } = receiptIn(this.#queue, receipt);
    const kv = this.#local(key, keysOnly);
    return kv?.modRevision === revision && !isOver(key, timestampMs(this.#services.host)) ? kv : undefined;
  }

  async #isAcknowledged(receipt: string): Promise<boolean> {
    const used = receiptIn(this.#queue, receipt);
    if (this.#local(used.key, true)?.modRevision === used.revision) return false;
    return (await outcomeOf(this.#root, this.#queue, used, {})).kind === "acknowledged";
  }

  #local(key: Bytes, keysOnly = false): KeyValue | undefined {
    return readKey(this.#services.member.store, key, { keysOnly });
  }

  /** The store's timestamp. */
  get #nowMs(): number {
    return Math.floor(timestampMs(this.#services.host));
  }
}
