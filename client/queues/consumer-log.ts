/** What a consumer without `onError` logs. */
import type { Host } from "../../core/recipes/client-port.ts";
import { describeError } from "../jobs/describe-error.ts";
import type { Delivery } from "./queue-delivery.ts";

const LOST = "has expired before its handler had finished, and may be repeated. If the handler blocks the event loop, raise `visibility`";
/** The lines of a stack in V8, and in other engines. */
const FRAME = /^\s+at |@.*:\d+$/;

/** Logs why a message has failed, with the stack, which the store does not keep. */
export function logFailedMessage(host: Pick<Host, "log">, error: unknown, delivery: Delivery): void {
  const { message, queue, signal } = delivery;
  const subject = `delivery ${message.deliveries} of the message ${message.id} of the queue ${JSON.stringify(queue)}`;
  const isOnlyLost = signal.aborted && error === signal.reason;
  host.log?.("warn", `${subject} ${isOnlyLost ? LOST : `${describeFailure(delivery)}: ${formatThrown(error)}`}`);
}

function describeFailure({ isSettled, isOver, signal }: Delivery): string {
  if (isSettled) return "has failed after it had acknowledged or returned the message";
  const wasProcessed = isOver && !signal.aborted;
  return wasProcessed ? "could not be acknowledged, and may be repeated" : "has failed";
}

function formatThrown(thrown: unknown): string {
  const { name, message, cause } = describeError(thrown);
  const summary = (name ? `${name}: ${message}` : message) + (cause ? ` (caused by ${cause})` : "");
  const stack = thrown instanceof Error ? String(thrown.stack) : "";
  return [summary, ...stack.split("\n").filter((line) => FRAME.test(line))].join("\n");
}
