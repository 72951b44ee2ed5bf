/**
 * A queue with typed messages. A message that does not match the type is dead-lettered with the reason, because every redelivery would fail
 * too.
 */
import { type Duration, milliseconds, optionalMs, withUnit } from "../../core/recipes/durations.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { errNoResponse, errUnsupported, isQuorateError } from "../../core/errors.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { messageTime } from "./message-time.ts";
import { abandonTxns } from "../operations/uncommitted.ts";
import { handleMessage } from "./message-writes.ts";
import { deleteQueue } from "../operations/deletion.ts";
import { operationStore, withWaitTimeout } from "../operations/operation.ts";
import { type ConsumeOptions, checkHandler, consumeMessages } from "./queue-consume.ts";
import { Delivery } from "./queue-delivery.ts";
import { type Drained, drainMessages } from "./queue-drain.ts";
import { enqueue, takeUntil } from "./queue-operations.ts";
import {
  type FindMessagesOptions,
  type ListDeadOptions,
  type ListMessagesOptions,
  countRetries,
  deleteDead,
  findMessage,
  listDead,
  listDelayed,
  listMessages,
  listRetries,
  purgeMessages,
  runRetries,
  runRetry,
} from "./queue-messages.ts";
import { purgeDead, queueState, readGate, redriveDead, removeGate, setGate } from "./queue-admin.ts";
import {
  type DeclaredTarget,
  type RotateOptions,
  type Target,
  cancelMessage,
  getTarget,
  pauseTarget,
  removeTarget,
  resumeTarget,
  rotateSecret,
  setTarget,
  targetAttempts,
  targetSecret,
} from "../push/target.ts";
import type { EnqueueOptions } from "../../core/recipes/queues/queue.ts";
import type { RejectOptions } from "../../core/recipes/queues/queue-flight.ts";
import type { Gate } from "../../core/recipes/queues/queue-gate.ts";
import { type QueueChanges, type QueueSettings, setQueue } from "../../core/recipes/queues/queue-settings.ts";
import type { QueueState } from "../../core/recipes/queues/queue-state.ts";
import type { AbsentMessage, DelayedMessage, MessageStatus, Peeked } from "../../core/recipes/queues/queue-status.ts";
import { type Message, type TakeMessagesOptions, VISIBILITY_MS } from "../../core/recipes/queues/queue-take.ts";
import type { Operation, TxnRequest } from "../../core/store/command.ts";
import type { Guard, TxnMessageOptions, TxnQueue } from "../keys/txn.ts";
import type { Codec } from "../keys/values.ts";
import { type BadValue, type Decoded, logBadValue, tryDecode } from "../keys/decode.ts";
import { isUnavailable } from "../../core/recipes/retry.ts";
import { refuseOptions, refuseUnknown, withoutOptions } from "../../core/recipes/unknown-options.ts";

/** Options of a `Queue`. */
export interface QueueOptions {
  /** Visibility timeout: the time until an unacknowledged message is redelivered. Default 30 s. */
  visibility?: Duration | undefined;
}

/** Options of `Queue.put` and `Queue.putAll`. */
export interface PutMessageOptions extends Omit<EnqueueOptions, "delayMs" | "atMs"> {
  /** Time before the message is delivered. Default: none. */
  delay?: Duration | undefined;
  /** Time of the delivery, instead of `delay`: also as RFC 3339 text, or in ms since 1970. A past time means now. */
  at?: Date | string | number | undefined;
}

/** Options of `Queue.take`. */
export interface TakeOptionsOf extends Pick<TakeMessagesOptions, "max" | "consumer" | "signal"> {
  /** Visibility timeout. Default: that of the `Queue`. */
  visibility?: Duration | undefined;
  /** How long to wait for a message. Default: do not wait. */
  wait?: Duration | undefined;
  /**
   * Messages to acknowledge first, up to 100, in the same request. If a receipt has expired, the call fails with `receiptExpired`: the
   * others are acknowledged, and no messages are taken.
   */
  ack?: readonly Pick<QueueMessage<unknown>, "receipt">[] | undefined;
}

/** Options of `Queue.consume`. */
export interface ConsumeOptionsOf extends Pick<ConsumeOptions, "concurrency" | "consumer" | "signal"> {
  /** Visibility timeout. Default: that of the `Queue`. */
  visibility?: Duration | undefined;
  /** Called with errors, also if an acknowledgement is too late. Default: they are logged. If it throws, the consumer stops. */
  onError?: ((error: unknown, id: string) => void) | undefined;
}

/** Options of `Queue.drain`. */
export interface DrainOptions extends ConsumeOptionsOf {
  /**
   * When to stop taking messages: a duration from now, or a `Date`. The `signal` of the messages in progress fires then, and `drain` waits
   * for their handlers, so leave them some time before the limit of your function. Default: none.
   */
  deadline?: Duration | Date | undefined;
}

/** A message that was taken from a queue. `txn.acknowledge(message)` acknowledges it in the same transaction as its effects. */
export class QueueMessage<T> implements Guard {
  /** ID of the message in its queue. */
  readonly id: string;
  /** The decoded body. */
  readonly value: T;
  /** Number of deliveries, including this one. */
  readonly deliveries: number;
  /** Priority with which the message was added. */
  readonly priority: number;
  /** Group with which the message was added, or null. */
  readonly group: string | null;
  /** For the message of a schedule: the time for which it was scheduled, in ms since 1970. */
  readonly scheduledAt?: number | undefined;
  readonly #delivery: Delivery;
  readonly #signal: AbortSignal;

  /** @internal */
  constructor(delivery: Delivery, value: T, signal = delivery.signal) {
    const { id, deliveries, priority, group } = delivery.message;
    [this.id, this.value, this.deliveries, this.priority, this.group] = [id, value, deliveries, priority, group];
    this.scheduledAt = delivery.message.scheduledAt;
    this.#delivery = delivery;
    this.#signal = signal;
  }

  /**
   * Fires when another consumer may have received the message, and when `drain` has to stop. This works only in `consume` and `drain`;
   * after `take`, keep track of the time yourself.
   */
  get signal(): AbortSignal {
    return this.#signal;
  }

  /** Identifies this delivery. It changes when the visibility timeout is extended. */
  get receipt(): string {
    return this.#delivery.receipt;
  }

  /** Makes a transaction acknowledge the message, and depend on its current receipt. In `consume` and `drain`, use `txn.acknowledge`. */
  guard(txn: TxnRequest): TxnRequest {
    return this.#delivery.guard(txn);
  }

  /** @internal See `Delivery.pauseExtensions`. */
  pauseExtensions(isAcknowledged: Promise<boolean>): Promise<unknown> {
    return this.#delivery.pauseExtensions(isAcknowledged);
  }

  /** Acknowledges the message. @throws QuorateError `receiptExpired` if it is too late */
  ack(options?: CallOptions): Promise<void> {
    return this.#delivery.ack(options);
  }

  /** Extends the visibility timeout, counted from now. @throws QuorateError `receiptExpired` */
  extend(visibility: Duration, options?: CallOptions): Promise<void> {
    return this.#delivery.extend(milliseconds(visibility, "visibility"), options);
  }

  /**
   * Returns the message to the queue. By default the delay before the next delivery grows each time; with `dead`, it is not delivered
   * again.
   * @throws QuorateError `receiptExpired`
   */
  async nack(options: NackOptions = {}): Promise<void> {
    refuseUnknown("message.nack", options, ["delay", "dead", "reason", "signal"]);
    const { delay, dead, reason, signal } = options;
    const delayMs = optionalMs(delay, "delay");
    abandonTxns(this);
    return this.#delivery.reject({ delayMs, dead, reason, signal });
  }
}

/** Options of `QueueMessage.nack`. */
export interface NackOptions extends Omit<RejectOptions, "delayMs"> {
  /** Time before the next delivery. Default: 1 s, doubled with each delivery, up to 5 min. */
  delay?: Duration | undefined;
}

/** A message in a list. */
export interface ListedMessage<T> extends Peeked {
  /** The decoded body; undefined if the codec rejects it. */
  value: T | undefined;
}

const CONSUME_OPTIONS = ["concurrency", "consumer", "visibility", "onError", "signal"] as const;

/** Whether every delivery would fail. Other errors of a codec may be temporary, such as a failure to get the key to decrypt. */
const isPermanent = ({ error }: BadValue): boolean => isQuorateError(error) && !isUnavailable(error);

/** A queue whose messages have type `T`. */
export class Queue<T, In = T> implements TxnQueue<In> {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #codec: Codec<T, In>;
  readonly #visibilityMs: number;

  /** Creates an object for a queue, without sending a request. */
  constructor(context: RecipeContext, name: string, codec: Codec<T, In>, options: QueueOptions = {}) {
    refuseUnknown("queue", options, ["visibility"]);
    this.#context = context;
    this.#name = name;
    this.#codec = codec;
    this.#visibilityMs = optionalMs(options.visibility, "visibility") ?? VISIBILITY_MS;
  }

  /** Adds a message. @returns its ID @throws QuorateError `queueFull`, `badField` */
  async put(value: In, options?: PutMessageOptions): Promise<string> {
    return (await this.putAll([value], options))[0]!;
  }

  /** Adds up to 50 messages, all or none. @returns their IDs, in the order of the values @throws QuorateError `queueFull`, `badField` */
  async putAll(values: readonly In[], options: PutMessageOptions = {}): Promise<string[]> {
    refuseUnknown("adding a message", options, ["delay", "at", "priority", "group", "itemName", "idempotencyKey", "signal"]);
    const { priority, group, itemName, idempotencyKey, signal } = options;
    const { delayMs, atMs } = messageTime(options);
    const bodies = await Promise.all(values.map(async (value) => this.#codec.encode(value)));
    return enqueue(this.#context, this.#name, bodies, { delayMs, atMs, priority, group, itemName, idempotencyKey, signal });
  }

  /** Returns the operation that adds a message. Call `txn.enqueue` instead. @throws QuorateError `unsupported` with etcd */
  async enqueueOperation(value: In, options: TxnMessageOptions = {}): Promise<Operation> {
    const { priority, group } = options;
    const { delayMs = 0, atMs } = messageTime(options);
    if (operationStore(this.#context) === undefined) throw errUnsupported("enqueue in a transaction needs the v1 API of Quorate");
    const names = { queue: utf8Encode(this.#name), group: group === undefined ? undefined : utf8Encode(group) };
    const time = atMs === undefined ? undefined : new Date(atMs).toISOString();
    const operation = {
      op: "enqueue",
      ...names,
      value: await this.#codec.encode(value),
      at: time && utf8Encode(time),
      delay: delayMs === 0 ? undefined : utf8Encode(withUnit(delayMs)),
      priority,
    };
    return operation as unknown as Operation; // the v1 wire passes it on
  }

  /**
   * Removes a delayed message.
   * @param id the ID that `put` returned
   * @returns false if it is not delayed, for example because it has become due
   */
  cancel(id: string, options?: CallOptions): Promise<boolean> {
    return cancelMessage(this.#context, this.#name, id, options);
  }

  /**
   * Makes the store send each message to a target, as a signed POST request. Declaring the same again changes nothing.
   * @throws QuorateError `badField`, also if the operator does not allow the host
   */
  pushTo(target: Target, options?: CallOptions): Promise<DeclaredTarget> {
    return setTarget(this.#context, this.#name, target, options);
  }

  /** The target that `pushTo` has declared. */
  get target() {
    const [context, name] = [this.#context, this.#name];
    return {
      get: (options?: CallOptions) => getTarget(context, name, options),
      attempts: (options?: CallOptions) => targetAttempts(context, name, options),
      remove: (options?: CallOptions) => removeTarget(context, name, options),
      pause: (options?: CallOptions) => pauseTarget(context, name, options),
      resume: (options?: CallOptions) => resumeTarget(context, name, options),
      secret: (options?: CallOptions) => targetSecret(context, name, options),
      rotate: (options?: RotateOptions) => rotateSecret(context, name, options),
    };
  }

  /**
   * Takes messages. Acknowledge each one when it is processed.
   * @returns an empty array if none arrives within `wait` @throws QuorateError `timeout` if the store does not respond in time
   */
  take(options: TakeOptionsOf = {}): Promise<QueueMessage<T>[]> {
    refuseUnknown("take", options, ["max", "wait", "visibility", "consumer", "ack", "signal"]);
    return withWaitTimeout(this.#context, options, (given) => this.#take(given), errNoResponse);
  }

  async #take({ max, wait, visibility, consumer, ack = [], signal }: TakeOptionsOf): Promise<QueueMessage<T>[]> {
    const { host } = this.#context;
    const visibilityMs = this.#visibilityOf(visibility);
    const options = { max, visibilityMs, consumer, signal };
    let acknowledge = ack.length === 0 ? undefined : ack.map(({ receipt }) => receipt);
    const until = host.monotonicMs() + (wait === undefined ? 0 : milliseconds(wait, "wait"));
    for (;;) {
      const taken = await takeUntil(this.#context, this.#name, { ...options, acknowledge }, until);
      acknowledge = undefined;
      const found = await Promise.all(taken.messages.map((one) => this.#forTake(this.#delivery(one, visibilityMs, taken.sinceMs))));
      const messages = found.filter((one) => one !== undefined);
      if (messages.length > 0 || host.monotonicMs() >= until) return messages;
    }
  }

  /**
   * Calls `handle` with each message, and extends its visibility timeout meanwhile. A message is acknowledged when `handle` resolves, and
   * returned to the queue when it throws. When `signal` fires, waits for the messages in progress and returns.
   * @throws QuorateError if the store permanently rejects a request
   */
  async consume(handle: (message: QueueMessage<T>) => Promise<unknown>, options: ConsumeOptionsOf = {}): Promise<void> {
    checkHandler(handle);
    refuseUnknown("consume", options, CONSUME_OPTIONS);
    const { visibility, onError, ...rest } = options;
    const work = async (delivery: Delivery): Promise<void> => {
      const message = await this.#forHandler(delivery);
      if (message !== undefined) await handleMessage(message, this.#name, () => handle(message));
    };
    await consumeMessages(this.#context, this.#name, work, {
      ...rest,
      visibilityMs: this.#visibilityOf(visibility),
      onError: onError && ((error, { message }) => onError(error, message.id)),
    });
  }

  /**
   * Like `consume`, but returns when no message is available or the deadline has passed. Each message is acknowledged as soon as `handle`
   * resolves. Nothing is running or held when it returns, so a function may be frozen then.
   * @throws QuorateError if the store rejects a request, or does not respond
   */
  async drain(handle: (message: QueueMessage<T>) => unknown, options: DrainOptions = {}): Promise<Drained> {
    checkHandler(handle);
    refuseUnknown("drain", options, [...CONSUME_OPTIONS, "deadline"]);
    const { deadline, visibility, onError, ...rest } = options;
    const { host } = this.#context;
    const deadlineMs =
      deadline instanceof Date ? Math.max(0, deadline.getTime() - (host.wallMs?.() ?? host.clockMs())) : optionalMs(deadline, "deadline");
    let undecodable = 0;
    const work = async (delivery: Delivery, signal: AbortSignal): Promise<void> => {
      const message = await this.#forHandler(delivery, signal);
      if (message === undefined) undecodable++;
      else await handleMessage(message, this.#name, () => handle(message));
    };
    const drained = await drainMessages(this.#context, this.#name, work, {
      ...rest,
      deadlineMs,
      visibilityMs: this.#visibilityOf(visibility),
      onError: onError && ((error, { message }) => onError(error, message.id)),
    });
    return { ...drained, failed: drained.failed + undecodable };
  }

  /** A condition that must be met before messages are delivered. */
  get condition() {
    const [context, name] = [this.#context, this.#name];
    return {
      set: withoutOptions("condition.set", (gate: Gate) => setGate(context, name, gate)),
      get: (options?: ReadOptions) => readGate(context, name, options),
      remove: withoutOptions("condition.remove", () => removeGate(context, name)),
    };
  }

  /** Changes settings of the queue, and keeps the omitted ones. @returns all settings @throws QuorateError `badField` */
  async configure(settings: QueueChanges): Promise<QueueSettings> {
    refuseOptions("queue.configure", arguments[1]);
    return setQueue(this.#context, this.#name, settings);
  }

  /** Counts the messages in each state, and says whether a condition holds them back. */
  state(options?: ReadOptions): Promise<QueueState> {
    return queueState(this.#context, this.#name, options);
  }

  /** Lists a page of messages without taking them, with why each of them waits. An empty page ends the list. */
  async messages(options?: FindMessagesOptions): Promise<(ListedMessage<T> & MessageStatus & { cursor: string })[]> {
    return this.#decoded(await listMessages(this.#context, this.#name, options));
  }

  /**
   * Looks up a message: its state, its last error, and why it waits.
   * @param id the ID that `put` or a job's `enqueue` returned
   */
  async message(id: string, options?: CallOptions): Promise<(ListedMessage<T> & MessageStatus) | AbsentMessage> {
    const found = await findMessage(this.#context, this.#name, id, options);
    return "body" in found ? (await this.#decoded([found]))[0]! : found;
  }

  /** Dead letters: messages that are no longer delivered. */
  get dead() {
    const [context, name] = [this.#context, this.#name];
    return {
      /** Lists dead letters with their `reason` and `error`, in the order in which they were added. */
      list: async (options?: ListDeadOptions): Promise<ListedMessage<T>[]> => this.#decoded(await listDead(context, name, options)),
      /** Requeues one dead letter. Resolves to false if there is none with this ID. */
      retry: async (id: string, options?: CallOptions) => (await redriveDead(context, name, { ...options, id: id ?? "" })) > 0, // no ID would mean all
      /** Deletes one dead letter. Resolves to false if there is none with this ID. */
      delete: (id: string, options?: CallOptions) => deleteDead(context, name, id, options),
      /** Requeues the dead letters at their original positions. @returns their number */
      redrive: (options?: CallOptions) => redriveDead(context, name, options),
      /** Deletes all the dead letters. @returns their number */
      purge: withoutOptions("dead.purge", () => purgeDead(context, name)),
    };
  }

  /** Messages that have failed and wait for their next delivery. An early delivery does not count towards `maxDeliveries`. */
  get retries() {
    const [context, name] = [this.#context, this.#name];
    return {
      /** Lists them with their `error`, in the order in which they were added. */
      list: async (options?: ListDeadOptions): Promise<(ListedMessage<T> & DelayedMessage)[]> =>
        this.#decoded(await listRetries(context, name, options)),
      /** Counts them. In `state`, they are part of `delayed`. */
      count: (options?: CallOptions) => countRetries(context, name, options),
      /** Retries one now. Resolves to false if no message with this ID waits for a retry. */
      run: (id: string, options?: CallOptions) => runRetry(context, name, id, options),
      /** Retries all now. @returns their number */
      runAll: (options?: CallOptions) => runRetries(context, name, options),
    };
  }

  /** Lists the messages that are delayed or wait for a retry, earliest first. */
  async delayed(options?: ListMessagesOptions): Promise<(ListedMessage<T> & DelayedMessage)[]> {
    return this.#decoded(await listDelayed(this.#context, this.#name, options));
  }

  /** Deletes all messages, including those in flight and dead letters. The settings, condition and target stay. */
  purge(options?: CallOptions): Promise<void> {
    return purgeMessages(this.#context, this.#name, options);
  }

  /**
   * Deletes the queue with its messages in all states, and its settings, condition and target. Waiting consumers continue to wait, and the
   * name can be used again at once.
   */
  delete(options?: CallOptions): Promise<void> {
    return deleteQueue(this.#context, this.#name, options);
  }

  #decoded<M extends Peeked>(messages: readonly M[]): Promise<(M & ListedMessage<T>)[]> {
    return Promise.all(
      messages.map(async (message) => {
        const decoded = await this.#decode(message);
        return { ...message, value: "value" in decoded ? decoded.value : undefined };
      }),
    );
  }

  #visibilityOf(visibility: Duration | undefined): number {
    return visibility === undefined ? this.#visibilityMs : milliseconds(visibility, "visibility");
  }

  #delivery(message: Message, visibilityMs: number, sentMs: number): Delivery {
    return new Delivery(this.#context, this.#name, { ...message, receipt: message.receipt! }, visibilityMs, sentMs);
  }

  #decode({ id, body }: Pick<Peeked, "id" | "body">): Promise<Decoded<T>> {
    return tryDecode(this.#codec, body, () => ({ what: `the message ${id} of the queue ${JSON.stringify(this.#name)}` }));
  }

  async #forTake(delivery: Delivery): Promise<QueueMessage<T> | undefined> {
    const decoded = await this.#decode(delivery.message);
    return "value" in decoded ? new QueueMessage(delivery, decoded.value) : rejectBadMessage(delivery, decoded);
  }

  /** @throws an error of the codec that may be temporary, which then counts as a failure of the handler */
  async #forHandler(delivery: Delivery, signal?: AbortSignal): Promise<QueueMessage<T> | undefined> {
    const decoded = await this.#decode(delivery.message);
    if ("value" in decoded) return new QueueMessage(delivery, decoded.value, signal);
    if (!isPermanent(decoded)) throw decoded.error;
    return rejectBadMessage(delivery, decoded);
  }
}

async function rejectBadMessage(delivery: Delivery, bad: BadValue): Promise<undefined> {
  logBadValue(bad);
  await delivery.reject({ dead: isPermanent(bad), reason: bad.reason });
  return undefined;
}
