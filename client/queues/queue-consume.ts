/**
 * A continuous consumer: it passes messages to a handler with bounded concurrency, and extends their visibility timeout meanwhile. It
 * acknowledges a message on success and returns it to the queue on failure.
 *
 * While messages are available, each request acknowledges the processed ones and takes the next.
 */
import { errBadField, isReason } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type TakenSince, takeUntil } from "./queue-operations.ts";
import { Delivery } from "./queue-delivery.ts";
import { VISIBILITY_MS } from "../../core/recipes/queues/queue-take.ts";
import { errUnanswered, withRetries } from "../../core/recipes/retry.ts";
import { openScope, unlessAborted } from "../../core/recipes/scope.ts";
import { abortQuietly, whenAborted } from "../../core/recipes/when-aborted.ts";
import { describeError } from "../jobs/describe-error.ts";
import { logFailedMessage } from "./consumer-log.ts";
import { handleMessage } from "./message-writes.ts";
import { isPromiseLike, logRejection } from "../../core/recipes/callbacks.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

const CONCURRENCY_MAX = 100;
/** How long a consumer that stops waits for the outcome of its last take. Abandoning that would use up a delivery of each claimed message. */
const STOP_GRACE_MS = 2_000;

/** Options of `consumeMessages`. */
export interface ConsumeOptions extends CallOptions {
  /** Number of messages to process concurrently, 1 to 100. Default 1. */
  concurrency?: number | undefined;
  /** Visibility timeout in ms, after which the messages of a crashed consumer are redelivered. Extended automatically. Default 30 s. */
  visibilityMs?: number | undefined;
  /** Name of the consumer. It is stored with the message, to help find out who is working on it. */
  consumer?: string | undefined;
  /**
   * Called with errors, also if an acknowledgement is too late. The message may be processed twice then. Default: they are logged. If it
   * throws, the consumer stops.
   */
  onError?: ((error: unknown, delivery: Delivery) => void) | undefined;
}

/**
 * Consumes messages until `signal` fires, and then finishes the ones it has taken. When the handler resolves, its message is acknowledged if
 * it was not already. When it throws, the message is redelivered with backoff, and dead-lettered after `maxDeliveries`.
 * @throws QuorateError `badField`, and permanent errors of the store, such as `permissionDenied`
 */
export async function consumeMessages(
  context: RecipeContext,
  name: string,
  handle: (delivery: Delivery) => Promise<unknown>,
  options: ConsumeOptions = {},
): Promise<void> {
  refuseUnknown("consumeMessages", options, ["concurrency", "visibilityMs", "consumer", "onError", "signal"]);
  const { concurrency = 1, visibilityMs = VISIBILITY_MS, consumer, signal } = options;
  checkConcurrency(concurrency);
  const working = new Set<Promise<void>>();
  const over = new AbortController();
  const grace = openScope(context.host, []);
  const end = (): void => {
    over.abort();
    context.host.sleep(STOP_GRACE_MS, grace.signal).then(
      () => grace.close(),
      () => {},
    ); // rejects if the last take ends first
  };
  const unlink = whenAborted(signal, end);
  let failed: { readonly error: unknown } | undefined;
  const fail = (error: unknown): void => {
    failed ??= { error };
    end();
  };
  // Not awaited, because it may itself wait for the consumer to stop.
  const onError = (error: unknown, delivery: Delivery): void => {
    const result = reportError(context, options, error, delivery);
    logRejection(context.host, "onError", result);
    if (isPromiseLike(result)) result.then(undefined, fail);
  };
  const ack = (delivery: Delivery): Promise<void> => unlessDown(context, delivery, over.signal, (down) => delivery.ack({ signal: down }));
  const acknowledgeEach = (all: readonly Delivery[]): Promise<unknown> =>
    Promise.all(all.map((delivery) => ack(delivery).catch((error: unknown) => onError(error, delivery)))).catch(fail);
  /** Messages that were processed. The next take acknowledges them. */
  const processed: Delivery[] = [];
  let isTaking = false;
  const done = async (delivery: Delivery): Promise<void> => {
    await unlessDown(context, delivery, over.signal, () => delivery.finish()); // it waits for an extension in progress
    // A take that waits for messages may last long.
    if (isTaking || over.signal.aborted) await ack(delivery);
    else processed.push(delivery);
  };
  try {
    while (!over.signal.aborted) {
      if (working.size >= concurrency) {
        await Promise.race(working);
        continue;
      }
      isTaking = true;
      const sent = processed.splice(0);
      const [acknowledge, end] = sent.length === 0 ? [undefined, Infinity] : [sent.map(({ receipt }) => receipt), 0];
      const takeOptions = { max: concurrency - working.size, visibilityMs, consumer, acknowledge, signal: over.signal };
      let taken: TakenSince;
      try {
        // If the response is lost, claimed messages are redelivered after their visibility timeout.
        taken = await withRetries(context, () => takeUntil(context, name, takeOptions, end, grace.signal), {
          signal: over.signal,
          until: Infinity,
        });
      } catch (error) {
        await acknowledgeEach(sent); // to find out which ones were too late, or because the request was canceled
        if (isReason(error, "receiptExpired")) continue;
        throw error;
      } finally {
        isTaking = false;
      }
      for (const message of taken.messages) {
        const delivery = new Delivery(context, name, { ...message, receipt: message.receipt! }, visibilityMs, taken.sinceMs);
        const work = workOn(delivery, handle, done, { onError })
          .catch(fail)
          .finally(() => working.delete(work));
        working.add(work);
      }
    }
  } catch (error) {
    if (!over.signal.aborted) throw error;
  } finally {
    end();
    grace.close();
    unlink();
    await Promise.all(working);
    await acknowledgeEach(processed);
  }
  if (failed !== undefined) throw failed.error;
}

/** Passes an error to `onError`, or else to the log. @returns what `onError` returns @throws what it throws */
export function reportError({ host }: RecipeContext, { onError }: ConsumeOptions, error: unknown, delivery: Delivery): unknown {
  return onError ? onError(error, delivery) : logFailedMessage(host, error, delivery);
}

/** Runs a last step for a message. A consumer that stops does not wait for the end of an outage. */
async function unlessDown(
  { host }: RecipeContext,
  delivery: Delivery,
  stopping: AbortSignal,
  step: (signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const request = new AbortController();
  const abortInOutage = async (): Promise<void> => {
    do await host.sleep(STOP_GRACE_MS, request.signal);
    while (host.connection?.failure === undefined);
    delivery.stop(); // it is delivered again after its visibility timeout
    request.abort(errUnanswered(host));
  };
  const unlink = whenAborted(stopping, () => void abortInOutage().catch(() => {})); // rejects if the request ends first
  try {
    await unlessAborted(step(request.signal), request.signal);
  } finally {
    unlink();
    abortQuietly(request);
  }
}

/** Without this check, every message would fail until it is dead. @throws QuorateError `badField` */
export function checkHandler(handle: unknown): void {
  if (typeof handle !== "function") throw errBadField("handle", "handle: the first argument must be a function, followed by the options");
}

/** @throws QuorateError `badField` */
export function checkConcurrency(concurrency: number): void {
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > CONCURRENCY_MAX)
    throw errBadField("concurrency", `concurrency: must be from 1 to ${CONCURRENCY_MAX}`);
}

/**
 * Runs the handler of one message, and keeps the message meanwhile.
 * @param done called if the handler has left the message to be acknowledged @throws what `onError` throws, and nothing else
 */
export async function workOn(
  delivery: Delivery,
  handle: (delivery: Delivery) => Promise<unknown>,
  done: (delivery: Delivery) => Promise<void>,
  { onError = () => {} }: ConsumeOptions,
): Promise<void> {
  const extending = delivery.keep();
  try {
    await handleMessage(delivery, delivery.queue, () => handle(delivery));
    if (!delivery.isOver) await done(delivery);
    else if (delivery.signal.aborted) onError(delivery.signal.reason, delivery);
  } catch (error) {
    onError(error, delivery);
    if (!delivery.isOver) {
      const reason = reasonOf(error);
      await delivery.reject({ reason }).catch((refused: unknown) => onError(refused, delivery));
    }
  } finally {
    delivery.stop();
    await extending;
  }
}

/** The text of what a handler has thrown. An object without a text of its own is described by its fields. */
function reasonOf(thrown: unknown): string {
  if (thrown instanceof Error) return thrown.message;
  const hasText = typeof (Object(thrown) as object).toString === "function" && !String(thrown).includes("[object ");
  return hasText ? String(thrown) : describeError(thrown).message;
}
