/**
 * Lets concurrent calls wait for one request, but only for a limited time. A Worker drops the fetches and timers of a caller that has ended,
 * so a shared promise may never settle, and each waiting call needs its own timer.
 */
import type { Host } from "../../core/recipes/client-port.ts";
import { type Scope, openScope } from "../../core/recipes/scope.ts";
import { acrossRequests } from "../transport/request-context.ts";

interface PendingRequest<T> {
  readonly settled: Promise<[PromiseSettledResult<T>]>;
  readonly overdueAtMs: number;
}

/** A call that may be served from what the request of another call has reserved. */
export interface SharingCall<T> {
  /**
   * Returns the result, or undefined if it needs a request.
   * @param awaited the outcome of the last request that this call has waited for
   */
  readonly tryLocally: (awaited: PromiseSettledResult<T> | undefined) => T | undefined;
  /** Sends the request. It may overlap with an overdue one. */
  readonly send: () => Promise<T>;
  /** Cancels the wait. */
  readonly signal?: AbortSignal | undefined;
}

/** The pending request of each key. */
export class SharedRequests<T> {
  readonly #host: Host;
  readonly #overdueMs: number;
  /** Oldest first. */
  readonly #pending = new Map<string, PendingRequest<T>>();

  /** @param overdueMs the age at which a request is replaced */
  constructor(host: Host, overdueMs: number) {
    this.#host = host;
    this.#overdueMs = overdueMs;
  }

  /**
   * Waits until the call can be served locally, or sends its request once no other is pending.
   * @throws the errors of the call; the signal's reason
   */
  async run(key: string, { tryLocally, send, signal }: SharingCall<T>): Promise<T> {
    let awaited: PromiseSettledResult<T> | undefined;
    // Reused, because a call in a burst waits for many requests in a row.
    let timer: Scope | undefined;
    let wake: () => void;
    try {
      for (;;) {
        const result = tryLocally(awaited);
        if (result !== undefined) return result;
        signal?.throwIfAborted();
        const pending = this.#pending.get(key);
        const now = this.#host.monotonicMs();
        if (pending === undefined || pending.overdueAtMs <= now) return this.#share(key, send(), now);
        if (timer === undefined || timer.timedOut()) {
          timer = openScope(this.#host, [signal], Math.ceil(pending.overdueAtMs - now));
          timer.signal.addEventListener("abort", () => wake());
        }
        void acrossRequests(pending.settled).then(([outcome]) => {
          awaited = outcome;
          wake();
        });
        await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      timer?.close();
    }
  }

  #share(key: string, request: Promise<T>, now: number): Promise<T> {
    // A dropped request never removes itself.
    for (const [oldest, { overdueAtMs }] of this.#pending) {
      if (overdueAtMs > now) break;
      this.#pending.delete(oldest);
    }
    const settled = Promise.allSettled([request]).finally(() => {
      if (this.#pending.get(key)?.settled === settled) this.#pending.delete(key);
    });
    this.#pending.set(key, { settled, overdueAtMs: now + this.#overdueMs });
    return request;
  }
}
