/**
 * Combines requests that take messages from one queue at the same time. A member sends one take per queue at a time, for all that have
 * arrived in the meantime, and hands the messages out in the order of arrival. A crowd of consumers therefore costs a few writes. Takes that
 * cannot be combined, such as those of different users, are sent a few at a time.
 */
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { inLine } from "../../../../recipes/in-line.ts";
import { type TakeMessagesOptions, type TakenMessages, takeMessages } from "../../../../recipes/queues/queue-take.ts";
import { type Client, joinUntilGone, refuseIfLeaderless } from "../../framework/waiting.ts";

interface Waiting {
  readonly max: number;
  readonly resolve: (taken: TakenMessages) => void;
  readonly reject: (error: unknown) => void;
}

/** Maximum number of messages in one take. */
const TOGETHER_MAX = 100;

/** Takes of one queue that cannot be combined read and compete for the same messages. With two, one reads while the other writes. */
const TAKES_AT_ONCE = 2;

/** Does a take when few others of the queue are going on. */
export const inTakeLine = <T>({ host }: RecipeContext, name: string, take: () => Promise<T>): Promise<T> =>
  inLine(host, `take ${name}`, take, { width: TAKES_AT_ONCE });

export class QueueTakes {
  readonly #lines = new Map<string, Waiting[]>();

  /**
   * Takes messages as `takeMessages` does. None are taken for a client that is gone before its turn.
   * @param rights requests with the same value have the same rights @throws QuorateError
   */
  take(
    rights: string,
    context: RecipeContext,
    name: string,
    options: TakeMessagesOptions & { readonly client?: Client },
  ): Promise<TakenMessages> {
    const { max = 1, visibilityMs, consumer, pop, client } = options;
    const line = JSON.stringify([rights, name, visibilityMs, consumer, pop]);
    return new Promise((resolve, reject) => {
      const waiting = { max, resolve, reject };
      const before = this.#lines.get(line);
      if (before !== undefined) return joinUntilGone(before, waiting, client);
      const begun = [waiting];
      this.#lines.set(line, begun);
      void this.#serve(line, begun, context, name, { visibilityMs, consumer, pop });
    });
  }

  /** Never rejects: errors go to the requests. */
  async #serve(line: string, waiting: Waiting[], context: RecipeContext, name: string, options: TakeMessagesOptions): Promise<void> {
    while (waiting.length > 0) {
      let together: Waiting[] = [];
      const take = async (): Promise<void> => {
        let wanted = 0;
        const end = waiting.findIndex(({ max }) => (wanted += max) > TOGETHER_MAX);
        together = waiting.splice(0, end < 0 ? waiting.length : Math.max(1, end));
        if (together.length === 0) return; // their clients have left
        const { messages, ...rest } = await takeMessages(context, name, {
          ...options,
          max: together.reduce((sum, { max }) => sum + max, 0),
        });
        let at = 0;
        for (const { max, resolve } of together) resolve({ messages: messages.slice(at, (at += max)), ...rest });
      };
      try {
        await inTakeLine(context, name, take);
      } catch (error) {
        for (const { reject } of together) reject(error);
        refuseIfLeaderless(waiting, error);
      }
    }
    this.#lines.delete(line);
  }
}
