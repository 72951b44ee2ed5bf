/**
 * The rule for ejection in a pool. Three failures in a row eject a node for ten seconds. That time doubles with each
 * recurrence, until a call succeeds. The caller decides what counts as a failure.
 */
import type { Host } from "../client-port.ts";

/** Consecutive failures that eject a node. */
export const FAILURES_TO_EJECT = 3;
const EJECTED_MS = 10_000;
const EJECTED_MS_MAX = 320_000;

/** The clock and the log of the client that has made a call. */
type EjectionHost = Pick<Host, "monotonicMs" | "log">;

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

  isActive(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  /** Records a successful call, which ends an ejection. */
  succeeded(host: EjectionHost): void {
    const wasEjected = this.#recurrences > 0 || this.isActive(host.monotonicMs());
    this.resetFailures();
    this.#untilMs = -Infinity;
    if (wasEjected) host.log?.("info", `${this.#subject} is in use again: a call has succeeded`);
  }

  /** Records a success that may be older than the ejection, which therefore continues. */
  resetFailures(): void {
    this.#failures = 0;
    this.#recurrences = 0;
  }

  /** Records a failed call. */
  failed(host: EjectionHost): void {
    if (++this.#failures < FAILURES_TO_EJECT) return;
    const nowMs = host.monotonicMs();
    this.#failures = 0;
    this.failedMs = nowMs;
    // An ejected node still gets calls if too few others are left. Their failures are no recurrence.
    if (this.isActive(nowMs)) return;
    const durationMs = Math.min(EJECTED_MS * 2 ** this.#recurrences++, EJECTED_MS_MAX);
    this.epoch++;
    this.#untilMs = nowMs + durationMs;
    host.log?.("warn", `${this.#subject} is ejected for ${durationMs / 1_000} s: its calls fail`);
  }
}
