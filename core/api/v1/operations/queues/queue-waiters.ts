/**
 * Requests that wait for a message. A member keeps one watch and one timer per queue, whatever the number of requests, and gives each
 * message to the request that has waited longest. A new message therefore wakes one request, not all.
 *
 * Waiting writes nothing to the log. The transaction that claims the messages also records the request, so only one of several deliveries
 * of a request can succeed.
 */
import { errRequestRepeated } from "../../../../errors.ts";
import type { RecipeContext, RequestRecorder } from "../../../../recipes/client-port.ts";
import { returnUndelivered } from "../../../../recipes/queues/queue-flight.ts";
import {
  type PauseOthers,
  type TakeMessagesOptions,
  type TakenMessages,
  takeFor,
  waitForMessages,
} from "../../../../recipes/queues/queue-take.ts";
import { withTakePermit } from "./queue-takes.ts";
import { leave, within } from "../../framework/waiting.ts";
import type { V1Services } from "../../framework/services.ts";

/** Messages, with the least time that has passed between the request and their claim. */
export interface TakenAfterWait extends TakenMessages {
  readonly waitedMs: number;
}

interface Waiter extends QueueWait {
  readonly resolve: (taken: TakenAfterWait | undefined) => void;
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
  /** When the request arrived, on the monotonic clock. */
  readonly arrivedMs: number;
  readonly recorder?: RequestRecorder | undefined;
}

export class QueueWaiters {
  readonly #waiters = new Map<string, Waiter[]>();

  /**
   * Waits for messages and takes them. Call it after a linearizable take of the same request has found none.
   * @returns undefined on timeout
   * @throws QuorateError as `takeMessages`; `requestRepeated`; the signal's reason
   */
  take(services: V1Services, request: QueueWait, signal: AbortSignal): Promise<TakenAfterWait | undefined> {
    const { key, name, waitMs } = request;
    let current: Waiter | undefined;
    const wait = (over: AbortSignal): Promise<TakenAfterWait | undefined> =>
      new Promise((resolve, reject) => {
        const waiter = (current = { ...request, resolve, reject, over, isServed: false, isOverdue: false });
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
    if (waiter.recorder?.isRepeated() === true) return waiter.reject(errRequestRepeated());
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
        const taken = await withTakePermit(first.context, name, (pauseOthers) => claimFor(first, pauseOthers));
        if (taken.messages.length > 0) await handOver(waiting, first, taken);
        else if (first.isOverdue) {
          leave(waiting, first);
          first.resolve(undefined);
        } else {
          first.isServed = false;
          rejectRepeats(waiting);
          if (waiting[0] === first) await waitForMessages(first.context, name, taken, first.over);
        }
      } catch (error) {
        // If the request has ended, the error is only its own abort. Continue with the next request.
        leave(waiting, first);
        first.reject(error);
      }
    }
  }
}

/** Takes the messages that are available for a request. */
async function claimFor(waiter: Waiter, pauseOthers: PauseOthers | undefined): Promise<TakenAfterWait> {
  const { context, name, options, recorder, over } = waiter;
  over.throwIfAborted();
  waiter.isServed = true;
  const waitedMs = Math.floor(context.host.monotonicMs() - waiter.arrivedMs);
  const { max = 1, consumer, visibilityMs, pop } = options;
  // A recorded claim cannot be undone, so a disconnect cancels it as late as possible. Any other must finish, so that it can be undone.
  const signal = recorder && over;
  const taken = await new Promise<TakenMessages>((resolve, reject) => {
    const request = { max, consumer, acknowledge: [], recorder, waitedMs, resolve, reject };
    takeFor(context, name, [request], { visibilityMs, pop, signal, pauseOthers, readsLocally: true }).catch(reject);
  });
  return { ...taken, waitedMs };
}

/**
 * Ends the requests of which another delivery was served, so that they get its reply. It is enough to check when the queue is empty:
 * every later claim needs a new message, which wakes this member too.
 */
function rejectRepeats(waiting: Waiter[]): void {
  for (const repeat of waiting.filter(({ recorder }) => recorder?.isRepeated())) {
    leave(waiting, repeat);
    repeat.reject(errRequestRepeated());
  }
}

/**
 * Gives the messages to the request that they were taken for. If that has ended, recorded messages stay claimed for its retry. Others go
 * to a request that waits under the same consumer name, or return to the queue.
 */
async function handOver(waiting: Waiter[], first: Waiter, taken: TakenAfterWait): Promise<void> {
  if (leave(waiting, first) || first.recorder !== undefined) return first.resolve(taken);
  const { pop = false, consumer } = first.options;
  const next = waiting.find(({ options, recorder }) => recorder === undefined && (pop || options.consumer === consumer));
  if (next === undefined) return returnUndelivered(first.context, first.name, taken.messages);
  leave(waiting, next);
  next.resolve({ ...taken, waitedMs: Math.max(0, Math.floor(first.arrivedMs + taken.waitedMs - next.arrivedMs)) });
}
