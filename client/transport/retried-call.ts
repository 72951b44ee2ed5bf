/** Sends the attempts of one call. retry-policy.ts decides whether there is another. */
import { type QuorateError, errConnectionLost, isQuorateError, isReason } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { isOutOfSubrequests, isTransient, isUnknown, jittered, requestsFor, withUnknownOutcome } from "../../core/recipes/retry.ts";
import { isTimeout, openScope } from "../../core/recipes/scope.ts";
import type { Call } from "../wire/wire.ts";
import { HEARTBEAT_OVERDUE_MS } from "./early-headers.ts";
import type { Endpoint } from "./endpoints.ts";
import { type HealthChecks, type Heartbeat, OVERDUE_MS, type Probe, probeWhileWaiting, untilSilentFor } from "./health-checks.ts";
import { type KnownStore, isBalanced } from "./known-stores.ts";
import { resumedCall } from "./resumed-call.ts";
import {
  type CallLimits,
  type RetryOptions,
  attemptTimeoutMs,
  countsAsAttempt,
  coversEarlierAttempts,
  endsWait,
  limitsOf,
  mayRepeat,
  shouldRetry,
} from "./retry-policy.ts";
import type { TokenSource } from "./token-source.ts";
import { isPrerenderInterrupt } from "./uncached.ts";
import { errTimedOut } from "./worker-limits.ts";

const BACKOFF_MS = 50;
const BACKOFF_MS_MAX = 1_000;
/** A token that is refused this long after it was fetched may have expired in the meantime, so it is replaced again. */
const TOKEN_AGE_MS = 1_000;

/** What a client sends its calls with. */
export interface Sender {
  readonly host: Host;
  readonly known: KnownStore;
  readonly tokens: TokenSource;
  readonly retry: RetryOptions | undefined;
  /** undefined with one endpoint. */
  readonly health: HealthChecks | undefined;
  readonly probe: Probe;
  /** Sends one attempt, and decodes its response. */
  readonly exchange: <T>(
    endpoint: Endpoint,
    call: Call<T>,
    token: Promise<string>,
    signal: AbortSignal,
    onHeartbeat: () => void,
  ) => Promise<T>;
}

interface Attempt {
  readonly endpoint: Endpoint;
  readonly token: Promise<string>;
  readonly sentMs: number;
  readonly waitMs: number;
}

/** One call, from its first attempt to its last. */
export class RetriedCall<T> {
  /** Whether it has ended with a result or a final error. */
  hasResponse = false;
  readonly #sender: Sender;
  readonly #call: Call<T>;
  readonly #signal: AbortSignal | undefined;
  readonly #startedMs: number;
  readonly #limits: CallLimits;
  #attemptsUsed = 0;
  /** A later refusal does not show that this attempt had no effect. */
  #unknown: QuorateError | undefined;
  #mayHaveArrived = false;
  #renewedMs: number | undefined;
  #timedOutMs = -Infinity;

  /** @param stalledMs see `limitsOf` */
  constructor(sender: Sender, call: Call<T>, signal: AbortSignal | undefined, stalledMs = 0) {
    this.#sender = sender;
    this.#call = call;
    this.#signal = signal;
    this.#startedMs = sender.host.monotonicMs();
    this.#limits = limitsOf(call, sender.retry, sender.known, this.#startedMs, stalledMs);
  }

  /** @throws QuorateError; the signal's reason */
  async send(): Promise<T> {
    const { host, known, tokens, health } = this.#sender;
    const tried = new Set<Endpoint>();
    let backoffMs = BACKOFF_MS;
    health?.recheck();
    for (let call = this.#call; ; call = resumedCall(this.#call, host.monotonicMs() - this.#startedMs)) {
      const attempt = {
        endpoint: known.endpoints.choose(tried),
        token: tokens.current(),
        sentMs: host.monotonicMs(),
        waitMs: call.waitMs ?? 0,
      };
      try {
        return await this.#attempt(attempt, call);
      } catch (error) {
        if (this.#signal?.aborted || !isQuorateError(error)) throw error;
        this.#mayHaveArrived ||= !isReason(error, "unreachable");
        if (!isTransient(error)) {
          this.#handleRefusal(attempt, error);
          continue;
        }
        this.#handleFailure(attempt, error);
      }
      tried.add(attempt.endpoint);
      if (tried.size < known.endpoints.count) continue;
      tried.clear();
      await host.sleep(jittered(host, backoffMs), this.#signal);
      backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX);
      if (!this.#mayHaveArrived) this.#call.onDequeue?.(); // so far, it has only waited in the client
    }
  }

  /** undefined until the store has said so. */
  get #mayRepeat(): boolean | undefined {
    return mayRepeat(this.#call, this.#sender.known);
  }

  async #attempt({ endpoint, token, sentMs, waitMs }: Attempt, call: Call<T>): Promise<T> {
    const { host, known, health, probe, exchange } = this.#sender;
    const signal = this.#signal;
    const scope = openScope(host, [signal], attemptTimeoutMs(this.#limits, sentMs) + waitMs);
    const abandon = (): void => {
      if (this.#mayRepeat && this.#attemptsUsed + 1 < this.#limits.attempts) scope.close();
    };
    // Behind a load balancer, a probe may reach another member, so only heartbeats show that this one is still there.
    const needsHeartbeats = waitMs > 0 && known.sendsHeartbeats === true && isBalanced(known);
    const heartbeat: Heartbeat = { atMs: needsHeartbeats ? sentMs : -Infinity };
    const onHeartbeat = (): void => {
      heartbeat.atMs = host.monotonicMs();
      known.sendsHeartbeats = true;
    };
    const onSilence = (): void => {
      known.sendsHeartbeats = false; // the member may be from an older release
      abandon();
    };
    // All three reject when the attempt is over.
    if (needsHeartbeats)
      untilSilentFor(host, heartbeat, HEARTBEAT_OVERDUE_MS + this.#limits.attemptMs, scope.signal).then(onSilence, () => {});
    if (health) health.untilUnresponsive(endpoint, call, heartbeat, scope.signal).then(abandon, () => {});
    else if (waitMs > this.#limits.attemptMs) probeWhileWaiting(host, known, probe, heartbeat, scope.signal).catch(() => {});
    try {
      if (this.#unknown && this.#mayRepeat === undefined) {
        await probe(endpoint, scope.signal);
        known.hasFailover ??= false;
      }
      if (this.#unknown && !this.#mayRepeat) throw this.#unknown;
      const result = await exchange(endpoint, call, token, scope.signal, onHeartbeat);
      if (waitMs === 0) known.endpoints.responded(endpoint, host.monotonicMs() - sentMs);
      known.hasAnswered = this.hasResponse = true;
      known.status.responded(sentMs);
      return result;
    } catch (error) {
      if (signal?.aborted) {
        health?.cancelled(endpoint, call);
        const isOverdue = isTimeout(signal.reason) && host.monotonicMs() > sentMs + waitMs;
        if (isOverdue) known.status.failed(known.status.failure ?? errTimedOut(endpoint.url), sentMs + waitMs);
        signal.throwIfAborted();
      }
      if (isPrerenderInterrupt(error)) throw error;
      if (scope.signal.aborted) throw errTimedOut(endpoint.url);
      throw isQuorateError(error) ? error : errConnectionLost(endpoint.url, error);
    } finally {
      scope.close();
    }
  }

  /** @throws the error, unless a new token may help */
  #handleRefusal({ token, sentMs }: Attempt, error: QuorateError): void {
    const nowMs = this.#sender.host.monotonicMs();
    const mayHaveExpired = this.#renewedMs === undefined || (nowMs - this.#renewedMs >= TOKEN_AGE_MS && nowMs < this.#limits.waitUntilMs);
    if (mayHaveExpired && this.#sender.tokens.renews(error, token)) {
      this.#renewedMs = nowMs;
      return;
    }
    this.hasResponse = !isOutOfSubrequests(error);
    if (this.hasResponse) this.#sender.known.status.responded(sentMs);
    const { method, headers } = this.#call;
    const mayHaveWritten = this.#unknown && method !== "GET" && !coversEarlierAttempts(error, headers?.["idempotency-key"]);
    throw mayHaveWritten ? withUnknownOutcome(error) : error;
  }

  /** Records a transient error. @throws if there is no further attempt */
  #handleFailure({ endpoint, sentMs, waitMs }: Attempt, error: QuorateError): void {
    const { host, known, health } = this.#sender;
    const nowMs = host.monotonicMs();
    known.isHosted ||= error.reason === "unavailable"; // from a Worker whose object has not responded
    known.status.failed(error, sentMs + waitMs);
    known.endpoints.failed(endpoint);
    // The next call must not risk another slow failure.
    if (health && nowMs - sentMs >= OVERDUE_MS) known.endpoints.suspend(endpoint);
    this.#renewedMs = undefined;
    if (isUnknown(error)) {
      // The failure of a probe says nothing about the write.
      if (!this.#unknown || this.#mayRepeat) this.#unknown = error;
      this.#call.onUnknown?.();
    }
    if (isReason(error, "timeout")) this.#timedOutMs = nowMs;
    const limits = this.#limits;
    const failure = { error, nowMs, hasAnswered: known.hasAnswered, isBalanced: isBalanced(known), timedOutMs: this.#timedOutMs };
    if (countsAsAttempt(failure, limits)) this.#attemptsUsed++;
    const isWithinLimits = shouldRetry(failure, limits, this.#attemptsUsed);
    const isSafe = !this.#unknown || this.#mayRepeat !== false;
    if (isWithinLimits && isSafe) return;
    const last = this.#unknown ?? error;
    const sent = isWithinLimits ? Math.max(1, this.#attemptsUsed) : limits.attempts;
    // The next request of a wait has a new ID, so the store would not recognize it as a repeat.
    const mustNotContinue = this.#unknown !== undefined && !this.#call.repeatable;
    requestsFor.set(last, { sent, max: limits.attempts, endsWait: mustNotContinue || endsWait(failure, limits) });
    throw last;
  }
}
