/**
 * Combines requests that take messages from one queue at the same time. A member sends one take per queue at a time, for all that have
 * arrived in the meantime, and hands the messages out in the order of arrival. A burst of consumers therefore costs a few writes. Takes that
 * cannot be combined, such as those of different users, are sent a few at a time.
 */
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { withPermit } from "../../../../recipes/permits.ts";
import { type TakeMessagesOptions, type TakenMessages, takeMessages } from "../../../../recipes/queues/queue-take.ts";
import { type Client, KeyedBatcher, type SendBatch } from "../../../../flow/keyed-batcher.ts";

/** Maximum number of messages in one take. */
const BATCH_MESSAGES_MAX = 100;

/** Takes of one queue that cannot be combined read and compete for the same messages. With two, one reads while the other writes. */
const CONCURRENT_TAKES = 2;

/** Limits the concurrent takes of a queue. */
export const withTakePermit = <T>({ host }: RecipeContext, name: string, take: () => Promise<T>): Promise<T> =>
  withPermit(host, `take ${name}`, take, { permits: CONCURRENT_TAKES });

export class QueueTakes {
  /** An item is the number of messages that a request wants. */
  readonly #batcher = new KeyedBatcher<number, TakenMessages>();

  /**
   * Takes messages as `takeMessages` does. None are taken for a client that disconnects while it is queued.
   * @param permissions requests with the same value have the same permissions @throws QuorateError
   */
  take(
    permissions: string,
    context: RecipeContext,
    name: string,
    options: TakeMessagesOptions & { readonly client?: Client },
  ): Promise<TakenMessages> {
    const { max = 1, visibilityMs, consumer, pop, client } = options;
    const send: SendBatch<number, TakenMessages> = (take) =>
      withTakePermit(context, name, async () => {
        let wanted = 0;
        const batch = take((count) => (wanted += count) <= BATCH_MESSAGES_MAX);
        if (batch.length === 0) return;
        const total = batch.reduce((sum, { item }) => sum + item, 0);
        const { messages, ...rest } = await takeMessages(context, name, { visibilityMs, consumer, pop, max: total });
        let at = 0;
        for (const { item, resolve } of batch) resolve({ messages: messages.slice(at, (at += item)), ...rest });
      });
    return this.#batcher.submit(JSON.stringify([permissions, name, visibilityMs, consumer, pop]), max, send, client);
  }
}
