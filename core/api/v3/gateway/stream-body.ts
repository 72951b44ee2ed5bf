/**
 * The messages of a streaming request. etcd's gateway replies after it has read the first message, with an error if that is invalid. An
 * invalid later message only ends reading, and the reply continues.
 */
import { isQuorateError, isReason } from "../../../errors.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import type { JsonDecoder } from "../codec/json-codec.ts";
import { jsonMessages } from "./json-stream.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";

export class StreamBody<T> {
  /** undefined if the request contains no message. */
  readonly first: T | undefined;
  readonly #rest: AsyncGenerator<T, void, void>;

  private constructor(first: T | undefined, rest: AsyncGenerator<T, void, void>) {
    this.first = first;
    this.#rest = rest;
  }

  /** Waits for the first message. @param bytesMax maximum size of a message @throws QuorateError badJson, requestTooLarge, tooManyRequests */
  static async open<T>(request: ApiRequest, decode: JsonDecoder<T>, bytesMax: number): Promise<StreamBody<T>> {
    const messages = jsonMessages(request.chunks ?? noChunks(), decode, bytesMax, request.requestBudget);
    const { done, value } = await messages.next();
    return new StreamBody(done ? undefined : value, messages);
  }

  /**
   * Yields the messages after the first as they arrive, until the request ends or a message is invalid.
   * @throws connection errors and QuorateError tooManyRequests, which do not indicate an invalid message
   */
  async *rest(scheduler: Scheduler): AsyncGenerator<T, void, void> {
    try {
      for await (const message of this.#rest) {
        if (!scheduler.tryRun("message")) await scheduler.yield("message", this);
        yield message;
      }
    } catch (error) {
      if (!isQuorateError(error) || isReason(error, "tooManyRequests")) throw error;
    }
  }
}

async function* noChunks(): AsyncGenerator<Uint8Array, void, void> {}
