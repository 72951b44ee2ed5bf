/**
 * The rule for ejection, which pools and services share. Three failures in a row eject a node for ten seconds. That time doubles with each
 * recurrence, until a call succeeds. The caller decides what counts as a failure.
 */
import type { Host } from "../client-port.ts";

/** Consecutive failures that eject a node. */
export const FAILURES_TO_EJECT = 3;
const EJECTED_MS = 10_000;
const EJECTED_MS_MAX = 320_000;

/** The clock and the log of the client that has made a call. */
export type EjectionHost = Pick<Host, "monotonicMs" | "log">;

/** A failed call. */
export interface Failure {
  /** For the log. */
  readonly reason: string;
  /** How many failures it counts as. Default 1. */
  readonly weight?: number;
}

/** Whether one node is ejected. Times are on the monotonic clock. */
export class Ejection {
  /** All ejections so far. A call of an earlier epoch began before the latest one, so its result must not be reported. */
  epoch = 0;
  /** When the node last reached the limit of failures. */
  failedMs = 0;
  readonly #subject: string;
  #failures = 0;
  /** Ejections since the last success. */
  #recurrences = 0;
  #untilMs = -Infinity;

  /** @param subject names the node in the log */
  constructor(subject: string) {
    this.#subject = subject;
  }

  /** Whether the node was ejected, and no call has succeeded since. */
  get isUnproven(): boolean {
    return this.#recurrences > 0;
  }

  isActive(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  /** Records a successful call, which ends an ejection. */
  succeeded(host: EjectionHost): void {
    if (this.isUnproven || this.isActive(host.monotonicMs())) this.end(host, "a call has succeeded");
    this.#failures = 0;
  }

  /** Records a success that may be older than the ejection, which therefore continues. */
  resetFailures(): void {
    this.#failures = 0;
    this.#recurrences = 0;
  }

  /** Records a failed call. */
  failed(host: EjectionHost, { reason, weight = 1 }: Failure): void {
    this.#failures += weight;
    if (this.#failures < FAILURES_TO_EJECT) return;
    const nowMs = host.monotonicMs();
    this.#failures = 0;
    this.failedMs = nowMs;
    // An ejected node still gets calls if too few others are left. Their failures are no recurrence.
    if (this.isActive(nowMs)) return;
    const durationMs = Math.min(EJECTED_MS * 2 ** this.#recurrences++, EJECTED_MS_MAX);
    this.epoch++;
    this.#untilMs = nowMs + durationMs;
    host.log?.("warn", `${this.#subject} is ejected for ${durationMs / 1_000} s: ${reason}`);
  }

  /** Lets the node get calls again, although it is still unproven. */
  expire(): void {
    this.#untilMs = -Infinity;
  }

  /** Ends an ejection, and forgets its recurrences. */
  end(host: EjectionHost, reason: string): void {
    this.resetFailures();
    this.expire();
    host.log?.("info", `${this.#subject} is in use again: ${reason}`);
  }
}
