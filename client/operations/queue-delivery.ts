/** A message that one consumer is processing. Its time can be extended until it is acknowledged or returned, which happens only once. */
import { errReceiptExpired, isReason } from "../../core/errors.ts";
import type { TxnRequest } from "../../core/store/command.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type RejectOptions, acknowledgedBy } from "../../core/recipes/queues/queue-flight.ts";
import type { Message } from "../../core/recipes/queues/queue-take.ts";
import { acknowledge, extendMessage, rejectMessage } from "./queue.ts";

/** How often the time is extended while it lasts. That leaves room for two more attempts if the first one fails. */
const EXTENSIONS = 3;
/** The message counts as lost this part of its time early, because clocks differ and the store's is not known exactly. */
const MARGIN_PART = 1 / 10;
const RETRY_MS = 500;

/** A message that one consumer is processing. */
export class Delivery {
  readonly message: Message;
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #visibilityMs: number;
  readonly #lost = new AbortController();
  readonly #over = new AbortController();
  #receipt: string;
  #validUntil: number;
  /** When the current receipt was first sent to be extended. A retry may get the result of that request. */
  #extendingSince: number | undefined;
  /** Changes of the receipt, one after another, because an acknowledgement needs the latest one. */
  #moving: Promise<unknown> = Promise.resolve();

  /** @param sentMs when the take was sent, on the host's monotonic clock */
  constructor(context: RecipeContext, name: string, message: Message & { readonly receipt: string }, visibilityMs: number, sentMs: number) {
    this.#context = context;
    this.#name = name;
    this.message = message;
    this.#visibilityMs = visibilityMs;
    this.#receipt = message.receipt;
    this.#validUntil = sentMs + visibilityMs * (1 - MARGIN_PART);
  }

  /** Fires when another consumer may have received the message. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the message was acknowledged, returned or lost. */
  get isOver(): boolean {
    return this.#over.signal.aborted;
  }

  /** The latest receipt. */
  get receipt(): string {
    return this.#receipt;
  }

  /** Makes a transaction acknowledge the message, and depend on it. */
  guard(txn: TxnRequest): TxnRequest {
    return acknowledgedBy(txn, this.#name, this.#receipt, this.#context.host.clockMs());
  }

  /** Acknowledges the message. @throws QuorateError `receiptExpired` if it is too late */
  async ack(options: CallOptions = {}): Promise<void> {
    await this.#ended(() => acknowledge(this.#context, this.#name, this.#receipt, options));
  }

  /** Ends the work without acknowledging the message. @returns the final receipt, for the next take to acknowledge */
  async finish(): Promise<string> {
    await this.#ended(() => Promise.resolve());
    return this.#receipt;
  }

  /** Returns the message to the queue. @throws QuorateError `receiptExpired`, `badField` */
  async reject(options: RejectOptions = {}): Promise<void> {
    await this.#ended(() => rejectMessage(this.#context, this.#name, this.#receipt, options));
  }

  /** Gives the consumer more time, counted from now. @throws QuorateError `receiptExpired`, `badField` */
  async extend(visibilityMs = this.#visibilityMs, options: CallOptions = {}): Promise<void> {
    await this.#move(async () => {
      const sentMs = (this.#extendingSince ??= this.#context.host.monotonicMs());
      this.#receipt = await extendMessage(this.#context, this.#name, this.#receipt, visibilityMs, options);
      this.#extendingSince = undefined;
      this.#validUntil = sentMs + visibilityMs * (1 - MARGIN_PART);
    });
  }

  /** Gives more time again and again, until the message is over. Never throws. */
  async keep(): Promise<void> {
    await Promise.all([this.#extendAgain(), this.#untilInvalid()]);
  }

  async #extendAgain(): Promise<void> {
    const { host } = this.#context;
    let pause = this.#visibilityMs / EXTENSIONS;
    while (!this.isOver) {
      // Ends early when the message is done.
      await host.sleep(pause, this.#over.signal).catch(() => {});
      if (this.isOver) return;
      try {
        await this.extend(this.#visibilityMs, { signal: this.#over.signal });
        // After retries, part of the new time has passed already.
        pause = Math.max(0, Math.min(this.#visibilityMs / EXTENSIONS, (this.#validUntil - host.monotonicMs()) / 2));
      } catch (error) {
        if (this.isOver) return;
        if (isReason(error, "receiptExpired")) return this.#lose(error);
        pause = RETRY_MS;
      }
    }
  }

  /** The message is lost when its time is over, even if the store does not answer. */
  async #untilInvalid(): Promise<void> {
    const { host } = this.#context;
    while (!this.isOver) {
      const leftMs = this.#validUntil - host.monotonicMs();
      if (leftMs <= 0) return this.#lose(errReceiptExpired());
      await host.sleep(leftMs, this.#over.signal).catch(() => {});
    }
  }

  /** Stops extending the time. If the message is not acknowledged, it is delivered again when its time is over. */
  stop(): void {
    this.#over.abort();
  }

  async #ended(act: () => Promise<unknown>): Promise<void> {
    await this.#move(act);
    this.#over.abort();
  }

  #lose(reason: unknown): void {
    this.#lost.abort(reason);
    this.#over.abort();
  }

  #move<T>(act: () => Promise<T>): Promise<T> {
    const done = this.#moving.then(act);
    this.#moving = done.catch(() => {}); // the caller gets the error
    return done;
  }
}
