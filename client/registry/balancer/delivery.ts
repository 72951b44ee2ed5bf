/**
 * The attempts of one request. A write has another only if it was never sent, and only its caller can cancel it. A read is retried after a
 * failure, and copied to another instance if its own has stopped answering. It can end the processes of two instances at most.
 */
import type { Host } from "../../../core/recipes/client-port.ts";
import { gatewayFailure, isOriginUnreachable } from "../../../core/recipes/push/response.ts";
import { isOutOfSubrequests } from "../../../core/recipes/retry.ts";
import { within } from "../../../core/recipes/scope.ts";
import { neverSent } from "../../transport/never-sent.ts";
import type { Upload } from "../upload.ts";
import type { Balancer } from "./balancer.ts";
import type { AttemptResult } from "./health.ts";
import type { Target, Targets } from "./targets.ts";
import { beginUpload } from "./upload-attempt.ts";

/** How many instances of one list a request tries, unless the caller allows more. */
const ATTEMPTS_PER_LIST = 3;
/**
 * How many connections of one read may break. The read itself may be what ends the process, or blocks it. An open attempt counts too,
 * because its connection can still break.
 */
const BROKEN_MAX = 2;
/** How often a read that waits looks whether its instance has stopped answering. */
const CHECK_MS = 1_000;
/** How long an overtaken read stays open. Only its response can show that its instance is merely slow. */
const OVERTAKEN_MS = 20_000;

export interface DeliveryOptions {
  readonly host: Host;
  readonly balancer: Balancer;
  readonly isRead: boolean;
  /** The caller's. */
  readonly signal: AbortSignal | undefined;
  /** If the caller has set it: after how long a read is copied in any case, and the first response is used. */
  readonly timeoutMs: number | undefined;
  /** If the caller has set it: how many instances may receive the request, of all lists together. */
  readonly maxAttempts?: number | undefined;
  /** The body, if it is streamed. */
  readonly upload?: Upload | undefined;
  /** Sends the request once, until `cancellation` or the caller's signal fires. */
  readonly send: (target: Target, cancellation: AbortSignal | undefined) => Promise<Response>;
  /** Is told how each attempt has ended. */
  readonly onResult?: (target: Target, result: AttemptResult) => void;
}

/** The response or the error of an attempt. */
export interface Outcome {
  /** `repeatable`: it has failed, and another attempt cannot repeat a write. */
  readonly kind: "answered" | "repeatable" | "failed";
  readonly response?: Response;
  readonly error?: unknown;
}

interface Attempt {
  readonly target: Target;
  readonly sentMs: number;
  /** Never rejects. */
  readonly outcome: Promise<Outcome>;
  /** Only for a read that can be copied. */
  readonly cancellation: AbortController | undefined;
}

/** One call of a service. */
export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #tried: Target[] = [];
  /** Oldest first. */
  #open: Attempt[] = [];
  #attemptsLeftInList = 0;
  /** The attempts that have arrived, or still may. */
  #sent = 0;
  #broken = 0;
  /** Whether an instance has had the request, and has failed it. A request that was never sent has caused no load. */
  #isRetry = false;

  constructor(options: DeliveryOptions) {
    this.#options = options;
    options.balancer.budget.earn(options.host.monotonicMs());
  }

  /** Whether no further instance may get the request, not even one of another list. */
  get isExhausted(): boolean {
    return this.#attemptsLeftInCall <= 0;
  }

  get #attemptsLeftInCall(): number {
    const { maxAttempts = Infinity } = this.#options;
    return Math.min(maxAttempts - this.#sent, BROKEN_MAX - this.#broken - this.#open.length);
  }

  /** How many more attempts there can be, if all that are open or follow end with a broken connection. */
  get #attemptsLeft(): number {
    return Math.min(this.#attemptsLeftInList, this.#attemptsLeftInCall);
  }

  /**
   * Tries instances that have not had the request yet.
   * @returns the last outcome; undefined if there was no attempt @throws the signal's reason
   */
  async sendTo(targets: Targets): Promise<Outcome | undefined> {
    const { host, balancer, signal, timeoutMs, maxAttempts = 0 } = this.#options;
    signal?.throwIfAborted();
    this.#attemptsLeftInList = Math.min(Math.max(ATTEMPTS_PER_LIST, maxAttempts), targets.all.length);
    this.#start(targets, false);
    let failedRetries = 0;
    while (this.#open.length > 0) {
      const attempt = await this.#nextToEnd(targets);
      const outcome = await attempt.outcome;
      const isCopy = attempt !== this.#open[0];
      this.#open = this.#open.filter((other) => other !== attempt);
      if (neverSent(outcome.error)) this.#sent--;
      if (hasBrokenConnection(outcome)) this.#broken++;
      // Another version may lack the route, so a copy's 404 says nothing about the original.
      const statusLimit = isCopy && timeoutMs === undefined ? 400 : 500;
      if ((outcome.response?.status ?? Infinity) < statusLimit || signal?.aborted) {
        for (const other of this.#open.splice(0)) this.#leave(other, isCopy && timeoutMs === undefined);
        return outcome;
      }
      if (this.#isRetry) failedRetries++;
      if (outcome.kind === "repeatable" && this.#open.length === 0) {
        this.#isRetry ||= !neverSent(outcome.error);
        const isAllowed = !this.#isRetry || balancer.budget.allows(host.monotonicMs());
        // An error response is better than a wait at an ejected instance.
        if (isAllowed) this.#start(targets, outcome.response !== undefined);
      }
      if (this.#open.length === 0) {
        balancer.budget.spend(failedRetries, host.monotonicMs());
        return outcome;
      }
      await discard(outcome);
    }
    return undefined;
  }

  /** Waits for an attempt to end, and meanwhile copies a read. */
  async #nextToEnd(targets: Targets): Promise<Attempt> {
    const { host, balancer, isRead, signal, timeoutMs = Infinity } = this.#options;
    const waitedMs = (): number => host.monotonicMs() - this.#open.at(-1)!.sentMs;
    for (;;) {
      const ended = Promise.race(this.#open.map((attempt) => attempt.outcome.then(() => attempt)));
      if (!isRead || this.#attemptsLeft === 0 || signal?.aborted) return ended;
      const checkMs = waitedMs() < timeoutMs ? Math.min(CHECK_MS, timeoutMs - waitedMs()) : CHECK_MS;
      const attempt = await within(host, [], undefined, (over) => Promise.race([ended, host.sleep(checkMs, over)]));
      if (attempt) return attempt;
      const nowMs = host.monotonicMs();
      const isTimedOut = waitedMs() >= timeoutMs;
      const isDue = isTimedOut || this.#open.every(({ target }) => balancer.hasStoppedAnswering(target, nowMs));
      // In an overload, it takes too long to learn whether a copy has helped, so it is charged in advance.
      if (isDue && balancer.budget.allows(nowMs) && this.#start(targets, !isTimedOut)) balancer.budget.spend(1, nowMs);
    }
  }

  /** Begins an attempt. @returns false if none is left, or no instance */
  #start(targets: Targets, needsHealthy: boolean): boolean {
    const { host, balancer, isRead, signal } = this.#options;
    if (this.#attemptsLeft === 0 || signal?.aborted) return false;
    const mayBeLast = this.#attemptsLeft === 1;
    const target = balancer.choose(host, targets, { isRead, tried: this.#tried, mayBeLast, needsHealthy });
    if (target === undefined) return false;
    this.#tried.push(target);
    this.#attemptsLeftInList--;
    this.#sent++;
    const mayCompete = isRead && (!mayBeLast || this.#open.length > 0);
    const cancellation = mayCompete ? new AbortController() : undefined;
    this.#open.push({ target, sentMs: host.monotonicMs(), cancellation, outcome: this.#send(target, cancellation?.signal) });
    return true;
  }

  async #send(target: Target, cancellation: AbortSignal | undefined): Promise<Outcome> {
    const { host, balancer, send, isRead, signal, upload, onResult } = this.#options;
    const sentMs = host.monotonicMs();
    const end = upload ? beginUpload(host, balancer, target, upload) : balancer.begin(host, target, isRead, this.#isRetry);
    const record = (result: AttemptResult): void => {
      end(result);
      onResult?.(target, result);
    };
    try {
      const response = await send(target, cancellation);
      record(isOriginUnreachable(response.status) ? "unreachable" : response.status);
      if (gatewayFailure(response.status, response.headers.get("server")) === undefined) return { kind: "answered", response };
      // No status makes a write safe to repeat: a handler that has run can pass on the response of its own upstream.
      return { kind: isRead ? "repeatable" : "failed", response };
    } catch (error) {
      // A Worker would refuse every further attempt too, which says nothing about the instances.
      if (isOutOfSubrequests(error)) {
        record("abandoned");
        return { kind: "failed", error };
      }
      const isAbandoned = signal?.aborted || cancellation?.aborted;
      record(isAbandoned ? "abandoned" : resultOf(error, host.monotonicMs() - sentMs));
      const hasWholeBody = upload?.isReplayable ?? true;
      return { kind: isRead || (neverSent(error) && hasWholeBody) ? "repeatable" : "failed", error };
    }
  }

  /** Ends an attempt whose response is no longer needed. */
  #leave({ outcome, cancellation }: Attempt, isOvertaken: boolean): void {
    const { host } = this.#options;
    const ended = outcome.then(discard);
    if (!isOvertaken) return cancellation?.abort();
    const waited = within(host, [], undefined, (over) => Promise.race([ended, host.sleep(OVERTAKEN_MS, over)]));
    host.background(waited.then(() => cancellation?.abort()));
  }
}

/** Whether the connection to the instance has broken after the request was sent, or a proxy in front of it reports that. */
function hasBrokenConnection({ response, error }: Outcome): boolean {
  if (response === undefined) return !neverSent(error);
  const { status, headers } = response;
  return gatewayFailure(status, headers.get("server")) === "interrupted" && !isOriginUnreachable(status);
}

function resultOf(error: unknown, waitedMs: number): AttemptResult {
  if (!neverSent(error)) return "broken";
  return waitedMs < CHECK_MS ? "refused" : "unreachable";
}

/** Frees the connection of a response that nobody will read. */
export async function discard(outcome: Outcome | undefined): Promise<void> {
  await outcome?.response?.body?.cancel().catch(() => {}); // it is already closed
}
