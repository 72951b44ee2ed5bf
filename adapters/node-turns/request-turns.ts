/**
 * Limits the requests that begin in one turn of the event loop, on all connections together. Node reads up to a thousand connections in a turn,
 * each of which can have hundreds of requests, and heartbeats and finished writes would wait for all of them.
 *
 * The rest waits in a line for each address and kind of request. So a client gains nothing by using many connections, and those behind one proxy
 * only wait for each other if they ask for the same. A connection waits with one request at a time, which bounds the lines.
 */
import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers"; // not the global one, which tests of programs stop
import { Lines } from "../../core/api/lines.ts";

/** For so long requests begin without a break. A write needs about four turns. */
export const BEGINNING_MS = 4;
/** No more begin in a turn, however quickly, because most of their work comes later. */
export const TURN_REQUESTS = 128;

/** Number of items that `each` takes as one piece of work. */
export const GROUP_ITEMS = 32;

/** Where a request comes from. All clients of a Unix socket count as one. */
export interface Sender {
  readonly remoteAddress?: string | undefined;
}

/** The turns of the requests of one server. */
export class RequestTurns {
  readonly #lines = new Lines<() => void>();
  /** What the work of this turn counts as. */
  #spentMs = 0;
  /** When its time is over; null before the first work. */
  #untilMs: number | null = null;
  /** Number of steps that are planned for the next turn; null if that is not planned. */
  #steps: number | null = null;

  /** Counts work that is about to begin. @returns false if it has to `wait` instead */
  take(): boolean {
    return this.#lines.size === 0 && this.#fits();
  }

  /** Counts time that work will take later. */
  spend(ms: number): void {
    this.#spentMs += ms;
  }

  /** Does work in its turn. @param kind one of a few that the client cannot add to @param work must not throw */
  wait({ remoteAddress }: Sender, kind: string, work: () => void): void {
    this.#lines.join(`${remoteAddress} ${kind}`, work);
    this.#plan();
  }

  /**
   * Does something with each item of a list that may be long, in order, a group at a time. A short list is usually done when this returns.
   * @param act must not throw
   * @param done called after the last item
   */
  each<T>(sender: Sender, kind: string, items: readonly T[], act: (item: T) => void, done?: () => void): void {
    if (items.length === 0) done?.();
    for (let from = 0; from < items.length; from += GROUP_ITEMS) {
      const work = (): void => {
        for (const item of items.slice(from, from + GROUP_ITEMS)) act(item);
        if (from + GROUP_ITEMS >= items.length) done?.();
      };
      if (from === 0 && this.take()) work();
      else this.wait(sender, kind, work);
    }
  }

  #fits(): boolean {
    if (this.#spentMs >= BEGINNING_MS) return false;
    const nowMs = performance.now();
    if (nowMs >= (this.#untilMs ??= nowMs + BEGINNING_MS)) return false;
    this.spend(BEGINNING_MS / TURN_REQUESTS);
    this.#plan();
    return true;
  }

  /** Each piece of work is a step of its own, so that what it does after an `await` is over when the clock is read for the next. */
  #plan(): void {
    if (this.#steps === null) setImmediate(this.#renew);
    for (this.#steps ??= 0; this.#steps < Math.min(this.#lines.size, TURN_REQUESTS); this.#steps++) setImmediate(this.#step);
  }

  readonly #renew = (): void => {
    this.#spentMs = 0;
    this.#untilMs = this.#steps = null;
    if (this.#lines.size > 0) this.#plan();
  };

  readonly #step = (): void => {
    if (this.#lines.size === 0 || !this.#fits()) return;
    this.#lines.next()!();
  };
}
