/**
 * Sends calls that are made at the same moment as one request. Reads, which are safe to retry, and writes are sent separately. Each call has its
 * own result or error.
 */
import { type QuorateError, isQuorateError } from "../core/errors.ts";
import { isPassing, isUnknown } from "../core/recipes/repeat.ts";

/** Limit of the server. It rejects larger batches. */
const BATCH_MAX = 128;

/** A call that can be sent together with others. */
interface Part<T> {
  /** In JSON. */
  readonly message: string;
  readonly repeatable: boolean;
  /** Sends the call by itself: if it is the only one, or to retry its part of a batch. */
  alone(): Promise<T>;
}

interface Waiting<T> extends Part<T> {
  readonly answer: (result: T | Promise<T>) => void;
}

/**
 * Returns a function that makes a call together with others of the same moment.
 * @param send sends several calls in one request, and retries it where that is safe. It returns the result or the error of each, in order
 */
export function batched<T>(send: (messages: readonly string[], repeatable: boolean) => Promise<readonly (T | QuorateError)[]>) {
  let waiting: Waiting<T>[] = [];

  const flush = (): void => {
    for (const repeatable of [true, false]) {
      const all = waiting.filter((one) => one.repeatable === repeatable);
      for (let at = 0; at < all.length; at += BATCH_MAX) void answerAll(all.slice(at, at + BATCH_MAX), repeatable);
    }
    waiting = [];
  };

  /** Never rejects: the callers get the error. */
  const answerAll = async (together: readonly Waiting<T>[], repeatable: boolean): Promise<void> => {
    let results: readonly (T | QuorateError)[] = [];
    try {
      const messages = together.map(({ message }) => message);
      if (together.length > 1) results = await send(messages, repeatable);
    } catch (error) {
      // If one of them was refused, or all together are too large, nothing was done, and each gets its own result.
      if (!isQuorateError(error) || isPassing(error) || isUnknown(error)) {
        for (const { answer } of together) answer(Promise.reject(error));
        return;
      }
    }
    for (const [at, { alone, answer }] of together.entries()) {
      const result = results[at];
      // By itself a read gets as many attempts and endpoints as any other call. Writes were retried by `send`.
      const isOpen = result === undefined || (repeatable && isPassing(result));
      answer(isOpen ? alone() : isQuorateError(result) ? Promise.reject(result) : result);
    }
  };

  return (part: Part<T>): Promise<T> => {
    if (waiting.length === 0) queueMicrotask(flush);
    return new Promise((answer) => waiting.push({ ...part, answer }));
  };
}
