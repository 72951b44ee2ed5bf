/**
 * The calls of one connection, unordered. Adding and removing takes constant time, because each call knows its index.
 *
 * This is not a Set, because a Set replaces its table when it has many gaps. If an old table is in V8's old generation, it keeps the next
 * table alive, garbage or not, with all the calls in it, and so on. Nearly every call survived young collections that way.
 */
import type { GrpcCall } from "./grpc-call.ts";

export class CallList {
  readonly #calls: GrpcCall[] = [];

  get size(): number {
    return this.#calls.length;
  }

  /** A copy of the list, because calls can end while the caller iterates. */
  all(): GrpcCall[] {
    return [...this.#calls];
  }

  /** @param call a call that is in no list */
  add(call: GrpcCall): void {
    call.index = this.#calls.push(call) - 1;
  }

  /** @param call a call of this list */
  delete(call: GrpcCall): void {
    const last = this.#calls.pop()!;
    if (last === call) return;
    this.#calls[call.index] = last;
    last.index = call.index;
  }
}
