/**
 * Batches concurrent calls into one request. Reads, which are safe to retry, are batched separately from writes. Each call gets its own
 * result or error.
 */
import { type QuorateError, isQuorateError, isReason } from "../../core/errors.ts";
import type { QueuedCallOptions, Queueing } from "../../core/recipes/queueing.ts";
import { isTransient, isUnknown } from "../../core/recipes/retry.ts";
import { isTokenRefusal } from "./calls.ts";

/** Limit of the server. It rejects larger batches. */
const BATCH_MAX = 128;
/** A character takes up to three bytes, so a batch stays below 1 MiB, the default limit of nginx. */
const BATCH_CHARS_MAX = 340_000;

/** A call that can be sent together with others. If it has a signal, its caller must stop waiting when that fires. */
export interface Part<T> extends Pick<QueuedCallOptions, "lane" | "signal"> {
  /** The call as JSON. */
  readonly message: string;
  readonly repeatable: boolean;
  /** Sends the call unbatched: if it is the only one, or to retry it. */
  alone(): Promise<T>;
}

interface Waiting<T> {
  readonly part: Part<T>;
  readonly answer: (result: T | Promise<T>) => void;
}

/**
 * Returns a function that batches concurrent calls.
 * @param send sends one batch, and retries it where that is safe. Returns each call's result or error, in order
 * @param callsMax the most calls in one batch
 */
export function batched<T>(
  send: (messages: readonly string[], repeatable: boolean, queueing: Queueing) => Promise<readonly (T | QuorateError)[]>,
  callsMax = BATCH_MAX,
) {
  let waiting: Waiting<T>[] = [];

  const flush = (): void => {
    const calls = waiting;
    waiting = [];
    if (calls.length === 1) return calls[0]!.answer(calls[0]!.part.alone());
    for (const repeatable of [true, false]) {
      const all = calls.filter(({ part }) => part.repeatable === repeatable);
      for (let at = 0; at < all.length; at += callsMax) void sendBatch(all.slice(at, at + callsMax), repeatable);
    }
  };

  /** Never rejects: the callers get the error. */
  const sendBatch = async (batch: readonly Waiting<T>[], repeatable: boolean): Promise<void> => {
    let results: readonly (T | QuorateError)[] = [];
    /** The calls that were not aborted while the batch was queued. */
    let wanted = batch;
    const onDequeue = (): void => {
      wanted = batch.filter(({ part }) => !part.signal?.aborted);
      for (const { part } of batch) part.signal?.throwIfAborted();
    };
    const split = (): void => {
      const half = batch.length >> 1;
      void sendBatch(batch.slice(0, half), repeatable);
      void sendBatch(batch.slice(half), repeatable);
    };
    try {
      const messages = batch.map(({ part }) => part.message);
      if (batch.length > 1) {
        if (messages.reduce((chars, { length }) => chars + length, 0) > BATCH_CHARS_MAX) return split();
        results = await send(messages, repeatable, { lane: batch.find(({ part }) => part.lane)?.part.lane, onDequeue });
      }
    } catch (error) {
      if (wanted.length < batch.length) return sendBatch(wanted, repeatable);
      if (!isQuorateError(error) || isTransient(error) || isUnknown(error)) {
        for (const { answer } of batch) answer(Promise.reject(error));
        return;
      }
      // The batch had no effect. Unless it was too large, one of its calls may be invalid, so each is sent individually.
      if (isReason(error, "requestTooLarge")) return split();
    }
    for (const [at, { part, answer }] of batch.entries()) {
      const result = results[at];
      // A read is retried individually, with the usual attempts and failover. `send` has already retried the writes.
      // A request of its own also replaces a token that the store has refused.
      const needsToken = isTokenRefusal(result) && !isUnknown(result);
      const needsRetry = result === undefined || needsToken || (repeatable && isTransient(result));
      answer(needsRetry ? part.alone() : isQuorateError(result) ? Promise.reject(result) : result);
    }
  };

  return (part: Part<T>): Promise<T> => {
    if (waiting.length === 0) void Promise.resolve().then(flush); // on Node, `queueMicrotask` costs several times as much
    return new Promise((answer) => waiting.push({ part, answer }));
  };
}
