/**
 * Limits the requests that begin in one turn of the event loop, on all connections together. Node reads up to a thousand connections in a turn,
 * each of which can have hundreds of requests, and heartbeats and finished writes would wait for all of them.
 *
 * The rest waits in a line for each address and kind of request. So a client gains nothing by using many connections, and those behind one proxy
 * only wait for each other if they ask for the same. A connection waits with one piece of work at a time, which bounds the lines.
 */
import { performance } from "node:perf_hooks";
import { Lines } from "./lines.ts";

/** For so long requests begin without a break. A write needs about four turns. */
export const BEGINNING_MS = 4;
/** No more begin in a turn, however quickly, because most of their work comes later. */
export const TURN_REQUESTS = 128;

/** Where a request comes from. All clients of a Unix socket count as one. */
export interface Sender {
  readonly remoteAddress?: string | undefined;
}

/** The turns of the requests of one server. */
export class RequestTurns {
  readonly #lines = new Lines<() => void>();
  /** Only forgotten when it is too much, so that a member with little to do needs no timer. */
  #spentMs = 0;
  #isPlanned = false;

  /** Counts work that is about to begin. @returns false if it has to `wait` instead */
  take(): boolean {
    if (this.#spentMs >= BEGINNING_MS || !this.#lines.isEmpty) return false;
    this.spend(BEGINNING_MS / TURN_REQUESTS);
    return true;
  }

  /** Counts more time for work that has begun. */
  spend(ms: number): void {
    this.#spentMs += ms;
  }

  /** Does work in its turn. @param kind one of a few that the client cannot add to @param work must not throw */
  wait({ remoteAddress }: Sender, kind: string, work: () => void): void {
    this.#lines.join(`${remoteAddress} ${kind}`, work);
    if (!this.#isPlanned) setImmediate(this.#serve);
    this.#isPlanned = true;
  }

  readonly #serve = (): void => {
    const untilMs = performance.now() + BEGINNING_MS;
    this.#spentMs = 0;
    do {
      this.spend(BEGINNING_MS / TURN_REQUESTS);
      this.#lines.next()!();
    } while (!this.#lines.isEmpty && this.#spentMs < BEGINNING_MS && performance.now() < untilMs);
    this.#isPlanned = !this.#lines.isEmpty;
    if (this.#isPlanned) setImmediate(this.#serve);
  };
}
