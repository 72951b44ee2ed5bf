/**
 * A topic with typed events. All subscribers get the events in the same order, from any event on or from where a named consumer has
 * stopped. Delivery is at least once; it is exactly once if you store the event's number in the same transaction as its effect.
 */
import { errBadField } from "../core/errors.ts";
import type { CallOptions, RecipeContext } from "../core/recipes/client-port.ts";
import { type Cursor, type PublishOptions, moveCursor, readCursor, subscribe } from "../core/recipes/queues/topic.ts";
import { deleteTopic } from "./operations/deletion.ts";
import { publish } from "./operations/topic.ts";
import type { Codec } from "./values.ts";

/** Options of `Topic.subscribe`. */
export interface SubscribeOptions extends CallOptions {
  /** Start after this event; 0: at the oldest retained one. Default: the position of `consumer`, or without one, only new events. */
  after?: number;
  /** Name of the consumer. `ack` saves its position, and the next subscription with this name starts there. */
  consumer?: string;
}

/** What `Topic.subscribe` yields: an event, or a `reset`, which means that events may have been deleted before they were delivered. */
export type TopicMessage<T> =
  | {
      kind: "event";
      /** Number of the event. */
      revision: number;
      value: T;
      /**
       * Marks this event and all earlier ones as processed.
       * @throws QuorateError `conflict` if another process has saved a position; `badField` without a consumer
       */
      ack(options?: CallOptions): Promise<void>;
    }
  | { kind: "reset"; revision: number };

/** A topic whose events have type `T`. */
export class Topic<T, In = T> {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #codec: Codec<T, In>;

  /** Creates an object for a topic, without sending a request. */
  constructor(context: RecipeContext, name: string, codec: Codec<T, In>) {
    this.#context = context;
    this.#name = name;
    this.#codec = codec;
  }

  /**
   * Publishes an event. Without `idempotencyKey`, the outcome can be unknown, and the client does not retry.
   * @returns the event's number @throws QuorateError
   */
  async publish(value: In, options?: PublishOptions): Promise<number> {
    return publish(this.#context, this.#name, await this.#codec.encode(value), options);
  }

  /** Deletes the topic with its events, cursors and retention. Subscriptions continue, and later events have higher numbers. */
  delete(options?: CallOptions): Promise<void> {
    return deleteTopic(this.#context, this.#name, options);
  }

  /** Yields every event from the starting point on. Ends without an error when the signal fires. */
  async *subscribe({ after, consumer, signal }: SubscribeOptions = {}): AsyncGenerator<TopicMessage<T>, void, void> {
    const context = this.#context;
    const name = this.#name;
    let cursor: Cursor | undefined;
    try {
      if (consumer !== undefined) cursor = await readCursor(context, name, consumer, { signal });
    } catch (error) {
      if (signal?.aborted) return;
      throw error;
    }
    const from = after ?? cursor?.after;
    for await (const step of subscribe(context, name, { signal, ...(from === undefined ? {} : { after: from }) })) {
      if (step.kind === "reset") {
        yield step;
        continue;
      }
      const { revision } = step;
      const ack = async (options: CallOptions = {}): Promise<void> => {
        if (consumer === undefined) throw errBadField("consumer", "consumer: set it when subscribing, to save a position");
        cursor = await moveCursor(context, name, consumer, revision, cursor!, options);
      };
      yield { kind: "event", revision, value: await this.#codec.decode(step.value), ack };
    }
  }
}
