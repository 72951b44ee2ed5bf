/**
 * Combines requests that take messages from one queue at the same time. A member sends one take per queue at a time, for all that have
 * arrived in the meantime, and hands the messages out in the order of arrival. A burst of consumers therefore costs a few writes. Takes that
 * cannot be combined, such as those of different users, are sent a few at a time.
 */
import { EMPTY } from "../../../../bytes/bytes.ts";
import { isReason } from "../../../../errors.ts";
import { withUnknownOutcome } from "../../../../recipes/retry.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { type HostWithSemaphore, withPermit } from "../../../../recipes/permits.ts";
import { type PauseOthers, type TakeMessagesOptions, type TakenMessages, takeFor } from "../../../../recipes/queues/queue-take.ts";
import type { TakeRequest } from "../../../../recipes/queues/queue-taker.ts";
import { type Client, KeyedBatcher, type SendBatch } from "../../../../flow/keyed-batcher.ts";

/** Maximum number of messages that one take delivers, and that it acknowledges. */
const BATCH_MESSAGES_MAX = 100;

/** Takes of one queue that cannot be combined read and compete for the same messages. With two, one reads while the other writes. */
const CONCURRENT_TAKES = 2;

/** Limits the concurrent takes of a queue. @param take gets the option `pauseOthers` on a follower */
export function withTakePermit<T>({ host }: RecipeContext, name: string, take: (pauseOthers?: PauseOthers) => Promise<T>): Promise<T> {
  const { leaderPermits }: HostWithSemaphore = host;
  const key = `take ${name}`;
  const run = (): Promise<T> => take(leaderPermits?.isFollower === true ? () => leaderPermits.borrow(key, CONCURRENT_TAKES) : undefined);
  return withPermit(host, key, run, { permits: CONCURRENT_TAKES });
}

export interface QueuedTake extends TakeMessagesOptions, Pick<TakeRequest, "recorder" | "waits"> {
  readonly client?: Client;
  /** Used if the request is sent alone, so that the history names its author. */
  readonly own?: RecipeContext;
}

interface BatchedTake extends QueuedTake {
  readonly context: RecipeContext;
}

export class QueueTakes {
  readonly #batcher = new KeyedBatcher<BatchedTake, TakenMessages>();

  /**
   * Takes messages as `takeMessages` does. None are taken for a client that disconnects while it is queued.
   * @param permissions requests with the same value have the same permissions @throws QuorateError
   */
  take(permissions: string, context: RecipeContext, name: string, options: QueuedTake): Promise<TakenMessages> {
    const { visibilityMs, pop, client } = options;
    const send: SendBatch<BatchedTake, TakenMessages> = (take) =>
      withTakePermit(context, name, async (pauseOthers) => {
        const batch = take(fitsBatch());
        const requests = batch.map(({ item: { max = 1, consumer, acknowledge = [], recorder, waits = false }, resolve, reject }) => {
          return { max, consumer, acknowledge, recorder, waits, resolve, reject };
        });
        // Not the context that started the first batch: that request has ended, and its login may have too.
        const first = batch[0]?.item;
        if (first !== undefined)
          await takeFor((batch.length === 1 && first.own) || first.context, name, requests, { visibilityMs, pop, pauseOthers });
      });
    const taken = this.#batcher.submit(JSON.stringify([permissions, name, visibilityMs, pop]), { ...options, context }, send, client);
    if (options.acknowledge === undefined) return taken;
    return taken.catch((error: unknown) => {
      // The acknowledgements can be a write of their own, before the step that failed. Errors about receipts state their own outcome.
      const isExact = isReason(error, "receiptExpired") || isReason(error, "badField");
      throw isExact ? error : withUnknownOutcome(error);
    });
  }
}

/** Returns a test for whether the next request can join a batch. Two deliveries of a request cannot, because each would refuse the other. */
function fitsBatch(): (request: QueuedTake) => boolean {
  let [messages, receipts] = [0, 0];
  const sessions = new Set<string>();
  return ({ max = 1, acknowledge = [], recorder }) => {
    const session = recorder?.record(EMPTY).session.client;
    if (session !== undefined && sessions.size === sessions.add(session).size) return false;
    return (messages += max) <= BATCH_MESSAGES_MAX && (receipts += acknowledge.length) <= BATCH_MESSAGES_MAX;
  };
}
