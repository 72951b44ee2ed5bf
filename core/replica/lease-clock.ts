/**
 * The expiry times of leases in memory, on the leader's monotonic clock.
 *
 * The log only records that a lease was granted, revoked or checkpointed. Deadlines are local to the leader, and a new leader starts every
 * lease afresh. A change of leader can therefore extend a lease but never shorten it (Gray and Cheriton, 1989; etcd follows the same rule
 * in `lease/lessor.go`).
 *
 * The deadlines are a binary heap in which each knows its position. So a renewal or a revocation takes effect at once, and leaves nothing
 * behind that would need memory until its old deadline, and then come due together with a million others.
 */
import type { LeaseId } from "../store/command.ts";
import { LeaseMap } from "../store/lease/lease-map.ts";
import type { LeaseDeadlines } from "./lease-deadlines-port.ts";

interface Term {
  readonly id: LeaseId;
  deadline: number;
  /** Its position in the heap. */
  at: number;
}

/** Implements `LeaseDeadlines` in memory. */
export class LeaseClock implements LeaseDeadlines {
  readonly areStored = false;
  #terms = new LeaseMap<Term>();
  /** None ends before the one at half its position. */
  #heap: Term[] = [];

  /** Sets or renews the deadline of a lease. @param exactly on the monotonic clock, in milliseconds */
  set(id: LeaseId, exactly: number): void {
    const deadline = Math.ceil(exactly); // whole numbers need less than half of the memory
    let term = this.#terms.get(id);
    if (term === undefined) this.#terms.set(id, (term = { id, deadline, at: this.#heap.length }));
    term.deadline = deadline;
    this.#settle(term, term.at);
  }

  /** Puts a term where it belongs. @param from a position that is free for it */
  #settle(term: Term, from: number): void {
    const heap = this.#heap;
    let at = from;
    while (at > 0 && heap[(at - 1) >> 1]!.deadline > term.deadline) at = this.#move(heap[(at - 1) >> 1]!, at);
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.deadline < heap[child]!.deadline) child++;
      if (heap[child]!.deadline >= term.deadline) break;
      at = this.#move(heap[child]!, at);
    }
    this.#move(term, at);
  }

  /** @returns the position that it has left */
  #move(term: Term, to: number): number {
    const from = term.at;
    this.#heap[to] = term;
    term.at = to;
    return from;
  }

  settled(): undefined {}

  delete(id: LeaseId): void {
    const term = this.#terms.get(id);
    if (term === undefined) return;
    this.#terms.delete(id);
    const last = this.#heap.pop()!;
    if (last !== term) this.#settle(last, term.at);
  }

  clear(): void {
    this.#terms = new LeaseMap();
    this.#heap = [];
  }

  deadline(id: LeaseId): number | undefined {
    return this.#terms.get(id)?.deadline;
  }

  /** Removes and returns the lease that expired first, if any has expired by `now`. `set` adds it again. */
  takeExpired(now: number): LeaseId | undefined {
    const first = this.#heap[0];
    if (first === undefined || first.deadline > now) return undefined;
    this.delete(first.id);
    return first.id;
  }

  earliest(): number | undefined {
    return this.#heap[0]?.deadline;
  }

  *unstored(): Iterable<readonly [LeaseId, number]> {
    for (const term of this.#heap.slice()) if (this.#heap[term.at] === term) yield [term.id, term.deadline];
  }
}
