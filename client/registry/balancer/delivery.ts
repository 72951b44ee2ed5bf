/**
 * The attempts of one request. A write has another only if it was never sent, and only its caller can cancel it. A read is retried after a
 * failure. A slow read is hedged: it is also sent to another instance, and the first response is used.
 */
import type { Host } from "../../../core/recipes/client-port.ts";
import { gatewayFailure } from "../../../core/recipes/push/response.ts";
import { within } from "../../../core/recipes/scope.ts";
import { neverSent } from "../../transport/never-sent.ts";
import type { Upload } from "../upload.ts";
import type { AttemptResult, Balancer } from "./balancer.ts";
import type { RetryBudget } from "./retry-budget.ts";
import type { Target, Targets } from "./targets.ts";
import { beginUpload } from "./upload-attempt.ts";

const ATTEMPTS_MAX = 3;
/** How often a read that waits looks whether its instance seems hung. */
const CHECK_MS = 500;

export interface DeliveryOptions {
  readonly host: Host;
  readonly balancer: Balancer;
  readonly isRead: boolean;
  readonly path: string;
  /** The caller's. */
  readonly signal: AbortSignal | undefined;
  /** After how long a read is hedged even if its instance answers other requests. */
  readonly timeoutMs: number;
  /** The body, if it is streamed. */
  readonly upload?: Upload | undefined;
  /** Sends the request once. */
  readonly send: (target: Target, signal: AbortSignal | undefined) => Promise<Response>;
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
  readonly record: (result: AttemptResult) => void;
  /** Only for a read that can be hedged. */
  readonly cancellation: AbortController | undefined;
  /** Empty unless the request has failed at another instance. Charged if this attempt fails too. */
  readonly budgets: readonly RetryBudget[];
}

/** One call of a service. */
export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #tried: Target[] = [];
  /** Oldest first. */
  #open: Attempt[] = [];
  #attemptsLeft = 0;

  constructor(options: DeliveryOptions) {
    this.#options = options;
    options.balancer.requested(options.host.monotonicMs(), options.isRead, options.path);
  }

  /**
   * Tries up to three instances that have not had the request yet.
   * @returns the last outcome; undefined if there is no such instance @throws the signal's reason
   */
  async sendTo(targets: Targets): Promise<Outcome | undefined> {
    const { host, balancer, isRead, signal } = this.#options;
    signal?.throwIfAborted();
    this.#attemptsLeft = Math.min(ATTEMPTS_MAX, targets.all.length);
    this.#start(balancer.choose(host, targets, { isRead, tried: this.#tried }));
    while (this.#open.length > 0) {
      const attempt = await this.#nextToEnd(targets);
      const outcome = await attempt.outcome;
      this.#open = this.#open.filter((other) => other !== attempt);
      attempt.record(this.#resultOf(outcome));
      const isSuccess = outcome.response !== undefined && outcome.response.status < 500;
      if (isSuccess || signal?.aborted) {
        const isPrompt = isSuccess && host.monotonicMs() - attempt.sentMs < balancer.lateMs;
        for (const other of this.#open.splice(0)) cancel(other, isPrompt && other.sentMs < attempt.sentMs);
        return outcome;
      }
      for (const budget of attempt.budgets) budget.spend(host.monotonicMs());
      if (outcome.kind === "repeatable" && this.#open.length === 0) this.#retry(targets, attempt, outcome);
      if (this.#open.length === 0) return outcome;
      await discard(outcome);
    }
    return undefined;
  }

  /** Waits for an attempt to end, and meanwhile hedges a read. */
  async #nextToEnd(targets: Targets): Promise<Attempt> {
    const { host, isRead, timeoutMs } = this.#options;
    for (;;) {
      const ended = Promise.race(this.#open.map((attempt) => attempt.outcome.then(() => attempt)));
      const waitedMs = host.monotonicMs() - this.#open.at(-1)!.sentMs;
      const mayHedge = isRead && this.#attemptsLeft > 0 && waitedMs < ATTEMPTS_MAX * timeoutMs;
      if (!mayHedge) return ended;
      const checkMs = waitedMs < timeoutMs ? Math.min(CHECK_MS, timeoutMs - waitedMs) : CHECK_MS;
      const attempt = await within(host, [], undefined, (over) => Promise.race([ended, host.sleep(checkMs, over)]));
      if (attempt) return attempt;
      this.#hedge(targets);
    }
  }

  #hedge(targets: Targets): void {
    const { host, balancer, timeoutMs, signal } = this.#options;
    const { timeout: budget } = balancer.budgets;
    const nowMs = host.monotonicMs();
    const waitedMs = nowMs - this.#open.at(-1)!.sentMs;
    const isHung = waitedMs >= balancer.lateMs && this.#open.every(({ target }) => balancer.seemsHung(target, nowMs));
    const isTimedOut = waitedMs >= timeoutMs;
    const isDue = isHung || isTimedOut;
    if (!isDue || signal?.aborted || !budget.allows(nowMs)) return;
    const target = balancer.choose(host, targets, { isRead: true, tried: this.#tried, changesZone: true, needsHealthy: !isTimedOut });
    if (target === undefined) return;
    // In an overload, it takes too long to learn whether a hedge has helped, so it is charged in advance.
    budget.spend(nowMs);
    this.#start(target);
    void this.#open.at(-1)!.outcome.then(({ kind }) => {
      const hasHelped = kind === "answered" && host.monotonicMs() - nowMs < balancer.lateMs;
      if (hasHelped) budget.refund(host.monotonicMs());
    });
  }

  #retry(targets: Targets, { sentMs }: Attempt, outcome: Outcome): void {
    const { host, balancer, isRead } = this.#options;
    const nowMs = host.monotonicMs();
    const budgets = this.#budgetsAfter(outcome);
    if (this.#attemptsLeft === 0 || !budgets.every((budget) => budget.allows(nowMs))) return;
    const changesZone = this.#tried.length > 1 || nowMs - sentMs >= balancer.lateMs;
    // An error response is better than a wait at a hung instance.
    const needsHealthy = outcome.response !== undefined;
    this.#start(balancer.choose(host, targets, { isRead, tried: this.#tried, changesZone, needsHealthy }), budgets);
  }

  #budgetsAfter({ response, error }: Outcome): readonly RetryBudget[] {
    const { balancer, path } = this.#options;
    if (response !== undefined) return balancer.budgets.forStatus(path);
    // A request that was never sent has caused no load.
    return neverSent(error) ? [] : [balancer.budgets.connection];
  }

  #start(target: Target | undefined, budgets: readonly RetryBudget[] = []): void {
    if (target === undefined) return;
    const { host, balancer, isRead, signal, upload } = this.#options;
    this.#tried.push(target);
    this.#attemptsLeft--;
    const mayCompete = isRead && (this.#attemptsLeft > 0 || this.#open.length > 0);
    const cancellation = mayCompete ? new AbortController() : undefined;
    const ended = cancellation && signal ? AbortSignal.any([signal, cancellation.signal]) : (cancellation?.signal ?? signal);
    const record = upload
      ? beginUpload(host, balancer, target, upload)
      : balancer.begin(host, target, { isRead, hasFailedElsewhere: budgets.length > 0 });
    this.#open.push({ target, sentMs: host.monotonicMs(), record, cancellation, budgets, outcome: this.#send(target, ended) });
  }

  async #send(target: Target, signal: AbortSignal | undefined): Promise<Outcome> {
    const { send, isRead, upload } = this.#options;
    try {
      const response = await send(target, signal);
      if (gatewayFailure(response.status, response.headers.get("server")) === undefined) return { kind: "answered", response };
      // No status makes a write safe to repeat: a handler that has run can pass on the response of its own upstream.
      return { kind: isRead ? "repeatable" : "failed", response };
    } catch (error) {
      const hasWholeBody = upload?.isReplayable ?? true;
      return { kind: isRead || (neverSent(error) && hasWholeBody) ? "repeatable" : "failed", error };
    }
  }

  #resultOf({ response, error }: Outcome): AttemptResult {
    if (response !== undefined) return response.status;
    if (this.#options.signal?.aborted) return "abandoned";
    return neverSent(error) ? "unreachable" : "broken";
  }
}

function cancel({ record, cancellation, outcome }: Attempt, isOvertaken: boolean): void {
  record(isOvertaken ? "overtaken" : "abandoned");
  cancellation?.abort();
  void outcome.then(discard);
}

/** Frees the connection of a response that nobody will read. */
export async function discard({ response }: Outcome): Promise<void> {
  await response?.body?.cancel().catch(() => {}); // it is already closed
}
