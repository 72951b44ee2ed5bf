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
import type { LeaseId } from "../../store/command.ts";
import { LeaseMap } from "../../store/lease/lease-map.ts";
import type { LeaseDeadlines } from "./lease-deadlines-port.ts";

interface HeapNode {
  readonly id: LeaseId;
  deadline: number;
  /** Its position in the heap. */
  at: number;
}

/** Implements `LeaseDeadlines` in memory. */
export class LeaseClock implements LeaseDeadlines {
  readonly areStored = false;
  #nodes = new LeaseMap<HeapNode>();
  /** Min-heap by deadline. */
  #heap: HeapNode[] = [];

  /** Sets or renews the deadline of a lease. @param exactly on the monotonic clock, in milliseconds */
  set(id: LeaseId, exactly: number): void {
    const deadline = Math.ceil(exactly); // whole numbers need less than half of the memory
    let node = this.#nodes.get(id);
    if (node === undefined) this.#nodes.set(id, (node = { id, deadline, at: this.#heap.length }));
    node.deadline = deadline;
    this.#sift(node, node.at);
  }

  /** Sifts a node up or down to its position. @param from the vacant position to start from */
  #sift(node: HeapNode, from: number): void {
    const heap = this.#heap;
    let at = from;
    while (at > 0 && heap[(at - 1) >> 1]!.deadline > node.deadline) at = this.#move(heap[(at - 1) >> 1]!, at);
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.deadline < heap[child]!.deadline) child++;
      if (heap[child]!.deadline >= node.deadline) break;
      at = this.#move(heap[child]!, at);
    }
    this.#move(node, at);
  }

  /** @returns the vacated position */
  #move(node: HeapNode, to: number): number {
    const from = node.at;
    this.#heap[to] = node;
    node.at = to;
    return from;
  }

  settled(): undefined {}

  delete(id: LeaseId): void {
    const node = this.#nodes.get(id);
    if (node === undefined) return;
    this.#nodes.delete(id);
    const last = this.#heap.pop()!;
    if (last !== node) this.#sift(last, node.at);
  }

  clear(): void {
    this.#nodes = new LeaseMap();
    this.#heap = [];
  }

  deadline(id: LeaseId): number | undefined {
    return this.#nodes.get(id)?.deadline;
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
    for (const node of this.#heap.slice()) if (this.#heap[node.at] === node) yield [node.id, node.deadline];
  }
}
