/** Makes overlapping calls on one handle take effect in the order in which they were made. */
import type { CallOptions, Host } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";
import { isUnavailable } from "../../core/recipes/retry.ts";
import { acrossRequests, isWorker } from "../transport/request-context.ts";

/** A Worker drops the calls and timers of a request that has ended. So each call has a heartbeat there, and is skipped once that stops. */
const HEARTBEAT_MS = 250;
const DROPPED_MS = 1_000;

/** The keys that a call depends on or changes. Calls without a common key run concurrently. */
type Scope = ReadonlySet<string> | "all";

interface PendingCall {
  readonly scope: Scope;
  /** Resolves with its error, if any. */
  readonly settled: Promise<unknown>;
  heartbeats: number;
}

interface OrderOptions extends CallOptions {
  /** Default: all. */
  readonly scope?: Scope;
}

export class CallOrder {
  readonly #host: Host;
  readonly #pending = new Set<PendingCall>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Runs a call after the earlier ones in its scope have ended. @throws the signal's reason; what `call` throws; the outage of an earlier call */
  run<T>(call: () => Promise<T> | T, options: OrderOptions = {}): Promise<T> {
    const result = this.after(call, options);
    const end = (error?: unknown): unknown => {
      this.#pending.delete(pending);
      return error;
    };
    const pending: PendingCall = { scope: options.scope ?? "all", settled: result.then(() => end(), end), heartbeats: 0 };
    this.#pending.add(pending);
    if (isWorker()) void this.#beat(pending);
    return result.then(); // a new promise, so that a rejection which the caller ignores is still reported
  }

  /** Like `run`, but shared calls only begin in order, and do not wait for each other to end. */
  runShared<T>(call: () => Promise<T>): Promise<T> {
    const begun = this.run(() => ({ result: call() }), { scope: new Set(["begin"]) });
    const ended = begun.then(({ result }) => result);
    ended.catch(() => {}); // it may fail before it is awaited
    return this.run(() => ended, { scope: new Set() });
  }

  /** Like `run`, for a call that undoes nothing, so that later ones need not wait for it. */
  async after<T>(call: () => Promise<T> | T, { scope = "all", signal }: OrderOptions = {}): Promise<T> {
    let earlier = [...this.#pending].filter((other) => overlaps(scope, other.scope));
    while (earlier.length > 0) {
      const error = await this.#untilEnded(earlier.at(-1)!, earlier, signal);
      // Otherwise each waiting call would add its own timeout.
      if (isUnavailable(error)) throw error;
      earlier = earlier.filter((other) => this.#pending.has(other));
    }
    return call();
  }

  /** Waits for a call. In a Worker, also returns after removing those of `earlier` that were dropped. @returns its error, if any */
  #untilEnded({ settled }: PendingCall, earlier: readonly PendingCall[], signal: AbortSignal | undefined): Promise<unknown> {
    if (!isWorker()) return unlessAborted(settled, signal);
    const before = earlier.map(({ heartbeats }) => heartbeats);
    const removeDropped = (): void => {
      for (const [n, call] of earlier.entries()) if (call.heartbeats === before[n]) this.#pending.delete(call);
    };
    return within(this.#host, [signal], DROPPED_MS, (over) => unlessAborted(acrossRequests(settled), over), removeDropped);
  }

  async #beat(call: PendingCall): Promise<void> {
    for (; this.#pending.has(call); call.heartbeats++) await this.#host.sleep(HEARTBEAT_MS);
  }
}

function overlaps(a: Scope, b: Scope): boolean {
  return a === "all" || b === "all" || [...a].some((key) => b.has(key));
}
