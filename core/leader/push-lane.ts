/**
 * Pushes the messages of one queue. It is an ordinary consumer: it takes as many messages as it has free slots, and acknowledges or rejects
 * each. One step runs at a time, and its take also acknowledges everything that was accepted since the previous one.
 *
 * A lane is in one of these states:
 *
 *     idle         No step runs. `wake` starts one, as does the timer for `#dueAtMs` while the host is active.
 *     stepping     `#isStepping`. A wake-up sets `#needsStep`, so that another step follows. Only this state holds `#permits`.
 *     reserving    Idle with `#isReserving`: no connection was free. The permits start a step when they arrive.
 *     backing off  Idle after a failed step. `#dueAtMs` is the time of the retry, which reads the target again.
 *     gone         The queue has no target and no request is in progress. The runner has dropped the lane.
 *
 * Requests outlast the step that began them. Each counts in `#requests`, `#inFlight` and `#bytes`, owns its permit, and wakes the lane when
 * it ends. `PushOutcomes` wraps each request (`run`) to record its result, and each take (`acknowledgeWith`) to add the accepted receipts.
 * While the host is not active, steps take no messages, and `#cancelHandover` belongs to the timer that abandons the remaining requests.
 * Their outcomes are still stored, through the next leader. A member that shuts down waits for that (`hasDeliveries`).
 *
 * Nothing here has to survive: a message that is neither acknowledged nor rejected returns after its visibility timeout.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { QuorateError, isQuorateError, isReason } from "../errors.ts";
import { assert } from "../invariant.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import type { Permit } from "../recipes/push/outbound-port.ts";
import { recentStarts, roomIn, withScheduledStarts, withStarts } from "../recipes/push/rate-window.ts";
import { Signer } from "../recipes/push/signature.ts";
import type { TargetAccess } from "../recipes/push/target-access.ts";
import { rateKey, secretsKey, targetKey, targetKeys } from "../recipes/push/target-keys.ts";
import type { TargetRate } from "../recipes/push/target-settings.ts";
import { type TargetState, hasTarget, jsonValue, removingTarget, secretsIn, targetIn, targetValue } from "../recipes/push/target.ts";
import { acknowledgeAll, receiptIn, returnUndelivered } from "../recipes/queues/queue-flight.ts";
import { deadlineSegment } from "../recipes/queues/queue-keys.ts";
import { type Message, type TakenMessages, takeFor } from "../recipes/queues/queue-take.ts";
import { listServices } from "../recipes/registry/services.ts";
import { createdAt, modifiedAt, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { commit } from "../recipes/retry.ts";
import { objectIn } from "../recipes/stored.ts";
import type { KeyValue } from "../store/command.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { contextOfAuthor } from "./runner-context.ts";
import type { RunnerProblems } from "./runner-problems.ts";
import { removeErrorsIfEmpty } from "./message-errors.ts";
import { type Attempt, attempt, checkWithPermit, connectionKey } from "./push-attempt.ts";
import { isDown, nextRequestAtMs, persistentFailure } from "./push-health.ts";
import { removeFailures } from "./push-log.ts";
import { ABANDONED, BATCH_MAX, HANDOVER_MS, PushOutcomes } from "./push-outcomes.ts";
import { lackOfRights, problemOfRights, refusalOf } from "./push-problems.ts";
import { CONSUMER } from "./push-recovery.ts";
import type { PushStats } from "./push-stats.ts";
import { timeOfDeadline, timestampMs } from "../recipes/timestamps.ts";

/** The visibility timeout is the target's timeout plus this, to take the message and to acknowledge it. */
export const VISIBILITY_MARGIN_MS = 10_000;
/** An attempt ends at least this long before the visibility timeout, so that it cannot overlap with the next one. */
const SETTLE_MS = 1_000;
const MIB = 1024 * 1024;
/** Sizes of bodies in flight at which no more are taken. A target with none in flight always takes, so that it waits for no other. */
const BYTES_MAX = { step: MIB, target: 8 * MIB, store: 32 * MIB };
const STORE_IN_FLIGHT_MAX = 4_000;
/** Timers have a maximum delay, and the store's clock can jump. */
const TIMER_MS_MAX = 60_000;

/** What the lanes of a store share. */
export interface LaneHost {
  readonly services: LeaderServices;
  /** For the state of targets. Messages are taken with the rights of the author. */
  readonly root: RecipeContext;
  readonly stats: PushStats;
  /** By the name of the queue. */
  readonly problems: RunnerProblems;
  /** Fires when the member shuts down. */
  readonly stopped: AbortSignal;
  /** Whether new work may begin. */
  isActive(): boolean;
  /** Whether timers may be set while the host is not active. */
  isLongLived(): boolean;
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
  readonly access: TargetAccess | undefined;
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
  #outcomes: PushOutcomes;
  /** Connections that are reserved for the next take. */
  readonly #permits: Permit[] = [];
  #isReserving = false;
  /** One for each request in progress. */
  readonly #requests = new Set<AbortController>();
  #cancelHandover: (() => void) | undefined;
  /** Number of takes, deliveries and acknowledgements in progress. */
  #unfinished = 0;
  #isAbandoned = false;

  constructor(queue: string, host: LaneHost) {
    this.#queue = queue;
    this.#host = host;
    this.#outcomes = new PushOutcomes(queue, host);
  }

  /**
   * Checks all lanes of a store, for `verify`.
   * @throws InvariantError
   */
  static check(lanes: Iterable<PushLane>, stats: PushStats): void {
    let [inFlight, bytes] = [0, 0];
    for (const lane of lanes) {
      const mayHoldPermits = lane.#isStepping || lane.#host.stopped.aborted;
      assert(mayHoldPermits || lane.#permits.length === 0, () => `the lane ${lane.#queue} holds permits between steps`);
      assert(
        lane.#requests.size === lane.#inFlight,
        () => `the lane ${lane.#queue} counts ${lane.#inFlight} of ${lane.#requests.size} requests`,
      );
      inFlight += lane.#inFlight;
      bytes += lane.#bytes;
    }
    assert(
      stats.inFlight === inFlight && stats.inFlightBytes === bytes,
      () => `the store counts ${stats.inFlight} requests with ${stats.inFlightBytes} bytes, its lanes ${inFlight} with ${bytes}`,
    );
  }

  /** When it has work next, by the store's clock; null if only a write can cause any. */
  get dueAtMs(): number | null {
    return this.#dueAtMs;
  }

  /** Whether stopping now could leave a message in flight. */
  get hasDeliveries(): boolean {
    return this.#unfinished > 0 || this.#outcomes.hasAccepted;
  }

  /** Ends the requests in progress because the member shuts down. Their outcomes are stored as usual. */
  abandon(): void {
    this.#isAbandoned = true;
    for (const request of this.#requests) request.abort();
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

  /** Call when a message will become available at this time of day. */
  wakeAt(atMs: number): void {
    if (!(atMs < (this.#dueAtMs ?? Infinity))) return;
    this.#dueAtMs = atMs;
    if (!this.#isStepping) this.updateTimer();
  }

  /** Sets the timer for `dueAtMs` while the host is active or an acknowledgement has to be retried, and removes it otherwise. */
  updateTimer(): void {
    const { host, after } = this.#host.services;
    this.#updateHandover();
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    // The next leader would repeat a message that has succeeded.
    const mustAcknowledge = this.#outcomes.hasAccepted && this.#host.isLongLived() && !this.#host.stopped.aborted;
    if (this.#dueAtMs === null || !(this.#host.isActive() || mustAcknowledge)) return;
    const delayMs = Math.min(TIMER_MS_MAX, Math.max(1, Math.ceil(this.#dueAtMs - host.clockMs())));
    this.#cancelTimer = after(delayMs, () => this.wakeIfDue());
  }

  /** Abandons requests at a shutdown, and before the next leader repeats them. */
  #updateHandover(): void {
    const { services, stopped } = this.#host;
    const abandon = (): void => this.#requests.forEach((request) => request.abort());
    if (stopped.aborted) abandon();
    if (this.#requests.size === 0 || stopped.aborted || this.#host.isActive()) {
      this.#cancelHandover?.();
      this.#cancelHandover = undefined;
    } else this.#cancelHandover ??= services.after(HANDOVER_MS.abandon, abandon);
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
        if (this.#outcomes.hasAccepted) this.#needsStep = true;
        this.#host.problems.recordSuccess(this.#queue);
        if (this.#needsStep) await scheduler.pause();
      }
      // Permits that arrive later cause another step, in which a dropped lane would remove its successor.
      if (this.#declared === null && this.#inFlight === 0 && !this.#isReserving) {
        this.#dueAtMs = null;
        this.#host.problems.forget(this.#queue);
        this.#host.onGone();
      }
    } catch (error) {
      this.#mayHaveMessages = true;
      this.#declared = undefined; // a take whose outcome is unknown may have left orphans
      this.#dueAtMs = this.#host.backOff(this.#queue, error);
    } finally {
      this.#releasePermits();
      this.#isStepping = false;
      this.updateTimer();
    }
  }

  async #step(): Promise<void> {
    const { services, root } = this.#host;
    const declared = this.#declared === undefined ? await this.#load() : this.#declared;
    if (declared === null) {
      await this.#acknowledge(root, undefined);
      return this.#removeLeftovers();
    }
    const { target, signer, access } = declared;
    if (target.problem !== null) {
      this.#report(target.problem);
      return this.#acknowledge(root, target);
    }
    const problem = signer === undefined ? "its secret is missing: declare it again" : problemOfRights(services, target);
    if (problem !== undefined) return this.#stop(target, problem);
    const refusal = refusalOf(services, target.settings);
    try {
      const context = contextOfAuthor(services, target.author);
      const max = target.paused || refusal !== undefined ? 0 : this.#reserve(target, this.#room(target));
      await (max === 0 ? this.#acknowledge(context, target) : this.#takeAndSend(context, { target, signer: signer!, access }, max));
    } catch (error) {
      if (!isReason(error, "permissionDenied")) throw error;
      return this.#stop(target, lackOfRights(target));
    }
    if (!this.#host.isActive()) return;
    await this.#outcomes.recover(target);
    await this.#outcomes.saveHealth();
    const { health } = this.#outcomes;
    if (health.orphans !== undefined) this.wakeAt(timeOfDeadline(services.host, health.orphans.atMs));
    this.#report(refusal ?? (target.paused ? null : persistentFailure(health)));
  }

  #report(problem: string | null): void {
    if (this.#host.isActive()) this.#host.problems.report(this.#queue, problem);
  }

  async #load(): Promise<Declared | null> {
    const declared = (this.#declared = this.#read());
    if (this.#outcomes.isIdle) this.#outcomes = new PushOutcomes(this.#queue, this.#host);
    if (declared !== null) await this.#outcomes.findOrphans();
    await removeErrorsIfEmpty(this.#host.services, this.#queue);
    return declared;
  }

  #read(): Declared | null {
    const target = targetIn(this.#queue, this.#host.services.member.store.range(readOf(targetKeys(this.#queue))).kvs);
    if (target === undefined) return null;
    const secrets = secretsIn(this.#local(secretsKey(this.#queue)));
    const isComplete = secrets !== undefined && (!target.hasAccess || secrets.access !== undefined);
    return { target, signer: isComplete ? new Signer(secrets, this.#host.services.hmac) : undefined, access: secrets?.access };
  }

  #local(key: Bytes): KeyValue | undefined {
    return readKey(this.#host.services.member.store, key);
  }

  /** Deletes the secrets and failures of a queue that was deleted. */
  async #removeLeftovers(): Promise<void> {
    const queue = this.#queue;
    await removeFailures(this.#host.services, queue);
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
    const { health } = this.#outcomes;
    const nextAtMs = nextRequestAtMs(health, target);
    if (nextAtMs > timestampMs(services.host)) {
      this.#dueAtMs = timeOfDeadline(services.host, nextAtMs);
      return 0;
    }
    const shared = stats.inFlightBytes < BYTES_MAX.store ? STORE_IN_FLIGHT_MAX - stats.inFlight : 0;
    const own = this.#bytes < BYTES_MAX.target ? target.settings.concurrency - this.#inFlight : 0;
    const slots = Math.min(isDown(health.outage) ? 1 : BATCH_MAX, own, Math.max(shared, this.#inFlight === 0 ? 1 : 0));
    if (slots <= 0) return 0;
    const { rate } = target.settings;
    if (rate === undefined) return slots;
    const { free, retryAtMs } = roomIn(rate, recentStarts(rate, this.#rateState(), timestampMs(services.host)));
    if (free === 0) this.wakeAt(timeOfDeadline(services.host, retryAtMs));
    return Math.min(free, slots);
  }

  /**
   * Reserves connections, so that no message spends its timeout waiting for one.
   * @returns how many it has; if none, another step follows when one is free
   */
  #reserve({ settings }: TargetState, wanted: number): number {
    const { outbound } = this.#host.services;
    if (outbound?.reserve === undefined || wanted === 0) return wanted;
    if (this.#permits.length === 0 && !this.#isReserving) {
      const permits = outbound.reserve(connectionKey(settings), wanted);
      if (Array.isArray(permits)) this.#permits.push(...permits);
      else this.#host.track(this.#awaitPermits(permits));
    }
    return Math.min(wanted, this.#permits.length);
  }

  async #awaitPermits(permits: Promise<Permit[]>): Promise<void> {
    this.#isReserving = true;
    this.#permits.push(...(await permits));
    this.#isReserving = false;
    this.wake();
  }

  #releasePermits(): void {
    for (const permit of this.#permits.splice(0)) permit.release(false);
  }

  /** The state of the rate limit is in the store, so that it also holds across leaders, and on an object that sleeps. */
  #rateState(): Readonly<Record<string, unknown>> | undefined {
    const kv = this.#local(rateKey(this.#queue));
    return kv && objectIn(kv.value);
  }

  async #takeAndSend(context: RecipeContext, declared: Pick<Attempt, keyof Declared>, max: number): Promise<void> {
    const { target } = declared;
    const { service, timeoutMs, rate } = target.settings;
    const instances = service === undefined ? undefined : await listServices(context, service, {}, { serializable: true });
    const { host } = context;
    [this.#mayHaveMessages, this.#dueAtMs] = [false, null];
    const taking = this.#outcomes.acknowledgeWith(
      target,
      (acknowledge, beside) =>
        new Promise<TakenMessages>((resolve, reject) => {
          const request = { max, bytesMax: BYTES_MAX.step, consumer: CONSUMER, acknowledge, resolve, reject };
          const options = { visibilityMs: timeoutMs + VISIBILITY_MARGIN_MS, beside, watchesCondition: true, readsLocally: true };
          takeFor(context, this.#queue, [request], options).catch(reject);
        }),
    );
    const taken = await this.#finish(taking);
    if (taken === undefined) return this.wake();
    const { messages, nextAtMs } = taken;
    if (nextAtMs !== null) this.wakeAt(nextAtMs);
    const isFull = messages.length === max || messages.reduce((sum, { body }) => sum + body.length, 0) >= BYTES_MAX.step;
    if (isFull || (nextAtMs ?? Infinity) <= host.clockMs()) this.wake();
    if (messages.length === 0) {
      this.#releasePermits();
      const { services, stopped } = this.#host;
      const probeAtMs = await this.#outcomes.probe(target, () => checkWithPermit(services, { ...declared, instances }, stopped));
      return this.wakeAt(timeOfDeadline(host, probeAtMs ?? Infinity));
    }
    if (rate !== undefined) await this.#finish(this.#saveStarts(rate, messages));
    for (const message of messages) this.#host.track(this.#finish(this.#deliver(context, { ...declared, instances, message })));
    this.#releasePermits();
  }

  async #acknowledge(context: RecipeContext, target: TargetState | undefined): Promise<void> {
    const acknowledging = this.#outcomes.acknowledgeWith(
      target,
      async (receipts, beside) => receipts.length > 0 && acknowledgeAll(context, this.#queue, receipts, { beside }),
    );
    await this.#finish(acknowledging);
  }

  /** Counts work for `hasDeliveries`. */
  async #finish<T>(work: Promise<T>): Promise<T> {
    this.#unfinished++;
    try {
      return await work;
    } finally {
      this.#unfinished--;
    }
  }

  async #deliver(context: RecipeContext, delivery: Omit<Attempt, "timeoutMs" | "signal">): Promise<void> {
    const { services, stats, stopped } = this.#host;
    const { target, message } = delivery;
    const deadlineMs = Number(deadlineSegment(receiptIn(this.#queue, message.receipt!).key));
    const timeoutMs = Math.min(target.settings.timeoutMs, Math.floor(deadlineMs - SETTLE_MS - timestampMs(services.host)));
    // The take was so slow that no time is left for an attempt.
    if (timeoutMs <= 0 || this.#isAbandoned) return returnUndelivered(context, this.#queue, [message]);
    const [permit, request] = [this.#permits.pop(), new AbortController()];
    this.#requests.add(request);
    this.#count(1, message);
    try {
      await this.#outcomes.run(target, message, async () => {
        const startedMs = services.monotonicMs();
        const result = await attempt(services, { ...delivery, timeoutMs, signal: request.signal, onHeaders: () => permit?.release(true) });
        if (stopped.aborted) return undefined;
        const durationMs = services.monotonicMs() - startedMs;
        stats.count(result.failure === undefined ? "delivered" : result.status === null ? "failed" : "rejected", durationMs / 1_000);
        if (!request.signal.aborted || result.status !== null || !this.#host.isLongLived()) return { ...result, durationMs };
        const error = this.#isAbandoned ? ABANDONED.stopped : ABANDONED.leaderChanged;
        return { status: null, failure: { kind: "interrupted", error }, durationMs, isAbandoned: true };
      });
    } catch (error) {
      this.#declared = undefined; // the message is now an orphan
      throw error;
    } finally {
      permit?.release(true);
      this.#requests.delete(request);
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

  /** Messages that have been taken are not held back if the store refuses this. */
  async #saveStarts(rate: TargetRate, messages: TakenMessages["messages"]): Promise<void> {
    const nowMs = timestampMs(this.#host.services.host);
    const recent = recentStarts(rate, this.#rateState(), nowMs);
    const areScheduled = messages.every(({ scheduledAt }) => scheduledAt !== undefined);
    const starts = (areScheduled ? withScheduledStarts : withStarts)(rate, recent, nowMs, messages.length);
    try {
      await commit(this.#host.root, txnOf([hasTarget(this.#queue)], [putOp(rateKey(this.#queue), jsonValue({ starts }))]));
    } catch (error) {
      if (!isQuorateError(error)) throw error;
    }
  }
}
