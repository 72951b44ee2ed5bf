/**
 * A topic with typed events. All subscribers get the events in the same order, from any event on or from where a named consumer has
 * stopped. Delivery is at least once; it is exactly once if you store the event's number in the same transaction as its effect.
 */
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { errBadField, errUnsupported } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import {
  type PublishOptions,
  type Retention,
  type TopicEvent,
  type TopicStep,
  cursorKey,
  deleteCursor,
  parseAfter,
  readCursorKey,
  setRetention,
  subscribe,
} from "../../core/recipes/queues/topic.ts";
import { withRetries } from "../../core/recipes/retry.ts";
import { firstResponse } from "../../core/recipes/unlimited-wait.ts";
import type { Operation } from "../../core/store/command.ts";
import type { TxnTopic } from "../keys/txn.ts";
import { operationStore } from "../operations/operation.ts";
import { deleteTopic } from "../operations/deletion.ts";
import { publish, readEvents } from "./topic-operations.ts";
import { TopicAcks } from "./topic-acks.ts";
import { TopicCheckpoints } from "./topic-checkpoints.ts";
import { type SavedCursor, afterLoss, parseCursor } from "./topic-cursor.ts";
import { CallOrder } from "../operations/call-order.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { type ValueSource, tryDecode, withValue } from "../keys/decode.ts";
import type { Codec } from "../keys/values.ts";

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
      /** Reading it throws if the codec cannot decode the event. `ack` still works, and skips it. */
      value: T;
      /**
       * Marks this event and all earlier ones as processed. Calls may overlap and come in any order.
       * @throws QuorateError `conflict` if another reader has saved a position; `badField` without a consumer
       */
      ack(options?: CallOptions): Promise<void>;
    }
  | { kind: "reset"; revision: number };

/** The result of `Topic.read`. */
export interface TopicPage<T> {
  /** The events, oldest first. */
  events: Extract<TopicMessage<T>, { kind: "event" }>[];
  /** The position after which the page starts. */
  after: number;
  /** Whether there are more events after these. */
  more: boolean;
  /** Whether events may have been deleted before they were read. */
  reset: boolean;
}

/** A topic whose events have type `T`. */
export class Topic<T, In = T> implements TxnTopic<In> {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #codec: Codec<T, In>;
  readonly #retentions: CallOrder;

  /** Creates an object for a topic, without sending a request. */
  constructor(context: RecipeContext, name: string, codec: Codec<T, In>) {
    this.#context = context;
    this.#name = name;
    this.#codec = codec;
    this.#retentions = new CallOrder(context.host);
  }

  /**
   * Publishes an event. Without `idempotencyKey`, the outcome can be unknown, and the client does not retry.
   * @returns the event's number @throws QuorateError
   */
  async publish(value: In, options?: PublishOptions): Promise<number> {
    return publish(this.#context, this.#name, await this.#codec.encode(value), options);
  }

  /** Returns the operation that publishes an event. Call `txn.publish` instead. @throws QuorateError `unsupported` with etcd */
  async publishOperation(value: In): Promise<Operation> {
    refuseOptions("txn.publish", arguments[1]);
    if (operationStore(this.#context) === undefined) throw errUnsupported("publish in a transaction needs the v1 API of Quorate");
    const operation = { op: "publish", topic: utf8Encode(this.#name), value: await this.#codec.encode(value) };
    return operation as unknown as Operation; // the v1 wire passes it on
  }

  /** Sets the retention of the events that are published from now on. An omitted field keeps its value. */
  async setRetention(retention: Partial<Retention>): Promise<void> {
    refuseOptions("topic.setRetention", arguments[1]);
    const copy = { ...retention };
    await this.#retentions.run(() => setRetention(this.#context, this.#name, copy));
  }

  /** Reads up to `limit` events without waiting. Without `after` and `consumer`, it starts at the oldest retained one. */
  async read(given: SubscribeOptions & { limit?: number } = {}): Promise<TopicPage<T>> {
    refuseUnknown("topic.read", given, ["after", "consumer", "limit", "signal"]);
    const { consumer, ...options } = given;
    const { cursor, checkpoints, acks } = await this.#openConsumer(consumer, options.after, options.signal);
    const after = parseAfter(options.after ?? cursor?.after ?? 0);
    const page = checkpoints?.read(options) ?? readEvents(this.#context, this.#name, { ...options, after });
    const { events, more, revision, reset = false } = await page;
    const hasLostData = reset && after > revision;
    const saved = hasLostData && cursor ? afterLoss(cursor).after : 0;
    if (consumer !== undefined && saved > 0 && saved < after)
      return { ...(await this.read({ ...options, consumer, after: saved })), reset };
    const messageOf = (event: TopicEvent) => this.#messageOf(event, acks);
    return { events: await Promise.all(events.map(messageOf)), after: hasLostData ? 0 : after, more, reset };
  }

  /** Deletes the saved position of a consumer, which then starts like a new one. */
  async deleteCursor(consumer: string): Promise<void> {
    refuseOptions("topic.deleteCursor", arguments[1]);
    await deleteCursor(this.#context, this.#name, consumer);
  }

  /** Deletes the topic with its events, cursors and retention. Subscriptions continue, and later events have higher numbers. */
  delete(options?: CallOptions): Promise<void> {
    return deleteTopic(this.#context, this.#name, options);
  }

  /** Yields every event from the starting point on. Ends without an error when the signal fires. */
  async *subscribe(options: SubscribeOptions = {}): AsyncGenerator<TopicMessage<T>, void, void> {
    const { after, consumer, signal } = options;
    refuseUnknown("topic.subscribe", options, ["after", "consumer", "signal"]);
    try {
      let opened = await firstResponse(this.#context, () => this.#openConsumer(consumer, after, signal), { signal, isLongLived: true });
      void opened.acks?.warnIfRefused(signal);
      for (let from = after ?? opened.cursor?.after; ;) {
        const steps =
          opened.checkpoints?.subscribe({ signal }) ??
          subscribe(this.#context, this.#name, { signal, ...(from === undefined ? {} : { after: from }) });
        const hasLostData = yield* this.#deliver(steps, opened.acks);
        if (!hasLostData) return;
        const positionMax = await opened.acks!.stop();
        const readCursor = () => readCursorKey(this.#context, this.#name, consumer!, { signal });
        const saved = await withRetries(this.#context, readCursor, { signal, until: Infinity });
        const cursor = afterLoss(parseCursor(saved), positionMax);
        from = cursor.after;
        opened = this.#consumerAt(consumer!, cursor, after === undefined ? undefined : from);
        yield { kind: "reset", revision: from };
      }
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
  }

  /** @returns true if it has stopped because the store has lost its data, and may have an earlier cursor for this consumer */
  async *#deliver(steps: AsyncIterable<TopicStep>, acks: TopicAcks | undefined): AsyncGenerator<TopicMessage<T>, boolean, void> {
    for await (const step of steps) {
      if (step.kind === "event") yield await this.#messageOf(step, acks);
      else if (step.revision === 0 && acks !== undefined) return true;
      else yield step;
    }
    return false;
  }

  async #openConsumer(consumer: string | undefined, after: number | undefined, signal: AbortSignal | undefined): Promise<Consumer> {
    if (consumer === undefined) return {};
    return this.#consumerAt(consumer, parseCursor(await readCursorKey(this.#context, this.#name, consumer, { signal })), after);
  }

  #consumerAt(consumer: string, cursor: SavedCursor, after: number | undefined): Consumer {
    const acks = new TopicAcks(this.#context, cursorKey(this.#name, consumer), cursor, after ?? cursor.after);
    const checkpoints = after === undefined ? new TopicCheckpoints(this.#context, this.#name, consumer, cursor) : undefined;
    return { cursor, acks, checkpoints };
  }

  async #messageOf({ revision, value }: TopicEvent, acks: TopicAcks | undefined): Promise<TopicPage<T>["events"][number]> {
    const topic = this.#name;
    const source = (): ValueSource => ({ what: `event ${revision} of the topic ${JSON.stringify(topic)}`, details: { topic, revision } });
    const ack = async (options?: CallOptions): Promise<void> => {
      refuseUnknown("event.ack", options, ["signal"]);
      if (acks === undefined) throw errBadField("consumer", "consumer: set it when subscribing, to save a position");
      await acks.ack(revision, options?.signal);
    };
    // A bad event is delivered too. If it were skipped, the next `ack` would mark it as processed.
    return withValue({ kind: "event" as const, revision, ack }, await tryDecode(this.#codec, value, source));
  }
}

/** Empty for a reader without a name. */
interface Consumer {
  readonly cursor?: SavedCursor;
  /** Shared by all messages of the reader. */
  readonly acks?: TopicAcks;
  /** Only for a reader that starts at the saved position. */
  readonly checkpoints?: TopicCheckpoints | undefined;
}
