/**
 * A read that one request begins, and for which others can wait. Its host may drop it without notice: Workers cancel the work of a request
 * that has ended, and other hosts freeze. So it has a heartbeat, by which the others see that it is still running.
 */
import type { Host } from "../../core/recipes/client-port.ts";
import { openScope } from "../../core/recipes/scope.ts";
import { isWorker } from "../transport/request-context.ts";
import { type Moment, momentOf, msBetween } from "./moment.ts";

const HEARTBEAT_MS = 100;
const DROPPED_AFTER_MS = 300;
/** How often a request of a Worker looks whether the read of another one has ended. It cannot await that request's promise. */
const POLL_MS = 10;
/** How long a read continues when nobody waits for it. Workers allow as much after a response. */
const UNATTENDED_MS_MAX = 30_000;

export class SharedRead {
  /** Reads are numbered in the order in which they begin. */
  readonly number: number;
  readonly began: Moment;
  /** Set once it has ended. */
  outcome: { readonly isOk: boolean; readonly error?: unknown } | undefined;
  /** Whether a request has given up on it. */
  isOverdue = false;
  /** Whether its heartbeat has ever paused. A timeout then says nothing about the store. */
  wasSuspended = false;
  readonly #ended: Promise<void>;
  #heartbeat: Moment;
  #awaitedMs: number;

  /** Begins the read in the background. */
  constructor(host: Host, number: number, work: (read: SharedRead, signal: AbortSignal) => Promise<void>) {
    this.number = number;
    this.began = this.#heartbeat = momentOf(host);
    this.#awaitedMs = this.began.monotonicMs;
    this.#ended = this.#run(host, work);
    host.background(this.#ended);
  }

  /** Whether it has neither ended nor been dropped. */
  isRunning(now: Moment): boolean {
    return this.outcome === undefined && msBetween(this.#heartbeat, now) < DROPPED_AFTER_MS;
  }

  /** Waits until it has ended, or until it is time to look again. @param isOwn whether the caller has begun it @throws the signal's reason */
  async waitBriefly(host: Host, isOwn: boolean, signal: AbortSignal): Promise<void> {
    this.#awaitedMs = host.monotonicMs();
    if (!isOwn && isWorker()) return host.sleep(POLL_MS, signal);
    return Promise.race([this.#ended, host.sleep(HEARTBEAT_MS, signal)]);
  }

  async #run(host: Host, work: (read: SharedRead, signal: AbortSignal) => Promise<void>): Promise<void> {
    const scope = openScope(host, []);
    const close = (): void => scope.close();
    this.#beat(host, scope.signal).then(close, close);
    try {
      await work(this, scope.signal);
      this.outcome = { isOk: true };
    } catch (error) {
      this.outcome = { isOk: false, error };
    } finally {
      close();
    }
  }

  async #beat(host: Host, signal: AbortSignal): Promise<void> {
    while (host.monotonicMs() - this.#awaitedMs < UNATTENDED_MS_MAX) {
      await host.sleep(HEARTBEAT_MS, signal);
      const now = momentOf(host);
      this.wasSuspended ||= !this.isRunning(now);
      this.#heartbeat = now;
    }
  }
}
