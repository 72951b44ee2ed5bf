/**
 * Sends the attempts of one call. retry-policy.ts decides whether there is another. An attempt ends in one of three ways:
 * - A result ends the call.
 * - A refusal ends it too, unless a new token may help.
 * - A transient failure leads to the next endpoint, with a backoff once all have been tried. If the failed attempt may have taken effect,
 *   the call is sent again only if that is safe.
 */
import { type QuorateError, errConnectionLost, isQuorateError, isReason } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { isOutOfSubrequests, isTransient, isUnknown, jittered, requestsFor, withUnknownOutcome } from "../../core/recipes/retry.ts";
import { type Scope, isTimeout, openScope } from "../../core/recipes/scope.ts";
import { startTimer } from "../../core/recipes/timers.ts";
import type { Call } from "../wire/wire.ts";
import { HEARTBEAT_OVERDUE_MS } from "./early-headers.ts";
import type { Endpoint } from "./endpoints.ts";
import { type HealthChecks, type Heartbeat, OVERDUE_MS, type Probe, probeWhileWaiting, untilSilentFor } from "./health-checks.ts";
import { type KnownStore, isBalanced } from "./known-stores.ts";
import { resumedCall } from "./resumed-call.ts";
import {
  type CallLimits,
  type Failure,
  type RepeatSafety,
  type RetryOptions,
  attemptTimeoutMs,
  countsAsAttempt,
  coversEarlierAttempts,
  endsWait,
  limitsOf,
  repeatSafety,
  shouldRetry,
} from "./retry-policy.ts";
import type { CurrentToken, TokenSource } from "./token-source.ts";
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
    token: CurrentToken,
    signal: AbortSignal,
    onHeartbeat: (() => void) | undefined,
  ) => Promise<T>;
}

interface Attempt {
  readonly endpoint: Endpoint;
  readonly token: CurrentToken;
  readonly sentMs: number;
  readonly waitMs: number;
}

/** Watches the endpoint of an attempt. */
interface Monitor {
  readonly onHeartbeat: () => void;
  /** Must be called when the attempt is over. */
  readonly stop: () => void;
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
  /** The error of an attempt that may have taken effect. It stays, because a later refusal does not show that the attempt had none. */
  #unknownOutcome: QuorateError | undefined;
  /** When the token was last replaced, unless an attempt has failed since. */
  #tokenRenewedMs: number | undefined;
  #lastTimeoutMs = -Infinity;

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
    let mayHaveArrived = false;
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
        mayHaveArrived ||= !isReason(error, "unreachable");
        if (!isTransient(error)) {
          if (this.#renewToken(attempt, error)) continue;
          throw this.#endWithRefusal(attempt, error);
        }
        this.#reportFailure(attempt, error);
        this.#throwIfLast(this.#recordFailure(error));
      }
      tried.add(attempt.endpoint);
      if (tried.size < known.endpoints.count) continue;
      tried.clear();
      await host.sleep(jittered(host, backoffMs), this.#signal);
      backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX);
      if (!mayHaveArrived) this.#call.onDequeue?.(); // so far, it has only waited in the client
    }
  }

  /** It can change with each response. */
  get #repeatSafety(): RepeatSafety {
    return repeatSafety(this.#call, this.#sender.known);
  }

  async #attempt(attempt: Attempt, call: Call<T>): Promise<T> {
    const { endpoint, token, sentMs, waitMs } = attempt;
    const { host, known, health, exchange } = this.#sender;
    const scope = openScope(host, [this.#signal], attemptTimeoutMs(this.#limits, sentMs) + waitMs);
    const monitor = health || waitMs > 0 ? this.#monitorEndpoint(attempt, call, scope) : undefined;
    try {
      if (this.#unknownOutcome) {
        if (this.#repeatSafety === "undetermined") await this.#determineRepeatSafety(endpoint, scope.signal);
        if (this.#repeatSafety !== "safe") throw this.#unknownOutcome;
      }
      const result = await exchange(endpoint, call, token, scope.signal, monitor?.onHeartbeat);
      scope.finish();
      if (waitMs === 0) known.endpoints.responded(endpoint, host.monotonicMs() - sentMs);
      known.hasAnswered = this.hasResponse = true;
      known.status.responded(sentMs);
      return result;
    } catch (error) {
      const wasAborted = scope.signal.aborted;
      scope.close();
      this.#throwIfCancelled(attempt, call);
      if (isPrerenderInterrupt(error)) throw error;
      if (wasAborted) throw errTimedOut(endpoint.url);
      throw isQuorateError(error) ? error : errConnectionLost(endpoint.url, error);
    } finally {
      monitor?.stop();
    }
  }

  /** The response to a probe says whether the store recognizes repeats. If it is silent on that, a repeat is unsafe. */
  async #determineRepeatSafety(endpoint: Endpoint, signal: AbortSignal): Promise<void> {
    const { known, probe } = this.#sender;
    await probe(endpoint, signal);
    known.hasFailover ??= false;
  }

  /** Ends an attempt early if its endpoint stops responding, and another attempt can follow. */
  #monitorEndpoint({ endpoint, sentMs, waitMs }: Attempt, call: Call<T>, scope: Scope): Monitor {
    const { host, known, health, probe } = this.#sender;
    const { attempts, attemptMs } = this.#limits;
    const abandon = (): void => {
      const hasAttemptLeft = this.#attemptsUsed + 1 < attempts;
      if (hasAttemptLeft && this.#repeatSafety === "safe") scope.close();
    };
    const onSilence = (): void => {
      known.sendsHeartbeats = false; // until the next one arrives: a proxy may have begun to hold them back
      abandon();
    };
    // Behind a load balancer, a probe may reach another member, so only heartbeats show that this one is still there.
    const needsHeartbeats = waitMs > 0 && known.sendsHeartbeats === true && isBalanced(known);
    const heartbeat: Heartbeat = { sentMs, atMs: needsHeartbeats ? sentMs : -Infinity };
    // Most responses arrive before these checks begin.
    let stop = startTimer(host, OVERDUE_MS, () => {
      const { signal, close } = openScope(host, [scope.signal]);
      stop = close;
      // All three reject when the attempt is over.
      if (needsHeartbeats) untilSilentFor(host, heartbeat, HEARTBEAT_OVERDUE_MS + attemptMs, signal).then(onSilence, () => {});
      if (health) health.untilUnresponsive(endpoint, call, heartbeat, signal).then(abandon, () => {});
      else if (waitMs > attemptMs) probeWhileWaiting(host, known, probe, heartbeat, signal).catch(() => {});
    });
    return {
      onHeartbeat: () => {
        heartbeat.atMs = host.monotonicMs();
        known.sendsHeartbeats = true;
      },
      stop: () => stop(),
    };
  }

  /** A caller's own timeout counts against the store if the response was due. @throws the signal's reason */
  #throwIfCancelled({ endpoint, sentMs, waitMs }: Attempt, call: Call<T>): void {
    const signal = this.#signal;
    if (!signal?.aborted) return;
    const { host, known, health } = this.#sender;
    health?.cancelled(endpoint, call);
    const isOverdue = isTimeout(signal.reason) && host.monotonicMs() > sentMs + waitMs;
    if (isOverdue) known.status.failed(known.status.failure ?? errTimedOut(endpoint.url), sentMs + waitMs);
    signal.throwIfAborted();
  }

  /** @returns whether the refusal concerns the token, and the next attempt gets a new one */
  #renewToken({ token }: Attempt, refusal: QuorateError): boolean {
    const nowMs = this.#sender.host.monotonicMs();
    const renewedMs = this.#tokenRenewedMs;
    const mayHaveExpired = renewedMs === undefined || (nowMs - renewedMs >= TOKEN_AGE_MS && nowMs < this.#limits.waitUntilMs);
    const isRenewed = mayHaveExpired && this.#sender.tokens.renews(refusal, token);
    if (isRenewed) this.#tokenRenewedMs = nowMs;
    return isRenewed;
  }

  /** Records that the store has responded. @returns the error of the call */
  #endWithRefusal({ sentMs }: Attempt, refusal: QuorateError): QuorateError {
    this.hasResponse = !isOutOfSubrequests(refusal);
    if (this.hasResponse) this.#sender.known.status.responded(sentMs);
    const { method, headers } = this.#call;
    const mayHaveWritten = this.#unknownOutcome && method !== "GET" && !coversEarlierAttempts(refusal, headers?.["idempotency-key"]);
    return mayHaveWritten ? withUnknownOutcome(refusal) : refusal;
  }

  /** Adds a transient failure to what all calls know about the store. */
  #reportFailure({ endpoint, sentMs, waitMs }: Attempt, error: QuorateError): void {
    const { host, known, health } = this.#sender;
    const wasSlow = host.monotonicMs() - sentMs >= OVERDUE_MS;
    known.isHosted ||= error.reason === "unavailable"; // from a Worker whose object has not responded
    known.status.failed(error, sentMs + waitMs);
    known.endpoints.failed(endpoint);
    // The next call must not risk another slow failure.
    if (health && wasSlow) known.endpoints.suspend(endpoint);
  }

  /** Adds a transient failure to the state of this call. */
  #recordFailure(error: QuorateError): Failure {
    const { host, known } = this.#sender;
    const nowMs = host.monotonicMs();
    this.#tokenRenewedMs = undefined;
    if (isUnknown(error)) {
      // Then only a probe was sent, whose failure says nothing about the write.
      const wasNotRepeated = this.#unknownOutcome && this.#repeatSafety !== "safe";
      if (!wasNotRepeated) this.#unknownOutcome = error;
      this.#call.onUnknown?.();
    }
    if (isReason(error, "timeout")) this.#lastTimeoutMs = nowMs;
    const failure = { error, nowMs, hasAnswered: known.hasAnswered, isBalanced: isBalanced(known), timedOutMs: this.#lastTimeoutMs };
    if (countsAsAttempt(failure, this.#limits)) this.#attemptsUsed++;
    return failure;
  }

  /** @throws the error of the call, if no attempt may follow this failure */
  #throwIfLast(failure: Failure): void {
    const limits = this.#limits;
    const isWithinLimits = shouldRetry(failure, limits, this.#attemptsUsed);
    const mayWriteTwice = this.#unknownOutcome && this.#repeatSafety === "unsafe";
    if (isWithinLimits && !mayWriteTwice) return;
    const error = this.#unknownOutcome ?? failure.error;
    const sent = isWithinLimits ? Math.max(1, this.#attemptsUsed) : limits.attempts;
    // The next request of a wait has a new ID, so the store would not recognize it as a repeat.
    const mustNotContinue = this.#unknownOutcome !== undefined && !this.#call.repeatable;
    requestsFor.set(error, { sent, max: limits.attempts, endsWait: mustNotContinue || endsWait(failure, limits) });
    throw error;
  }
}
