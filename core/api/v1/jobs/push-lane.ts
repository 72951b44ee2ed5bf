/**
 * Pushes the messages of one queue. It is an ordinary consumer: it takes as many messages as it has free slots, and acknowledges or rejects
 * each. One step runs at a time, and its take also acknowledges everything that was accepted since the previous one.
 *
 * Nothing here has to survive: a message that is neither acknowledged nor rejected returns after its visibility timeout.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { QuorateError, isQuorateError, isReason } from "../../../errors.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { type Arrival, type Decision, take } from "../../../recipes/counters/gcra.ts";
import { retryDelayMs } from "../../../recipes/push/retry-delay.ts";
import { Signer } from "../../../recipes/push/signature.ts";
import { errorKey, rateKey, secretsKey, targetKey, targetKeys } from "../../../recipes/push/target-keys.ts";
import {
  type PushError,
  type TargetState,
  hasTarget,
  jsonValue,
  removingTarget,
  secretsIn,
  targetIn,
  targetValue,
} from "../../../recipes/push/target.ts";
import { acknowledgeAll, isOver, receiptIn, rejectMessage, returnUndelivered } from "../../../recipes/queues/queue-flight.ts";
import { segmentBefore } from "../../../recipes/queues/queue-keys.ts";
import { type Message, type TakenMessages, takeFor } from "../../../recipes/queues/queue-take.ts";
import { randomFraction } from "../../../recipes/registry/picker.ts";
import { type ServiceList, listServices } from "../../../recipes/registry/services.ts";
import { createdAt, modifiedAt, oneKey, putOp, readOf, txnOf } from "../../../recipes/requests.ts";
import { commit } from "../../../recipes/retry.ts";
import { objectIn } from "../../../recipes/stored.ts";
import type { KeyValue } from "../../../store/command.ts";
import type { V1Services } from "../framework/services.ts";
import { contextOfAuthor } from "./job-context.ts";
import type { JobProblems } from "./job-problems.ts";
import { type Failure, attempt } from "./push-attempt.ts";
import { lackOfRights, problemOfRights, refusalOf } from "./push-problems.ts";
import type { PushStats } from "./push-stats.ts";

/** The visibility timeout is the target's timeout plus this, to take the message and to acknowledge it. */
export const VISIBILITY_MARGIN_MS = 10_000;
/** An attempt ends at least this long before the visibility timeout, so that it cannot overlap with the next one. */
const SETTLE_MS = 1_000;
/** Maximum number of messages that one step takes, and that it acknowledges. */
const BATCH_MAX = 100;
const MIB = 1024 * 1024;
/** Sizes of bodies in flight at which no more are taken. A target with none in flight always takes, so that it waits for no other. */
const BYTES_MAX = { step: MIB, target: 8 * MIB, store: 32 * MIB };
const STORE_IN_FLIGHT_MAX = 4_000;
/** Timers have a maximum delay, and the store's clock can jump. */
const TIMER_MS_MAX = 60_000;

/** What the lanes of a store share. */
export interface LaneHost {
  readonly services: V1Services;
  /** For the state of targets. Messages are taken with the rights of the author. */
  readonly root: RecipeContext;
  readonly stats: PushStats;
  /** By the name of the queue. */
  readonly problems: JobProblems;
  /** Fires when the member shuts down. */
  readonly stopped: AbortSignal;
  /** Whether new work may begin. */
  isActive(): boolean;
  /** Registers work in progress, and reports its errors. */
  track(work: Promise<unknown>): void;
  /** Records a failed step, and returns when to try again. */
  backOff(queue: string, error: unknown): number;
  /** Called when the queue has no target and nothing is in progress. */
  onGone(): void;
}

interface Declared {
  readonly target: TargetState;
  /** undefined if its secrets are missing. */
  readonly signer: Signer | undefined;
}

export class PushLane {
  readonly #queue: string;
  readonly #host: LaneHost;
  /** null: the queue has no target. undefined: it has to be read. */
  #declared: Declared | null | undefined;
  #isStepping = false;
  #needsStep = false;
  /** Whether the queue may have messages that can be taken. */
  #mayHaveMessages = true;
  #dueAtMs: number | null = null;
  #cancelTimer: (() => void) | undefined;
  #inFlight = 0;
  #bytes = 0;
  /** Receipts of accepted messages that are not acknowledged yet. */
  #accepted: string[] = [];
  #unsavedError: PushError | undefined;
  #isSavingError = false;

  constructor(queue: string, host: LaneHost) {
    this.#queue = queue;
    this.#host = host;
  }

  /** When it has work next, by the store's clock; null if only a write can cause any. */
  get dueAtMs(): number | null {
    return this.#dueAtMs;
  }

  /** Call when the target, or the rights of its author, may have changed. */
  reload(): void {
    this.#declared = undefined;
    this.wake();
  }

  /** Call when a message may have become available. */
  wake(): void {
    this.#mayHaveMessages = true;
    this.#run();
  }

  /** Call when a message will become available at this time. */
  wakeAt(atMs: number): void {
    if (!(atMs < (this.#dueAtMs ?? Infinity))) return;
    this.#dueAtMs = atMs;
    if (!this.#isStepping) this.updateTimer();
  }

  /** Sets the timer for `dueAtMs` while the host is active, and removes it otherwise. */
  updateTimer(): void {
    const { host, after } = this.#host.services;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#dueAtMs === null || !this.#host.isActive()) return;
    const delayMs = Math.min(TIMER_MS_MAX, Math.max(1, Math.ceil(this.#dueAtMs - host.clockMs())));
    this.#cancelTimer = after(delayMs, () => this.wakeIfDue());
  }

  wakeIfDue(): void {
    if ((this.#dueAtMs ?? Infinity) > this.#host.services.host.clockMs()) return this.updateTimer();
    this.#dueAtMs = null;
    this.wake();
  }

  #run(): void {
    this.#needsStep = true;
    if (this.#isStepping || this.#host.stopped.aborted) return;
    this.#isStepping = true;
    this.#host.track(this.#stepWhileNeeded());
  }

  async #stepWhileNeeded(): Promise<void> {
    const { scheduler } = this.#host.services;
    try {
      // The responses and events that arrive together are handled by one step.
      await scheduler.pause();
      while (this.#needsStep && !this.#host.stopped.aborted) {
        this.#needsStep = false;
        await this.#step();
        this.#host.problems.recordSuccess(this.#queue);
        if (this.#needsStep) await scheduler.pause();
      }
      if (this.#declared === null && this.#inFlight === 0) {
        this.#dueAtMs = null;
        this.#host.problems.forget(this.#queue);
        this.#host.onGone();
      }
    } catch (error) {
      this.#mayHaveMessages = true;
      this.#dueAtMs = this.#host.backOff(this.#queue, error);
    } finally {
      this.#isStepping = false;
      this.updateTimer();
    }
  }

  async #step(): Promise<void> {
    const { services } = this.#host;
    const declared = this.#declared === undefined ? (this.#declared = this.#read()) : this.#declared;
    if (declared === null) {
      await this.#acknowledge(this.#host.root);
      return this.#removeLeftovers();
    }
    const { target, signer } = declared;
    if (target.problem !== null) return this.#acknowledge(this.#host.root);
    const problem = signer === undefined ? "its secret is missing: declare it again" : problemOfRights(services, target);
    if (problem !== undefined) return this.#stop(target, problem);
    try {
      const context = contextOfAuthor(services, target.author);
      const max = target.paused || refusalOf(services, target.settings) !== undefined ? 0 : this.#room(target);
      await (max === 0 ? this.#acknowledge(context) : this.#takeAndSend(context, { target, signer: signer! }, max));
    } catch (error) {
      if (!isReason(error, "permissionDenied")) throw error;
      await this.#stop(target, lackOfRights(target));
    }
  }

  #read(): Declared | null {
    const target = targetIn(this.#queue, this.#host.services.member.store.range(readOf(targetKeys(this.#queue))).kvs);
    if (target === undefined) return null;
    const secrets = secretsIn(this.#local(secretsKey(this.#queue)));
    return { target, signer: secrets && new Signer(secrets) };
  }

  #local(key: Bytes, keysOnly = false): KeyValue | undefined {
    return this.#host.services.member.store.range(readOf(oneKey(key), { keysOnly })).kvs[0];
  }

  /** Deletes the secrets of a queue that was deleted. */
  async #removeLeftovers(): Promise<void> {
    const queue = this.#queue;
    if (this.#local(secretsKey(queue)) === undefined || this.#local(targetKey(queue)) !== undefined) return;
    await commit(this.#host.root, txnOf([createdAt(targetKey(queue), 0)], removingTarget(queue)));
  }

  /** Stores why the target has stopped. Otherwise a new user with the name of its author would start it again. */
  async #stop(target: TargetState, problem: string): Promise<void> {
    const key = targetKey(this.#queue);
    const request = txnOf([modifiedAt(key, target.revision)], [putOp(key, targetValue({ ...target, problem }))]);
    const { succeeded } = await commit(this.#host.root, request);
    this.reload();
    if (!succeeded) return;
    const error = new QuorateError("permissionDenied", "permissionDenied", problem);
    this.#host.services.onJobRefused?.({ job: "target", subject: this.#queue, user: target.author.by, error });
  }

  /** The number of messages to take now. If that is limited, the end of an attempt or a timer causes another step. */
  #room(target: TargetState): number {
    const { stats, services } = this.#host;
    if (!this.#mayHaveMessages) return 0;
    if (!this.#host.isActive()) {
      this.wakeAt(services.host.clockMs());
      return 0;
    }
    const shared = stats.inFlightBytes < BYTES_MAX.store ? STORE_IN_FLIGHT_MAX - stats.inFlight : 0;
    const concurrency = Math.min(target.settings.concurrency, services.outbound?.concurrencyMax ?? Infinity);
    const own = this.#bytes < BYTES_MAX.target ? concurrency - this.#inFlight : 0;
    const slots = Math.min(BATCH_MAX, own, Math.max(shared, this.#inFlight === 0 ? 1 : 0));
    if (slots <= 0) return 0;
    const decision = this.#rateDecision(target, slots);
    if (decision?.ok === false) this.wakeAt(services.host.clockMs() + decision.retryAfterMs);
    return decision?.taken ?? slots;
  }

  /** The state of the rate limit is in the store, so that it also holds across leaders, and on an object that sleeps. */
  #rateDecision({ settings: { rate } }: TargetState, count: number): Decision | undefined {
    if (rate === undefined) return undefined;
    const kv = this.#local(rateKey(this.#queue));
    const stored = kv && objectIn(kv.value);
    const last =
      Number.isSafeInteger(stored?.["tat"]) && Number.isSafeInteger(stored?.["part"]) ? (stored as unknown as Arrival) : undefined;
    return take({ ...rate, burst: rate.limit }, last, this.#host.services.host.clockMs(), 1, count);
  }

  async #takeAndSend(context: RecipeContext, { target, signer }: { target: TargetState; signer: Signer }, max: number): Promise<void> {
    const { service, timeoutMs } = target.settings;
    const instances = service === undefined ? undefined : await listServices(context, service, {}, { serializable: true });
    const { host } = context;
    [this.#mayHaveMessages, this.#dueAtMs] = [false, null];
    const taken = await this.#withAccepted(
      (acknowledge) =>
        new Promise<TakenMessages>((resolve, reject) => {
          const request = { max, bytesMax: BYTES_MAX.step, consumer: "push", acknowledge, resolve, reject };
          takeFor(context, this.#queue, [request], { visibilityMs: timeoutMs + VISIBILITY_MARGIN_MS }).catch(reject);
        }),
    );
    if (taken === undefined) return this.wake();
    const { messages, nextAtMs } = taken;
    if (nextAtMs !== null) this.wakeAt(nextAtMs);
    const isFull = messages.length === max || messages.reduce((sum, { body }) => sum + body.length, 0) >= BYTES_MAX.step;
    if (isFull || (nextAtMs ?? Infinity) <= host.clockMs()) this.wake();
    if (messages.length === 0) return;
    const next = this.#rateDecision(target, messages.length)?.next;
    if (next) await this.#save(rateKey(this.#queue), next);
    for (const message of messages) this.#host.track(this.#deliver(context, { target, signer, instances, message }));
  }

  async #acknowledge(context: RecipeContext): Promise<void> {
    await this.#withAccepted(async (receipts) => receipts.length > 0 && acknowledgeAll(context, this.#queue, receipts));
  }

  /** Runs a request that acknowledges the next accepted messages. @returns undefined if some had expired; the others are acknowledged */
  async #withAccepted<T>(request: (receipts: readonly string[]) => Promise<T>): Promise<T | undefined> {
    // A transaction has room for its operations plus those of the largest one that is nested in it.
    const count = Math.max(1, Math.min(BATCH_MAX, this.#host.services.maxTxnOps - 2));
    const receipts = this.#accepted.splice(0, count).filter((receipt) => this.#isValid(receipt));
    if (this.#accepted.length > 0) this.#needsStep = true;
    try {
      return await request(receipts);
    } catch (error) {
      if (isReason(error, "receiptExpired")) return undefined;
      this.#accepted.push(...receipts);
      throw error;
    }
  }

  /** False if it has expired, or the receiver has used it, as with `Quorate-Ack`. */
  #isValid(receipt: string): boolean {
    const { key, revision } = receiptIn(this.#queue, receipt);
    return !isOver(key, this.#host.services.host.clockMs()) && this.#local(key, true)?.modRevision === revision;
  }

  async #deliver(
    context: RecipeContext,
    delivery: { target: TargetState; signer: Signer; instances: ServiceList | undefined; message: Message },
  ): Promise<void> {
    const { services, stats, stopped: signal } = this.#host;
    const { target, message } = delivery;
    const deadlineMs = Number(segmentBefore(receiptIn(this.#queue, message.receipt!).key));
    const timeoutMs = Math.min(target.settings.timeoutMs, Math.floor(deadlineMs - SETTLE_MS - services.host.clockMs()));
    // The store was so slow that no time is left for an attempt.
    if (timeoutMs <= 0) return returnUndelivered(context, this.#queue, [message]);
    this.#count(1, message);
    try {
      const startedMs = services.monotonicMs();
      const failure = await attempt(services, { ...delivery, timeoutMs, signal });
      if (signal.aborted) return;
      const outcome = failure === undefined ? "delivered" : failure.status === null ? "failed" : "rejected";
      stats.count(outcome, (services.monotonicMs() - startedMs) / 1_000);
      if (failure === undefined) this.#accepted.push(message.receipt!);
      else if (this.#isValid(message.receipt!)) await this.#reject(context, delivery, failure);
    } finally {
      this.#count(-1, message);
      this.wake(); // its group may be free, and its deadline no longer counts
    }
  }

  #count(change: 1 | -1, { body }: Message): void {
    this.#inFlight += change;
    this.#bytes += change * body.length;
    this.#host.stats.inFlight += change;
    this.#host.stats.inFlightBytes += change * body.length;
  }

  async #reject(context: RecipeContext, { target, message }: { target: TargetState; message: Message }, failure: Failure): Promise<void> {
    const { host } = context;
    const { status, error, retryAfterMs } = failure;
    this.#unsavedError = { at: Math.floor(host.clockMs()), status, error, id: message.id };
    if (!this.#isSavingError) this.#host.track(this.#saveErrors());
    const delayMs = retryDelayMs(target.settings.backoff, { deliveries: message.deliveries, random: randomFraction(host), retryAfterMs });
    await rejectMessage(context, this.#queue, message.receipt!, { delayMs, reason: error });
  }

  /** One write at a time, of the latest error. */
  async #saveErrors(): Promise<void> {
    this.#isSavingError = true;
    try {
      for (let error = this.#unsavedError; error !== undefined; error = this.#unsavedError) {
        this.#unsavedError = undefined;
        await this.#save(errorKey(this.#queue), error);
      }
    } finally {
      this.#isSavingError = false;
    }
  }

  /** Writes a key of the target's state. Messages that have been taken are not held back if the store refuses that. */
  async #save(key: Bytes, value: Arrival | PushError): Promise<void> {
    try {
      await commit(this.#host.root, txnOf([hasTarget(this.#queue)], [putOp(key, jsonValue(value))]));
    } catch (error) {
      if (!isQuorateError(error)) throw error;
    }
  }
}
