/**
 * A consumer for functions that are frozen after their response: it processes the available messages and returns. It never waits for a
 * message, and takes only as many as it can begin at once, so that it holds none when it returns.
 */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { VISIBILITY_MS } from "../../core/recipes/queues/queue-take.ts";
import { openScope } from "../../core/recipes/scope.ts";
import { type ConsumeOptions, checkConcurrency, reportError, workOn } from "./queue-consume.ts";
import { Delivery } from "./queue-delivery.ts";
import { takeUntil } from "./queue-operations.ts";

/** The result of `drain`. */
export interface Drained {
  /** Number of messages that were taken. */
  taken: number;
  /** Number of those whose handler threw, whose acknowledgement failed, or that the codec could not decode. */
  failed: number;
  /** Whether it stopped because no message was available. If false, the deadline or the signal stopped it. */
  empty: boolean;
}

interface DrainMessagesOptions extends ConsumeOptions {
  /** Time from now after which no more messages are taken. */
  readonly deadlineMs?: number | undefined;
}

/**
 * Processes messages until none is available, and acknowledges each one separately.
 * @param handle its signal fires when the message is lost, at the deadline, and with `options.signal`
 * @throws QuorateError `badField`, and the errors of a take; what `onError` throws. The messages in progress are finished first
 */
export async function drainMessages(
  context: RecipeContext,
  name: string,
  handle: (delivery: Delivery, signal: AbortSignal) => Promise<unknown>,
  options: DrainMessagesOptions,
): Promise<Drained> {
  const { concurrency = 1, visibilityMs = VISIBILITY_MS, consumer, deadlineMs } = options;
  checkConcurrency(concurrency);
  const { host } = context;
  const until = host.monotonicMs() + (deadlineMs ?? Infinity);
  const scope = openScope(host, [options.signal], deadlineMs);
  const working = new Set<Promise<void>>();
  const drained: Drained = { taken: 0, failed: 0, empty: false };
  const errors: unknown[] = [];
  let finished = 0;

  const process = async (delivery: Delivery): Promise<void> => {
    const own = openScope(host, [scope.signal, delivery.signal]);
    let hasFailed = false;
    const reports: Promise<unknown>[] = [];
    const onError = (error: unknown): void => {
      hasFailed = true;
      reports.push(Promise.resolve(reportError(context, options, error, delivery)).catch((thrown: unknown) => errors.push(thrown)));
    };
    await workOn(
      delivery,
      () => handle(delivery, own.signal),
      () => delivery.ack(),
      { onError },
    ).catch((error: unknown) => errors.push(error));
    await Promise.all(reports);
    own.close();
    finished++;
    if (hasFailed) drained.failed++;
  };

  try {
    // The clock is checked too, because handlers that never yield keep the timer from firing.
    while (!scope.signal.aborted && host.monotonicMs() < until && errors.length === 0 && !drained.empty) {
      const finishedBefore = finished;
      // Not canceled at the deadline: the store may already have claimed messages, which would then be invisible until their timeout.
      const { messages, sinceMs } = await takeUntil(context, name, { max: concurrency - working.size, visibilityMs, consumer }, 0);
      for (const message of messages) {
        const delivery = new Delivery(context, name, { ...message, receipt: message.receipt! }, visibilityMs, sinceMs);
        const work = process(delivery).finally(() => working.delete(work));
        working.add(work);
      }
      drained.taken += messages.length;
      // An acknowledgement can make the next message of a group available.
      const isIdle = messages.length === 0 && finished === finishedBefore;
      if (isIdle && working.size === 0) drained.empty = true;
      else if (isIdle || working.size >= concurrency) await Promise.race(working);
    }
  } finally {
    await Promise.all(working);
    scope.close();
  }
  if (errors.length > 0) throw errors[0];
  return drained;
}
