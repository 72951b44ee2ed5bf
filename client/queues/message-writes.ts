/** Keeps a message from counting as processed while the work of its handler is unfinished. */
import { QuorateError, isReason } from "../../core/errors.ts";
import { type WriteObserver, writeObservers } from "../operations/acknowledge-with.ts";
import { abandonTxns, checkCommitted, trackTxns } from "../operations/uncommitted.ts";

const ACKNOWLEDGED =
  "an earlier write has already acknowledged the message: put all writes in one transaction, or use q.txn() for the others";

/** Records whether anyone has asked for its result. `await` calls `then` only on a subclass. */
class ObservedPromise<T> extends Promise<T> {
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  isObserved = false;

  // oxlint-disable-next-line unicorn/no-thenable -- it is a promise
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isObserved = true;
    return super.then(onValue, onError);
  }
}

/** The writes that acknowledge one message, during one call of its handler. */
class MessageWrites implements WriteObserver {
  readonly #pending = new Set<Promise<unknown>>();
  readonly #failures: { readonly error: unknown; readonly isHandled: () => boolean }[] = [];
  #hasHandlerEnded = false;
  isAcknowledged = false;

  watch<T extends { readonly succeeded?: boolean }>(write: Promise<T>): Promise<T> {
    const result = new ObservedPromise<T>((resolve) => resolve(write.catch((error: unknown) => this.#explain(error))));
    const onError = (error: unknown): void => {
      const isLate = this.#hasHandlerEnded;
      this.#failures.push({ error, isHandled: () => !isLate && result.isObserved });
    };
    // This does not count as an observation, and keeps a forgotten `await` from ending the process.
    const ended: Promise<unknown> = Promise.prototype.then
      .call(result, ({ succeeded = true }: T) => (this.isAcknowledged ||= succeeded), onError)
      .then(() => this.#pending.delete(ended));
    this.#pending.add(ended);
    return result;
  }

  #explain(error: unknown): never {
    if (!this.isAcknowledged || !isReason(error, "receiptExpired")) throw error;
    throw new QuorateError(error.code, error.reason, ACKNOWLEDGED, error.details);
  }

  /** Waits for the writes that the handler has left unfinished. */
  async settle(): Promise<void> {
    this.#hasHandlerEnded = true;
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }

  /** @throws the error of the first write whose failure the handler has not seen */
  throwUnseen(): void {
    const failure = this.#failures.find(({ isHandled }) => !isHandled());
    if (failure !== undefined) throw failure.error;
  }
}

/** Options of `handleMessage`. */
interface HandleOptions {
  /** For a handler that reports a failure without throwing. */
  readonly hasFailed?: () => boolean;
}

/**
 * Calls the handler of a message, and then waits for the writes with which it acknowledges the message.
 * @param message the object that the handler passes to `txn.acknowledge`
 * @throws what the handler throws, or the error of a write that it has not awaited; an error if it returns an error response;
 * QuorateError `uncommitted`
 */
export async function handleMessage<T>(
  message: object,
  queue: string,
  handle: () => T,
  { hasFailed }: HandleOptions = {},
): Promise<Awaited<T>> {
  const writes = new MessageWrites();
  writeObservers.set(message, writes);
  trackTxns(message);
  try {
    const result = await handle();
    await writes.settle();
    writes.throwUnseen();
    if (isErrorResponse(result)) throw errorOfResponse(result, queue);
    if (!hasFailed?.()) checkCommitted(message, `the handler of ${queue}`);
    return result;
  } catch (error) {
    await writes.settle();
    throw error;
  } finally {
    writeObservers.delete(message);
    abandonTxns(message);
  }
}

/** `instanceof` misses the responses of `fetch` where a server, such as `@hono/node-server`, has replaced the global class. */
function isErrorResponse(result: unknown): result is Response {
  const isResponse = result instanceof Response || Object.prototype.toString.call(result) === "[object Response]";
  return isResponse && ((result as Response).status >= 400 || (result as Response).type === "error");
}

function errorOfResponse({ status, body }: Response, queue: string): Error {
  // An unread body keeps its connection. Nobody needs the result.
  if (body instanceof ReadableStream) body.cancel().catch(() => {});
  return new Error(`the handler of ${queue} returned a response with the status ${status}. To ignore that status, return nothing`);
}
