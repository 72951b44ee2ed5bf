/**
 * Batches linearizable reads. One request to the leader confirms all reads that began before it was sent (dissertation §6.4). Reads that
 * begin while a request is in flight wait for the next one, because its read index may be too old for them.
 */
import type { QuorateError } from "../../errors.ts";
import type { Index } from "../../raft/types.ts";

export interface ReadRoundsOptions {
  /** Requests a read index. The response may be handled synchronously. @returns false if the request was not sent */
  readonly requestIndex: (ctx: string) => boolean;
  /** Prefix for the ids of requests. Must be unique to this member and this run. */
  readonly name: () => string;
  readonly applied: () => Index;
  /** Ticks since the start. */
  readonly ticks: () => number;
  readonly electionTicks: number;
  /** The error for reads that time out. */
  readonly unanswered: () => QuorateError;
  /** The error for new reads if the member has stopped; null while it is running. */
  readonly over: () => QuorateError | null;
}

/** Reads that share a request. */
interface Round {
  readonly ctx: string;
  /** Tick at which the first read of the round began. */
  readonly since: number;
  /** Index that must be applied before the reads may continue; null until the leader has answered. */
  index: Index | null;
  readonly waiting: { readonly resolve: () => void; readonly reject: (error: QuorateError) => void }[];
}

/** A read fails after this many election timeouts without a response. */
const ELECTIONS_MAX = 5;

/** Confirms reads on one member. */
export class ReadRounds {
  /** Rounds that failed, and requests that were repeated, since the start. */
  readonly counts = { failed: 0, repeated: 0 };
  readonly #options: ReadRoundsOptions;
  #count = 0;
  #round: Round | null = null;
  /** Tick at which the request of the current round is repeated. */
  #retryAt = 0;
  #next: Round | null = null;

  constructor(options: ReadRoundsOptions) {
    this.#options = options;
  }

  /**
   * Resolves when a read that began now is linearizable. Returns undefined if it already is. @throws QuorateError if the member has stopped
   */
  join(): Promise<void> | undefined {
    if (this.#round !== null) return wait((this.#next ??= this.#later()));
    const round = this.#request();
    if (this.#round === round) return wait(round);
    const over = this.#options.over(); // the member may have failed during the request
    if (over !== null) throw over;
    return undefined; // confirmed at once, by a sole voter
  }

  /**
   * Retries requests that failed or got no response within an election timeout, each time with a new id. Fails reads that have timed out.
   */
  tick(): void {
    const now = this.#options.ticks();
    for (const round of [this.#round, this.#next]) {
      if (round !== null && now - round.since > ELECTIONS_MAX * this.#options.electionTicks) {
        this.#settle(round, this.#options.unanswered());
      }
    }
    const round = this.#round;
    if (round === null || round.index !== null || now < this.#retryAt) return;
    this.#round = null;
    this.counts.repeated++;
    this.#request(round.waiting, round.since);
  }

  /** Handles the leader's response: the reads may continue once `index` is applied. */
  confirmed(ctx: string, index: Index): void {
    if (this.#round?.ctx !== ctx) return;
    this.#round.index = index;
    this.release();
  }

  /** Handles a failed request. It is retried at the next tick, possibly with a new leader. */
  refused(ctx: string): void {
    if (this.#round?.ctx === ctx) this.#retryAt = this.#options.ticks() + 1;
  }

  /** Completes the current round if its index is applied. Called after applying entries. */
  release(): void {
    const round = this.#round;
    if (round === null || round.index === null || round.index > this.#options.applied()) return;
    this.#settle(round, null);
  }

  /** Fails all waiting reads. */
  fail(error: QuorateError): void {
    const rounds = [this.#next, this.#round];
    this.#round = this.#next = null;
    for (const round of rounds) for (const { reject } of round?.waiting ?? []) reject(error);
  }

  #request(waiting: Round["waiting"] = [], since = this.#options.ticks()): Round {
    const round: Round = { ctx: `${this.#options.name()}.${++this.#count}`, since, index: null, waiting: [...waiting] };
    this.#round = round;
    this.#retryAt = this.#options.ticks() + this.#options.electionTicks;
    if (!this.#options.requestIndex(round.ctx)) this.#retryAt = this.#options.ticks() + 1;
    return round;
  }

  #later(): Round {
    return { ctx: "", since: this.#options.ticks(), index: null, waiting: [] };
  }

  #settle(round: Round, error: QuorateError | null): void {
    if (error !== null) this.counts.failed++;
    if (round === this.#round) this.#round = null;
    else if (round === this.#next) this.#next = null;
    for (const { resolve, reject } of round.waiting) {
      if (error === null) resolve();
      else reject(error);
    }
    const next = this.#next;
    if (this.#round !== null || next === null || this.#options.over() !== null) return;
    this.#next = null;
    queueMicrotask(() => {
      const over = this.#options.over();
      if (over !== null) for (const { reject } of next.waiting) reject(over);
      else if (this.#round === null) this.#request(next.waiting);
      else (this.#next ??= this.#later()).waiting.push(...next.waiting);
    });
  }
}

function wait(round: Round): Promise<void> {
  return new Promise((resolve, reject) => round.waiting.push({ resolve, reject }));
}
