/**
 * Lets a follower borrow all of the leader's permits for a key (core/recipes/permits.ts), so that its next compare-and-swap has no
 * competition from there. This is for work that cannot run at the leader (at-leader.ts), or has outlasted its leadership.
 * It only provides fairness: the comparisons decide, so a loan may fail or time out at any moment.
 */
import { isQuorateError } from "../../../errors.ts";
import type { KeyedSemaphore } from "../../../flow/semaphore.ts";
import type { PermitLender } from "../../../recipes/permits.ts";
import type { Member } from "../../../replica/member.ts";
import { type PermitRequest, sendToLeader } from "./leader-messages.ts";

/** How long a follower that has failed can keep the permits, and how long one waits for them. */
const LOAN_MS_MAX = 1_000;
const WAIT_MS_MAX = 5_000;
/**
 * Loans alternate with the leader's own work. A follower borrows for one request at a time, so in a single queue, each of its requests
 * would wait for all of the leader's.
 */
const LOANS = "loans";

interface LeaderPermitsOptions {
  readonly member: Member;
  readonly semaphore: KeyedSemaphore;
  /** See `V1Deps`. */
  readonly after: (ms: number, callback: () => void) => () => void;
}

/** Both ends of the loans of one store. */
export class LeaderPermits implements PermitLender {
  readonly #options: LeaderPermitsOptions;
  /** On the leader: ends a loan, by its ID. */
  readonly #loans = new Map<string, () => void>();
  /** For each task of `run`, a function that borrows its permit unless it has done so in this term. */
  readonly #running = new Set<() => unknown>();
  #count = 0;

  constructor(options: LeaderPermitsOptions) {
    this.#options = options;
    const { forwarding } = options.member;
    if (forwarding !== undefined) forwarding.onFollowing = () => this.#running.forEach((borrow) => borrow());
  }

  get isFollower(): boolean {
    return this.#options.member.forwarding?.isFollower() === true;
  }

  async run<T>(key: string, task: () => Promise<T>): Promise<T> {
    let loan: Promise<() => void> | undefined;
    let loanTerm: number | undefined;
    const endLoan = (): void => void loan?.then((end) => end());
    const borrow = async (): Promise<void> => {
      const { term } = this.#options.member;
      if (term === loanTerm) return;
      endLoan(); // a new leader knows nothing of it
      loanTerm = term;
      loan = this.borrow(key, 1);
      await loan;
    };
    this.#running.add(borrow);
    try {
      if (this.isFollower) await borrow();
      return await task();
    } finally {
      this.#running.delete(borrow);
      endLoan();
    }
  }

  async borrow(key: string, permits: number): Promise<() => void> {
    const id = `${this.#options.member.memberId} ${++this.#count}`;
    await this.#send({ borrow: id, key, permits });
    return () => void this.#send({ release: id });
  }

  async #send(request: PermitRequest): Promise<void> {
    const { forwarding } = this.#options.member;
    if (forwarding === undefined) return;
    try {
      await sendToLeader(forwarding, request, new AbortController().signal);
    } catch (error) {
      if (!isQuorateError(error)) throw error; // otherwise the work goes on without the permits, or the loan times out
    }
  }

  /** On the leader: resolves when a loan has begun or ended. */
  async answer(request: PermitRequest): Promise<true> {
    if ("release" in request) this.#loans.get(request.release)?.();
    else await this.#lend(request.borrow, request.key, request.permits);
    return true;
  }

  async #lend(id: string, key: string, permits: number): Promise<void> {
    const { semaphore, after } = this.#options;
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => (end = resolve));
    const acquire = (): Promise<void> =>
      new Promise((onAcquired) => {
        const hold = (): Promise<void> => {
          onAcquired();
          return ended;
        };
        semaphore.run(key, hold, { permits, flow: LOANS }).catch(end);
      });
    const stopWaiting = after(WAIT_MS_MAX, end);
    // All are requested in one step. Otherwise two followers could each get one of them.
    await Promise.race([Promise.all(Array.from({ length: permits }, acquire)), ended]);
    stopWaiting();
    const stopTimer = after(LOAN_MS_MAX, end);
    this.#loans.set(id, end);
    void ended.then(() => {
      stopTimer();
      this.#loans.delete(id);
    });
  }
}
