/**
 * Requests that wait for a message. A member keeps one watch and one timer per queue, whatever the number of requests, and gives each
 * message to the request that has waited longest. A new message therefore wakes one request, not all.
 */
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { returnUndelivered } from "../../../../recipes/queues/queue-flight.ts";
import { type TakeMessagesOptions, type TakenMessages, takeMessages, waitForMessages } from "../../../../recipes/queues/queue-take.ts";
import { withTakePermit } from "./queue-takes.ts";
import { leave, within } from "../../framework/waiting.ts";
import type { V1Services } from "../../framework/services.ts";

/** Messages, with the earliest time at which they can have been taken, on the monotonic clock. */
export interface TakenSince extends TakenMessages {
  readonly sinceMs: number;
}

interface Waiter {
  readonly context: RecipeContext;
  readonly options: TakeMessagesOptions;
  readonly resolve: (taken: TakenSince | undefined) => void;
  readonly reject: (error: unknown) => void;
  /** Fires when the request no longer waits. */
  readonly over: AbortSignal;
  /** Whether messages are being taken for it. */
  isServed: boolean;
  /** Whether its time ran out during a take, which is then its last one. */
  isOverdue: boolean;
}

export interface QueueWait {
  /** Requests with the same key share a watch. They must have the same queue, permissions and options, except for `consumer`. */
  readonly key: string;
  readonly context: RecipeContext;
  readonly name: string;
  readonly options: TakeMessagesOptions;
  readonly waitMs: number;
}

export class QueueWaiters {
  readonly #waiters = new Map<string, Waiter[]>();

  /**
   * Takes messages, and waits if there are none.
   * @returns undefined on timeout
   * @throws QuorateError as `takeMessages`; the signal's reason
   */
  take(services: V1Services, { key, context, name, options, waitMs }: QueueWait, signal: AbortSignal): Promise<TakenSince | undefined> {
    let current: Waiter | undefined;
    const wait = (over: AbortSignal): Promise<TakenSince | undefined> =>
      new Promise((resolve, reject) => {
        const waiter = (current = { context, options, resolve, reject, over, isServed: false, isOverdue: false });
        over.addEventListener("abort", () => {
          leave(this.#waiters.get(key) ?? [], waiter);
          reject(over.reason as Error);
        });
        this.#join(key, name, waiter);
      });
    // The timeout waits for a take in progress: returning its messages could fail, and is impossible after a pop.
    const postpone = (): boolean => (current!.isOverdue = current!.isServed);
    return within(services, waitMs, signal, wait, postpone);
  }

  #join(key: string, name: string, waiter: Waiter): void {
    const waiting = this.#waiters.get(key);
    if (waiting !== undefined) return void waiting.push(waiter);
    this.#waiters.set(key, [waiter]);
    void this.#serve(key, name);
  }

  /** Runs as long as requests wait. Never rejects: errors go to the waiting requests. */
  async #serve(key: string, name: string): Promise<void> {
    const waiting = this.#waiters.get(key)!;
    for (;;) {
      const [first] = waiting;
      if (first === undefined) return void this.#waiters.delete(key);
      try {
        const taken = await withTakePermit(first.context, name, async () => {
          first.over.throwIfAborted();
          first.isServed = true;
          const sinceMs = first.context.host.monotonicMs();
          return { ...(await takeMessages(first.context, name, first.options)), sinceMs };
        });
        if (taken.messages.length > 0) await handOver(waiting, first, name, taken);
        else if (first.isOverdue) {
          leave(waiting, first);
          first.resolve(undefined);
        } else {
          first.isServed = false;
          await waitForMessages(first.context, name, taken, first.over);
        }
      } catch (error) {
        // If the request has ended, the error is only its own abort. Continue with the next request.
        leave(waiting, first);
        first.reject(error);
      }
    }
  }
}

/**
 * Gives the messages to the first request that still waits under the name that is stored with them, because the one they were taken for may
 * have ended. If none waits, returns them to the queue.
 */
async function handOver(waiting: Waiter[], first: Waiter, name: string, taken: TakenSince): Promise<void> {
  const at = waiting.findIndex(({ options }) => options.pop === true || options.consumer === first.options.consumer);
  if (at >= 0) return waiting.splice(at, 1)[0]!.resolve(taken);
  await returnUndelivered(first.context, name, taken.messages);
}
